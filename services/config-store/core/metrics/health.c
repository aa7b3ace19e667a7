/* The series about the health of the cluster; see health.h. */
#include "core/metrics/health.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/job_state.atl.h"
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/ha/v1/state.atl.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/metrics/formats.h"
#include "core/view/warnings.h"
#include "ha/paths.h"
#include "pure/base/array.h"
#include "pure/base/job_state.h"
#include "pure/codec/codec.h"
#include "pure/storage/replica_record.h"

enum series {
    QUORATE,
    MEMBERS,
    WITNESS_UP,
    STORE_ALARM,
    HA_ARMED,
    MAINTENANCE,
    SERVICE_UP,
    HA_STATE,
    COVERED,
    BACKUP_SUCCESS,
    BACKUP_AGE,
    REPLICATION_FAILURES,
    REPLICATION_LAG,
    WARNING,
    SERIES_COUNT,
};

static const struct {
    const char *name;
    const char *help;
} series_table[SERIES_COUNT] = {
    [QUORATE] = {"cluster_quorate", "1 if the answering node has quorum, or is standalone."},
    [MEMBERS] = {"cluster_nodes", "Number of members."},
    [WITNESS_UP] = {"cluster_witness_up", "1 if the witness votes. Absent without a witness."},
    [STORE_ALARM] = {"cluster_store_alarm", "1 if the configuration store is full or corrupt."},
    [HA_ARMED] = {"cluster_ha_armed", "0 while high availability is disarmed."},
    [MAINTENANCE] = {"node_maintenance", "1 if the node is in maintenance."},
    [SERVICE_UP] = {"service_up", "1 if the service runs."},
    [HA_STATE] = {"guest_ha_state", "State of a guest under high availability, as a label."},
    [COVERED] = {"guest_backup_covered", "1 if an enabled backup job selects the guest."},
    [BACKUP_SUCCESS] = {"backup_job_success", "0 if the last run of the job failed or was missed."},
    [BACKUP_AGE] = {"backup_job_age_seconds", "Time since the end of the last run of the job."},
    [REPLICATION_FAILURES] = {"replication_failures", "Number of failed runs since the last success."},
    [REPLICATION_LAG] = {"replication_lag_seconds", "Age of the replica."},
    [WARNING] = {"warning", "1 for each current warning of the nodes' checks."},
};

struct writer {
    const struct config_health *health;
    struct atl_subject *subject;
    struct atl_arena arena;
    struct atl_buf labels;
    struct atl_buf families[SERIES_COUNT]; /* the lines of a series must be adjacent */
};

static bool may_see(const struct writer *writer, const char *path, const char *privilege)
{
    return writer->subject == NULL ||
           atl_subject_may(writer->subject, path, atl_priv_from_text(privilege), 0);
}

static bool is_wanted(const struct writer *writer, const char *node)
{
    return node != NULL && (writer->health->node == NULL || strcmp(node, writer->health->node) == 0);
}

static void begin_labels(struct writer *writer, const char *id)
{
    atl_buf_reset(&writer->labels);
    config_prometheus_label(&writer->labels, "id", id);
}

static void add_line(struct writer *writer, enum series series, uint64_t value)
{
    struct atl_buf *out = &writer->families[series];
    const char *name = series_table[series].name;
    if (out->length == 0)
        atl_buf_printf(out, "# HELP atoll_%s %s\n# TYPE atoll_%s gauge\n", name, series_table[series].help,
                       name);
    atl_buf_printf(out, "atoll_%s{%s} %" PRIu64 "\n", name, writer->labels.data, value);
}

/* A time in the future comes from a node with another clock. */
static uint64_t age_of(const struct writer *writer, int64_t time_s)
{
    return time_s < writer->health->now_s ? (uint64_t)writer->health->now_s - (uint64_t)time_s : 0;
}

/* Returns NULL if the file is missing or damaged. */
static const void *read_state(struct writer *writer, const struct atl_message *table, const char *folder,
                              const char *name)
{
    const struct config_file *file =
        config_tree_get(writer->health->tree, atl_arena_format(&writer->arena, "%s%s", folder, name));
    return file != NULL ? atl_unpack(table, file->bytes, file->size, &writer->arena) : NULL;
}

/* Returns the number of sections; 0 if the file is missing or damaged. */
static size_t read_jobs(struct writer *writer, const struct atl_message *table, const char *path,
                        struct atl_section **ret_sections)
{
    const struct config_file *file = config_tree_get(writer->health->tree, path);
    size_t count = 0;
    if (file == NULL || atl_sections_decode(table, "type", "id", (const char *)file->bytes, file->size,
                                            &writer->arena, ret_sections, &count, NULL) != ATL_OK)
        return 0;
    return count;
}

