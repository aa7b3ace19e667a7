/* Changes of the host's network: checks what needs the tree, and passes the request to atoll-network-apply.
 */
#include <stdlib.h>
#include <string.h>

#include "apply/client.h"
#include "apply/host/diff.h"
#include "apply/host/files.h"
#include "atoll/network/v1/network.msg.h"
#include "atoll/network/v1/root.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "core/addresses/users.h"
#include "core/zones/address.h"
#include "host/host.h"
#include "pure/base/text.h"
#include "pure/config/references.h"
#include "sdn.h"
#include "task/request.h"
#include "tree/cache_text.h"
#include "zones/zones.h"

constexpr int RELAYS_MAX = 32;
constexpr atl_ns RELAY_TIMEOUT = 28 * ATL_SECOND;

/* --- requests that wait for atoll-network-apply --- */

/* Lives in the arena of its request. */
struct relay {
    struct sdn *sdn;
    struct atl_request *request;
    struct sdn_apply_op *op;
    Atoll__Network__V1__ApplyChange *change; /* starts when the plan of the uplink has come; or NULL */
};

static void use_uplink_plan(const struct relay *relay, const ProtobufCMessage *result);

static void on_relay_done(const struct atl_error *error, const ProtobufCMessage *result, void *user)
{
    const struct relay *relay = user;
    const Atoll__Task__V1__Nothing nothing = pb_task_nothing();
    relay->sdn->host_relays--;
    if (error->code != ATL_OK)
        atl_request_fail(relay->request, error, NULL);
    else if (result != NULL && result->descriptor == atl_msg_network_v1_UplinkPlan.descriptor)
        use_uplink_plan(relay, result);
    else
        (void)atl_request_reply(relay->request, result ?: &nothing.base);
}

static void on_relay_cancelled(struct atl_request *, void *user)
{
    struct relay *relay = user;
    struct atl_error err = {0};
    sdn_apply_cancel(relay->op);
    (void)atl_fail(&err, ATL_E_CANCELLED, NULL, "the request was cancelled");
    on_relay_done(&err, NULL, relay);
}

/* Returns NULL if it has refused the request. The answer comes in a later round of the loop. */
static struct relay *relay_request(struct sdn *sdn, struct atl_request *request,
                                   const Atoll__Network__V1__RootRequest *root,
                                   const struct atl_message *result_type)
{
    struct atl_error err = {0};
    if (sdn->host_relays == RELAYS_MAX) {
        (void)atl_fail(&err, ATL_E_UNAVAILABLE, NULL, "%d requests about the network are already waiting",
                       RELAYS_MAX);
        atl_request_fail(request, &err, NULL);
        return NULL;
    }
    struct relay *relay = atl_arena_new(atl_request_arena(request), struct relay);
    const struct sdn_apply_options options = {.run_dir = sdn->program->run_dir,
                                              .request = root,
                                              .timeout = RELAY_TIMEOUT,
                                              .result_type = result_type,
                                              .user = relay};
    *relay = (struct relay){
        .sdn = sdn, .request = request, .op = sdn_apply_start(sdn->loop, &options, on_relay_done)};
    sdn->host_relays++;
    atl_request_on_cancel(request, on_relay_cancelled, relay);
    return relay;
}

/* Answers the request unless the code is ATL_OK. */
static bool is_refused(struct atl_request *request, enum atl_code code, const struct atl_error *err)
{
    if (code != ATL_OK)
        atl_request_fail(request, err, NULL);
    return code != ATL_OK;
}

static bool is_for_other_node(const struct sdn *sdn, struct atl_request *request, const char *node)
{
    struct atl_error err = {0};
    if (strcmp(node, sdn->node) == 0)
        return false;
    return is_refused(
        request, atl_fail(&err, ATL_E_UNAVAILABLE, "node", "this is node '%s', not '%s'", sdn->node, node),
        &err);
}

/* --- bridges that guests, rules and zones use --- */

struct bridge_search {
    const char *node;
    const char *bridge;
    struct atl_arena *arena;
    struct atl_users users;
};

static void find_bridge_users(const char *path, const struct atl_file *stored, void *user)
{
    struct bridge_search *search = user;
    const struct atl_linked_file *file =
        atl_linked_file_read(path, stored->bytes, stored->size, search->arena);
    for (size_t i = 0; file != NULL && i < file->uses.count; i++) {
        const struct atl_use *use = &file->uses.items[i];
        if (use->to.mark->kind != ATL_OBJECT_BRIDGE || strcmp(use->to.name, search->bridge) != 0)
            continue;
        const char *nodes = atl_message_text(use->by->table, use->by->message, "nodes", search->arena);
        if (nodes == NULL || sdn_list_has(nodes, search->node))
            atl_users_add(&search->users, use, search->arena);
    }
}

