/* The leader: plans each fleet whenever something has changed, stores the plan, and starts the jobs. */
#include <unistd.h>

#include "agent.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/cluster/v1/config.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "pure/access/leader.h"
#include "pure/base/text.h"

constexpr atl_ns TERM = 10 * ATL_MINUTE; /* config-store then starts another leader */
constexpr atl_ns PASS_PERIOD = 2 * ATL_SECOND;
constexpr atl_ns INSPECT_PERIOD = 30 * ATL_SECOND;
constexpr atl_ns REVIEW_PERIOD = 3 * ATL_SECOND;

constexpr int ALL_JOBS_MAX = 192;
constexpr int INSPECTIONS_MAX = 4;
constexpr int JOB_START_S = 30;

struct leader {
    struct atl_oneshot *call;
    struct atl_arena *arena;
    struct atl_bus *bus;
    struct atl_tree_cache *cache;
    bool has_news;
    bool has_ended;
    atl_ns next_review; /* of the jobs that should run */
    struct atl_map inspections;
    size_t inspecting;
};

struct inspection {
    struct leader *leader;
    atl_ns ended; /* 0: never */
    bool is_running;
};

struct pass {
    struct fleet_inventory inventory;
    struct atl_list ids; /* that members have, but no guest */
    size_t jobs;
};

/* --- inspections --- */

static void on_inspected(const struct atl_reply *, void *user)
{
    struct inspection *inspection = user;
    inspection->is_running = false;
    inspection->ended = atl_clock_monotonic();
    inspection->leader->inspecting--;
    inspection->leader->has_news = true;
}

static void start_inspection(struct leader *leader, const struct fleet *fleet)
{
    const char *name = fleet->settings->fleet;
    struct inspection *inspection = atl_map_get(&leader->inspections, name);
    if (inspection == NULL) {
        inspection = atl_arena_new(leader->arena, struct inspection);
        inspection->leader = leader;
        atl_map_put(&leader->inspections, atl_arena_strdup(leader->arena, name), inspection, leader->arena);
    }
    const atl_ns due = inspection->ended + (fleet->is_urgent ? PASS_PERIOD : INSPECT_PERIOD);
    if (inspection->is_running || (inspection->ended != 0 && due > atl_clock_monotonic()) ||
        leader->inspecting >= INSPECTIONS_MAX)
        return;

    auto request = pb_fleet_fleet_request();
    pb_fleet_fleet_request_set_fleet(&request, name);
    inspection->is_running = true;
    leader->inspecting++;
    (void)atl_bus_call(leader->bus, &atl_rpc_fleet_v1_Fleets_Inspect, &request.base,
                       &(const struct atl_call_options){0}, on_inspected, inspection);
}

static enum atl_code inspect_fleet(struct atl_oneshot *call, const Atoll__Fleet__V1__FleetRequest *in,
                                   struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, in->fleet, &fleet, err));
    const struct fleet_kind *kind = fleet_kind_of(fleet.settings);
    const enum atl_code code = kind->inspect != NULL ? kind->inspect(&inventory, &fleet, err) : ATL_OK;
    return fleet_needs_sweep(&fleet) ? fleet_sweep_backups(&inventory, &fleet, err) : code;
}

/* --- one fleet --- */

/* A job on a silent node counts as lost. If it lives, it notices the next turn before its next step. */
static bool has_lost_job(const struct fleet_inventory *inventory, const Atoll__Fleet__V1__Record *record,
                         int64_t now)
{
    struct atl_upid parts;
    const Atoll__Task__V1__GetStatusReply *status = NULL;
    if (record->job == NULL || atl_upid_from_text(record->job, &parts, NULL) != ATL_OK)
        return now - record->worked > JOB_START_S;
    const Atoll__Cluster__V1__ResourcesRow *node =
        atl_map_get(&inventory->rows, atl_arena_format(inventory->call->arena, "node/%s", parts.node));
    if (node == NULL || !atl_text_is(node->status, "online"))
        return true;
    const enum atl_code code = atl_client_read_task(fleet_root(inventory->call), record->job, &status, NULL);
    return code == ATL_OK ? atl_text_is(status->status, "stopped") : !fleet_is_silence(code);
}

