/* Methods for the HA status, arming, maintenance and simulated failures. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/state.msg.h"
#include "core/crm.h"
#include "crm.h"
#include "ha/paths.h"
#include "ha/shown.h"
#include "ha/times.h"
#include "pure/codec/json_write.h"
#include "tree/cache_ties.h"
#include "tree/txn.h"

struct show_op {
    struct crm *crm;
    struct atl_request *request;
    struct atl_arena *arena;
    Atoll__Ha__V1__CurrentReply *reply;
    size_t capacity;
    bool verbose;
    struct atl_buf json;
    struct crm_locations locations;
    struct atl_ties ties;
    struct crm_storages storages;
};

static Atoll__Ha__V1__CurrentRow *add_row(struct show_op *show_op, const char *type, const char *id,
                                          const char *node)
{
    Atoll__Ha__V1__CurrentReply *reply = show_op->reply;
    auto row = pb_ha_current_row_new(show_op->arena);
    row->type = atl_arena_strdup(show_op->arena, type);
    row->id = atl_arena_strdup(show_op->arena, id);
    row->node = atl_arena_strdup(show_op->arena, node);
    pb_ha_current_reply_add_entry(reply, show_op->arena, &show_op->capacity, row);
    return row;
}

static const char *format_time(int64_t seconds, struct atl_arena *arena)
{
    time_t at = (time_t)seconds;
    struct tm parts;
    char text[64];
    if (seconds == 0 || localtime_r(&at, &parts) == NULL ||
        strftime(text, sizeof text, "%a %b %e %H:%M:%S %Y", &parts) == 0)
        return "unknown";
    return atl_arena_strdup(arena, text);
}

static ProtobufCMessage *read_state(const struct show_op *show_op, const struct atl_message *table,
                                    const char *path)
{
    return crm_state(show_op->crm, table, path, show_op->arena);
}

static void add_quorum(struct show_op *show_op)
{
    const struct crm *crm = show_op->crm;
    Atoll__Ha__V1__CurrentRow *row = add_row(show_op, "quorum", "quorum", crm->node);
    pb_ha_current_row_set_quorate(row, crm_quorate(crm));
    row->status = row->quorate ? atl_arena_strdup(show_op->arena, "OK")
                               : atl_arena_format(show_op->arena, "No quorum on node '%s'!", crm->node);
}

static void add_manager(struct show_op *show_op)
{
    const struct crm *crm = show_op->crm;
    struct atl_arena *arena = show_op->arena;
    const Atoll__Ha__V1__Manager *manager =
        (const void *)read_state(show_op, &atl_msg_ha_v1_Manager, ATL_HA_MANAGER);
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        (const void *)read_state(show_op, &atl_msg_ha_v1_Heartbeat, ATL_HA_MANAGER_HEARTBEAT);
    if (manager == NULL)
        return;
    Atoll__Ha__V1__CurrentRow *row = add_row(show_op, "master", "master", manager->node);
    int64_t time = heartbeat != NULL ? heartbeat->time : manager->since;
    uint64_t age = crm_change_time_age(crm, ATL_HA_MANAGER_HEARTBEAT);
    bool alive =
        age < (10 + (crm->members.count > 1 ? 0 : ATL_HA_LONE_MANAGER_TICKS)) * (uint64_t)crm->tick_ms;
    pb_ha_current_row_set_timestamp(row, time);
    row->status = atl_arena_format(arena, "%s (%s, %s)", manager->node,
                                   alive ? "active" : "old timestamp - dead?", format_time(time, arena));
    row->has_age_ms = show_op->verbose;
    row->age_ms = age;
}

/* The short status text of a node's ha-lrm. */
static const char *agent_status(const Atoll__Ha__V1__LrmReport *report, const Atoll__Ha__V1__NodeLock *lock,
                                const Atoll__Ha__V1__NodeRecord *record, bool late, struct atl_arena *arena)
{
    const char *node = record != NULL ? record->state : "";
    if ((lock != NULL && lock->fenced) || (record != NULL && record->fenced))
        return "fenced";
    if (late)
        return "old timestamp - dead?";
    if (strcmp(node, "unknown") == 0)
        return "not reached";
    if (strcmp(node, "gone") == 0)
        return "removed";
    if (report->watchdog != NULL)
        return atl_arena_format(arena, "no watchdog: %s", report->watchdog);
    if (report->mode != NULL && strcmp(report->mode, "maintenance") == 0)
        return "maintenance mode";
    return lock != NULL ? "active" : "idle";
}

