/* Gives the database its thread. One job runs at a time: it writes what waits, and then reads a page for a
 * scan. */
#include <stdlib.h>
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "changes/internal.h"
#include "core/changes/blank.h"
#include "io/log.h"
#include "io/pool.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"

constexpr int QUEUED_BYTES_MAX = 8 << 20;
constexpr int SCANS_MAX = 256;

struct config_record_job {
    struct atl_pool_job job; /* must be the first member */
    struct config_changes *changes;
    struct atl_arena arena; /* belongs to the thread while it runs */

    bool writes;
    struct config_record_write write;
    struct config_record_mark mark;
    struct atl_error write_error;

    struct config_change_scan *scan; /* may be NULL */
    struct config_record_rows rows;
    struct atl_error read_error;
};

static void start_job(struct config_changes *changes);

static struct config_record_job *get_next_job(struct config_changes *changes)
{
    if (changes->next_job == NULL)
        changes->next_job = atl_new0(struct config_record_job);
    return changes->next_job;
}

/* --- writing --- */

static enum config_edge edge_of_action(const char *action)
{
    if (strcmp(action, "create") == 0)
        return CONFIG_EDGE_CREATE;
    return strcmp(action, "delete") == 0 ? CONFIG_EDGE_DELETE : CONFIG_NO_EDGE;
}

bool config_changes_add(struct config_changes *changes, Atoll__Changes__V1__Stored *const *stored,
                        size_t count)
{
    struct config_record_job *job = get_next_job(changes);
    if (job->arena.used_bytes > QUEUED_BYTES_MAX)
        return false;
    for (size_t i = 0; i < count; i++) {
        const Atoll__Changes__V1__Entry *entry = stored[i]->entry;
        struct config_record_row row = {.stored = atl_pack(&stored[i]->base, &job->arena),
                                        .object = atl_arena_copy_text(&job->arena, entry->object),
                                        .edge = edge_of_action(entry->action)};
        if (row.object != NULL && config_change_id_from_text(entry->id, &row.id))
            ATL_PUSH(&job->arena, &job->write.rows, row);
    }
    job->writes = true;
    return true;
}

void config_changes_drop_after(struct config_changes *changes, struct atl_revision revision)
{
    struct config_record_job *job = get_next_job(changes);
    job->write.drop_after = atl_arena_copy(&job->arena, &revision, sizeof revision);
}

void config_changes_save(struct config_changes *changes)
{
    get_next_job(changes)->writes = true;
    start_job(changes);
}

static void add_record_state(const struct config_changes *changes, struct config_record_job *job)
{
    auto state = pb_changes_record_state();
    job->mark = changes->followed;
    state.revision = atl_revision_new_message(&job->arena, job->mark.revision);
    state.time = job->mark.time;
    state.fingerprint = job->mark.fingerprint;
    state.gap = changes->gaps.items;
    state.n_gap = changes->gaps.count;
    job->write.state = atl_pack(&state.base, &job->arena);
}

/* Lets the job blank the listed entries, unless the database has followed this list. */
static void add_blanked_ids(struct config_changes *changes, struct config_record_job *job)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(changes->config->store), CONFIG_BLANKED_PATH);
    if (file == NULL || file->number == changes->blanked_at)
        return;
    job->write.blanked = config_blanked_ids(file, &job->arena);
    atl_list_sort(&job->write.blanked);
    if (changes->is_following) {
        job->writes = true;
        changes->blanked_at = file->number;
    }
}

/* The lost entries may be older than the last write, if they came from another node. */
static void note_lost_write(struct config_changes *changes, const struct config_record_job *job)
{
    struct config_record_mark from = changes->written;
    if (!changes->has_failed)
        atl_log(ATL_ERROR, "changes-not-written", "%s", job->write_error.text);
    changes->failures++;
    changes->blanked_at = 0;
    for (size_t i = 0; i < job->write.rows.count; i++) {
        const struct atl_revision revision = job->write.rows.items[i].id.revision;
        if (atl_revision_reached(from.revision, revision))
            from.revision = (struct atl_revision){revision.epoch, revision.number - 1};
    }
    if (job->write.rows.count > 0)
        config_changes_lose(changes, from, changes->followed);
}

static void end_write(struct config_changes *changes, const struct config_record_job *job)
{
    if (job->write_error.code != ATL_OK)
        note_lost_write(changes, job);
    else if (changes->gaps.count > 0 && !atl_revision_is_zero(job->write.trimmed))
        config_changes_set_gaps(changes, &changes->gaps, job->write.trimmed);
    changes->has_failed = job->write_error.code != ATL_OK;
    changes->written = job->mark;
}

/* --- reading --- */

