/*
 * Restores a container into new volumes. The container's file changes only when they are complete. For an
 * existing container, the operation of the journal then removes the volumes that the file does not name:
 * the new ones after a failure, and the old ones after a success. A creation with `force` replaces a
 * container in the same way. A live restore writes the file earlier; see ct_restore_live.c.
 * A restore in place first marks the file as unfinished; see core/guest/restore.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/files.msg.h"
#include "atoll/guest/v1/journal.msg.h"
#include "atoll/lxc/v1/files.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "backup/ct_backup.h"
#include "backup/digest.h"
#include "core/ct/backup.h"
#include "core/ct/mount_map.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "core/guest/cleanup.h"
#include "core/guest/restore.h"
#include "ct/hooks.h"
#include "guest/crash.h"
#include "guest/preview.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/firewall_path.h"
#include "pure/storage/volid.h"
#include "tree/txn.h"

static bool is_new_volume(const char *slot, void *config)
{
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(config, slot);
    return mp == NULL || compute_ct_volume_kind(mp->volume) == COMPUTE_CT_VOLUME_NEW;
}

static enum atl_code read_checked(struct compute_ct_task *worker, struct compute_ct_doc *ret_doc,
                                  struct atl_error *err)
{
    const ProtobufCBinaryData *text = &worker->spec->source;
    return compute_ct_doc_read((const char *)text->data, text->len, &worker->arena, ret_doc, err);
}

/* The method has checked that the user may exceed the limit of the storage. */
static uint64_t limit_of(const Atoll__Lxc__V1__CreateRequest *create,
                         const Atoll__Backup__V1__BackupPlace *place)
{
    return compute_ct_bandwidth_limit(create->has_bwlimit ? create->bwlimit : place->restore_bwlimit);
}

/* A new folder still needs its owner. */
static void prepare_mount(const Atoll__Lxc__V1__Config *config, const Atoll__Lxc__V1__IdMap *map,
                          Atoll__Lxc__V1__Mount *mount)
{
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(config, mount->slot);
    const char *idmap = mp != NULL ? mp->idmap : config->rootfs->idmap;
    mount->ro = false;
    pb_lxc_mount_set_format(mount, !mount->image && !atl_text_begins(mount->source, "/dev/"));
    pb_lxc_mount_set_root_id(mount, compute_ct_mount_root_id(idmap, map));
}

static enum atl_code unpack_backup(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *checked,
                                   Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    const Atoll__Lxc__V1__CreateRequest *create = worker->spec->create;
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    ATL_TRY(compute_backup_locate(worker->task, create->ostemplate, &worker->arena, &place, err));
    ATL_TRY(compute_archive_check_digest(worker->task, place, err));
    ATL_CLOSE_AT_EXIT int fd = place->repository == NULL ? open(place->path, O_RDONLY | O_CLOEXEC) : -1;
    if (place->repository == NULL && fd < 0)
        return atl_fail(err, ATL_E_IO, "ostemplate", "cannot read '%s': %s", place->volid, strerror(errno));
    Atoll__Backup__V1__BackupPlace copy = *place;
    auto job = pb_backup_files_job();
    pb_backup_files_job_set_action(&job, "restore");
    job.place = &copy;
    pb_backup_files_job_set_in_place(&job, spec->in_place);
    spec->restore = true;
    spec->pxar = place->repository != NULL;
    pb_lxc_files_spec_set_limit_kib_s(spec, limit_of(create, place));
    pb_lxc_files_spec_set_ignore_errors(spec, create->ignore_unpack_errors);
    for (size_t i = 0; i < worker->spec->n_notice; i++)
        atl_task_warn(worker->task, "%s", worker->spec->notice[i]);
    for (size_t i = 0; i < spec->n_volume; i++)
        prepare_mount(worker->doc.now->config, spec->map, spec->volume[i]->mount);
    atl_task_log(worker->task, "restoring '%s'", place->volid);
    for (size_t i = 0; i < worker->spec->n_remark; i++)
        atl_task_log(worker->task, "%s", worker->spec->remark[i]);
    struct compute_ct_transfer transfer = {
        .spec = spec, .job = &job, .archive_fd = fd, .total_bytes = place->size};
    if (create->live_restore && spec->in_place)
        atl_task_log(worker->task, "the container starts after the restore in place");
    return create->live_restore && !spec->in_place ? compute_ct_restore_live(worker, checked, &transfer, err)
                                                   : compute_ct_transfer_wait(worker, &transfer, err);
}

