/* The methods that take a console ticket. */
#include <string.h>

#include "atoll/access/v1/console.atl.h"
#include "atoll/console/v1/console.msg.h"
#include "atoll/lxc/v1/console.pb-c.h"
#include "atoll/node/v1/console.pb-c.h"
#include "atoll/qemu/v1/console.pb-c.h"
#include "atoll/task/v1/common.msg.h"
#include "console/console.h"
#include "pure/access/console_ticket.h"
#include "stream/console.h"
#include "task/request.h"

constexpr int SPICE_CHANNELS_MAX = 64;

/* Every cause gets the same text. */
static void refuse_ticket(struct atl_request *request)
{
    struct atl_error error = {0};
    (void)atl_fail(&error, ATL_E_UNAUTHENTICATED, NULL, "permission denied - invalid PVEVNC ticket");
    atl_request_fail(request, &error, NULL);
}

/* Returns the VNC or terminal ticket if it is bound to this user, or NULL. */
static struct compute_console_ticket *find_own(struct compute_console_module *module, const char *text,
                                               const char *user)
{
    struct compute_console_ticket *ticket = compute_console_find(module, text);
    bool is_own = ticket != NULL && ticket->work.kind != ATOLL__CONSOLE__V1__WORK__KIND__SPICE &&
                  strcmp(ticket->user, user) == 0;
    return is_own ? ticket : NULL;
}

/* --- vncwebsocket --- */

static void check_websocket(struct compute_console_module *module, struct atl_request *request, uint32_t vmid,
                            uint32_t port, const char *text)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_console_ticket *ticket = find_own(module, text, atl_task_owner(request));
    if (ticket == NULL || ticket->uses > 0 || compute_console_port(module, ticket) != port ||
        strcmp(ticket->path, compute_console_path(module, vmid, arena)) != 0) {
        refuse_ticket(request);
        return;
    }
    auto reply = pb_console_websocket_reply();
    reply.port = atl_arena_format(arena, "%" PRIu32, port);
    (void)atl_request_reply(request, &reply.base);
}

void compute_console_vm_websocket(struct compute_console_module *module, struct atl_request *request,
                                  const Atoll__Qemu__V1__VncwebsocketRequest *in)
{
    check_websocket(module, request, in->vmid, in->port, in->vncticket);
}

void compute_console_ct_websocket(struct compute_console_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__VncwebsocketRequest *in)
{
    check_websocket(module, request, in->vmid, in->port, in->vncticket);
}

void compute_console_node_websocket(struct compute_console_module *module, struct atl_request *request,
                                    const Atoll__Node__V1__VncwebsocketRequest *in)
{
    check_websocket(module, request, 0, in->port, in->vncticket);
}

/* --- offers --- */

/* For a caller on another node: a relay joins its stream to the worker's socket. */
static enum atl_code offer_stream(struct compute_console_module *module, struct atl_arena *arena,
                                  Atoll__Console__V1__Offer *offer, struct atl_error *err)
{
    const struct compute_agent *compute = module->compute;
    const struct atl_directory_node *own =
        atl_directory_node(compute->program->directory, compute->options.node);
    size_t slot = 0;
    while (slot < COMPUTE_CONSOLE_RELAYS && module->relays[slot] != NULL)
        slot++;
    if (slot == COMPUTE_CONSOLE_RELAYS)
        return atl_fail(err, ATL_E_LIMIT, NULL, "too many consoles are open through other nodes");
    struct atl_stream_server *server = NULL;
    struct atl_stream_offer where;
    struct atl_console local = {.fd = -1};
    enum atl_code code = atl_stream_listen(own != NULL ? own->address : "127.0.0.1", &server, &where, err);
    if (code == ATL_OK)
        code = atl_console_connect(offer, &local, err);
    if (code != ATL_OK) {
        atl_stream_server_close(&server);
        return code;
    }
    module->relays[slot] = atl_stream_relay_accept(
        &server, ATL_CONSOLE_CHANNEL, atl_clock_monotonic() + ATL_CONSOLE_CONNECT_TIME, &local.fd);
    *offer = pb_console_offer();
    offer->stream = atl_stream_offer_pack(&where, arena);
    return ATL_OK;
}