static void queue_scan(struct config_changes *changes, struct config_change_scan *scan)
{
    if (changes->pool == NULL || changes->scan_count >= SCANS_MAX) {
        config_refuse(scan->request, ATL_E_UNAVAILABLE, NULL, "the record of changes is busy; try again");
    } else if (atl_request_remaining(scan->request) <= 0) {
        config_refuse(scan->request, ATL_E_DEADLINE, NULL, "the record of changes was not read in time");
    } else {
        STAILQ_INSERT_TAIL(&changes->scans, scan, link);
        changes->scan_count++;
    }
}

void config_changes_scan(struct config_changes *changes, struct config_change_scan *scan)
{
    config_changes_catch_up(changes);
    queue_scan(changes, scan);
    start_job(changes);
}

static void end_page(struct config_changes *changes, struct config_record_job *job)
{
    struct config_change_scan *scan = job->scan;
    bool goes_on = job->rows.count > 0;
    if (job->read_error.code != ATL_OK) {
        atl_request_fail(scan->request, &job->read_error, NULL);
        return;
    }

    for (size_t i = 0; i < job->rows.count && goes_on; i++) {
        const struct config_record_row *row = &job->rows.items[i];
        const struct config_found_change found = {.id = row->id,
                                                  .stored = (void *)atl_unpack(&atl_msg_changes_v1_Stored,
                                                                               row->stored.data,
                                                                               row->stored.len, &job->arena),
                                                  .is_former = row->is_former};
        *(scan->query.is_oldest_first ? &scan->query.after : &scan->query.before) = row->id;
        if (found.stored == NULL || found.stored->entry->object == NULL)
            continue;
        if (atl_list_has(&job->write.blanked, found.stored->entry->id)) /* the write may have failed */
            config_change_blank(found.stored->entry);
        goes_on = scan->visit(&found, scan->user);
    }
    if (goes_on)
        queue_scan(changes, scan);
    else
        scan->end(scan->user);
}

/* --- jobs --- */

static void run_record_job(struct atl_pool_job *pool_job)
{
    struct config_record_job *job = (struct config_record_job *)pool_job;
    struct config_record *record = job->changes->record;
    if (job->writes)
        (void)config_record_write(record, &job->write, &job->write_error);
    if (job->scan != NULL)
        (void)config_record_read(record, &job->scan->query, &job->arena, &job->rows, &job->read_error);
}

static void on_record_job_done(struct atl_pool_job *pool_job)
{
    struct config_record_job *job ATL_FREE_AT_EXIT = (struct config_record_job *)pool_job;
    struct config_changes *changes = job->changes;
    if (pool_job->dropped)
        run_record_job(pool_job);
    if (job->writes)
        end_write(changes, job);
    if (job->scan != NULL)
        end_page(changes, job);
    atl_arena_done(&job->arena);
    changes->is_busy = false;
    start_job(changes);
}

/* Without a thread, as at the end of the service, the job runs in the loop. */
static void start_job(struct config_changes *changes)
{
    if (changes->is_busy || (changes->next_job == NULL && changes->scan_count == 0))
        return;

    struct config_record_job *job = get_next_job(changes);
    changes->next_job = NULL;
    changes->is_busy = true;
    job->job = (struct atl_pool_job){.run = run_record_job, .done = on_record_job_done};
    job->changes = changes;
    job->scan = STAILQ_FIRST(&changes->scans);
    if (job->scan != NULL) {
        STAILQ_REMOVE_HEAD(&changes->scans, link);
        changes->scan_count--;
    }
    add_blanked_ids(changes, job);
    if (job->writes)
        add_record_state(changes, job);

    if (changes->pool != NULL && atl_pool_add(changes->pool, &job->job, NULL) == ATL_OK)
        return;
    job->job.dropped = true;
    on_record_job_done(&job->job);
}

void config_changes_writer_init(struct config_changes *changes)
{
    const struct config_service *config = changes->config;
    char *path ATL_FREE_AT_EXIT = atl_format("%s/" CONFIG_CHANGES_FILE, config->program->state_dir);
    changes->record = config_record_new(path, CONFIG_RECORD_BYTES_MAX);
    changes->pool =
        atl_pool_new(&(const struct atl_pool_options){.loop = config->loop, .threads = 1, .queue_max = 1});
    STAILQ_INIT(&changes->scans);
}

void config_changes_writer_done(struct config_changes *changes)
{
    struct atl_pool *pool = ATL_STEAL(changes->pool);
    (void)atl_pool_free(&pool); /* without a timeout, it waits for the thread */
    if (changes->is_following)
        config_changes_save(changes);
    config_record_free(&changes->record);
}