static void add_agent(const char *path, const struct atl_file *file, void *user)
{
    struct show_op *show_op = user;
    struct atl_arena *arena = show_op->arena;
    const char *node = path + strlen(ATL_HA_LRM);
    const Atoll__Ha__V1__LrmReport *report =
        (const void *)atl_unpack(&atl_msg_ha_v1_LrmReport, file->bytes, file->size, arena);
    const char *lock_path = atl_arena_format(arena, ATL_HA_LOCK "%s", node);
    const char *heartbeat_path = atl_arena_format(arena, ATL_HA_HEARTBEAT "%s", node);
    const Atoll__Ha__V1__NodeLock *lock =
        (const void *)read_state(show_op, &atl_msg_ha_v1_NodeLock, lock_path);
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        (const void *)read_state(show_op, &atl_msg_ha_v1_Heartbeat, heartbeat_path);
    if (report == NULL)
        return;
    uint64_t age = crm_change_time_age(show_op->crm, heartbeat_path);
    const Atoll__Ha__V1__NodeRecord *record = (const void *)read_state(
        show_op, &atl_msg_ha_v1_NodeRecord, atl_arena_format(arena, ATL_HA_NODE "%s", node));
    bool late = lock != NULL && age >= 10 * (uint64_t)show_op->crm->tick_ms;
    const char *status = agent_status(report, lock, record, late, arena);
    int64_t time = heartbeat != NULL && lock != NULL ? heartbeat->time : report->time;
    Atoll__Ha__V1__CurrentRow *row = add_row(show_op, "lrm", atl_arena_format(arena, "lrm:%s", node), node);
    pb_ha_current_row_set_timestamp(row, time);
    row->status = atl_arena_format(arena, "%s (%s, %s)", node, status, format_time(time, arena));
    row->watchdog = report->watchdog_name;
    if (lock != NULL && !lock->fenced)
        pb_ha_current_row_set_fence_ms(row, crm_takeover_wait(lock, show_op->crm->tick_ms));
    if (!show_op->verbose)
        return;
    row->node_state = record != NULL ? record->state : NULL;
    row->has_age_ms = lock != NULL; /* a node without a lock writes no heartbeats */
    row->age_ms = age;
}

static const char *shown_state(const Atoll__Ha__V1__Resource *one,
                               const Atoll__Ha__V1__ResourceRecord *record)
{
    if (one->state != NULL && strcmp(one->state, "ignored") == 0)
        return "ignored";
    if (record == NULL)
        return "queued";
    const char *state = atl_ha_shown_state(record);
    if (strcmp(state, "request_start") == 0 || strcmp(state, "request_start_balance") == 0)
        return "starting";
    return strcmp(state, "request_stop") == 0 ? "stopping" : state;
}

/* Returns NULL if another node can run the guest. */
static char *why_no_failover(const struct show_op *show_op, const char *sid, const char *node)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto guest = pb_ha_guest_view();
    if (show_op->crm->members.count < 2)
        return NULL;
    guest.node = atl_arena_strdup(&arena, node);
    crm_disks(show_op->crm, &show_op->storages, sid, &arena, &guest);
    struct atl_coded_text cause = {guest.disks_cause, guest.disks_coding};
    const char *config = atl_tree_cache_plain(crm_guest_file(show_op->crm, sid, node, &arena));
    if (cause.text == NULL && config != NULL)
        cause = atl_ties_describe(&show_op->ties, sid, config, node, &arena);
    atl_request_explain(show_op->request, cause.text, cause.coding);
    return atl_arena_copy_text(show_op->arena, cause.text);
}

