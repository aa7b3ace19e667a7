/* Runs the health checks: reads the state of the node and its cluster, and lets the core judge it. */
#include "health/checks.h"

#include <sys/statvfs.h>
#include <sys/timex.h>
#include <time.h>

#include "atoll/guest/v1/repairs.msg.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/node/v1/node.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "certificate/files.h"
#include "notify/notify.h"
#include "pure/access/leader.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/storage/smart.h"
#include "system/system.h"
#include "tool/disk.h"

constexpr int NODES_MAX = 256;
constexpr int ROUND_TRIP_MAX_MS = 200;
constexpr int CLOCK_TRIES = 3;

static enum atl_code run_smartctl(struct atl_oneshot *call, struct atl_tool tool, char **ret_report,
                                  struct atl_error *err)
{
    tool.timeout = 10 * ATL_SECOND;
    return atl_tool_run(&tool, call->arena, ret_report, err);
}

static enum atl_code check_disks(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    char *report = NULL;
    ATL_TRY(run_smartctl(call, atl_smart_scan(call->arena), &report, err));
    ATL_JSON_AT_EXIT json_object *scan = atl_json_parse(report, strlen(report));
    json_object *device = NULL;
    for (size_t i = 0; (device = atl_json_item(scan, "devices", i)) != NULL; i++) {
        const char *path = atl_json_text(device, "name");
        const char *type = atl_json_text(device, "type");
        bool is_behind_raid = strchr(type, ',') != NULL; /* such disks share one path */
        const struct atl_smart_query query = {.device = path, .type = is_behind_raid ? type : NULL};
        if (run_smartctl(call, atl_smart_query(&query, call->arena), &report, NULL) != ATL_OK)
            report = atl_arena_strdup(call->arena, "");
        node_judge_disk(&checks->own,
                        is_behind_raid ? atl_arena_format(call->arena, "%s:%s", path, type) : path,
                        atl_smart_read(report, call->arena));
    }
    return ATL_OK;
}

/*
 * Records the usage of a storage or disk, and judges it. It ignores a failure to save the history, because a
 * full disk must still get its warning.
 */
static void check_space(struct atl_oneshot *call, struct node_findings *findings, struct node_space space)
{
    const char *path = node_state_path(call, atl_arena_format(call->arena, "usage-%s", space.subject));
    const char *history = node_read_optional(call, path);
    space.history = node_add_sample(history, findings->now, space.used, call->arena);
    if (strcmp(history, space.history) != 0)
        (void)node_write_file(path, space.history, 0600, NULL);
    node_judge_space(findings, &space);
}

/*
 * True if this node must report a shared storage in place of the leader. The leader reports it if it has the
 * storage; otherwise the first node that has it does.
 */
static bool stands_in(struct atl_oneshot *call, const struct node_checks *checks, const char *storage)
{
    struct atl_file file;
    struct atl_error ignored = {0};
    size_t count = 0;
    if (atl_node_leads(call->node, &checks->online) ||
        atl_oneshot_read(call, "storage.cfg", &file, &ignored) != ATL_OK || file.size == 0)
        return false;
    struct atl_section *sections = NULL;
    if (atl_sections_decode(&atl_msg_storage_v1_Entry, "type", "storage", file.bytes, file.size, call->arena,
                            &sections, &count, NULL) != ATL_OK)
        return false;

    const char *allowed = NULL;
    for (size_t i = 0; i < count; i++) {
        const Atoll__Storage__V1__Entry *entry = (const void *)sections[i].message;
        if (allowed == NULL && atl_text_is(entry->storage, storage) && entry->config != NULL)
            allowed = entry->config->nodes;
    }
    if (allowed == NULL)
        return false;

    const struct atl_list nodes = atl_list_from_text(allowed, call->arena);
    struct atl_list users = {0};
    for (size_t i = 0; i < checks->online.count; i++)
        if (atl_list_has(&nodes, checks->online.items[i]))
            atl_list_add(&users, checks->online.items[i], call->arena);
    return atl_node_leads(call->node, &users);
}