static enum atl_code choose_ids(struct pass *pass, struct fleet *fleet, struct atl_error *err)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        Atoll__Fleet__V1__Record *record = fleet->members.items[i]->record;
        if (!fleet->members.items[i]->starts_job || record->vmid != 0 || record->phase != FLEET_PREPARING)
            continue;
        auto request = pb_cluster_get_next_id_request();
        const Atoll__Cluster__V1__GetNextIdReply *id = NULL;
        if (pass->ids.count > 0)
            pb_cluster_get_next_id_request_set_skip(&request, atl_list_to_text(&pass->ids, fleet->arena));
        ATL_TRY(ATL_CALL(fleet_client(fleet_api_of_owner(pass->inventory.call, fleet->settings)),
                         cluster_v1_Cluster_GetNextId, &request, &id, err));
        record->vmid = id->vmid;
        atl_list_add(&pass->ids, atl_arena_format(fleet->arena, "%" PRIu32, id->vmid), fleet->arena);
    }
    return ATL_OK;
}

static enum atl_code store_plan(const struct fleet_inventory *inventory, struct fleet *fleet)
{
    if (fleet->changes == 0 && strcmp(fleet->problem ?: "", fleet->head->problem ?: "") == 0)
        return ATL_OK;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    pb_fleet_head_set_problem(fleet->head, fleet->problem);
    fleet_txn_compare(&txn, FLEET_FILE, inventory->file.revision);
    fleet_txn_put_head(&txn, fleet);
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet->members.items[i]->is_changed)
            fleet_txn_put_member(&txn, fleet, fleet->members.items[i]);
    return atl_oneshot_commit(inventory->call, &txn, NULL);
}

/* A job that does not start is found lost later. */
static void start_job(struct atl_oneshot *call, const struct fleet *fleet,
                      const Atoll__Fleet__V1__Record *record)
{
    auto request = pb_fleet_work_request();
    request.fleet = fleet->settings->fleet;
    request.number = record->number;
    request.mark = record->mark;
    request.turn = record->turn;
    request.name = record->name;
    const struct atl_client owner = {&atl_client_bus, call, call->arena, fleet->settings->policy->owner};
    (void)ATL_CALL(&owner, fleet_v1_Fleets_Work, &request, NULL, NULL);
}

/* After a failure the fleet stays blocked, and the next pass tries again. */
static void move_template(struct atl_oneshot *call, const struct fleet *fleet)
{
    auto request = pb_cluster_move_guest_request();
    request.vmid = fleet->stranded_template;
    pb_cluster_move_guest_request_set_target(&request, fleet->nodes.items[0].name);
    (void)ATL_CALL(fleet_root(call), cluster_v1_ClusterConfig_MoveTemplate, &request, NULL, NULL);
}

static void on_last_file(const char *path, const struct atl_file *, void *txn)
{
    atl_txn_delete(txn, path);
}

static void remove_fleet(struct fleet_inventory inventory, const struct fleet *fleet)
{
    const char *name = fleet->settings->fleet;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_objects_remove(&inventory.fleets, atl_objects_find(&inventory.fleets, name));
    fleet_txn_put_settings(&txn, &inventory);
    fleet_txn_compare(&txn, fleet_path(fleet->arena, name, "head"), fleet->head_revision);
    atl_tree_cache_each(inventory.cache, fleet_path(fleet->arena, name, ""), on_last_file, &txn);
    (void)atl_oneshot_commit(inventory.call, &txn, NULL); /* the next pass tries again */
}

static bool has_active_owner(const struct fleet_inventory *inventory, const struct fleet *fleet)
{
    struct atl_subject subject;
    char *token = atl_arena_strdup(fleet->arena, fleet->settings->policy->owner ?: "");
    const char *user = strsep(&token, "!");
    return atl_subject_init(&subject, inventory->acl, user, token, fleet->now, fleet->arena, NULL) == ATL_OK;
}

static void lead_fleet(struct pass *pass, struct fleet *fleet)
{
    const struct fleet_kind *kind = fleet_kind_of(fleet->settings);
    const Atoll__Fleet__V1__Head head = *fleet->head;
    struct atl_error error = {0};
    if (head.is_deleting && fleet->members.count == 0) {
        remove_fleet(pass->inventory, fleet);
        return;
    }

    if (kind->shape != NULL)
        kind->shape(&pass->inventory, fleet);
    if (has_active_owner(&pass->inventory, fleet))
        fleet_plan(fleet, pass->jobs < ALL_JOBS_MAX ? ALL_JOBS_MAX - pass->jobs : 0);
    else
        fleet->problem = "its owner is disabled, expired or deleted; set another";
    if (choose_ids(pass, fleet, &error) != ATL_OK) { /* drop the plan */
        *fleet->head = head;
        fleet->members.count = fleet->changes = 0;
        fleet->problem = atl_arena_strdup(fleet->arena, error.text);
    }
    if (store_plan(&pass->inventory, fleet) != ATL_OK)
        return;
    if (fleet->stranded_template != 0 && fleet->nodes.count > 0)
        move_template(pass->inventory.call, fleet);

    for (size_t i = 0; i < fleet->members.count; i++) {
        pass->jobs += fleet->members.items[i]->starts_job;
        if (fleet->members.items[i]->starts_job)
            start_job(pass->inventory.call, fleet, fleet->members.items[i]->record);
    }
}

