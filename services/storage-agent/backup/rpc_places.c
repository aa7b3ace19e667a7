/* The service BackupPlaces, for compute-agent and backup-agent. */
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/place.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/listing.h"
#include "backup/rights.h"
#include "backup/server.h"
#include "bin_use.h"
#include "bus/handlers.h"
#include "drivers/bin_files.h"
#include "drivers/pbs.h"

constexpr int LOG_MAX = 4 << 20;

static void submit(struct storage_job *job, void (*act)(struct storage_job *job))
{
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, act);
}

static void submit_on_storage(struct storage_job *job, const char *storage,
                              void (*act)(struct storage_job *job))
{
    job->code = storage_job_storage(job, storage, STORAGE_BACKUP);
    submit(job, act);
}

static void submit_on_backup(struct storage_job *job, const char *volid, void (*act)(struct storage_job *job))
{
    if (storage_job_volume(job, NULL, volid, "archive") == ATL_OK && job->volume.content != STORAGE_BACKUP)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "archive", "'%s' is not a backup", volid);
    submit(job, act);
}

/* --- Plan and Locate --- */

static void describe_place(struct storage_job *job, const struct storage_info *info, int64_t time)
{
    auto place = pb_backup_backup_place_new(&job->arena);
    place->volid = atl_arena_strdup(&job->arena, storage_volume_to_text(&job->volume, &job->arena));
    place->format = atl_arena_strdup(&job->arena, storage_volume_format(&job->volume));
    place->kind = atl_arena_strdup(&job->arena, storage_backup_kind(&job->volume));
    pb_backup_backup_place_set_time(place, time);
    if (job->volume.vmid != 0)
        pb_backup_backup_place_set_vmid(place, job->volume.vmid);
    if (info != NULL)
        pb_backup_backup_place_set_size(place, info->size_bytes);
    uint64_t limit = storage_bandwidth_limit(job->storage, STORAGE_RESTORING, 0);
    if (limit != 0)
        pb_backup_backup_place_set_restore_bwlimit(place, (double)limit / 1024);
    job->code = job->driver->place_backup(job->storage, &job->volume, info, &job->arena, place, &job->err);
    job->output = &place->base;
}

/* backup-agent may hold the encrypted data, so it must not have the key. */
static void answer_place(struct storage_job *job)
{
    Atoll__Backup__V1__BackupPlace *place = (void *)job->output;
    if (job->code == ATL_OK && place->repository != NULL &&
        strcmp(atl_request_principal(job->request)->service, "compute-agent") != 0)
        place->repository->key = NULL;
    storage_job_end(job);
}

static void plan_backup(struct storage_job *job)
{
    const Atoll__Backup__V1__PlanRequest *plan = (const void *)job->input;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->plan_backup(job->storage, plan, &job->volume, &job->err);
    if (job->code == ATL_OK)
        describe_place(job, NULL, plan->time);
}

static void handle_plan(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Backup__V1__PlanRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->finish = answer_place;
    submit_on_storage(job, in->storage, plan_backup);
}

static void locate_backup(struct storage_job *job)
{
    struct storage_info info;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->inspect(job->storage, &job->volume, &info, &job->err);
    if (job->code != ATL_OK)
        return;
    const struct storage_backup backup = storage_describe_backup(job, &info);
    job->extra = atl_arena_copy(&job->arena, &backup, sizeof backup);
    describe_place(job, &info, info.ctime);
}

static void answer_located(struct storage_job *job)
{
    if (job->code == ATL_OK) {
        Atoll__Backup__V1__BackupPlace *place = (void *)job->output;
        const struct atl_backup_owner owner =
            storage_inventory_find_owner(storage_read_owners(job, job->volume.vmid), job->extra);
        place->owner = pb_backup_backup_owner_new(&job->arena);
        pb_backup_backup_owner_set_is_former(place->owner, owner.is_former);
        pb_backup_backup_owner_set_pool(place->owner, owner.pool);
        pb_backup_backup_owner_set_users(place->owner, owner.users);
    }
    answer_place(job);
}

static void handle_locate(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Backup__V1__LocateRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->finish = answer_located;
    submit_on_backup(job, in->volid, locate_backup);
}

