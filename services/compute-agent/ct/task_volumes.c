/* Tasks that turn a container into a template and that move one of its volumes; see journal.h. */
#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/journal.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "core/guest/cleanup.h"
#include "ct/journal.h"
#include "guest/cleanup.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "pure/storage/volid.h"

/* --- templates --- */

static enum atl_code check_template(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    (void)compute_ct_doc_apply_pending(&worker->doc); /* a template never starts */
    return compute_ct_check_template(&worker->doc, worker->vmid,
                                     compute_ct_task_is_running(worker, worker->vmid), err);
}

static void set_volume(struct compute_op *op, const struct compute_op_volume *volume, const char *volid)
{
    struct compute_ct_task *worker = op->worker;
    compute_ct_replace_volume(&worker->doc, volume->volid, volid);
}

static void set_template(struct compute_op *op)
{
    const struct compute_ct_task *worker = op->worker;
    worker->doc.now->config->has_template_ = worker->doc.now->config->template_ = true;
}

enum atl_code compute_ct_task_template(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    const enum atl_code code = compute_ct_task_open(&worker, task, err);
    struct compute_ct_op ct = compute_ct_op(&worker, &compute_template_operation);
    return code == ATL_OK ? compute_op_run(&ct.op, err) : code;
}

/* --- to another storage --- */

Atoll__Guest__V1__Journal *compute_ct_new_copy_journal(struct compute_ct_task *worker, char *const *others,
                                                       size_t count)
{
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(&worker->guest, &compute_ct_copy_operation);
    size_t named_count = 0;
    size_t capacity = 0;
    char *const *named = compute_ct_doc_volumes(&worker->doc, &named_count);
    for (size_t i = 0; i < count; i++)
        if (!compute_cleanup_keeps(named, named_count, others[i]))
            pb_guest_journal_add_keep(journal, &worker->arena, &capacity, others[i]);
    return journal;
}

/* After a restore, the file has no snapshots, so nothing else could remove them from the volumes that it
 * keeps. */
static void remove_old_snapshots(struct compute_op *op)
{
    for (size_t i = 0; i < op->journal->n_old_snapshot; i++) {
        const Atoll__Guest__V1__JournalSnapshot *old = op->journal->old_snapshot[i];
        struct atl_error error = {0};
        if (compute_guest_snapshot_volume(op->guest, COMPUTE_VOLUME_DELETE_SNAPSHOT, old->volume, old->name,
                                          &error) == ATL_OK)
            atl_task_log(op->guest->task, "'%s' no longer has the old snapshot '%s'", old->volume, old->name);
        else
            atl_task_warn(op->guest->task, "cannot remove the old snapshot '%s' of '%s': %s", old->name,
                          old->volume, error.text);
    }
}

enum atl_code compute_ct_free_unnamed(struct compute_ct_task *worker,
                                      const Atoll__Guest__V1__Journal *journal, struct atl_error *err)
{
    size_t count = 0;
    char *const *named = compute_ct_doc_volumes(&worker->doc, &count);
    char **keep = atl_arena_array(&worker->arena, char *, count + journal->n_keep + 1);
    memcpy(keep, named, count * sizeof *keep);
    for (size_t i = 0; i < journal->n_keep; i++)
        keep[count++] = journal->keep[i];
    worker->guest.keep = keep;
    worker->guest.keep_count = count;
    bool complete = false;
    ATL_TRY(compute_guest_free_unreferenced(&worker->guest, &complete, err));
    if (!complete)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the copy of the volume cannot be removed yet");
    return ATL_OK;
}

static enum atl_code free_copies(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    ATL_TRY(compute_guest_stop_volume_jobs(&worker->guest, err));
    remove_old_snapshots(op);
    ATL_TRY(compute_ct_free_unnamed(worker, op->journal, err));
    return compute_ct_write_lock(worker, op->journal->next_lock, err);
}

const struct compute_operation compute_ct_copy_operation = {
    .name = "copy", .lock = "disk", .settle = free_copies, .unlocks_itself = true};

/* The volume is listed as unused until it is gone. */
static enum atl_code free_source(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const char *volume = op->journal->volume;
    Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    bool is_gone = compute_guest_free_volumes(&worker->guest, &volume, 1);
    compute_crash_at_step(worker->task, "ct-move-freed");
    size_t kept = 0;
    for (size_t i = 0; i < config->n_unused; i++)
        if (!is_gone || config->unused[i]->value == NULL ||
            strcmp(config->unused[i]->value->volume, volume) != 0)
            config->unused[kept++] = config->unused[i];
    config->n_unused = kept;
    return compute_ct_write_lock(worker, NULL, err);
}

