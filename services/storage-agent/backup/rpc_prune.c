/* /nodes/{node}/storage/{storage}/prunebackups: the preview, and the task that prunes. */
#include "atoll/recovery/v1/recovery.atl.h"
#include "atoll/storage/v1/job.msg.h"
#include "atoll/storage/v1/prune.msg.h"
#include "backup/listing.h"
#include "backup/rights.h"
#include "bin_use.h"
#include "bus/handlers.h"
#include "drivers/bin_files.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "task/preview.h"

static const char *retention_of(struct storage_job *job)
{
    const Atoll__Storage__V1__PruneRequest *prune = (const void *)job->input;
    return storage_retention_text(storage_settings(job->storage), prune->prune_backups, &job->arena);
}

static struct storage_backups select_backups(struct storage_job *job)
{
    const Atoll__Storage__V1__PruneRequest *prune = (const void *)job->input;
    return (struct storage_backups){.storage = job->storage,
                                    .driver = job->driver,
                                    .kind = prune->type,
                                    .vmid = prune->vmid,
                                    .arena = &job->arena,
                                    .guests =
                                        storage_find_present_guests(job, prune->former ? 0 : prune->vmid),
                                    .hidden = storage_job_hidden_backups(job),
                                    .only_former = prune->former,
                                    .keeps_none = prune->former && prune->prune_backups == NULL};
}

/* A guest that was deleted here may live at the other site, and a recovery plan needs its backups. */
static enum atl_code check_no_plan(struct storage_job *job)
{
    const struct atl_file *file = atl_tree_cache_get(job->agent->tree_cache, "recovery.cfg");
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file != NULL && atl_sections_decode(&atl_msg_recovery_v1_Plan, "type", "plan", file->bytes,
                                            file->size, &job->arena, &sections, &count, NULL) != ATL_OK)
        return atl_fail(&job->err, ATL_E_STATE, "former", "cannot read the recovery plans in recovery.cfg");
    for (size_t i = 0; i < count; i++) {
        const Atoll__Recovery__V1__Plan *plan = (const void *)sections[i].message;
        if (plan != NULL && atl_text_is(plan->storage, job->storage->id))
            return atl_fail(
                &job->err, ATL_E_INVALID, "former",
                "storage '%s' has the backups of a recovery plan, whose guests are at another site",
                job->storage->id);
    }
    return ATL_OK;
}

/* Returns NULL if it has failed the request. */
static struct storage_job *begin_job(struct storage_agent *agent, struct atl_request *request,
                                     const ProtobufCMessage *input)
{
    const Atoll__Storage__V1__PruneRequest *prune = (const void *)input;
    struct atl_retention rules;
    struct storage_job *job = storage_job_new(agent, request, input, prune->node);
    if (job == NULL)
        return NULL;
    if (storage_job_storage(job, prune->storage, STORAGE_BACKUP) == ATL_OK)
        job->code = atl_retention_parse(retention_of(job), &rules, &job->err);
    if (job->code == ATL_OK && prune->former)
        job->code = check_no_plan(job);
    if (job->code == ATL_OK)
        return job;
    storage_job_fail(job);
    return NULL;
}

/*
 * Without a guest, only Datastore.Allocate passes this check. The same holds for the free id of a deleted
 * guest, because a prune spares the backups of former guests only while another guest has their id.
 */
static enum atl_code check_guest(struct storage_job *job, uint32_t vmid, struct atl_error *err)
{
    struct storage_volume volume = {.content = STORAGE_BACKUP, .vmid = vmid};
    (void)atl_copy(volume.storage, sizeof volume.storage, job->storage->id);
    if (storage_job_may_allocate(job, job->storage->id))
        return ATL_OK;
    if (vmid == 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (/storage/%s, Datastore.Allocate)",
                        job->storage->id);
    ATL_TRY(storage_job_may_see(job, &volume, err));
    if (storage_find_present_guests(job, vmid).count > 0)
        return ATL_OK;
    const struct atl_file *record =
        atl_tree_cache_get(job->agent->tree_cache, atl_retired_path(vmid, &job->arena));
    if (record == NULL || atl_retired_read(record->bytes, &job->arena).guests.count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL,
                    "Permission check failed (/storage/%s, Datastore.Allocate): guest %" PRIu32
                    " was deleted",
                    job->storage->id, vmid);
}

