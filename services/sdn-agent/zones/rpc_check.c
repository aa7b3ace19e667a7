/* A network check: asks all nodes at once to probe, and merges their findings. */
#include <string.h>

#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/status.msg.h"
#include "core/zones/probe.h"
#include "io/random.h"
#include "zones/state.h"

constexpr atl_ns PROBE_DEADLINE = 50 * ATL_SECOND;
constexpr int FINDINGS_MAX = 10000;

/* Both live in the request's arena. */
struct check_op {
    struct sdn *sdn;
    struct atl_request *request;
    Atoll__Sdn__V1__ProbeRequest probe;
    Atoll__Sdn__V1__CheckReply found;
    size_t capacity;
    size_t waiting;
    const char *silent; /* list of the nodes that have not probed */
};

struct node_call {
    struct check_op *op;
    const char *node;
};

static Atoll__Sdn__V1__Finding *add_finding(Atoll__Sdn__V1__CheckReply *reply, struct atl_arena *arena,
                                            size_t *capacity, const char *result, const char *message)
{
    auto finding = pb_sdn_finding_new(arena);
    pb_sdn_finding_set_result(finding, result);
    pb_sdn_finding_set_message(finding, message);
    pb_sdn_check_reply_add_entry(reply, arena, capacity, finding);
    return finding;
}

static void add_success(const struct check_op *op, const Atoll__Sdn__V1__Vnet *vnet, size_t *capacity,
                        Atoll__Sdn__V1__CheckReply *reply)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(sdn_zones_running(op->sdn), vnet->zone);
    const char *message = "the vnet does not connect nodes, so it gets no probes";
    uint32_t count = 0;
    for (size_t i = 0; i < op->probe.n_nodes && !sdn_zone_is(zone, "simple"); i++)
        count += sdn_zone_has_node(zone, op->probe.nodes[i]) && !sdn_list_has(op->silent, op->probe.nodes[i]);
    if (!sdn_zone_is(zone, "simple"))
        message = count < 2 ? "no second node answered or has the vnet, so it got no probes"
                            : atl_arena_format(arena, "all probes between %" PRIu32 " nodes arrive", count);
    Atoll__Sdn__V1__Finding *finding = add_finding(reply, arena, capacity, "ok", message);
    finding->vnet = vnet->id;
    pb_sdn_finding_set_nodes(finding, count);
}

static bool is_of_bridge(const Atoll__Sdn__V1__Finding *finding, const Atoll__Sdn__V1__ProbeBridge *bridge)
{
    return finding->tag == bridge->tag && atl_text_is(finding->bridge, bridge->name);
}

/* Leaves out the probes that are missing because their sender lacks the bridge, or has it without an uplink.
 */
static void add_bridge_findings(const struct check_op *op, const Atoll__Sdn__V1__ProbeBridge *bridge,
                                size_t *capacity, Atoll__Sdn__V1__CheckReply *reply)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const size_t before = reply->n_entry;
    const char *absent = op->silent;
    for (size_t i = 0; i < op->found.n_entry; i++)
        if (is_of_bridge(op->found.entry[i], bridge) && strcmp(op->found.entry[i]->result, "ok") == 0)
            absent = atl_arena_format(arena, "%s %s", absent, op->found.entry[i]->to);
    for (size_t i = 0; i < op->found.n_entry; i++)
        if (is_of_bridge(op->found.entry[i], bridge) && !sdn_list_has(absent, op->found.entry[i]->from))
            pb_sdn_check_reply_add_entry(reply, arena, capacity, op->found.entry[i]);
    if (reply->n_entry > before || op->found.n_entry == FINDINGS_MAX)
        return;

    size_t count = 0;
    for (size_t i = 0; i < op->probe.n_nodes; i++)
        count += !sdn_list_has(absent, op->probe.nodes[i]);
    Atoll__Sdn__V1__Finding *finding =
        add_finding(reply, arena, capacity, "ok",
                    count < 2 ? "no second node has the bridge with an uplink, so it got no probes"
                              : atl_arena_format(arena, "all probes between %zu nodes arrive", count));
    finding->bridge = bridge->name;
    finding->has_tag = bridge->tag != 0;
    finding->tag = bridge->tag;
    pb_sdn_finding_set_nodes(finding, (uint32_t)count);
}