const struct compute_operation compute_ct_free_operation = {
    .name = "free", .lock = "disk", .settle = free_source, .unlocks_itself = true};

static enum atl_code check_move(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    return compute_ct_check_move(&worker->doc, NULL, worker->spec->move_volume,
                                 compute_ct_task_is_running(worker, worker->vmid), err);
}

static enum atl_code copy_volume(struct compute_op *op, Atoll__Storage__V1__CopyVolumeRequest *request,
                                 const char **ret_volid, struct atl_error *err)
{
    const struct compute_ct_task *worker = op->worker;
    request->volid = compute_ct_slot_volume(&worker->doc, op->disk);
    pb_storage_copy_volume_request_set_purpose(request, "rootdir");
    pb_storage_copy_volume_request_set_prefers_folder(
        request, !compute_ct_volume_needs_image(&worker->doc, request->volid));
    return compute_guest_copy_volume(op->guest, request, ret_volid, err);
}

void compute_ct_warn_of_growth(struct compute_ct_task *worker, const char *slot, uint64_t old_bytes,
                               uint64_t new_bytes)
{
    if (old_bytes != 0 && new_bytes > old_bytes)
        atl_task_warn(worker->task, "%s: the files need more room than %s, so the new volume has %s", slot,
                      compute_ct_size_text(old_bytes, &worker->arena),
                      compute_ct_size_text(new_bytes, &worker->arena));
}

/* Returns 0 if the size is unknown. A rescan then corrects the setting. */
static uint64_t read_size(struct compute_ct_task *worker, const char *volume)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const enum atl_code code =
        compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volume, &info, NULL);
    return code == ATL_OK ? info->size_bytes : 0;
}

void compute_ct_use_copy(struct compute_ct_task *worker, const char *volume, const char *copy)
{
    const bool has_folder = atl_volid_is_folder(volume) || atl_volid_is_folder(copy);
    const uint64_t bytes = has_folder ? read_size(worker, copy) : 0;
    compute_ct_replace_volume(&worker->doc, volume, copy);
    for (const struct compute_ct_slot *slot =
             compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
         bytes != 0 && slot->name != NULL; slot++) {
        if (strcmp(*slot->volume, copy) != 0)
            continue;
        const uint64_t old_bytes = *slot->size != NULL ? compute_ct_size_bytes(*slot->size) : 0;
        if (atl_volid_is_folder(copy))
            compute_ct_warn_of_growth(worker, slot->name, old_bytes, bytes);
        else if (bytes != old_bytes) /* its storage may only have rounded the size up */
            atl_task_log(worker->task, "%s: the image has %s", slot->name,
                         compute_ct_size_text(bytes, &worker->arena));
        *slot->size = compute_ct_size_text(bytes, &worker->arena);
    }
}

static enum atl_code commit_move(struct compute_op *op, const char *volid, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const char *old = compute_ct_slot_volume(&worker->doc, op->disk);
    compute_ct_use_copy(worker, old, volid);
    if (!compute_ct_add_unused(worker->doc.now->config, old, &worker->arena))
        return atl_fail(err, ATL_E_LIMIT, NULL, "all slots from unused0 to unused255 are occupied");
    if (!worker->spec->move_volume->delete_)
        return compute_ct_write_lock(worker, NULL, err);
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(op->guest, &compute_ct_free_operation);
    pb_guest_journal_set_volume(journal, old);
    return compute_ct_journal_write(worker, journal, err);
}

/* The journal says whether the copy or the source is freed. */
static enum atl_code settle_move(struct compute_op *op, struct atl_error *err)
{
    return compute_ct_journal_run(op->worker, err);
}

const struct compute_volume_hooks compute_ct_volume_hooks = {.check_template = check_template,
                                                             .keeps_image_files = true,
                                                             .set_volume = set_volume,
                                                             .set_template = set_template,
                                                             .check_move = check_move,
                                                             .copy = copy_volume,
                                                             .commit_move = commit_move,
                                                             .settle_move = settle_move};

static enum atl_code move_to_storage(struct compute_ct_task *worker, struct atl_error *err)
{
    const Atoll__Lxc__V1__MoveVolumeRequest *move = worker->spec->move_volume;
    struct compute_ct_op ct = compute_ct_op(worker, &compute_move_operation);
    ct.op.disk = move->volume;
    ct.op.storage = move->storage;
    ct.op.limit_kib_s = compute_ct_bandwidth_limit(move->bwlimit);
    return compute_op_run(&ct.op, err);
}

