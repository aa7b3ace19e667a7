/* The methods that open a tunnel for a guest of Proxmox VE, and that connect to it. */
#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "atoll/console/v1/console.msg.h"
#include "atoll/lxc/v1/helper.atl.h"
#include "atoll/lxc/v1/remote.atl.h"
#include "atoll/qemu/v1/remote.atl.h"
#include "atoll/qemu/v1/work.atl.h"
#include "atoll/remote/v1/tunnel.atl.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "guest/cleanup.h"
#include "guest/create.h"
#include "io/random.h"
#include "migration/module.h"
#include "migration/mtunnel.h"
#include "pure/base/text.h"
#include "task/request.h"

enum atl_code compute_mtunnel_check_storage(const struct compute_agent *compute, struct atl_request *request,
                                            const char *storage, struct atl_error *err)
{
    static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                  atl_arena_format(atl_request_arena(request), "/storage/%s", storage),
                                  allocate, err);
}

enum atl_code compute_mtunnel_find_bridge(const struct compute_agent *compute,
                                          const struct compute_guest_kind *kind, const char *field,
                                          const char *bridge, struct atl_error *err)
{
    const char *driver = kind == &compute_vm_kind ? compute->options.driver : compute->options.lxc_driver;
    if (bridge == NULL || atl_text_is(driver, "fake") || if_nametoindex(bridge) != 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, field, ATL_CODED("no-such-bridge", "bridge '%s' does not exist"),
                    bridge);
}

/* --- mtunnel --- */

struct open_op { /* lives in the request's arena */
    struct compute_guest_create_options create;
    Atoll__Remote__V1__Tunnel *tunnel;
    char *storages;      /* the rest of the list */
    const char *storage; /* that is being checked */
    char ***keep;        /* fields of the specification */
    size_t *keep_count;
    struct atl_error error;
};

/* Returns the next name of a list, or NULL. */
static char *take_name(char **rest)
{
    char *name = strsep(rest, ",; ");
    while (name != NULL && name[0] == '\0')
        name = strsep(rest, ",; ");
    return name;
}

static char *create_secret(const char *prefix, struct atl_arena *arena)
{
    uint64_t random[2];
    atl_random_bytes_or_abort(random, sizeof random);
    return atl_arena_format(arena, "%s%016" PRIx64 "%016" PRIx64, prefix, random[0], random[1]);
}

static void answer_open(struct atl_request *request, const char *upid, void *user)
{
    const struct open_op *op = user;
    auto reply = pb_remote_tunnel_reply();
    reply.ticket = op->tunnel->control_ticket;
    pb_remote_tunnel_reply_set_upid(&reply, upid);
    pb_remote_tunnel_reply_set_socket(
        &reply, compute_control_socket(op->create.kind, op->create.vmid, false, atl_request_arena(request)));
    (void)atl_request_reply(request, &reply.base);
}

static void on_present_volumes(const struct atl_reply *reply, void *user)
{
    struct open_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->create.request, &reply->error, NULL);
        return;
    }
    *op->keep = compute_cleanup_keep_list((const void *)reply->output, atl_request_arena(op->create.request),
                                          op->keep_count);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "lock: create\n");
    compute_guest_create(&op->create, &text);
}

static void check_next_storage(struct open_op *op);

static void on_storage_checked(const struct atl_reply *reply, void *user)
{
    struct open_op *op = user;
    const Atoll__Storage__V1__CheckReply *check = (const void *)reply->output;
    if (reply->code != ATL_OK)
        op->error = reply->error;
    else if (!check->exists)
        (void)atl_fail(&op->error, ATL_E_ABSENT, "storages",
                       ATL_CODED("no-such-storage", "storage '%s' does not exist"), op->storage);
    else if (check->reason != NULL)
        (void)atl_fail(&op->error, ATL_E_STATE, "storages", "%s", check->reason);
    if (op->error.code != ATL_OK)
        atl_request_fail(op->create.request, &op->error, NULL);
    else
        check_next_storage(op);
}

static void check_next_storage(struct open_op *op)
{
    struct atl_bus *bus = op->create.compute->bus;
    auto check = pb_storage_check_request();
    op->storage = check.storage = take_name(&op->storages);
    if (op->storage == NULL) {
        auto list = pb_storage_list_of_guest_request();
        list.vmid = op->create.vmid;
        (void)atl_bus_call(bus, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base, NULL, on_present_volumes,
                           op);
        return;
    }
    if (compute_mtunnel_check_storage(op->create.compute, op->create.request, op->storage, &op->error) !=
        ATL_OK) {
        atl_request_fail(op->create.request, &op->error, NULL);
        return;
    }
    pb_storage_check_request_set_content(&check, op->create.kind == &compute_vm_kind ? "images" : "rootdir");
    (void)atl_bus_call(bus, &atl_rpc_storage_v1_Volumes_Check, &check.base, NULL, on_storage_checked, op);
}

