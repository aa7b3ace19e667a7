/* The method that reads the TCP sockets of a container. */
#include <stdio.h>

#include "atoll/lxc/v1/sockets.atl.h"
#include "atoll/lxc/v1/sockets.msg.h"
#include "ct/ct.h"

enum { TABLE_BYTES_MAX = 32768 };

/* A kernel without IPv6 lacks the second table. */
static const char *read_socket_table(int pid, const char *name, struct atl_arena *arena)
{
    char *text = atl_arena_array(arena, char, TABLE_BYTES_MAX + 1);
    FILE *file = fopen(atl_arena_format(arena, "/proc/%d/net/%s", pid, name), "re");
    if (file == NULL)
        return "";
    text[fread(text, 1, TABLE_BYTES_MAX, file)] = '\0';
    (void)fclose(file);
    return text;
}

static enum atl_code read_sockets(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__SocketsRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_ct_guest *guest = compute_ct_refresh_guest(module, in->vmid);
    if (guest == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "container %" PRIu32 " does not run", in->vmid);
    Atoll__Lxc__V1__SocketTables reply = pb_lxc_socket_tables();
    reply.text = atl_arena_format(arena, "%s\n%s", read_socket_table(guest->run.init, "tcp", arena),
                                  read_socket_table(guest->run.init, "tcp6", arena));
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(lxc_v1_Sockets, struct compute_ct_module, .Read_try = read_sockets);

void compute_ct_serve_sockets(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Sockets, module);
}
