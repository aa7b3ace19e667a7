/*
 * Runs the jobs on ports. A job ends within its call unless it waits for Open vSwitch. The jobs of one guest
 * run in order, and those of different guests do not wait for each other.
 */
#include <stdlib.h>
#include <string.h>

#include "apply/client.h"
#include "atoll/network/v1/port.msg.h"
#include "atoll/network/v1/root.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "drivers/port_links.h"
#include "io/log.h"
#include "ports/keeper.h"
#include "pure/base/fnv.h"
#include "pure/config/firewall_file.h"
#include "zones/zones.h"

constexpr int OPS_MAX = 1024;
constexpr atl_ns SWITCH_TIMEOUT = 12 * ATL_SECOND;
constexpr atl_ns RETRY_AFTER = 2 * ATL_SECOND;
/* An agent that has just started waits this long for the tree, which tells it the vnets. */
constexpr atl_ns TREE_WAIT = 3 * ATL_SECOND;
/* A request waits this long for the node to create the links of its vnets and to reserve its addresses. */
constexpr atl_ns VNET_WAIT = 8 * ATL_SECOND;
constexpr atl_ns WAIT_PERIOD = 10 * ATL_MS;

struct sdn_port_op {
    struct sdn_port_op *next;
    struct sdn_port_keeper *keeper;
    enum sdn_port_job job;
    struct atl_request *request; /* NULL: the agent's own job */
    struct atl_arena arena;
    struct sdn_ports ports;
    uint32_t *bridge_mtus;
    atl_ns queued_at;
    size_t port_at;
    struct sdn_port_plan plan; /* for the current port */
    size_t step_at;
    bool is_planned;
    bool is_waiting; /* for a callback */
    struct sdn_apply_op *call;
    struct atl_call *barrier; /* asks for the revision */
    struct atl_revision
        revision; /* that the cache must reach, so that the guest's rules and pool are current */
    struct atl_error error;
};

static void run_ops(struct sdn_port_keeper *keeper);

static struct sdn_port *current_port(const struct sdn_port_op *op)
{
    return &op->ports.ports[op->port_at];
}

/* --- steps --- */

static void on_switch_done(const struct atl_error *error, const ProtobufCMessage *, void *user)
{
    struct sdn_port_op *op = user;
    op->call = NULL;
    op->is_waiting = false;
    const struct sdn_port_step *step = &op->plan.steps[op->step_at - 1];
    if (step->action != SDN_PORT_LEAVE_SWITCH || step->number == 0)
        op->error = *error;
    run_ops(op->keeper);
}

static void call_switch(struct sdn_port_op *op, struct sdn_port_step *step)
{
    const struct sdn_port *port = current_port(op);
    const struct sdn *sdn = op->keeper->sdn;
    auto request = pb_network_root_request();
    auto change = pb_network_switch_port();
    request.switch_port = &change;
    change.name = step->name;
    if (step->action == SDN_PORT_JOIN_SWITCH) {
        change.bridge = step->other;
        pb_network_switch_port_set_tag(&change, port->tag);
        pb_network_switch_port_set_untagged(&change, port->is_untagged);
        pb_network_switch_port_set_mtu(&change, (uint32_t)step->number);
        pb_network_switch_port_copy_trunks(&change, &op->arena, port->trunks);
    }
    const struct sdn_apply_options options = {
        .run_dir = sdn->program->run_dir, .request = &request, .timeout = SWITCH_TIMEOUT, .user = op};
    op->is_waiting = true;
    op->call = sdn_apply_start(sdn->loop, &options, on_switch_done);
}

static enum atl_code put_name(struct sdn_port_keeper *keeper, enum sdn_port_set set, const char *name,
                              bool is_member, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    ATL_TRY(sdn_base_rule_refresh(keeper, err));
    sdn_port_rules_put(&keeper->rules, SDN_SET_GUESTS, name, true, &commands);
    sdn_port_rules_put(&keeper->rules, set, name, is_member, &commands);
    return sdn_base_rule_commit(keeper, &commands, err);
}

static enum atl_code run_step(struct sdn_port_op *op, struct sdn_port_step *step, struct atl_error *err)
{
    if (op->job == SDN_JOB_REPAIR)
        atl_log(ATL_INFO, "network-step", "%s", sdn_port_step_describe(step, &op->arena));
    if (step->action == SDN_PORT_CLOSE || step->action == SDN_PORT_ADMIT)
        return put_name(op->keeper, SDN_SET_ADMITTED, step->name, step->action == SDN_PORT_ADMIT, err);
    if (step->action == SDN_PORT_JOIN_SWITCH || step->action == SDN_PORT_LEAVE_SWITCH) {
        call_switch(op, step);
        return ATL_OK;
    }
    const enum atl_code code = sdn_linux_run_port_step(op->keeper->sdn->host, step, current_port(op), err);
    return code == ATL_E_ABSENT && op->job == SDN_JOB_UNPLUG ? ATL_OK : code;
}