static enum atl_code begin_open(struct open_op *op, struct compute_agent *compute,
                                struct atl_request *request, const Atoll__Remote__V1__TunnelRequest *in,
                                struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    char *bridges = atl_arena_copy_text(arena, in->bridges);
    for (const char *bridge = take_name(&bridges); bridge != NULL; bridge = take_name(&bridges)) {
        ATL_TRY(compute_check_bridge_permission(compute, request, bridge, err));
        ATL_TRY(compute_mtunnel_find_bridge(compute, op->create.kind, "bridges", bridge, err));
    }
    op->tunnel->path =
        create_secret(atl_arena_format(arena, "%s/stream/compute-agent/", compute->options.run_dir), arena);
    op->tunnel->path[strlen(op->tunnel->path) - 16] = '\0'; /* the path of a socket must be short */
    op->tunnel->control_ticket = create_secret(COMPUTE_MTUNNEL_TICKET_PREFIX, arena);
    op->tunnel->disk_ticket = create_secret(COMPUTE_MTUNNEL_TICKET_PREFIX, arena);
    op->storages = atl_arena_copy_text(arena, in->storages);
    op->create.compute = compute;
    op->create.request = request;
    op->create.vmid = op->create.task_vmid = in->vmid;
    op->create.task_type = op->create.kind->tunnel_task;
    op->create.answer = answer_open;
    op->create.user = op;
    check_next_storage(op);
    return ATL_OK;
}

static enum atl_code open_for_vm(struct compute_agent *compute, struct atl_request *request,
                                 const Atoll__Remote__V1__TunnelRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Qemu__V1__Work *spec =
        compute_vm_task_spec_new(compute_module_state(compute, &compute_vm_module), request, in->vmid, arena);
    struct open_op *op = atl_arena_new(arena, struct open_op);
    spec->tunnel = pb_remote_tunnel_new(arena);
    *op = (struct open_op){
        .create = {.kind = &compute_vm_kind, .spec = &spec->base, .reserved = &spec->reserved},
        .tunnel = spec->tunnel,
        .keep = &spec->keep,
        .keep_count = &spec->n_keep};
    return begin_open(op, compute, request, in, err);
}

static enum atl_code open_for_ct(struct compute_agent *compute, struct atl_request *request,
                                 const Atoll__Remote__V1__TunnelRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Lxc__V1__TaskSpec *spec =
        compute_ct_task_spec_new(compute_module_state(compute, &compute_ct_module), in->vmid, arena);
    struct open_op *op = atl_arena_new(arena, struct open_op);
    spec->tunnel = pb_remote_tunnel_new(arena);
    *op = (struct open_op){
        .create = {.kind = &compute_ct_kind, .spec = &spec->base, .reserved = &spec->reserved},
        .tunnel = spec->tunnel,
        .keep = &spec->keep,
        .keep_count = &spec->n_keep};
    return begin_open(op, compute, request, in, err);
}

/* Returns NULL if the task's specification cannot be read. */
static const Atoll__Remote__V1__Tunnel *read_tunnel(const struct compute_agent *compute,
                                                    const struct atl_task_info *info, struct atl_arena *arena)
{
    if (strcmp(info->parts.type, compute_vm_kind.tunnel_task) == 0) {
        const Atoll__Qemu__V1__Work *spec =
            (const void *)compute_task_spec(compute, info->upid, &atl_msg_qemu_v1_Work, arena);
        return spec != NULL ? spec->tunnel : NULL;
    }
    const Atoll__Lxc__V1__TaskSpec *spec =
        (const void *)compute_task_spec(compute, info->upid, &atl_msg_lxc_v1_TaskSpec, arena);
    return spec != NULL ? spec->tunnel : NULL;
}

void compute_mtunnel_task_ended(const struct compute_agent *compute, const struct atl_task_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (strcmp(info->parts.type, compute_vm_kind.tunnel_task) != 0 &&
        strcmp(info->parts.type, compute_ct_kind.tunnel_task) != 0)
        return;
    const Atoll__Remote__V1__Tunnel *tunnel = read_tunnel(compute, info, &arena);
    if (tunnel != NULL)
        (void)unlink(tunnel->path); /* only a killed worker leaves it */
}

/* --- mtunnelwebsocket --- */

/* Returns the caller's running tunnel if the ticket is that of the socket, or NULL. The agent keeps nothing.
 */
