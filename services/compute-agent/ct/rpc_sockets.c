/* The methods that tell a fleet whether a container is ready. */
#include "atoll/lxc/v1/sockets.atl.h"
#include "atoll/lxc/v1/sockets.msg.h"
#include "bus/handlers.h"
#include "ct/ct.h"
#include "io/process.h"
#include "tool/lxc.h"

constexpr int DROPPED_OUTPUT_BYTES = 256;

static enum atl_code read_sockets(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__SocketsRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_ct_guest *guest = compute_ct_refresh_guest(module, in->vmid);
    if (guest == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "container %" PRIu32 " does not run", in->vmid);
    auto reply = pb_lxc_socket_tables();
    reply.text = compute_ct_read_sockets(&guest->run, arena);
    return atl_request_reply(request, &reply.base);
}

static void on_test_ended(const struct atl_process_end *end, void *request)
{
    auto reply = pb_lxc_test_command_reply();
    if (!end->timed_out && end->exit_status >= 0)
        pb_lxc_test_command_reply_set_exitcode(&reply, (uint32_t)end->exit_status);
    (void)atl_request_reply(request, &reply.base);
}

/* The output goes into pipes, so the container gets no descriptor of the agent's log. */
static enum atl_code test_command(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__TestCommandRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (compute_ct_refresh_guest(module, in->vmid) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "container %" PRIu32 " does not run", in->vmid);
    const struct atl_lxc_attach attach = {.lxc_path = module->host.run_dir,
                                          .name = atl_arena_format(arena, "%" PRIu32, in->vmid),
                                          .program =
                                              (const char *const[]){"/bin/sh", "-c", in->command, NULL}};
    const struct atl_process_options options = {.argv = atl_lxc_attach(&attach, arena).argv,
                                                .input = "",
                                                .capture = DROPPED_OUTPUT_BYTES,
                                                .timeout = in->timeout * ATL_SECOND};
    struct atl_process *process = NULL;
    return atl_process_start(module->compute->loop, &options, on_test_ended, request, &process, err);
}

ATL_HANDLERS(lxc_v1_Sockets, struct compute_ct_module, .Read_try = read_sockets, .Test_try = test_command);

void compute_ct_serve_sockets(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Sockets, module);
}