/*
 * Adds the risks that a storage reports. Each node does so even for a shared storage, because each has its
 * own paths to it.
 */
static void check_risks(struct node_findings *findings, const Atoll__Storage__V1__OnNodeRow *row)
{
    if (!row->active)
        atl_list_add(&findings->unknown, node_warning_id(findings, "storage", row->storage), findings->arena);
    for (size_t i = 0; i < row->n_warnings; i++)
        node_add_storage_risk(findings, row->storage, row->warnings[i]);
}

/* Each node reports also a shared storage, because the cause and the guests are its own. */
static void report_inactive(struct atl_oneshot *call, struct node_checks *checks,
                            const Atoll__Storage__V1__OnNodeRow *row)
{
    const bool is_known = node_read_guests(call, checks, NULL) == ATL_OK;
    node_judge_inactive(&checks->own, row, is_known ? &checks->guests : NULL);
}

static void check_storage(struct atl_oneshot *call, struct node_checks *checks,
                          const Atoll__Storage__V1__OnNodeRow *row)
{
    if (!row->enabled) {
        report_inactive(call, checks, row);
        return;
    }
    struct node_findings *findings =
        row->shared && !stands_in(call, checks, row->storage) ? &checks->cluster : &checks->own;
    const char *label =
        row->shared ? atl_arena_format(call->arena, "Storage %s", row->storage)
                    : atl_arena_format(call->arena, "Storage %s of node %s", row->storage, call->node);
    if (row->active)
        check_space(call, findings,
                    (struct node_space){.subject = row->storage,
                                        .label = label,
                                        .used = row->used,
                                        .free = row->avail,
                                        .variant = row->shared ? "shared" : NULL});
    else
        atl_list_add(&findings->unknown, node_warning_id(findings, "storage", row->storage), call->arena);
    check_risks(&checks->own, row);
    if (!row->active)
        report_inactive(call, checks, row);
}

static enum atl_code check_storages(struct atl_oneshot *call, struct node_checks *checks,
                                    struct atl_error *err)
{
    auto request = pb_storage_list_on_node_request(); /* disabled ones too */
    const void *output = NULL;
    struct statvfs disk = {0};
    bool is_own_disk_covered = statvfs(call->state_dir, &disk) != 0;
    const struct node_space own = {
        .subject = "@system",
        .variant = "system",
        .label = atl_arena_format(call->arena, "The system disk of node %s", call->node),
        .used = (int64_t)((disk.f_blocks - disk.f_bfree) * disk.f_frsize),
        .free = (int64_t)(disk.f_bavail * disk.f_frsize)};
    pb_storage_list_on_node_request_set_node(&request, call->node);
    enum atl_code code =
        atl_oneshot_call(call, &atl_rpc_storage_v1_Storage_ListOnNode, &request.base, &output, err);
    const Atoll__Storage__V1__ListOnNodeReply *storages = output;
    for (size_t i = 0; code == ATL_OK && i < storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *row = storages->entry[i];
        check_storage(call, checks, row);
        is_own_disk_covered = is_own_disk_covered || (row->active && !row->shared &&
                                                      (uint64_t)row->total == disk.f_blocks * disk.f_frsize);
    }

    if (!is_own_disk_covered && (code == ATL_OK || call->rpc == &atl_rpc_node_v1_Doctor_Check))
        check_space(call, &checks->own, own);
    return code;
}

static enum atl_code check_memory(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *nodes = NULL;
    ATL_TRY(node_read_resources(call, "node", &nodes, err));
    for (size_t i = 0; i < nodes->n_entry; i++)
        if (atl_text_is(nodes->entry[i]->node, call->node))
            node_judge_memory(&checks->own, nodes->entry[i]->mem, nodes->entry[i]->maxmem);
    return ATL_OK;
}