static const Atoll__Remote__V1__Tunnel *find_tunnel(const struct compute_agent *compute,
                                                    struct atl_request *request,
                                                    const struct compute_guest_kind *kind,
                                                    const Atoll__Remote__V1__SocketRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_task_info info;
    if (!compute_task_newest(compute, kind->tunnel_task, in->vmid, &info) || info.state == ATL_TASK_STOPPED ||
        strcmp(info.parts.user, atl_task_owner(request)) != 0)
        return NULL;
    const Atoll__Remote__V1__Tunnel *tunnel = read_tunnel(compute, &info, arena);
    if (tunnel == NULL)
        return NULL;
    const bool for_disks = strcmp(in->socket, compute_control_socket(kind, in->vmid, false, arena)) != 0;
    const char *ticket = for_disks ? tunnel->disk_ticket : tunnel->control_ticket;
    const bool fits = strcmp(in->socket, compute_control_socket(kind, in->vmid, for_disks, arena)) == 0 &&
                      ticket != NULL && strlen(in->ticket) == strlen(ticket) &&
                      atl_equal_secret(in->ticket, ticket, strlen(ticket));
    return fits ? tunnel : NULL;
}

/* Every cause gets the same text. */
static enum atl_code refuse_ticket(struct atl_error *err)
{
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "permission denied - invalid PVETUNNEL ticket");
}

static enum atl_code check_ticket(const struct compute_agent *compute, struct atl_request *request,
                                  const struct compute_guest_kind *kind,
                                  const Atoll__Remote__V1__SocketRequest *in, struct atl_error *err)
{
    if (find_tunnel(compute, request, kind, in) == NULL)
        return refuse_ticket(err);
    auto reply = pb_remote_socket_reply();
    reply.socket = in->socket;
    return atl_request_reply(request, &reply.base);
}

static enum atl_code check_vm_ticket(struct compute_agent *compute, struct atl_request *request,
                                     const Atoll__Remote__V1__SocketRequest *in, struct atl_error *err)
{
    return check_ticket(compute, request, &compute_vm_kind, in, err);
}

static enum atl_code check_ct_ticket(struct compute_agent *compute, struct atl_request *request,
                                     const Atoll__Remote__V1__SocketRequest *in, struct atl_error *err)
{
    return check_ticket(compute, request, &compute_ct_kind, in, err);
}

/* The source may connect before the worker listens. */
static void offer_when_ready(struct atl_request *request, bool cancelled, void *user)
{
    const Atoll__Console__V1__Offer *offer = user;
    struct atl_error error = {0};
    if (access(offer->socket, F_OK) == 0) {
        (void)atl_request_reply(request, &offer->base);
        return;
    }
    if (!cancelled && atl_request_remaining(request) > ATL_SECOND) {
        atl_request_hold(request, 20 * ATL_MS, offer_when_ready, user);
        return;
    }
    (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "the task of the tunnel has not started in time");
    atl_request_fail(request, &error, NULL);
}

static enum atl_code attach_socket(struct compute_agent *compute, struct atl_request *request,
                                   const Atoll__Remote__V1__SocketRequest *in, struct atl_error *err)
{
    const Atoll__Remote__V1__Tunnel *tunnel = find_tunnel(compute, request, &compute_vm_kind, in)
                                                  ?: find_tunnel(compute, request, &compute_ct_kind, in);
    if (tunnel == NULL)
        return refuse_ticket(err);
    if (atl_request_principal(request)->node != NULL)
        return atl_fail(err, ATL_E_STATE, "node",
                        "connect to node '%s' itself; no other node passes a tunnel on",
                        compute->options.node);
    Atoll__Console__V1__Offer *offer = pb_console_offer_new(atl_request_arena(request));
    offer->socket = tunnel->path;
    pb_console_offer_set_token(offer, (const uint8_t *)in->ticket, strlen(in->ticket));
    offer_when_ready(request, false, offer);
    return ATL_OK;
}

ATL_HANDLERS(qemu_v1_Tunnel, struct compute_agent, .Open_try = open_for_vm, .Websocket_try = check_vm_ticket);
ATL_HANDLERS(lxc_v1_Tunnel, struct compute_agent, .Open_try = open_for_ct, .Websocket_try = check_ct_ticket);
ATL_HANDLERS(remote_v1_Tunnels, struct compute_agent, .Attach_try = attach_socket,
             .Admit_try = compute_mtunnel_admit);

void compute_mtunnel_serve(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, qemu_v1_Tunnel, compute);
    ATL_SERVE(compute->bus, lxc_v1_Tunnel, compute);
    ATL_SERVE(compute->bus, remote_v1_Tunnels, compute);
}