static enum atl_code require_unused(const struct sdn *sdn, const char *bridge, struct atl_arena *arena,
                                    struct atl_error *err)
{
    struct bridge_search search = {.node = sdn->node, .bridge = bridge, .arena = arena};
    atl_tree_cache_each(sdn->tree_cache, atl_arena_format(arena, "nodes/%s/", sdn->node), find_bridge_users,
                        &search);
    atl_tree_cache_each(sdn->tree_cache, "sdn/zones.cfg", find_bridge_users, &search);
    if (search.users.count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "iface",
                    ATL_CODED("interface-in-use", "cannot remove %s: it is used by %s"), bridge,
                    search.users.text);
}

/* *ret_staged stays as it is if nothing is staged. */
static enum atl_code load_both(const struct sdn *sdn, struct atl_arena *arena,
                               struct sdn_host_config **ret_live, struct sdn_host_config **ret_staged,
                               struct atl_error *err)
{
    const char *staged = sdn_host_find_staged(sdn->options->interfaces, arena);
    if (staged == NULL)
        return ATL_OK;
    ATL_TRY(sdn_host_load(sdn->options->interfaces, arena, ret_live, err));
    return sdn_host_load(staged, arena, ret_staged, err);
}

/* A guest may have got the bridge after its removal was staged. The task reports a faulty file. */
static enum atl_code check_removed_bridges(const struct sdn *sdn, struct atl_arena *arena,
                                           struct atl_error *err)
{
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *staged = NULL;
    ATL_TRY(load_both(sdn, arena, &live, &staged, err));
    if (staged == NULL || staged->file.fault != NULL)
        return ATL_OK;
    for (size_t i = 0; i < live->file.count; i++) {
        const char *name = live->file.ifaces[i].name;
        if (sdn_host_find(&staged->file, name) == NULL)
            ATL_TRY(require_unused(sdn, name, arena, err));
    }
    return ATL_OK;
}

char *sdn_host_show_changes(const struct sdn *sdn, struct atl_arena *arena)
{
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *staged = NULL;
    if (load_both(sdn, arena, &live, &staged, NULL) != ATL_OK || staged == NULL)
        return NULL;
    const char *diff = sdn_host_diff(live->path, live->text, staged->text, arena);
    return atl_arena_copy_text(arena, diff);
}

/* --- staging --- */

/* Two routes to one network would cut the node off from the guests of the vnet. */
static enum atl_code check_networks(struct sdn *sdn, const Atoll__Network__V1__Settings *settings,
                                    struct atl_error *err)
{
    static const char *const fields[] = {"cidr", "cidr6", "address", "address6"};
    if (settings == NULL)
        return ATL_OK;
    const char *const values[] = {settings->cidr, settings->cidr6, settings->address, settings->address6};
    for (size_t i = 0; i < ATL_COUNT(values); i++) {
        const struct atl_cidr network = atl_cidr_of(values[i]);
        const char *subnet = network.text[0] != '\0'
                                 ? sdn_network_routed_twin(sdn_zones_running(sdn), sdn->node, &network)
                                 : NULL;
        if (subnet != NULL)
            return atl_fail(err, ATL_E_INVALID, fields[i],
                            "%s overlaps subnet %s, whose gateway is this node", values[i], subnet);
    }
    return ATL_OK;
}

static void stage(struct sdn *sdn, struct atl_request *request, const char *action,
                  const Atoll__Network__V1__SetRequest *params)
{
    auto change = pb_network_stage_interface();
    auto root = pb_network_root_request();
    struct atl_error err = {0};
    if (is_for_other_node(sdn, request, params->node) ||
        is_refused(request, check_networks(sdn, params->settings, &err), &err))
        return;
    pb_network_stage_interface_set_action(&change, action);
    change.iface = params->iface;
    change.settings = params->settings;
    change.delete_ = params->delete_;
    root.stage_interface = &change;
    relay_request(sdn, request, &root, NULL);
}

void sdn_host_rpc_add(struct sdn *sdn, struct atl_request *request,
                      const Atoll__Network__V1__AddRequest *params)
{
    stage(sdn, request, "add",
          &(Atoll__Network__V1__SetRequest){
              .node = params->node, .iface = params->iface, .settings = params->settings});
}

void sdn_host_rpc_set(struct sdn *sdn, struct atl_request *request, const Atoll__Network__V1__SetRequest *in)
{
    stage(sdn, request, "set", in);
}

void sdn_host_rpc_remove(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__GetRequest *params)
{
    struct atl_error err = {0};
    if (!is_refused(request, require_unused(sdn, params->iface, atl_request_arena(request), &err), &err))
        stage(sdn, request, "remove",
              &(Atoll__Network__V1__SetRequest){.node = params->node, .iface = params->iface});
}

void sdn_host_rpc_revert(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__NodeRequest *in)
{
    Atoll__Network__V1__NodeRequest params = *in;
    auto root = pb_network_root_request();
    root.revert_staged = &params;
    if (!is_for_other_node(sdn, request, params.node))
        relay_request(sdn, request, &root, NULL);
}