/* Keeps the old volumes whose files the backup lacks. */
static enum atl_code keep_unsaved(struct compute_ct_task *worker, const Atoll__Lxc__V1__File *file,
                                  struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *old = file->config;
    size_t count = 0;
    char *const *named = compute_ct_doc_volumes(&worker->doc, &count);
    for (const struct compute_ct_slot *slot = compute_ct_slots(old, &worker->arena); slot->name != NULL;
         slot++) {
        if (slot->repeated || compute_cleanup_keeps(named, count, *slot->volume) ||
            !(file->state->unfinished_writes ||
              compute_ct_restore_keeps(old, worker->doc.now->config, slot->name)))
            continue;
        if (!compute_ct_add_unused(worker->doc.now->config, *slot->volume, &worker->arena))
            return atl_fail(err, ATL_E_LIMIT, NULL, "no unusedN is free for '%s'", *slot->volume);
        atl_task_log(worker->task, "%s: the backup lacks '%s'; it stays as an unused volume", slot->name,
                     *slot->volume);
    }
    return ATL_OK;
}

/* The new folders get the quota of their setting. The setting grows if the files do not fit. */
static enum atl_code fit_quotas(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *checked,
                                struct atl_error *err)
{
    for (const struct compute_ct_slot *slot =
             compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
         slot->name != NULL; slot++) {
        const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(checked, slot->name);
        const char *given = mp != NULL ? mp->volume : checked->rootfs->volume;
        if (compute_ct_volume_kind(given) != COMPUTE_CT_VOLUME_NEW || !atl_volid_is_folder(*slot->volume) ||
            compute_ct_size_bytes(*slot->size) == 0)
            continue;
        const uint64_t wanted_bytes = compute_ct_size_bytes(*slot->size);
        uint64_t bytes = wanted_bytes;
        ATL_TRY(compute_guest_fit_quota(&worker->guest, *slot->volume, &bytes, err));
        compute_ct_warn_of_growth(worker, slot->name, wanted_bytes, bytes);
        *slot->size = compute_ct_size_text(bytes, &worker->arena);
    }
    return ATL_OK;
}

/* Replaces worker->doc by the restored configuration, and creates and fills its volumes. old may be NULL.
 * in_place: NULL, or that configuration with the old volumes. */
static enum atl_code fill_volumes(struct compute_ct_task *worker, const Atoll__Lxc__V1__File *old,
                                  const struct compute_ct_doc *in_place, struct atl_error *err)
{
    struct compute_ct_doc checked;
    Atoll__Lxc__V1__FilesSpec *spec = NULL;
    ATL_TRY(read_checked(worker, &checked, err));
    ATL_TRY(read_checked(worker, &worker->doc, err));
    if (in_place != NULL)
        worker->doc = *in_place;
    ATL_TRY(compute_ct_create_volumes(worker, err));
    if (old != NULL)
        ATL_TRY(keep_unsaved(worker, old, err));
    ATL_TRY(compute_ct_files_spec(worker, is_new_volume, checked.now->config, &spec, err));
    pb_lxc_files_spec_set_in_place(spec, in_place != NULL);
    compute_crash_at_step(worker->task, "ct-restore-allocated");
    enum atl_code code = unpack_backup(worker, checked.now->config, spec, err);
    compute_crash_at_step(worker->task, "ct-restore-unpacked");
    return code == ATL_OK ? fit_quotas(worker, checked.now->config, err) : code;
}

/* Writes the file and the firewall rules at once. */
static enum atl_code commit_files(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_bus *bus = NULL;
    const char *firewall = worker->spec->firewall;
    const char *identity = worker->spec->create->restore ? worker->spec->identity : ATL_GUEST_IDENTITY_NEW;
    compute_ct_doc_write(&worker->doc, &text);
    const char *whole = atl_guest_identity_write(text.data, identity, worker->vmid, &worker->arena);
    atl_txn_init(&txn);
    txn.patient = true;
    atl_txn_compare(&txn, worker->guest.file.path, worker->guest.file.revision);
    atl_txn_put(&txn, worker->guest.file.path, whole, strlen(whole));
    if (firewall != NULL) {
        atl_task_log(worker->task, "restoring the firewall rules and options of the backup");
        atl_txn_put(&txn, atl_firewall_path(worker->vmid, &worker->arena), firewall, strlen(firewall));
    }
    ATL_TRY(atl_task_bus(worker->task, &bus, err));
    return atl_txn_send_wait(bus, &txn, 0, &worker->guest.file.revision, err);
}