/* --- one port --- */

static enum atl_code read_links(struct sdn_port_op *op, struct sdn_links *ret_links, struct atl_error *err)
{
    const struct sdn_port *port = current_port(op);
    const struct sdn *sdn = op->keeper->sdn;
    struct sdn_state state = {0};
    char queue[SDN_NAME_MAX];
    sdn_port_queue_name(port->name, queue);
    struct sdn_port_relay relay;
    const char *names[8] = {port->name, queue, SDN_KERNEL_DATAPATH, SDN_USER_DATAPATH,
                            port->bridge[0] != '\0' ? port->bridge : NULL};
    if (sdn_port_relay_names(port, &relay))
        memcpy(names + 4 + (names[4] != NULL), (const char *[]){relay.bridge, relay.near}, 2 * sizeof *names);
    enum atl_code code = sdn_linux_read_links(sdn->host, names, &op->arena, &state.links, err);
    if (code == ATL_OK && sdn_port_needs_all_links(port, &state.links)) {
        state = (struct sdn_state){0};
        code = sdn->driver->observe(sdn->host, &op->arena, &state, err);
    }
    *ret_links = state.links;
    return code;
}

/*
 * Records that a change begins. After a failure or a crash, the repair restores the former settings. The
 * record of a new port names no link, so the repair removes what the change has left.
 */
static enum atl_code record_beginning(struct sdn_port_op *op, const struct sdn_port_record *former,
                                      struct atl_error *err)
{
    const struct sdn_port_record *wanted = &op->plan.record;
    const bool is_new = former == NULL || former->index != wanted->index;
    struct sdn_port_record record = is_new ? *wanted : *former;
    if (op->plan.count == 0 || (op->job == SDN_JOB_REPAIR && wanted->attachment != SDN_ON_SWITCH))
        return ATL_OK;
    record.is_stale = true;
    record.index = is_new ? 0 : record.index;
    if (wanted->attachment == SDN_ON_SWITCH || (former != NULL && former->attachment == SDN_ON_SWITCH))
        record.attachment = SDN_ON_SWITCH;
    return sdn_port_records_put(op->keeper, &record, err);
}

static enum atl_code plan_port(struct sdn_port_op *op, struct atl_error *err)
{
    struct sdn_port *port = current_port(op);
    const struct sdn_plugged *plugged = sdn_port_records_find(op->keeper, port->name);
    struct sdn_links links;
    if (plugged != NULL && op->job == SDN_JOB_REPAIR)
        *port = sdn_port_copy(&plugged->record.port, &op->arena);
    sdn_firewall_resolve(op->keeper->sdn->firewall, port);
    sdn_separation_resolve(op->keeper, port);
    ATL_TRY(put_name(op->keeper, SDN_SET_GUESTS, port->name, true, err));
    ATL_TRY(read_links(op, &links, err));
    struct sdn_port_facts facts = sdn_port_facts_read(op->keeper, port, plugged, &links);
    if (op->request != NULL) /* a fault in the configuration must not disconnect running guests */
        facts.vnet.fault = sdn_zones_vnet_fault(op->keeper->sdn, port->bridge, &op->arena);
    const struct sdn_link *bridge = sdn_links_find(&links, port->bridge);
    op->bridge_mtus[op->port_at] = bridge != NULL ? bridge->mtu : 0;
    if (op->job == SDN_JOB_CHECK)
        return sdn_port_check(port, &facts, err);
    if (op->job == SDN_JOB_UNPLUG) {
        if (plugged != NULL)
            sdn_port_plan_unplug(&facts, &op->arena, &op->plan);
        return ATL_OK;
    }
    ATL_TRY(sdn_port_plan_plug(port, &facts, &op->arena, &op->plan, err));
    ATL_TRY(sdn_firewall_put_port(op->keeper->sdn->firewall, port, err));
    ATL_TRY(sdn_separation_update(op->keeper, port, err));
    return record_beginning(op, facts.record, err);
}

static enum atl_code finish_port(struct sdn_port_op *op, struct atl_error *err)
{
    if (op->job == SDN_JOB_UNPLUG) {
        sdn_port_records_remove(op->keeper, current_port(op)->name);
        sdn_firewall_drop_port(op->keeper->sdn->firewall, current_port(op)->name);
    }
    if (op->job == SDN_JOB_PLUG || op->job == SDN_JOB_REPAIR)
        ATL_TRY(sdn_port_records_put(op->keeper, &op->plan.record, err));
    op->port_at++;
    op->plan = (struct sdn_port_plan){0};
    op->step_at = 0;
    op->is_planned = false;
    return ATL_OK;
}