void sdn_host_rpc_status(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__NodeRequest *in)
{
    Atoll__Network__V1__NodeRequest params = *in;
    auto root = pb_network_root_request();
    root.show_change = &params;
    if (!is_for_other_node(sdn, request, params.node))
        relay_request(sdn, request, &root, &atl_msg_network_v1_ChangeStatus);
}

void sdn_host_rpc_uplink(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__UplinkRequest *in)
{
    Atoll__Network__V1__UplinkRequest params = *in;
    auto root = pb_network_root_request();
    root.show_uplink = &params;
    if (!is_for_other_node(sdn, request, params.node))
        relay_request(sdn, request, &root, &atl_msg_network_v1_UplinkPlan);
}

/* --- applying --- */

static void start_task(const struct sdn *sdn, struct atl_request *request,
                       Atoll__Network__V1__ApplyChange *change)
{
    auto root = pb_network_root_request();
    pb_network_apply_change_set_is_forwarded(change, atl_request_principal(request)->node != NULL);
    root.apply_change = change;
    atl_task_reply(sdn->tasks, request,
                   (struct atl_task_start){.type = SDN_HOST_TASK, .id = "networking", .spec = &root.base});
}

/* The task reports why a move is not possible. */
static void use_uplink_plan(const struct relay *relay, const ProtobufCMessage *result)
{
    struct atl_arena *arena = atl_request_arena(relay->request);
    Atoll__Network__V1__UplinkPlan plan = *(const Atoll__Network__V1__UplinkPlan *)result;
    char **lines = plan.notes;
    const size_t line_count = plan.n_notes;
    struct atl_error err = {0};
    plan.notes = NULL;
    plan.n_notes = 0;
    if (plan.possible)
        sdn_firewall_note_uplink(relay->sdn->firewall, relay->request, &plan);
    for (size_t i = 0; i < line_count; i++)
        pb_network_uplink_plan_add_notes(&plan, arena, NULL, lines[i]);
    if (relay->change == NULL) {
        (void)atl_request_reply(relay->request, &plan.base);
        return;
    }
    if (plan.possible &&
        is_refused(relay->request, sdn_firewall_expect_bridge(relay->sdn->firewall, &plan, &err), &err))
        return;
    relay->change->note = plan.notes;
    relay->change->n_note = plan.n_notes;
    start_task(relay->sdn, relay->request, relay->change);
}

void sdn_host_rpc_apply(struct sdn *sdn, struct atl_request *request,
                        const Atoll__Network__V1__ApplyRequest *params)
{
    auto change = pb_network_apply_change();
    struct atl_error err = {0};
    if (is_for_other_node(sdn, request, params->node) ||
        is_refused(request, check_removed_bridges(sdn, atl_request_arena(request), &err), &err))
        return;
    change.has_confirm_timeout = params->has_confirm_timeout;
    change.confirm_timeout = params->confirm_timeout;
    change.connection = params->connection;
    start_task(sdn, request, &change);
}

void sdn_host_rpc_bridge_uplink(struct sdn *sdn, struct atl_request *request,
                                const Atoll__Network__V1__BridgeUplinkRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto change = pb_network_apply_change_new(arena);
    auto root = pb_network_root_request();
    if (is_for_other_node(sdn, request, params->node))
        return;
    change->uplink = root.show_uplink = pb_network_uplink_request_new(arena);
    change->uplink->node = params->node;
    change->uplink->bridge = params->bridge;
    change->uplink->uplink = params->uplink;
    change->has_confirm_timeout = params->has_confirm_timeout;
    change->confirm_timeout = params->confirm_timeout;
    change->connection = params->connection;
    struct relay *relay = relay_request(sdn, request, &root, &atl_msg_network_v1_UplinkPlan);
    if (relay != NULL)
        relay->change = change;
}

static void decide(struct sdn *sdn, struct atl_request *request, const char *order, const char *client)
{
    auto decision = pb_network_decide_change();
    auto root = pb_network_root_request();
    pb_network_decide_change_set_order(&decision, order);
    pb_network_decide_change_set_client_address(&decision, client);
    root.decide_change = &decision;
    relay_request(sdn, request, &root, NULL);
}

void sdn_host_rpc_confirm(struct sdn *sdn, struct atl_request *request,
                          const Atoll__Network__V1__NodeRequest *in)
{
    if (!is_for_other_node(sdn, request, in->node))
        decide(sdn, request, "confirm", NULL);
}

void sdn_host_rpc_rollback(struct sdn *sdn, struct atl_request *request,
                           const Atoll__Network__V1__NodeRequest *in)
{
    if (!is_for_other_node(sdn, request, in->node))
        decide(sdn, request, "rollback", NULL);
}

/* A connection to another node says nothing about this one. */
void sdn_host_rpc_connected(struct sdn *sdn, struct atl_request *request,
                            const Atoll__Network__V1__Connection *in)
{
    const char *node = atl_request_principal(request)->node;
    if (node == NULL || !is_for_other_node(sdn, request, node))
        decide(sdn, request, "connected", in->client_address);
}