enum atl_code compute_ct_restore_new(struct compute_ct_task *worker, struct atl_error *err)
{
    if (worker->spec->create->in_place)
        atl_task_log(worker->task, COMPUTE_BACKUP_NOT_IN_PLACE "the container is new");
    enum atl_code code = fill_volumes(worker, NULL, NULL, err);
    if (code != ATL_OK) {
        struct atl_error error = {0};
        const bool has_run = worker->doc.now != NULL && worker->doc.now->journal != NULL;
        if (!atl_task_stopped(worker->task) &&
            (has_run ? compute_ct_journal_run(worker, &error)
                     : compute_guest_remove_leftovers(&worker->guest, true, &error)) != ATL_OK)
            atl_task_warn(worker->task, "%s", error.text); /* the agent retries */
        return code;
    }
    compute_ct_doc_set_lock(&worker->doc, worker->spec->create->lock);
    ATL_TRY(commit_files(worker, err));
    return compute_ct_finish_create(worker, err);
}

/* --- over an existing container --- */

static enum atl_code reuse_volumes(struct compute_ct_task *worker, struct compute_ct_doc *next,
                                   struct atl_error *err)
{
    if (!worker->spec->is_split)
        return atl_fail(err, ATL_E_STATE, NULL, "the backup is an archive file, or has the mode legacy");
    ATL_TRY(compute_ct_hooks.adopt_replica(worker, err));
    ATL_TRY(read_checked(worker, next, err));
    const char *obstacle = compute_ct_reuse_volumes(&worker->doc, worker->vmid, next);
    return obstacle == NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "%s", obstacle);
}

/*
 * Sets *ret_next to the restored configuration with the old volumes, and marks worker->doc. It leaves both as
 * they are if the restore needs new volumes. Fails if the backup is damaged.
 */
static enum atl_code plan_reuse(struct compute_ct_task *worker, const struct compute_ct_doc **ret_next,
                                struct atl_error *err)
{
    const Atoll__Backup__V1__BackupPlace *place = NULL;
    struct compute_ct_doc *next = atl_arena_new(&worker->arena, struct compute_ct_doc);
    struct atl_error error = {0};
    if (reuse_volumes(worker, next, &error) != ATL_OK) {
        atl_task_log(worker->task, COMPUTE_BACKUP_NOT_IN_PLACE "%s", error.text);
        return ATL_OK;
    }
    atl_task_log(worker->task, "checking the backup");
    ATL_TRY(
        compute_backup_locate(worker->task, worker->spec->create->ostemplate, &worker->arena, &place, err));
    ATL_TRY(compute_ct_check_snapshot_wait(worker, place, err));
    atl_task_log(worker->task, "restoring in place");
    worker->doc.now->state->unfinished_restore = worker->spec->create->ostemplate;
    worker->doc.now->config->tags = worker->spec->interim_tags;
    *ret_next = next;
    return ATL_OK;
}

/* Only the attempt shows if the old file system is damaged, too full, or has files that cannot be removed. */
static enum atl_code refill_volumes(struct compute_ct_task *worker, const Atoll__Lxc__V1__File *old,
                                    const struct compute_ct_doc *in_place, struct atl_error *err)
{
    struct atl_error error = {0};
    if (in_place == NULL)
        return fill_volumes(worker, old, NULL, err);
    if (fill_volumes(worker, old, in_place, &error) == ATL_OK)
        return ATL_OK;
    if (atl_task_stopped(worker->task))
        return atl_fail_as(err, error.code, NULL, error.text, error.coding);
    atl_task_log(worker->task, COMPUTE_BACKUP_NOT_IN_PLACE "%s", error.text);
    return fill_volumes(worker, old, NULL, err);
}

static enum atl_code announce_replaced(struct compute_ct_task *worker, struct atl_bin *ret_entries,
                                       struct atl_error *err)
{
    struct compute_bin_drop drop = {
        .before = worker->guest.file.bytes, .is_replaced = true, .name = worker->doc.now->config->hostname};
    drop.volumes = (const char *const *)compute_ct_doc_volumes(&worker->doc, &drop.volume_count);
    return compute_bin_announce(&worker->guest, &drop, ret_entries, err);
}

static enum atl_code open_replaced(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_ct_task_open(worker, task, err));
    const Atoll__Lxc__V1__State *state = worker->doc.now->state;
    const bool wants_in_place = worker->spec->create->restore && worker->spec->create->in_place;
    return compute_ct_check_replace(
        &worker->doc, worker->vmid, compute_ct_task_is_running(worker, worker->vmid),
        compute_restore_passes_lock(state->lock, state->unfinished_restore, wants_in_place), err);
}