static void warn_about_failover(struct atl_request *request, const Atoll__Ha__V1__CurrentReply *reply)
{
    constexpr int NAMED_MAX = 8;
    size_t count = 0;
    for (size_t i = 0; i < reply->n_entry; i++)
        if (reply->entry[i]->no_failover != NULL && ++count <= NAMED_MAX)
            atl_request_warn(request, "%s cannot fail over now: %s", reply->entry[i]->sid,
                             reply->entry[i]->no_failover);
    if (count > NAMED_MAX)
        atl_request_warn(request, "%zu more guests cannot fail over now; 'atoll cluster check' lists all",
                         count - NAMED_MAX);
}

static void add_resource(struct show_op *show_op, const Atoll__Ha__V1__Resource *one)
{
    struct atl_arena *arena = show_op->arena;
    const char *path = atl_arena_format(arena, ATL_HA_RESOURCE_RECORD "%s", one->sid);
    const Atoll__Ha__V1__ResourceRecord *record =
        (const void *)read_state(show_op, &atl_msg_ha_v1_ResourceRecord, path);
    const char *node = record != NULL ? record->node : NULL;
    const struct crm_location *location =
        node == NULL ? crm_locations_find(&show_op->locations, (uint32_t)strtoul(one->sid + 3, NULL, 10))
                     : NULL;
    if (location != NULL)
        node = location->node;
    node = node ?: "";
    Atoll__Ha__V1__CurrentRow *row =
        add_row(show_op, "service", atl_arena_format(arena, "service:%s", one->sid), node);
    row->sid = one->sid;
    row->state = atl_arena_strdup(arena, shown_state(one, record));
    row->crm_state = record != NULL ? record->state : NULL;
    row->request_state = atl_arena_strdup(arena, one->state ?: "started");
    pb_ha_current_row_set_max_restart(row, one->has_max_restart ? one->max_restart : 1);
    pb_ha_current_row_set_max_relocate(row, one->has_max_relocate ? one->max_relocate : 1);
    pb_ha_current_row_set_failback(row, one->has_failback ? one->failback : true);
    row->status = atl_arena_format(arena, "%s (%s, %s)", one->sid, node, row->state);
    row->why = show_op->verbose && record != NULL ? record->why : NULL;
    row->target = show_op->verbose && record != NULL ? record->target : NULL;
    const char *failover = row->why != NULL ? crm_describe_failover(show_op->crm, one->sid, arena) : NULL;
    if (failover != NULL)
        row->why = atl_arena_format(arena, "%s; the guest %s", row->why, failover);
    if (strcmp(row->state, "ignored") != 0)
        row->no_failover = why_no_failover(show_op, one->sid, node);
}

static void add_resources(struct show_op *show_op)
{
    struct atl_objects config;
    struct atl_error err = {0};
    size_t count = 0;
    if (crm_read(show_op->crm, CRM_RESOURCES, show_op->arena, &config, &err) != ATL_OK)
        return;
    Atoll__Ha__V1__Resource **all = crm_resources(&config, &count);
    show_op->locations = crm_locations_read(show_op->crm, show_op->arena);
    show_op->ties = atl_tree_cache_ties(show_op->crm->tree_cache, true, show_op->arena);
    show_op->storages = crm_read_storages(show_op->crm, crm_has_recent_load(show_op->crm), show_op->arena);
    for (size_t i = 0; i < count; i++)
        add_resource(show_op, all[i]);
}

static void count_armed(const char *, const struct atl_file *file, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        (const void *)atl_unpack(&atl_msg_ha_v1_Heartbeat, file->bytes, file->size, &arena);
    *(size_t *)user += heartbeat != NULL && heartbeat->armed;
}