static enum atl_code check_paused_guests(struct atl_oneshot *call, struct node_checks *checks,
                                         struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    for (size_t i = 0; i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = guests->entry[i];
        const bool is_silent = atl_text_is(row->qmpstatus, "not-responding");
        if (!atl_text_is(row->node, call->node) || !(is_silent || atl_text_is(row->status, "io-error")))
            continue;
        const char *vmid = atl_arena_format(call->arena, "%" PRIu32, row->vmid);
        node_add_finding(&checks->own,
                         &(struct node_finding){.check = is_silent ? &node_guest_silent : &node_guest_paused,
                                                .subject = vmid,
                                                .words = {vmid, row->name ?: vmid},
                                                .is_error = true});
    }
    return ATL_OK;
}

static enum atl_code check_operations(struct atl_oneshot *call, struct node_checks *checks,
                                      struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_guest_v1_Repairs_ListUnfinished,
                             &pb_guest_list_unfinished_request_new(call->arena)->base, &output, err));
    const Atoll__Guest__V1__ListUnfinishedReply *list = output;
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Guest__V1__Unfinished *entry = list->entry[i];
        const char *vmid = atl_arena_format(call->arena, "%" PRIu32, entry->vmid);
        node_add_finding(&checks->own,
                         &(struct node_finding){
                             .check = &node_operation_unfinished,
                             .subject = atl_arena_format(call->arena, "%s/%s", vmid, entry->operation),
                             .words = {vmid, entry->operation, entry->error ?: "the repair has not ended"}});
    }
    return ATL_OK;
}

static enum atl_code check_certificate(struct atl_oneshot *call, struct node_checks *checks,
                                       struct atl_error *err)
{
    const Atoll__Certificate__V1__Certificate *active = node_read_active(call, "");
    if (active == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "cannot read %s/gateway/cert.pem", call->state_dir);
    node_judge_certificate(&checks->own, active->notbefore, active->notafter, active->origin);

    const char *unused = node_find_unused_certificate(call);
    if (unused != NULL)
        node_add_finding(&checks->own, &(struct node_finding){.check = &node_certificate_unused,
                                                              .subject = "unused",
                                                              .words = {unused}});
    return ATL_OK;
}

/*
 * Measures the offset of another node's clock. Returns false unless the node answers quickly enough for a
 * comparison. It tries several times, because the first call also has to connect.
 */
static bool measure_clock(struct atl_oneshot *call, const char *node, int64_t *ret_offset_ms)
{
    auto request = pb_node_get_time_request();
    request.node = atl_arena_strdup(call->arena, node);
    for (size_t i = 0; i < CLOCK_TRIES; i++) {
        struct atl_error error = {0};
        struct timespec now = {0};
        const void *output = NULL;
        atl_ns begin = atl_clock_monotonic();
        if (atl_oneshot_call_node(call, node, &atl_rpc_node_v1_Nodes_GetTime, &request.base, &output,
                                  &error) != ATL_OK)
            return false;
        (void)clock_gettime(CLOCK_REALTIME, &now);
        int64_t round_trip_ms = (atl_clock_monotonic() - begin) / ATL_MS;
        const Atoll__Node__V1__GetTimeReply *reply = output;
        *ret_offset_ms = reply->time_ms - (now.tv_sec * 1000 + now.tv_nsec / ATL_MS - round_trip_ms / 2);
        if (round_trip_ms <= ROUND_TRIP_MAX_MS)
            return reply->has_time_ms;
    }
    return false;
}

static void compare_clocks(struct atl_oneshot *call, struct node_checks *checks,
                           const Atoll__Cluster__V1__GetStatusReply *status)
{
    struct node_clock clocks[NODES_MAX] = {{call->node, 0}};
    size_t count = 1;
    for (size_t i = 0; i < status->n_entry && count < NODES_MAX; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "node") != 0 || row->local)
            continue;
        if (row->online && measure_clock(call, row->name, &clocks[count].offset_ms))
            clocks[count++].node = row->name;
        else
            atl_list_add(&checks->cluster.unknown, atl_arena_format(call->arena, "clock/%s/drift", row->name),
                         call->arena);
    }
    node_judge_clocks(&checks->cluster, clocks, count);
}