static void add_cluster(struct writer *writer)
{
    const struct config_health *health = writer->health;
    const Atoll__Ha__V1__Arm *arm = read_state(writer, &atl_msg_ha_v1_Arm, ATL_HA_ARM, "");
    begin_labels(writer, "cluster");
    add_line(writer, QUORATE, health->quorate);
    add_line(writer, MEMBERS, health->member_count);
    if (health->has_witness)
        add_line(writer, WITNESS_UP, health->witness_votes);
    add_line(writer, STORE_ALARM, health->store_alarm);
    add_line(writer, HA_ARMED, arm == NULL || strcmp(arm->state, "armed") == 0);
}

static void add_warnings(struct writer *writer)
{
    const Atoll__Cluster__V1__WarningList *list =
        config_warnings_collect(writer->health->tree, writer->health->status, &writer->arena);
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Cluster__V1__Warning *warning = list->entry[i];
        if (warning->node != NULL && !is_wanted(writer, warning->node))
            continue;
        begin_labels(writer, warning->id);
        config_prometheus_label(&writer->labels, "kind", warning->kind);
        config_prometheus_label(&writer->labels, "severity", warning->severity);
        config_prometheus_label(&writer->labels, "remedy", warning->remedy ?: "");
        add_line(writer, WARNING, 1);
    }
}

static void add_services(struct writer *writer, const char *node)
{
    for (size_t i = 0; i < writer->health->service_count; i++) {
        const struct config_service_state *state = &writer->health->services[i];
        if (strcmp(state->node, node) != 0)
            continue;
        begin_labels(writer, atl_arena_format(&writer->arena, "service/%s/%s", node, state->service));
        config_prometheus_label(&writer->labels, "node", node);
        config_prometheus_label(&writer->labels, "service", state->service);
        add_line(writer, SERVICE_UP, state->running);
    }
}

static void add_nodes(struct writer *writer)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(writer->health->status, &count);
    for (size_t i = 0; i < count; i++) {
        const char *name = nodes[i]->name;
        if (!is_wanted(writer, name) || !may_see(writer, nodes[i]->acl_path, "Sys.Audit"))
            continue;
        const Atoll__Ha__V1__NodeRecord *record =
            read_state(writer, &atl_msg_ha_v1_NodeRecord, ATL_HA_NODE, name);
        begin_labels(writer, nodes[i]->row.id);
        add_line(writer, MAINTENANCE, record != NULL && record->maintenance);
        add_services(writer, name);
    }
}

/* --- backups --- */

static int compare_guest(const void *vmid, const void *guest)
{
    uint32_t wanted = *(const uint32_t *)vmid;
    uint32_t found = (*(struct config_guest_row *const *)guest)->vmid;
    return ATL_COMPARE(wanted, found);
}

/* Sets the flag of each listed guest; `flags` has the order of the status. */
static void flag_listed(struct writer *writer, const struct atl_list *ids, bool *flags, bool value)
{
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(writer->health->status, &count);
    for (size_t i = 0; i < ids->count && count > 0; i++) {
        uint32_t vmid = (uint32_t)strtoul(ids->items[i], NULL, 10);
        struct config_guest_row *const *found =
            bsearch(&vmid, guests, count, sizeof guests[0], compare_guest);
        if (found != NULL)
            flags[found - guests] = value;
    }
}

/* Follows the selection of backup-agent: a list wins over a pool, and a pool over all guests. */
static void mark_covered(struct writer *writer, const Atoll__Backup__V1__JobEntry *job, bool *covered)
{
    const Atoll__Backup__V1__VzdumpOptions *options = job->settings != NULL ? job->settings->options : NULL;
    if (options == NULL)
        return;
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(writer->health->status, &count);
    const struct atl_list named = atl_list_from_text(options->vmid, &writer->arena);
    const struct atl_list excluded = atl_list_from_text(options->exclude, &writer->arena);
    ATL_FREE_AT_EXIT bool *selected = atl_alloc0((count + 1) * sizeof *selected);
    for (size_t i = 0; i < count && named.count == 0; i++) {
        const char *pool = guests[i]->row.pool;
        selected[i] = options->pool != NULL ? pool != NULL && strcmp(pool, options->pool) == 0
                                            : options->all || excluded.count > 0;
    }
    flag_listed(writer, &excluded, selected, false);
    flag_listed(writer, &named, selected, true);
    const char *node = job->timing != NULL ? job->timing->node : NULL;
    for (size_t i = 0; i < count; i++)
        if (selected[i] && (node == NULL || strcmp(node, guests[i]->row.node) == 0))
            covered[i] = true;
}