static void add_fencing(struct show_op *show_op)
{
    const Atoll__Ha__V1__Arm *arm = (const void *)read_state(show_op, &atl_msg_ha_v1_Arm, ATL_HA_ARM);
    Atoll__Ha__V1__CurrentRow *row = add_row(show_op, "fencing", "fencing", show_op->crm->node);
    size_t armed = 0;
    atl_tree_cache_each(show_op->crm->tree_cache, ATL_HA_HEARTBEAT, count_armed, &armed);
    row->armed_state = atl_arena_strdup(show_op->arena, armed > 0 ? "armed" : "standby");
    if (arm != NULL && strcmp(arm->state, "armed") != 0)
        row->armed_state = arm->state;
    row->resource_mode = arm != NULL && strcmp(arm->state, "armed") != 0 ? arm->resource_mode : NULL;
    row->status = row->armed_state;
}

void crm_rpc_current(struct crm *crm, struct atl_request *request,
                     const Atoll__Ha__V1__CurrentRequest *params)
{
    crm_warn(request, crm);
    auto reply = pb_ha_current_reply();
    struct show_op show_op = {.crm = crm,
                              .request = request,
                              .arena = atl_request_arena(request),
                              .reply = &reply,
                              .verbose = params->has_verbose && params->verbose};
    add_quorum(&show_op);
    add_manager(&show_op);
    add_fencing(&show_op);
    atl_tree_cache_each(show_op.crm->tree_cache, ATL_HA_LRM, add_agent, &show_op);
    add_resources(&show_op);
    if (crm->members.has_two_votes)
        atl_request_warn(request,
                         "no guest can fail over and no watchdog is armed, because the cluster has only "
                         "two votes; add a witness or a third node");
    warn_about_failover(request, &reply);
    (void)atl_request_reply(request, &reply.base);
}

/* --- the stored state as JSON --- */

struct dump_op {
    struct show_op *show_op;
    const struct atl_message *table;
    size_t prefix;
    bool first;
};

/* Clients of Proxmox VE expect a node's state as a string, and a report's time as "timestamp". */
static void dump_message(const struct dump_op *dump_op, const ProtobufCMessage *message)
{
    struct atl_buf *json = &dump_op->show_op->json;
    if (dump_op->table == &atl_msg_ha_v1_NodeRecord) {
        const char *state = ((const Atoll__Ha__V1__NodeRecord *)(const void *)message)->state;
        atl_json_string(json, state, strlen(state));
        return;
    }
    atl_json_encode(dump_op->table, message, json, NULL);
    if (dump_op->table != &atl_msg_ha_v1_LrmReport)
        return;
    json->length--; /* the closing bracket */
    atl_json_add(json, ",'timestamp':%" PRId64 "}",
                 ((const Atoll__Ha__V1__LrmReport *)(const void *)message)->time);
}

static void dump_one(const char *path, const struct atl_file *file, void *user)
{
    struct dump_op *dump_op = user;
    struct show_op *show_op = dump_op->show_op;
    const ProtobufCMessage *message = atl_unpack(dump_op->table, file->bytes, file->size, show_op->arena);
    const char *name = path + dump_op->prefix;
    if (message == NULL)
        return;
    if (!dump_op->first)
        atl_buf_char(&show_op->json, ',');
    dump_op->first = false;
    atl_json_string(&show_op->json, name, strlen(name));
    atl_buf_char(&show_op->json, ':');
    dump_message(dump_op, message);
}

static void dump_folder(struct show_op *show_op, const char *prefix, const struct atl_message *table)
{
    struct dump_op dump_op = {.show_op = show_op, .table = table, .prefix = strlen(prefix), .first = true};
    atl_buf_char(&show_op->json, '{');
    atl_tree_cache_each(show_op->crm->tree_cache, prefix, dump_one, &dump_op);
    atl_buf_char(&show_op->json, '}');
}

static char *finish_json(struct show_op *show_op)
{
    char *text = atl_arena_strndup(show_op->arena, show_op->json.data, show_op->json.length);
    atl_buf_reset(&show_op->json);
    return text;
}