enum atl_code compute_ct_task_restore(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(open_replaced(&worker, task, err));
    const Atoll__Lxc__V1__State *state = worker.doc.now->state;
    const bool restores = worker.spec->create->restore;
    const bool wants_in_place = restores && worker.spec->create->in_place;
    const struct compute_ct_doc *in_place = NULL;
    if (wants_in_place && worker.spec->for_good)
        ATL_TRY(plan_reuse(&worker, &in_place, err));
    Atoll__Guest__V1__Journal *journal =
        compute_ct_new_copy_journal(&worker, worker.spec->keep, worker.spec->n_keep);
    /* A failure must not unlock a container that is half written, or that was locked before. */
    pb_guest_journal_set_next_lock(journal, state->unfinished_restore != NULL ? "disk" : state->lock);
    struct atl_bin replaced = {0};
    if (in_place == NULL && state->unfinished_restore == NULL)
        ATL_TRY(announce_replaced(&worker, &replaced, err));
    enum atl_code code = compute_ct_journal_write(&worker, journal, err);
    const struct compute_ct_doc old = worker.doc;
    if (code == ATL_OK)
        code = restores ? refill_volumes(&worker, old.now, in_place, err)
                        : compute_ct_fill_from_template(&worker, err);
    if (code == ATL_OK) {
        journal->next_lock = NULL;
        compute_ct_note_orphaned_snapshots(&old, &worker.doc, journal);
        compute_ct_journal_set(&worker, journal);
        code = commit_files(&worker, err);
        compute_crash_at_step(task, "ct-restore-committed");
    }
    if (code == ATL_OK || !atl_task_stopped(task)) /* otherwise the agent repairs the container */
        compute_ct_journal_undo(&worker);
    if (code == ATL_OK)
        compute_bin_collect(&worker.guest, &replaced);
    if (code == ATL_OK && worker.spec->create->lock != NULL && compute_ct_doc_lock(&worker.doc) == NULL)
        code = compute_ct_write_lock(&worker, worker.spec->create->lock, err);
    return code == ATL_OK ? compute_ct_finish_create(&worker, err) : code;
}

/* --- the preview --- */

/* Replaces worker->doc as fill_volumes() does, but creates no volume. */
static enum atl_code foresee_restored(struct compute_ct_task *worker, const struct compute_ct_doc *old,
                                      bool *ret_is_in_place, struct atl_error *err)
{
    const Atoll__Lxc__V1__CreateRequest *create = worker->spec->create;
    if (!create->restore) {
        compute_ct_doc_new(create->config, &worker->arena, &worker->doc);
        return ATL_OK;
    }
    ATL_TRY(read_checked(worker, &worker->doc, err));
    *ret_is_in_place = create->in_place && worker->spec->for_good && worker->spec->is_split &&
                       compute_ct_reuse_volumes(old, worker->vmid, &worker->doc) == NULL;
    if (!*ret_is_in_place) /* the attempt may have changed it */
        ATL_TRY(read_checked(worker, &worker->doc, err));
    return keep_unsaved(worker, old->now, err);
}

enum atl_code compute_ct_preview_restore(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    const struct atl_message *table = &atl_msg_lxc_v1_Config;
    bool is_in_place = false;
    size_t count = 0;
    ATL_TRY(open_replaced(&worker, task, err));
    struct compute_ct_doc old = worker.doc;
    ATL_TRY(foresee_restored(&worker, &old, &is_in_place, err));

    char *const *named = compute_ct_doc_volumes(&worker.doc, &count);
    char **dropped = compute_ct_doc_volumes(&old, &(size_t){0});
    const char *unfinished = old.now->state->unfinished_restore != NULL ? "incomplete" : NULL;
    struct compute_preview_loss loss = {.deletion = {.volumes = (const char *const *)dropped},
                                        .snapshots = compute_ct_snapshots(&old),
                                        .is_replaced = true,
                                        .cause = is_in_place ? "in-place" : unfinished};
    for (char **volid = dropped; *volid != NULL; volid++)
        if (!compute_cleanup_keeps(named, count, *volid))
            dropped[loss.deletion.volume_count++] = *volid;
    const struct compute_reverts reverts = {
        .vmid = worker.vmid,
        .table = table,
        .before = compute_reverts_texts(table, &old.now->config->base, &worker.arena),
        .after = compute_reverts_texts(table, &worker.doc.now->config->base, &worker.arena),
        .replaces_volumes = true,
        .is_from_template = !worker.spec->create->restore};
    return compute_preview_add_restore(&worker.guest, &loss, &reverts, worker.spec->firewall,
                                       worker.spec->create->start, err);
}