/* Returns when the job waits, has failed or is complete. */
static void advance_op(struct sdn_port_op *op)
{
    while (op->error.code == ATL_OK && !op->is_waiting && op->port_at < op->ports.count) {
        struct atl_error error = {0};
        enum atl_code code = ATL_OK;
        if (!op->is_planned) {
            op->is_planned = true;
            code = plan_port(op, &error);
        } else if (op->step_at < op->plan.count) {
            code = run_step(op, &op->plan.steps[op->step_at++], &error);
        } else {
            code = finish_port(op, &error);
        }
        if (code != ATL_OK)
            op->error = error;
    }
}

/* --- the end of a job --- */

/* A port that cannot have its settings passes nothing. */
static void handle_own_failure(struct sdn_port_op *op)
{
    const char *name = current_port(op)->name;
    struct sdn_plugged *plugged = sdn_port_records_find(op->keeper, name);
    const uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, op->error.text);
    if (plugged == NULL)
        return;
    (void)put_name(op->keeper, SDN_SET_ADMITTED, name, false, NULL); /* the next repair tries again */
    plugged->record.is_stale = true;
    /* Without a step, the failure causes no events, so the next event may try again. */
    plugged->retry_at = op->step_at > 0 ? atl_loop_now(op->keeper->sdn->loop) + RETRY_AFTER : 0;
    if (hash != plugged->failure_hash)
        atl_log(ATL_WARNING, "port-closed", "port %s is closed until it can be repaired: %s", name,
                op->error.text);
    plugged->failure_hash = hash;
}

static void answer_request(struct sdn_port_op *op)
{
    auto reply = pb_network_ports_reply();
    struct atl_error error = {0};
    if (op->error.code == ATL_OK) {
        reply.bridge_mtu = op->bridge_mtus;
        reply.n_bridge_mtu = op->ports.count;
        if (op->job == SDN_JOB_PLUG)
            sdn_ports_advise(op->keeper->sdn, &op->ports, &op->arena, &reply);
        (void)atl_request_reply(op->request, &reply.base);
        return;
    }
    const struct sdn_plugged *plugged = sdn_port_records_find(op->keeper, current_port(op)->name);
    if (op->job == SDN_JOB_PLUG && plugged != NULL && plugged->record.index == 0) {
        struct sdn_port_step step = {.action = SDN_PORT_DETACH}; /* or it would be adopted */
        (void)atl_copy(step.name, sizeof step.name, current_port(op)->name);
        (void)sdn_linux_run_port_step(op->keeper->sdn->host, &step, NULL, NULL);
    }
    const char *field = atl_arena_format(&op->arena, "net%" PRIu32, current_port(op)->nic);
    (void)atl_fail_at(&error, op->error.code, field, field, op->error.text, op->error.coding);
    atl_request_fail(op->request, &error, NULL);
}

static void free_op(struct sdn_port_op **link)
{
    struct sdn_port_op *op = *link;
    *link = op->next;
    op->keeper->op_count--;
    sdn_apply_cancel(op->call);
    if (op->barrier != NULL)
        atl_call_cancel(op->barrier);
    atl_arena_done(&op->arena);
    free(op);
}

/* --- the queue --- */

static bool is_first_of_guest(const struct sdn_port_op *op)
{
    const struct sdn_port_op *first = op->keeper->ops;
    while (first->ports.ports[0].vmid != op->ports.ports[0].vmid)
        first = first->next;
    return first == op;
}

static void on_wake(void *user)
{
    struct sdn_port_keeper *keeper = user;
    keeper->wake = NULL;
    run_ops(keeper);
}

static bool uses_vnet(const struct sdn_port_op *op)
{
    for (size_t i = 0; i < op->ports.count; i++)
        if (sdn_config_vnet(sdn_zones_running(op->keeper->sdn), op->ports.ports[i].bridge) != NULL)
            return true;
    return false;
}

/* Sets the error of the job if an interface gets no address. */
static bool waits_for_address(struct sdn_port_op *op, bool may_wait)
{
    for (size_t i = 0; op->job == SDN_JOB_PLUG && i < op->ports.count; i++) {
        struct atl_error error = {0};
        const enum atl_code code =
            sdn_addresses_check_port(op->keeper->sdn->addresses, &op->ports.ports[i], op->queued_at, &error);
        if (code == ATL_OK || (code == ATL_E_CONFLICT && !may_wait))
            continue;
        if (code != ATL_E_STATE && may_wait)
            return true;
        op->port_at = i;
        (void)atl_fail_as(&op->error, ATL_E_STATE, NULL, error.text, error.coding);
        break;
    }
    return false;
}