void crm_rpc_manager_status(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__ManagerStatusRequest *)
{
    struct show_op show_op = {.crm = crm, .arena = atl_request_arena(request)};
    auto reply = pb_ha_manager_status_reply();
    const Atoll__Ha__V1__Manager *manager =
        (const void *)read_state(&show_op, &atl_msg_ha_v1_Manager, ATL_HA_MANAGER);
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        (const void *)read_state(&show_op, &atl_msg_ha_v1_Heartbeat, ATL_HA_MANAGER_HEARTBEAT);
    const char *node = manager != NULL ? manager->node : "";
    dump_folder(&show_op, ATL_HA_NODE, &atl_msg_ha_v1_NodeRecord);
    reply.node_status = finish_json(&show_op);
    dump_folder(&show_op, ATL_HA_RESOURCE_RECORD, &atl_msg_ha_v1_ResourceRecord);
    reply.service_status = finish_json(&show_op);
    atl_json_add(&show_op.json,
                 "{'master_node':'%s','timestamp':%" PRId64 ",'node_status':%s,'service_status':%s}", node,
                 heartbeat != NULL ? heartbeat->time : 0, reply.node_status, reply.service_status);
    reply.manager_status = finish_json(&show_op);
    dump_folder(&show_op, ATL_HA_LRM, &atl_msg_ha_v1_LrmReport);
    reply.lrm_status = finish_json(&show_op);
    atl_json_add(&show_op.json, "{'node':'%s','quorate':%d}", show_op.crm->node,
                 crm_quorate(show_op.crm) ? 1 : 0);
    reply.quorum = finish_json(&show_op);
    atl_buf_done(&show_op.json);
    (void)atl_request_reply(request, &reply.base);
}

/* --- requests for the manager --- */

static enum atl_code request_arm(struct atl_request *request, const ProtobufCMessage *, struct atl_txn *txn,
                                 void *, struct atl_errors *, struct atl_error *err)
{
    auto ha_request = pb_ha_request();
    ha_request.kind = atl_arena_strdup(atl_request_arena(request), "arm");
    return crm_queue_request(request, txn, &ha_request, err);
}

void crm_rpc_arm(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__ArmRequest *in)
{
    crm_edit(crm, request, &in->base, request_arm);
}

static enum atl_code request_disarm(struct atl_request *request, const ProtobufCMessage *input,
                                    struct atl_txn *txn, void *, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Ha__V1__DisarmRequest *params = (const void *)input;
    auto ha_request = pb_ha_request();
    ha_request.kind = atl_arena_strdup(atl_request_arena(request), "disarm");
    ha_request.resource_mode = params->resource_mode;
    return crm_queue_request(request, txn, &ha_request, err);
}

void crm_rpc_disarm(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__DisarmRequest *in)
{
    crm_edit(crm, request, &in->base, request_disarm);
}

static enum atl_code request_maintenance(struct atl_request *request, const ProtobufCMessage *input,
                                         struct atl_txn *txn, void *user, struct atl_errors *,
                                         struct atl_error *err)
{
    const Atoll__Ha__V1__NodeRequest *params = (const void *)input;
    auto ha_request = pb_ha_request();
    bool enable = strcmp(atl_request_rpc(request)->name, "atoll.ha.v1.Ha.EnableMaintenance") == 0;
    enum atl_code code = crm_need_node(user, params->node, err);
    ha_request.kind =
        atl_arena_strdup(atl_request_arena(request), enable ? "maintenance-on" : "maintenance-off");
    ha_request.node = params->node;
    return code == ATL_OK ? crm_queue_request(request, txn, &ha_request, err) : code;
}

void crm_rpc_maintenance(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__NodeRequest *in)
{
    crm_edit(crm, request, &in->base, request_maintenance);
}

/* --- simulated failures --- */

/* Changes the view so that the node is offline and its lock has expired. */
static void fail_node(const struct crm *crm, Atoll__Ha__V1__ManagerView *view, const char *node)
{
    const struct atl_ha_times times = atl_ha_times_of(crm->tick_ms);
    for (size_t i = 0; i < view->n_node; i++) {
        Atoll__Ha__V1__NodeView *one = view->node[i];
        if (strcmp(one->name, node) != 0)
            continue;
        pb_ha_node_view_set_member(one, false);
        pb_ha_node_view_set_unchanged_ms(one, times.lease_wait_ms);
        pb_ha_node_view_set_report_age_ms(one, UINT32_MAX);
        if (one->lock != NULL)
            one->unchanged_ms = crm_takeover_wait(one->lock, crm->tick_ms);
    }
}