/* Checks that the clock follows a time server. It asks systemd if the agent's sandbox forbids adjtimex(). */
static enum atl_code check_clock(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct timex state = {0};
    char *answer = NULL;
    if (adjtimex(&state) >= 0)
        answer = atl_arena_strdup(call->arena, (state.status & STA_UNSYNC) != 0 ? "no" : "yes");
    else {
        ATL_TRY(node_run(
            call, (const char *const[]){"timedatectl", "show", "--value", "--property=NTPSynchronized", NULL},
            10 * ATL_SECOND, &answer, err));
    }

    if (atl_text_begins(answer, "no"))
        node_add_finding(&checks->own, &(struct node_finding){.check = &node_clock_unsynchronized});
    return ATL_OK;
}

static enum atl_code check_cluster(struct atl_oneshot *call, struct node_checks *checks,
                                   struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    ATL_TRY(node_read_status(call, &status, err));
    checks->online = node_list_online(status, call->arena);
    checks->leads = atl_node_leads(call->node, &checks->online);
    node_judge_quorum(&checks->cluster, status);
    if (checks->leads || checks->is_thorough)
        compare_clocks(call, checks, status);
    return ATL_OK;
}

bool node_is_own_service(const char *name)
{
    return strchr(name, '-') != NULL && !atl_text_begins(name, "systemd-") && !atl_text_begins(name, "pve-");
}

static enum atl_code check_services(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *)
{
    const Atoll__Node__V1__ServiceList *services = node_list_services(call);
    for (size_t i = 0; i < services->n_entry; i++) {
        const Atoll__Node__V1__Service *row = services->entry[i];
        bool is_off = node_is_own_service(row->service) && strcmp(row->active_state, "active") != 0 &&
                      strcmp(row->active_state, "unknown") != 0 && strcmp(row->unit_state, "not-found") != 0;
        if (is_off)
            atl_list_add(&checks->stopped_services, row->service, call->arena);
        if (row->alias_of == NULL && (is_off || strcmp(row->active_state, "failed") == 0))
            node_add_finding(&checks->own, &(struct node_finding){.check = &node_service_down,
                                                                  .subject = row->service,
                                                                  .words = {row->service}});
    }
    return ATL_OK;
}

static enum atl_code check_notifications(struct atl_oneshot *call, struct node_checks *checks,
                                         struct atl_error *)
{
    size_t count = 0;
    const struct node_queued *all = node_read_queue(call, NODE_QUEUE, &count);
    struct atl_list targets = {0};
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < all[i].content->n_delivery; k++) {
            const Atoll__Notification__V1__Delivery *delivery = all[i].content->delivery[k];
            if (!node_is_waiting(delivery) || delivery->tries < node_notification_stuck.warn_at ||
                atl_list_has(&targets, delivery->target))
                continue;
            atl_list_add(&targets, delivery->target, call->arena);
            node_add_finding(&checks->own,
                             &(struct node_finding){.check = &node_notification_stuck,
                                                    .subject = delivery->target,
                                                    .words = {delivery->target, delivery->error}});
        }
    return ATL_OK;
}

static enum atl_code check_repositories(struct atl_oneshot *call, struct node_checks *checks,
                                        struct atl_error *)
{
    node_judge_repositories(&checks->own, node_list_repositories(call));
    return ATL_OK;
}

static enum atl_code check_updates(struct atl_oneshot *call, struct node_checks *checks,
                                   struct atl_error *err)
{
    bool lacks_source = false;
    ATL_TRY(node_lacks_own_source(call, &lacks_source, err));
    if (lacks_source)
        node_add_finding(&checks->own, &(struct node_finding){.check = &node_updates_unavailable});
    return ATL_OK;
}