static void reply_offer(struct compute_console_module *module, struct atl_request *request,
                        struct compute_console_ticket *ticket)
{
    struct atl_error error = {0};
    auto offer = pb_console_offer();
    offer.socket = ticket->work.socket;
    pb_console_offer_set_token(&offer, ticket->work.token.data, ticket->work.token.len);
    ticket->uses++;
    if (atl_request_principal(request)->node != NULL &&
        offer_stream(module, atl_request_arena(request), &offer, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    else
        (void)atl_request_reply(request, &offer.base);
}

enum atl_code compute_console_attach(struct compute_console_module *module, struct atl_request *request,
                                     const Atoll__Console__V1__AttachRequest *in, struct atl_error *err)
{
    struct compute_console_ticket *ticket = find_own(module, in->vncticket, atl_task_owner(request));
    if (ticket == NULL || ticket->uses > 0) {
        refuse_ticket(request);
        return ATL_OK;
    }
    const char *const privilege[] = {compute_console_privilege(&ticket->work), NULL};
    ATL_TRY(atl_authorizer_require(module->compute->authorizer, atl_request_principal(request), ticket->path,
                                   privilege, err));
    reply_offer(module, request, ticket);
    return ATL_OK;
}

void compute_console_tunnel(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Console__V1__TunnelRequest *in)
{
    struct compute_console_ticket *ticket = compute_console_find(module, in->ticket);
    if (ticket == NULL || ticket->work.kind != ATOLL__CONSOLE__V1__WORK__KIND__SPICE ||
        ticket->uses >= SPICE_CHANNELS_MAX)
        refuse_ticket(request);
    else
        reply_offer(module, request, ticket);
}

/* --- POST /access/vncticket --- */

static bool has_privileges(struct compute_console_module *module,
                           const Atoll__Access__V1__VncticketRequest *in, struct atl_arena *arena)
{
    char *token = atl_arena_strdup(arena, in->authid);
    const char *user = strsep(&token, "!");
    const struct atl_principal principal = {.service = "api-gateway", .user = user, .token = token};
    char *rest = atl_arena_strdup(arena, in->privs);
    for (const char *name = strsep(&rest, ",; "); name != NULL; name = strsep(&rest, ",; ")) {
        const char *const privilege[] = {name, NULL};
        if (name[0] != '\0' &&
            (atl_priv_from_text(name) == 0 || atl_authorizer_require(module->compute->authorizer, &principal,
                                                                     in->path, privilege, NULL) != ATL_OK))
            return false;
    }
    return true;
}

static void on_verified(const struct atl_reply *reply, void *request)
{
    if (reply->code == ATL_OK)
        (void)atl_request_reply(request, reply->output);
    else
        refuse_ticket(request);
}

void compute_console_verify(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Access__V1__VncticketRequest *in)
{
    char node[ATL_CONSOLE_NODE_MAX];
    if (atl_console_ticket_node(in->vncticket, node) && strcmp(node, module->compute->options.node) != 0 &&
        strcmp(atl_request_principal(request)->service, "compute-agent") != 0) {
        const struct atl_call_options options = {.node = atl_arena_strdup(atl_request_arena(request), node),
                                                 .deadline = ATL_CONSOLE_CONNECT_TIME};
        (void)atl_bus_call(module->compute->bus, &atl_rpc_access_v1_ConsoleTickets_Vncticket, &in->base,
                           &options, on_verified, request);
        return;
    }
    const struct compute_console_ticket *ticket = find_own(module, in->vncticket, in->authid);
    auto nothing = pb_task_nothing();
    if (ticket == NULL || strcmp(ticket->path, in->path) != 0 ||
        (in->has_port && in->port != compute_console_port(module, ticket)) ||
        !has_privileges(module, in, atl_request_arena(request)))
        refuse_ticket(request);
    else
        (void)atl_request_reply(request, &nothing.base);
}