static void list_marked(struct storage_job *job)
{
    job->code = storage_backups_list(job->extra, retention_of(job), &job->err);
}

static void answer_preview(struct storage_job *job)
{
    const struct storage_backups *backups = job->extra;
    struct storage_inventory *owners = storage_read_owners(job, backups->vmid);
    auto reply = pb_storage_preview_prune_reply_new(&job->arena);
    reply->entry = atl_arena_array(&job->arena, Atoll__Storage__V1__PruneRow *, backups->count + 1);
    for (size_t i = 0; i < backups->count; i++) {
        const struct storage_backup *backup = &backups->items[i];
        if (storage_check_backup(job, owners, backup, NULL) != ATL_OK)
            continue;
        auto row = pb_storage_prune_row_new(&job->arena);
        row->volid = atl_arena_strdup(&job->arena, backup->volid);
        row->type = atl_arena_strdup(&job->arena, backup->kind);
        row->mark = atl_arena_strdup(&job->arena, storage_mark_to_text(backup->mark));
        pb_storage_prune_row_set_ctime(row, backup->time);
        if (backup->vmid != 0)
            pb_storage_prune_row_set_vmid(row, backup->vmid);
        reply->entry[reply->n_entry++] = row;
    }
    job->output = &reply->base;
    storage_job_end(job);
}

static void handle_preview(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__PruneRequest *prune)
{
    struct storage_job *job = begin_job(agent, request, &prune->base);
    if (job == NULL)
        return;
    struct storage_backups *backups = atl_arena_new(&job->arena, struct storage_backups);
    *backups = select_backups(job);
    job->extra = backups;
    job->finish = answer_preview;
    storage_job_submit(job, list_marked);
}

static void handle_prune(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__PruneRequest *prune)
{
    struct storage_job *job = begin_job(agent, request, &prune->base);
    if (job == NULL)
        return;
    job->code = check_guest(job, prune->former ? 0 : prune->vmid, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_check_may_delete(job->storage, &job->err);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    auto spec = pb_storage_prune_job();
    spec.storage_cfg = job->config.text;
    spec.storage = prune->storage;
    spec.retention = atl_arena_strdup(&job->arena, retention_of(job));
    spec.kind = prune->type;
    const struct storage_backups selected = select_backups(job);
    spec.guest = selected.guests.items;
    spec.n_guest = selected.guests.count;
    spec.deleted = selected.guests.deleted.items;
    spec.n_deleted = selected.guests.deleted.count;
    pb_storage_prune_job_set_hidden(&spec, selected.hidden.items, selected.hidden.count);
    pb_storage_prune_job_set_bin_days(&spec, atl_bin_days_from_cache(agent->tree_cache));
    pb_storage_prune_job_set_for_good(&spec, prune->for_good);
    pb_storage_prune_job_set_only_former(&spec, selected.only_former);
    pb_storage_prune_job_set_keeps_none(&spec, selected.keeps_none);
    pb_storage_prune_job_set_vmid(&spec, prune->vmid);
    const char *id = prune->vmid != 0
                         ? atl_arena_format(&job->arena, "%" PRIu32 "@%s", prune->vmid, prune->storage)
                         : prune->storage;
    storage_task_reply(job->agent, request, "prunebackups", id, &spec.base);
    storage_job_free(job);
}

ATL_HANDLERS(storage_v1_Pruning, struct storage_agent, .PreviewPrune = handle_preview, .Prune = handle_prune,
             .PrunePreview = handle_prune);

void storage_serve_pruning(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Pruning, agent);
}