/* --- to another container --- */

static enum atl_code open_target(struct compute_ct_task *worker, uint32_t vmid,
                                 struct compute_ct_task *target, struct atl_error *err)
{
    compute_ct_task_init_other(worker, vmid, target);
    ATL_TRY(compute_ct_lock(&worker->host, vmid, NULL, NULL, &target->lock_fd, err));
    return compute_ct_read_config(target, err);
}

/* Writes both files in one transaction. With a journal, both are locked. */
static enum atl_code write_both(struct compute_ct_task *worker, struct compute_ct_task *target,
                                const Atoll__Guest__V1__Journal *journal, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_BUF_AT_EXIT struct atl_buf target_text = {0};
    const char *lock = compute_ct_doc_lock(&target->doc);
    /* A user may have unlocked the target, and another operation locked it. */
    if (lock == NULL || (compute_guest_lock_is(lock, "disk") && target->doc.now->journal == NULL))
        compute_ct_doc_set_lock(&target->doc, journal != NULL ? "disk" : NULL);
    compute_ct_journal_set(worker, journal);
    compute_ct_doc_write(&worker->doc, &text);
    compute_ct_doc_write(&target->doc, &target_text);
    return compute_guest_write_both(&worker->guest, &text, &target->guest, &target_text, err);
}

/* With *volume NULL, only asks for the new id. */
static enum atl_code rename_volume(struct compute_ct_task *worker, const char *slot, uint32_t target_vmid,
                                   const char **volume, struct atl_error *err)
{
    const char *old = compute_ct_slot_volume(&worker->doc, slot);
    return old != NULL ? compute_guest_rename_volume(&worker->guest, old, target_vmid, volume, err)
                       : atl_fail(err, ATL_E_STATE, NULL, "the container has no %s", slot);
}

static enum atl_code give_volume(struct compute_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task target = {.lock_fd = -1};
    const char *volume = op->journal->volume;
    ATL_TRY(open_target(worker, op->journal->target_vmid, &target, err));
    enum atl_code renamed = rename_volume(worker, op->disk, target.vmid, &volume, err);
    bool is_refused = renamed == ATL_E_EXISTS || renamed == ATL_E_INVALID;
    if (renamed != ATL_OK && !is_refused)
        return renamed; /* the volume may have its new name */
    compute_crash_at_step(worker->task, "ct-give-renamed");
    if (!is_refused)
        compute_ct_give_volume(&worker->doc, op->disk, &target.doc, op->journal->target_disk, volume,
                               compute_ct_task_is_running(worker, target.vmid));
    ATL_TRY(write_both(worker, &target, NULL, err));
    return renamed;
}

const struct compute_operation compute_ct_give_operation = {
    .name = "give", .lock = "disk", .settle = give_volume, .unlocks_itself = true};

static enum atl_code lock_for_giving(struct compute_ct_task *worker, struct atl_error *err)
{
    const Atoll__Lxc__V1__MoveVolumeRequest *move = worker->spec->move_volume;
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task target = {.lock_fd = -1};
    const char *volume = NULL;
    ATL_TRY(open_target(worker, move->target_vmid, &target, err));
    ATL_TRY(compute_ct_check_move(&worker->doc, &target.doc, move,
                                  compute_ct_task_is_running(worker, worker->vmid), err));
    ATL_TRY(rename_volume(worker, move->volume, target.vmid, &volume, err));
    atl_task_log(worker->task, "%s becomes '%s' of CT %" PRIu32, move->volume, volume, target.vmid);
    Atoll__Guest__V1__Journal *journal = compute_op_new_journal(&worker->guest, &compute_ct_give_operation);
    journal->disk = move->volume;
    journal->target_disk = move->target_volume ?: move->volume;
    pb_guest_journal_set_target_vmid(journal, target.vmid);
    pb_guest_journal_set_volume(journal, volume);
    return write_both(worker, &target, journal, err);
}

enum atl_code compute_ct_task_move_volume(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    if (!worker.spec->move_volume->has_target_vmid)
        return move_to_storage(&worker, err);
    ATL_TRY(lock_for_giving(&worker, err));
    compute_crash_at_step(task, "ct-give-locked");
    return compute_ct_journal_run(&worker, err);
}