static void finish(const struct check_op *op)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const struct sdn_config *config = sdn_zones_running(op->sdn);
    const struct atl_objects *vnets = &config->files[SDN_VNETS];
    bool *has_fault = atl_arena_array(arena, bool, vnets->count + 1);
    auto reply = pb_sdn_check_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < op->found.n_entry; i++) {
        const Atoll__Sdn__V1__Finding *finding = op->found.entry[i];
        const struct atl_section *vnet = sdn_config_find(config, SDN_VNETS, finding->vnet);
        if (finding->bridge != NULL || (finding->from != NULL && sdn_list_has(op->silent, finding->from)))
            continue;
        if (vnet != NULL)
            has_fault[vnet - vnets->items] = true;
        pb_sdn_check_reply_add_entry(&reply, arena, &capacity, finding);
    }
    if (op->found.n_entry == FINDINGS_MAX)
        atl_request_warn(op->request, "the list ends after %d findings; check single vnets", FINDINGS_MAX);
    for (size_t i = 0; i < vnets->count && op->found.n_entry < FINDINGS_MAX; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(config, SDN_VNETS, i);
        if (!has_fault[i] && (op->probe.vnet == NULL || strcmp(op->probe.vnet, vnet->id) == 0))
            add_success(op, vnet, &capacity, &reply);
    }
    for (size_t i = 0; i < op->probe.n_bridges; i++)
        add_bridge_findings(op, op->probe.bridges[i], &capacity, &reply);
    (void)atl_request_reply(op->request, &reply.base);
}

static void on_findings(const struct atl_reply *reply, void *user)
{
    const struct node_call *call = user;
    struct check_op *op = call->op;
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Sdn__V1__CheckReply *found =
        reply->code == ATL_OK
            ? (const void *)atl_unpack(&atl_msg_sdn_v1_CheckReply, reply->packed, reply->packed_size, arena)
            : NULL;
    for (size_t i = 0; found != NULL && i < found->n_entry && op->found.n_entry < FINDINGS_MAX; i++)
        pb_sdn_check_reply_add_entry(&op->found, arena, &op->capacity, found->entry[i]);
    if (found == NULL) {
        const char *message = atl_arena_format(arena, "the node did not take part: %s", reply->error.text);
        pb_sdn_finding_set_to(add_finding(&op->found, arena, &op->capacity, "node", message), call->node);
        op->silent = atl_arena_format(arena, "%s %s", op->silent, call->node);
    }
    if (--op->waiting == 0)
        finish(op);
}

static void choose_bridges(struct check_op *op, struct atl_arena *arena)
{
    const struct sdn_bridge_configs *bridges = sdn_read_bridges(op->sdn, &(struct sdn_file){0}, arena);
    const struct sdn_guest_nics nics = sdn_zones_nics(op->sdn, arena);
    struct atl_list names = {0};
    for (size_t i = 0; i < bridges->count; i++)
        atl_list_append(&names, bridges->items[i].name, arena);
    sdn_probe_choose_bridges(sdn_zones_running(op->sdn), &names, &nics, arena, &op->probe);
}

enum atl_code sdn_rpc_check(struct sdn_zones *zones, struct atl_request *request,
                            const Atoll__Sdn__V1__CheckRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct check_op *op = atl_arena_new(arena, struct check_op);
    *op = (struct check_op){.sdn = zones->sdn,
                            .request = request,
                            .probe = pb_sdn_probe_request(),
                            .found = pb_sdn_check_reply(),
                            .silent = ""};
    op->probe.vnet = in->vnet;
    if (op->probe.vnet != NULL && sdn_config_vnet(sdn_zones_running(zones->sdn), op->probe.vnet) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "vnet",
                        ATL_CODED("vnet-not-applied", "vnet '%s' does not exist, or is not applied yet"),
                        op->probe.vnet);
    if (in->bridges)
        choose_bridges(op, arena);
    atl_random_bytes_or_abort(&op->probe.token, sizeof op->probe.token);
    for (const char *const *node = sdn_node_names(zones->sdn, arena); *node != NULL; node++)
        pb_sdn_probe_request_add_nodes(&op->probe, arena, NULL, *node);
    op->waiting = op->probe.n_nodes;
    for (size_t i = 0; i < op->probe.n_nodes; i++) {
        struct node_call *call = atl_arena_new(arena, struct node_call);
        *call = (struct node_call){.op = op, .node = op->probe.nodes[i]};
        const struct atl_call_options options = {.deadline = PROBE_DEADLINE, .node = call->node};
        (void)atl_bus_call(zones->sdn->bus, &atl_rpc_sdn_v1_Status_Probe, &op->probe.base, &options,
                           on_findings, call);
    }
    return ATL_OK;
}