/* The warning about a service that is down or silent stands for the checks that need it. */
static bool is_explained(const struct node_checks *checks, const struct atl_error *error)
{
    if (checks->has_silent_agent && error->code == ATL_E_DEADLINE)
        return true;
    for (size_t i = 0; error->code == ATL_E_UNAVAILABLE && i < checks->own.count; i++)
        if (atl_text_is(checks->own.items[i]->code, node_service_down.code) &&
            node_is_own_service(checks->own.items[i]->values[0]))
            return true;
    return false;
}

/* Each call to a silent agent uses up its deadline, so the later checks must give way to the answer. */
static enum atl_code check_time_left(const struct node_checks *checks, atl_ns began, struct atl_error *err)
{
    if (!checks->has_silent_agent || atl_clock_monotonic() - began < 20 * ATL_SECOND)
        return ATL_OK;
    return atl_fail(err, ATL_E_DEADLINE, NULL, "a silent service has used up the time for the checks");
}

struct node_checks node_run_checks(struct atl_oneshot *call, bool is_thorough)
{
    static const struct {
        const char *kind;
        bool is_costly;
        bool is_optional; /* a healthy node may lack its programs */
        enum atl_code (*run)(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err);
    } all[] = {
        {.kind = "service", .run = check_services},
        {.kind = "silence", .run = node_check_silence},
        {.kind = "quorum", .run = check_cluster},
        {.kind = "storage", .run = check_storages},
        {.kind = "guest", .run = check_paused_guests},
        {.kind = "operation", .run = check_operations, .is_optional = true},
        {.kind = "store", .run = node_check_stores},
        {.kind = "watchdog", .run = node_check_watchdog},
        {.kind = "kvm", .run = node_check_kvm},
        {.kind = "memory", .run = check_memory},
        {.kind = "limit", .run = node_check_limits},
        {.kind = "hostname", .run = node_check_host_name},
        {.kind = "certificate", .run = check_certificate},
        {.kind = "notification", .run = check_notifications},
        {.kind = "repository", .run = check_repositories},
        {.kind = "realm", .run = node_check_realms},
        {.kind = "firewall", .run = node_check_firewall},
        {.kind = "exemption", .run = node_check_exemptions},
        {.kind = "site", .run = node_check_sites},
        {.kind = "fleet", .run = node_check_fleets},
        {.kind = "recovery", .run = node_check_plans},
        {.kind = "clock", .run = check_clock, .is_costly = true, .is_optional = true},
        {.kind = "disk", .run = check_disks, .is_costly = true, .is_optional = true},
        {.kind = "backup", .run = node_check_backups, .is_costly = true},
        {.kind = "package", .run = node_check_packages, .is_costly = true},
        {.kind = "updates", .run = check_updates, .is_costly = true},
    };
    const atl_ns began = atl_clock_monotonic();
    int64_t now = atl_clock_wall_seconds();
    struct node_checks checks = {.own = {.arena = call->arena, .node = call->node, .now = now},
                                 .cluster = {.arena = call->arena, .now = now},
                                 .is_thorough = is_thorough};
    for (size_t i = 0; i < ATL_COUNT(all); i++) {
        struct atl_error error = {0};
        bool is_due = is_thorough || !all[i].is_costly;
        if (is_due && check_time_left(&checks, began, &error) == ATL_OK &&
            all[i].run(call, &checks, &error) == ATL_OK)
            continue;
        atl_list_add(&checks.own.unknown, all[i].kind, call->arena);
        if (!is_due) {
            atl_list_add(&checks.own.unknown,
                         node_warning_id(&checks.own, node_check_failing.kind, all[i].kind), call->arena);
            continue;
        }
        if (!all[i].is_optional && !is_explained(&checks, &error))
            node_add_finding(&checks.own, &(struct node_finding){.check = &node_check_failing,
                                                                 .subject = all[i].kind,
                                                                 .words = {all[i].kind, error.text}});
        atl_list_add(&checks.cluster.unknown, all[i].kind, call->arena);
        atl_list_add(&checks.unchecked, atl_arena_format(call->arena, "%s: %s", all[i].kind, error.text),
                     call->arena);
    }
    return checks;
}