/* --- all fleets --- */

static bool leads_cluster(const struct fleet_inventory *inventory)
{
    struct atl_list online = {0};
    for (size_t i = 0; i < inventory->resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = inventory->resources->entry[i];
        if (atl_text_is(row->type, "node") && atl_text_is(row->status, "online"))
            atl_list_add(&online, row->node, inventory->call->arena);
    }
    return atl_node_leads(inventory->call->node, &online);
}

static void survey_members(struct pass *pass, const struct fleet *fleet, bool reviews_jobs)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        const Atoll__Fleet__V1__Record *record = member->record;
        pass->jobs += record->is_busy != 0;
        member->has_lost_job =
            reviews_jobs && record->is_busy && has_lost_job(&pass->inventory, record, fleet->now);
        if (record->vmid != 0 && (record->is_busy || member->guest.node == NULL))
            atl_list_add(&pass->ids, fleet_format_integer(pass->inventory.call, record->vmid), fleet->arena);
    }
}

static enum atl_code run_pass(struct leader *leader, struct atl_error *err)
{
    FLEET_SCOPE(leader->call);
    struct pass pass = {.inventory = {.call = leader->call, .cache = leader->cache}};
    ATL_TRY(fleet_inventory_read(&pass.inventory, err));
    leader->has_ended = pass.inventory.file.size == 0 || !leads_cluster(&pass.inventory);
    if (leader->has_ended)
        return ATL_OK;

    struct fleet *fleets =
        atl_arena_array(leader->call->arena, struct fleet, pass.inventory.fleets.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < pass.inventory.fleets.count; i++)
        count +=
            fleet_settings_at(&pass.inventory, i) != NULL &&
            fleet_load(&pass.inventory, pass.inventory.fleets.items[i].name, &fleets[count], NULL) == ATL_OK;

    const bool reviews_jobs = atl_clock_monotonic() >= leader->next_review;
    for (size_t i = 0; i < count; i++)
        survey_members(&pass, &fleets[i], reviews_jobs);
    if (reviews_jobs)
        leader->next_review = atl_clock_monotonic() + REVIEW_PERIOD;

    for (size_t i = 0; i < count; i++) {
        lead_fleet(&pass, &fleets[i]);
        if (fleet_kind_of(fleets[i].settings)->inspect != NULL || fleet_needs_sweep(&fleets[i]))
            start_inspection(leader, &fleets[i]);
    }
    return ATL_OK;
}

static void on_tree_batch(void *leader)
{
    ((struct leader *)leader)->has_news = true;
}

static enum atl_code lead_fleets(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    struct leader *leader = atl_arena_new(call->arena, struct leader); /* inspections outlive this function */
    *leader = (struct leader){.call = call, .arena = call->arena};
    ATL_TRY(atl_oneshot_bus(call, &leader->bus, err));
    leader->cache =
        atl_tree_cache_open(leader->bus, (const char *const[]){FLEET_FILE, FLEET_FOLDER, "kubernetes.cfg",
                                                               "user.cfg", "nodes/", NULL});
    atl_tree_cache_on_batch(leader->cache, on_tree_batch, leader);

    const pid_t parent = getppid();
    const atl_ns end = atl_clock_monotonic() + TERM;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && !leader->has_ended && atl_clock_monotonic() < end && getppid() == parent) {
        (void)atl_loop_wait(call->loop, &leader->has_news, PASS_PERIOD);
        leader->has_news = false;
        if (atl_tree_cache_ready(leader->cache) && !atl_tree_cache_frozen(leader->cache))
            code = run_pass(leader, err);
        (void)atl_loop_wait(call->loop, NULL, 150 * ATL_MS); /* one pass covers many changes */
    }
    atl_tree_cache_close(&leader->cache);
    return code;
}

ATL_ONESHOT(fleet_v1_Fleets_Lead) = {.answer_any = lead_fleets};
ATL_ONESHOT(fleet_v1_Fleets_Inspect) = {.answer = inspect_fleet};