/* --- ListBackups and PruneGuest --- */

static int newest_first(const void *a, const void *b)
{
    const Atoll__Backup__V1__Backup *const *left = a;
    const Atoll__Backup__V1__Backup *const *right = b;
    if ((*left)->time != (*right)->time)
        return (*left)->time > (*right)->time ? -1 : 1;
    return strcmp((*left)->volid, (*right)->volid);
}

static Atoll__Backup__V1__ListBackupsReply *answer_backups(struct storage_job *job,
                                                           const struct storage_backups *backups,
                                                           bool only_removed)
{
    auto reply = pb_backup_list_backups_reply_new(&job->arena);
    reply->backup = atl_arena_array(&job->arena, Atoll__Backup__V1__Backup *, backups->count + 1);
    for (size_t i = 0; i < backups->count; i++) {
        const struct storage_backup *backup = &backups->items[i];
        if (only_removed && backup->mark != STORAGE_REMOVE)
            continue;
        auto row = pb_backup_backup_new(&job->arena);
        row->volid = atl_arena_strdup(&job->arena, backup->volid);
        row->kind = atl_arena_strdup(&job->arena, backup->kind);
        if (backup->vmid != 0)
            pb_backup_backup_set_vmid(row, backup->vmid);
        pb_backup_backup_set_time(row, backup->time);
        pb_backup_backup_set_size(row, backup->size_bytes);
        row->has_protected_ = row->protected_ = backup->mark == STORAGE_PROTECTED;
        reply->backup[reply->n_backup++] = row;
    }
    qsort(reply->backup, reply->n_backup, sizeof(void *), newest_first);
    job->output = &reply->base;
    return reply;
}

/* Prepares the listing in the loop, as job->extra. Returns NULL if it has failed the request. */
static struct storage_backups *begin_listing(struct storage_job *job, const char *storage, uint32_t vmid)
{
    if (storage_job_storage(job, storage, STORAGE_BACKUP) != ATL_OK) {
        storage_job_fail(job);
        return NULL;
    }
    struct storage_backups *backups = atl_arena_new(&job->arena, struct storage_backups);
    *backups = (struct storage_backups){.storage = job->storage,
                                        .driver = job->driver,
                                        .vmid = vmid,
                                        .arena = &job->arena,
                                        .hidden = storage_job_hidden_backups(job)};
    job->extra = backups;
    return backups;
}

static void list_backups(struct storage_job *job)
{
    job->code = storage_backups_list(job->extra, NULL, &job->err);
    answer_backups(job, job->extra, false);
}

static void handle_list(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Backup__V1__ListBackupsRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job != NULL && begin_listing(job, in->storage, in->vmid) != NULL)
        storage_job_submit(job, list_backups);
}

struct guest_pruning { /* in the job's arena */
    struct storage_backups *backups;
    struct storage_bin_deletion deletion;
};

/*
 * A job's ordinary prune removes one backup for the one that it has made, and skips the bin. It is not
 * ordinary if it removes more, or one that was made under another retention. An API token could repeat its
 * backup until no older one is left.
 */
static bool prunes_into_bin(const struct guest_pruning *op, int64_t retention_changed)
{
    const struct storage_backups *backups = op->backups;
    struct atl_upid task;
    size_t marked = 0;
    bool is_ordinary = true;
    for (size_t i = 0; i < backups->count; i++) {
        marked += backups->items[i].mark == STORAGE_REMOVE;
        is_ordinary &= backups->items[i].mark != STORAGE_REMOVE || backups->items[i].time > retention_changed;
    }
    const bool is_by_token =
        atl_upid_from_text(op->deletion.task ?: "", &task, NULL) == ATL_OK && strchr(task.user, '!') != NULL;
    return marked > (is_ordinary && !is_by_token ? 1U : 0U) &&
           storage_check_may_delete(backups->storage, NULL) == ATL_OK &&
           storage_bin_judge_files(&op->deletion, storage_bin_marked_bytes(backups->items, backups->count)) ==
               ATL_BIN_IS_KEPT;
}