static enum atl_code remove_marked(struct atl_task *task, const struct storage_backups *backups,
                                   struct atl_error *err)
{
    size_t removed = 0;
    size_t failed = 0;
    for (size_t i = 0; i < backups->count; i++) {
        const struct storage_backup *backup = &backups->items[i];
        struct atl_error error = {0};
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "stopped");
        atl_task_progress(task, (double)i / (double)backups->count, "pruning");
        if (backup->mark != STORAGE_REMOVE)
            continue;
        if (storage_backups_remove(backups, backup, &error) == ATL_OK) {
            atl_task_log(task, "removed '%s'", backup->volid);
            removed++;
        } else {
            atl_task_log(task, "cannot remove '%s': %s", backup->volid, error.text);
            failed++;
        }
    }
    atl_task_log(task, "removed %zu of %zu backups", removed, backups->count);
    return failed == 0 ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "%zu backups could not be removed", failed);
}

static enum atl_code mark_for_task(struct atl_task *task, struct atl_arena *arena,
                                   struct storage_backups *backups, struct storage_bin_deletion *ret_deletion,
                                   struct atl_error *err)
{
    const Atoll__Storage__V1__PruneJob *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__prune_job, &job, err));
    struct storage_target *target = atl_arena_new(arena, struct storage_target);
    ATL_TRY(storage_task_target(task, job->storage_cfg, job->storage, arena, target, err));
    *backups = (struct storage_backups){.storage = target->storage,
                                        .driver = target->driver,
                                        .kind = job->kind,
                                        .vmid = job->vmid,
                                        .arena = arena,
                                        .only_former = job->only_former,
                                        .keeps_none = job->keeps_none};
    *ret_deletion = storage_task_deletion(task, target, job->bin_days);
    ret_deletion->is_for_good = job->for_good;
    for (size_t i = 0; i < job->n_hidden; i++)
        atl_list_add(&backups->hidden, job->hidden[i], arena);
    for (size_t i = 0; i < job->n_guest; i++)
        storage_present_guests_add(&backups->guests, job->guest[i], arena);
    for (size_t i = 0; i < job->n_deleted; i++)
        storage_deleted_guests_add(&backups->guests, job->deleted[i], arena);
    if (job->keeps_none)
        atl_task_log(task, "removing the backups of former guests");
    else
        atl_task_log(task, "retention: %s", job->retention[0] != '\0' ? job->retention : "keep-all=1");
    return storage_backups_list(backups, job->retention, err);
}

enum atl_code storage_prune_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_backups backups = {0};
    struct storage_bin_deletion deletion = {};
    struct atl_list entries = {};
    ATL_TRY(mark_for_task(task, &arena, &backups, &deletion, err));
    const enum atl_bin_fate fate =
        storage_bin_judge_files(&deletion, storage_bin_marked_bytes(backups.items, backups.count));
    if (fate != ATL_BIN_IS_KEPT) {
        atl_task_log(task, "the backups are deleted for good: %s", atl_bin_fate_to_text(fate));
        return remove_marked(task, &backups, err);
    }

    size_t removed = 0;
    ATL_TRY(storage_bin_keep_backups(&deletion, backups.items, backups.count, &arena, &entries, err));
    for (size_t i = 0; i < backups.count; i++) {
        if (backups.items[i].mark != STORAGE_REMOVE)
            continue;
        atl_task_log(task, "removed '%s'", backups.items[i].volid);
        removed++;
    }
    atl_task_log(task, "removed %zu of %zu backups", removed, backups.count);
    if (entries.count > 0)
        atl_task_log(task, "they are in the bin as %s", atl_list_to_text(&entries, &arena));
    return ATL_OK;
}

enum atl_code storage_prune_preview(struct atl_task *task, struct atl_error *err)
{
    struct atl_preview *preview = atl_task_preview(task);
    struct storage_backups backups = {0};
    struct storage_bin_deletion deletion = {};
    ATL_TRY(mark_for_task(task, preview->arena, &backups, &deletion, err));
    const enum atl_bin_fate fate =
        storage_bin_judge_files(&deletion, storage_bin_marked_bytes(backups.items, backups.count));
    for (size_t i = 0; i < backups.count; i++) {
        const struct storage_backup *backup = &backups.items[i];
        struct atl_preview_item item = {
            .code = "backup", .vmid = backup->vmid, .volid = backup->volid, .time = backup->time};
        storage_bin_describe_fate(&deletion, fate, &item);
        if (backup->mark == STORAGE_REMOVE)
            atl_preview_add_removed(preview, item);
    }
    return ATL_OK;
}