static void add_runs(struct writer *writer, const Atoll__Backup__V1__JobEntry *job)
{
    const Atoll__Backup__V1__JobState *state =
        read_state(writer, &atl_msg_backup_v1_JobState, ATL_JOB_STATE_FOLDER, job->id);
    for (size_t i = 0; state != NULL && i < state->n_run; i++) {
        const Atoll__Backup__V1__NodeRun *run = state->run[i];
        if (run->result == NULL || !is_wanted(writer, run->node))
            continue;
        begin_labels(writer, atl_arena_format(&writer->arena, "job/%s", job->id));
        config_prometheus_label(&writer->labels, "node", run->node);
        config_prometheus_label(&writer->labels, "type", job->type);
        add_line(writer, BACKUP_SUCCESS,
                 strcmp(run->result, "ok") == 0 || strcmp(run->result, "warning") == 0);
        add_line(writer, BACKUP_AGE, age_of(writer, run->endtime));
    }
}

/* Returns for each guest of the status whether a job covers it. */
static bool *add_backup_jobs(struct writer *writer)
{
    size_t guest_count = 0;
    (void)config_status_guests(writer->health->status, &guest_count);
    bool *covered = atl_arena_array(&writer->arena, bool, guest_count + 1);
    struct atl_section *sections = NULL;
    size_t count = read_jobs(writer, &atl_msg_backup_v1_JobEntry, "jobs.cfg", &sections);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Backup__V1__JobEntry *job = (const void *)sections[i].message;
        if (job->timing != NULL && job->timing->has_enabled && !job->timing->enabled)
            continue;
        if (strcmp(job->type, "vzdump") == 0)
            mark_covered(writer, job, covered);
        if (may_see(writer, "/", "Sys.Audit"))
            add_runs(writer, job);
    }
    return covered;
}

/* --- guests --- */

static bool shows_guest(const struct writer *writer, const struct config_guest_row *guest)
{
    return guest != NULL && is_wanted(writer, guest->row.node) &&
           may_see(writer, guest->acl_path, "VM.Audit");
}

static void add_guests(struct writer *writer, const bool *covered)
{
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(writer->health->status, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = &guests[i]->row;
        if (row->template_ || !shows_guest(writer, guests[i]))
            continue;
        begin_labels(writer, row->id);
        add_line(writer, COVERED, covered[i]);
        if (row->hastate == NULL)
            continue;
        config_prometheus_label(&writer->labels, "state", row->hastate);
        add_line(writer, HA_STATE, 1);
    }
}

static void add_replication_jobs(struct writer *writer)
{
    struct atl_section *sections = NULL;
    size_t count = read_jobs(writer, &atl_msg_replication_v1_JobSection, "replication.cfg", &sections);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Replication__V1__JobSection *job = (const void *)sections[i].message;
        const struct config_guest_row *guest =
            config_status_find_guest(writer->health->status, (uint32_t)strtoul(job->id, NULL, 10));
        if ((job->settings != NULL && job->settings->disable) || !shows_guest(writer, guest))
            continue;
        const Atoll__Replication__V1__JobState *state =
            read_state(writer, &atl_msg_replication_v1_JobState, ATL_REPLICA_JOB_STATES, job->id);
        begin_labels(writer, atl_arena_format(&writer->arena, "replication/%s", job->id));
        config_prometheus_label(&writer->labels, "guest", guest->row.id);
        config_prometheus_label(&writer->labels, "target", job->target);
        add_line(writer, REPLICATION_FAILURES, state != NULL ? state->fail_count : 0);
        if (state != NULL && state->last_sync > 0)
            add_line(writer, REPLICATION_LAG, age_of(writer, state->last_sync));
    }
}

void config_health_write(const struct config_health *health, struct atl_subject *subject, struct atl_buf *out)
{
    struct writer writer = {.health = health, .subject = subject};
    if (may_see(&writer, "/", "Sys.Audit")) {
        add_cluster(&writer);
        add_warnings(&writer);
    }
    add_nodes(&writer);
    add_guests(&writer, add_backup_jobs(&writer));
    add_replication_jobs(&writer);
    for (size_t i = 0; i < SERIES_COUNT; i++)
        config_prometheus_move(&writer.families[i], out);
    atl_buf_done(&writer.labels);
    atl_arena_done(&writer.arena);
}