static void prune_guest(struct storage_job *job)
{
    const Atoll__Backup__V1__PruneGuestRequest *prune = (const void *)job->input;
    const struct guest_pruning *op = job->extra;
    struct storage_backups *backups = op->backups;
    const char *retention =
        prune->retention ?: storage_retention_text(storage_settings(job->storage), NULL, &job->arena);
    if (job->driver == &storage_driver_pbs) /* a backup to it has just ended */
        pbs_note_answer(job->storage);
    job->code = storage_backups_list(backups, retention, &job->err);
    const bool uses_bin = job->code == ATL_OK && prunes_into_bin(op, prune->retention_changed);
    const enum atl_code kept = uses_bin
                                   ? storage_bin_keep_backups(&op->deletion, backups->items, backups->count,
                                                              &job->arena, &(struct atl_list){}, &job->err)
                                   : ATL_OK;
    char **refusals = atl_arena_array(&job->arena, char *, backups->count + 1);
    size_t refusal_count = 0;
    for (size_t i = 0; i < backups->count && job->code == ATL_OK; i++) {
        struct storage_backup *backup = &backups->items[i];
        if (backup->mark == STORAGE_REMOVE)
            job->code = uses_bin ? kept : storage_backups_remove(backups, backup, &job->err);
        if (job->code == ATL_E_CONFLICT) {
            refusals[refusal_count++] =
                atl_arena_format(&job->arena, "cannot prune %s: %s", backup->volid, job->err.text);
            backup->mark = STORAGE_KEEP;
            job->code = ATL_OK;
        }
    }
    Atoll__Backup__V1__ListBackupsReply *reply = answer_backups(job, backups, true);
    reply->refusal = refusals;
    reply->n_refusal = refusal_count;
}

static void handle_prune(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Backup__V1__PruneGuestRequest *in)
{
    const struct atl_principal *caller = atl_request_principal(request);
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    struct storage_backups *backups = job != NULL ? begin_listing(job, in->storage, in->vmid) : NULL;
    if (backups == NULL)
        return;
    backups->kind = atl_arena_strdup(&job->arena, in->kind);
    backups->guests = storage_find_present_guests(job, in->vmid);
    const struct guest_pruning op = {
        .backups = backups,
        .deletion = {.storage = job->storage,
                     .driver = job->driver,
                     .days = atl_bin_days_from_cache(agent->tree_cache),
                     .gives_way = true,
                     .task = atl_arena_copy_text(&job->arena, caller->task),
                     .action = atl_arena_copy_text(&job->arena, caller->action)}};
    job->extra = atl_arena_copy(&job->arena, &op, sizeof op);
    job->is_slow = true;
    storage_job_submit(job, prune_guest);
}

/* --- Annotate --- */

static void annotate(struct storage_job *job)
{
    const Atoll__Backup__V1__AnnotateRequest *marks = (const void *)job->input;
    bool protected = marks->protected_;
    job->output = &pb_task_nothing_new(&job->arena)->base;
    if (marks->has_log) {
        size_t size = marks->log.len < LOG_MAX ? marks->log.len : LOG_MAX;
        job->code = job->driver->write_log(job->storage, &job->volume,
                                           size > 0 ? (const void *)marks->log.data : "", size, &job->err);
    }
    if (job->code == ATL_OK && marks->notes != NULL)
        job->code = job->driver->mark(job->storage, &job->volume, marks->notes, NULL, &job->err);
    if (job->code == ATL_OK && protected)
        job->code = storage_check_protected_limit(job, marks->limited);
    if (job->code == ATL_OK && marks->has_protected_)
        job->code = job->driver->mark(job->storage, &job->volume, NULL, &protected, &job->err);
}

static void handle_annotate(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Backup__V1__AnnotateRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job != NULL)
        submit_on_backup(job, in->volid, annotate);
}

ATL_HANDLERS(backup_v1_BackupPlaces, struct storage_agent, .Plan = handle_plan, .Locate = handle_locate,
             .ListBackups = handle_list, .Annotate = handle_annotate, .PruneGuest = handle_prune,
             .GiveFolder = storage_rpc_give_folder);

void storage_serve_backups(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, backup_v1_BackupPlaces, agent);
    storage_serve_pruning(agent);
    storage_serve_inventory(agent);
    storage_serve_keys(agent);
}
