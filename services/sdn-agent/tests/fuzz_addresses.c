/*
 * Reads any text as a reservation, a guest's file, a lease file and a file of servers. Each of its lines is
 * also the answer of an IPAM or a DNS server to one request.
 */
#include <string.h>

#include "core/addresses/api.h"
#include "core/addresses/dnsmasq.h"
#include "core/zones/nics.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum atl_code send_line(const struct sdn_api *api, const struct sdn_api_request *request,
                               long *ret_status, struct atl_buf *answer, struct atl_error *)
{
    const char **at = api->user;
    const size_t length = strcspn(*at, "\n");
    ATL_JSON_AT_EXIT json_object *body =
        request->body != NULL ? atl_json_parse(request->body, strlen(request->body)) : NULL;
    atl_assert(request->body == NULL || body != NULL);
    *ret_status = **at == ' ' ? 404 : 200;
    atl_buf_add(answer, *at, length);
    *at += length + ((*at)[length] == '\n');
    return ATL_OK;
}

static void call_servers(const char *text, struct atl_arena *arena)
{
    struct sdn_reservation own;
    const bool is_read = sdn_reservation_read(
        "sdn/addresses/z/10.0.0.5",
        "vnet=v,prefix=24,ipam=i,node=n,state=ready,vmid=100,domain=test,name=a.test", arena, &own);
    atl_assert(is_read && !own.is_unreadable);
    for (unsigned int i = 0; i < 8; i++) {
        const char *at = text;
        const struct sdn_api api = {.send = send_line,
                                    .user = &at,
                                    .arena = arena,
                                    .type = i % 2 == 0 ? "netbox" : "phpipam",
                                    .section = 1};
        struct sdn_reservations foreign = {0};
        if (i < 2)
            (void)sdn_ipam_register(&api, &own, NULL, &foreign, NULL);
        else if (i < 4)
            (void)sdn_ipam_unregister(&api, &own, NULL);
        else
            (void)!(i < 6 ? sdn_dns_put_name : sdn_dns_put_pointer)(&api, &own, i % 2 == 0, NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const char *path = "sdn/addresses/z/fd00::5";
    struct sdn_reservation own;
    struct sdn_servers servers = {0};
    struct sdn_guest_nics nics = {0};
    if (sdn_reservation_read(path, text, &arena, &own) && !own.is_unreadable) {
        const char *written = sdn_reservation_to_text(&own, &arena);
        const bool is_read = sdn_reservation_read(path, written, &arena, &own);
        atl_assert(is_read && !own.is_unreadable &&
                   strcmp(written, sdn_reservation_to_text(&own, &arena)) == 0);
    }
    sdn_servers_read(&servers, SDN_IPAMS, (const char *)data, size, &arena);
    (void)sdn_servers_is_outside_ipam(&servers, "box");
    sdn_guest_nics_read("nodes/n/qemu-server/100.conf", text, &arena, &nics);
    (void)sdn_dnsmasq_prune(text, text, "#\nBC:24:11:00:00:01,10.0.0.5\nBC:24:11:00:00:01,[fd00::5]\n",
                            &arena);
    call_servers(text, &arena);
    return 0;
}