static bool must_wait(struct sdn_port_op *op)
{
    struct sdn *sdn = op->keeper->sdn;
    const atl_ns now = atl_clock_monotonic();
    if ((op->job == SDN_JOB_PLUG || op->job == SDN_JOB_REPAIR) && sdn_firewall_is_loading(sdn->firewall))
        return true;
    if (op->request == NULL || op->job == SDN_JOB_UNPLUG || op->is_planned)
        return false;
    if (!atl_tree_cache_ready(sdn->tree_cache))
        return now - op->keeper->opened_at < TREE_WAIT;
    const bool may_wait = now - op->queued_at < VNET_WAIT;
    if (may_wait && (op->barrier != NULL || !atl_tree_cache_reach(sdn->tree_cache, op->revision)))
        return true;
    return uses_vnet(op) && ((may_wait && !sdn_zones_are_current(sdn)) || waits_for_address(op, may_wait));
}

static bool is_ready(struct sdn_port_op *op)
{
    struct sdn_port_keeper *keeper = op->keeper;
    if (!must_wait(op))
        return true;
    if (keeper->wake == NULL)
        keeper->wake = atl_loop_timer(keeper->sdn->loop, WAIT_PERIOD, 0, on_wake, keeper);
    return false;
}

/* The caller of such a job keeps the former settings in the guest's file, so the port must keep them too. */
static bool has_expired(struct sdn_port_op *op)
{
    if (op->job != SDN_JOB_PLUG || op->request == NULL || op->is_planned || op->port_at > 0 ||
        atl_request_remaining(op->request) > 0)
        return false;
    (void)atl_fail(&op->error, ATL_E_DEADLINE, NULL, "the node is still busy with its network");
    return true;
}

static void run_ops(struct sdn_port_keeper *keeper)
{
    for (struct sdn_port_op **link = &keeper->ops; *link != NULL;) {
        struct sdn_port_op *op = *link;
        const bool may_run = is_first_of_guest(op) && (has_expired(op) || is_ready(op));
        if (may_run)
            advance_op(op);
        if (!may_run || op->is_waiting) {
            link = &op->next;
            continue;
        }
        if (op->request != NULL)
            answer_request(op);
        else if (op->error.code != ATL_OK)
            handle_own_failure(op);
        free_op(link);
    }
}

void sdn_port_ops_resume(struct sdn_port_keeper *keeper)
{
    run_ops(keeper);
}

/* Without config-store, nothing can have changed the rules. */
static void on_revision(const struct atl_reply *reply, void *user)
{
    struct sdn_port_op *op = user;
    op->barrier = NULL;
    if (reply->code == ATL_OK)
        op->revision =
            atl_revision_from_message(((const Atoll__Store__V1__ListReply *)reply->output)->revision);
    run_ops(op->keeper);
}

static void ask_for_revision(struct sdn_port_op *op)
{
    auto list = pb_store_list_request();
    const struct atl_call_options options = {.deadline = RETRY_AFTER};
    if (op->job != SDN_JOB_PLUG)
        return;
    pb_store_list_request_add_prefix(&list, &op->arena, NULL, ATL_FW_CLUSTER_PATH);
    pb_store_list_request_set_names_only(&list, true);
    op->barrier = atl_bus_call(op->keeper->sdn->bus, &atl_rpc_store_v1_Store_List, &list.base, &options,
                               on_revision, op);
}

void sdn_port_op_begin(struct sdn_port_keeper *keeper, enum sdn_port_job job, const struct sdn_ports *ports,
                       struct atl_request *request)
{
    struct atl_error error = {0};
    atl_assert(ports->count > 0);
    if (keeper->op_count >= OPS_MAX) { /* a later repair queues its job again */
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "too many changes of ports are waiting, try again");
        if (request != NULL)
            atl_request_fail(request, &error, NULL);
        return;
    }
    struct sdn_port_op *op = atl_new0(struct sdn_port_op);
    *op = (struct sdn_port_op){.keeper = keeper, .job = job, .request = request, .ports.count = ports->count};
    op->ports.ports = atl_arena_copy(&op->arena, ports->ports, ports->count * sizeof *ports->ports);
    op->queued_at = atl_clock_monotonic();
    op->bridge_mtus = atl_arena_array(&op->arena, uint32_t, ports->count);
    struct sdn_port_op **link = &keeper->ops;
    while (*link != NULL)
        link = &(*link)->next;
    *link = op;
    keeper->op_count++;
    ask_for_revision(op);
    run_ops(keeper);
}

bool sdn_port_op_is_queued(const struct sdn_port_keeper *keeper, uint32_t vmid)
{
    const struct sdn_port_op *op = keeper->ops;
    while (op != NULL && op->ports.ports[0].vmid != vmid)
        op = op->next;
    return op != NULL;
}

void sdn_port_ops_free(struct sdn_port_keeper *keeper)
{
    while (keeper->ops != NULL)
        free_op(&keeper->ops);
    atl_timer_free(keeper->wake);
    keeper->wake = NULL;
}