/* True if the cluster keeps its majority without the node. */
static bool has_majority_without(const struct crm *crm, const char *node)
{
    const struct crm_members *members = &crm->members;
    size_t votes = members->witness_votes;
    for (size_t i = 0; i < members->count; i++)
        votes += members->online[i] && strcmp(members->nodes[i], node) != 0;
    return 2 * votes > members->count + members->witness;
}

/* Changes the view to the state after the takeover. Returns false without a lock or without quorum. */
static bool mark_lock_fenced(const Atoll__Ha__V1__ManagerView *view, const char *node,
                             struct atl_arena *arena)
{
    for (size_t i = 0; view->quorate && i < view->n_node; i++) {
        Atoll__Ha__V1__NodeView *one = view->node[i];
        if (strcmp(one->name, node) != 0 || one->lock == NULL)
            continue;
        one->lock = atl_arena_copy(arena, one->lock, sizeof *one->lock);
        pb_ha_node_lock_set_fenced(one->lock, true);
        return true;
    }
    return false;
}

static bool is_fenced(const Atoll__Ha__V1__ManagerPlan *plan)
{
    for (size_t i = 0; i < plan->n_decision; i++)
        if (strcmp(plan->decision[i]->what, "fence") == 0)
            return true;
    return false;
}

static bool is_listed(const Atoll__Ha__V1__SimulateReply *reply, size_t count, const char *sid)
{
    for (size_t i = 0; i < count; i++)
        if (sid == NULL || (reply->entry[i]->sid != NULL && strcmp(reply->entry[i]->sid, sid) == 0))
            return true;
    return false;
}

/* Skips guests that the reply already lists. */
static void add_decisions(Atoll__Ha__V1__SimulateReply *reply, const Atoll__Ha__V1__ManagerPlan *plan,
                          struct atl_arena *arena)
{
    const size_t before = reply->n_entry;
    Atoll__Ha__V1__SimulateRow **rows =
        atl_arena_array(arena, Atoll__Ha__V1__SimulateRow *, before + plan->n_decision + 1);
    if (before > 0)
        memcpy(rows, reply->entry, before * sizeof *rows);
    reply->entry = rows;
    for (size_t i = 0; i < plan->n_decision; i++) {
        const Atoll__Ha__V1__Decision *decision = plan->decision[i];
        if (is_listed(reply, before, decision->sid))
            continue;
        auto row = pb_ha_simulate_row_new(arena);
        row->sid = decision->sid;
        row->node = decision->node;
        row->decision = decision->what;
        row->why = decision->why;
        rows[reply->n_entry++] = row;
    }
}

static void simulate_failure(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Ha__V1__SimulateRequest *params = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error err = {0};
    if (crm_need_node(user, params->fail, &err) != ATL_OK) {
        (void)atl_copy(err.field, sizeof err.field, "fail");
        atl_request_fail(request, &err, NULL);
        return;
    }
    Atoll__Ha__V1__ManagerView *view = crm_view_as_manager(user, arena);
    fail_node(user, view, params->fail);
    view->quorate = view->quorate && has_majority_without(user, params->fail);
    const Atoll__Ha__V1__ManagerPlan *plan = crm_round(view, arena);
    auto reply = pb_ha_simulate_reply();
    add_decisions(&reply, plan, arena);
    if (is_fenced(plan) && mark_lock_fenced(view, params->fail,
                                            arena)) /* its guests may be too many for the first transaction */
        add_decisions(&reply, crm_round(view, arena), arena);
    (void)atl_request_reply(request, &reply.base);
}

void crm_rpc_simulate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__SimulateRequest *in)
{
    crm_warn(request, crm);
    crm_with_load(crm, request, &in->base, simulate_failure);
}
