/* Tasks that take, remove and roll back to snapshots of a container; see journal.h. */
#include <string.h>

#include "atoll/storage/v1/volume.atl.h"
#include "core/ct/slots.h"
#include "ct/journal.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "io/loop.h"
#include "pure/volid.h"

/* Runs one step on each volume of a snapshot's section. */
static enum atl_code for_each_volume(struct compute_ct_task *worker, const char *name,
                                     enum compute_volume_step step, struct atl_error *err)
{
    const Atoll__Lxc__V1__File *snapshot = compute_ct_doc_section(&worker->doc, name);
    if (snapshot == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "snapshot '%s' does not exist", name);
    enum atl_code code = ATL_OK;
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(snapshot->config, &worker->arena);
    for (; code == ATL_OK && slot->name != NULL; slot++) {
        if (!slot->repeated)
            code = compute_guest_snapshot_volume(&worker->guest, step, *slot->volume, name, err);
        if (step != COMPUTE_VOLUME_DRAFT && step != COMPUTE_VOLUME_FIND_SNAPSHOT)
            compute_crash_at_step(worker->task, "ct-snapshot-volume-done");
    }
    return code;
}

/* --- taking a snapshot --- */

/* A folder shares the file system of its storage, which must never be frozen. */
static bool is_image(const struct compute_ct_slot *slot)
{
    return (*slot->volume)[0] != '/' && !atl_volid_is_folder(*slot->volume);
}

/* The kernel refuses to freeze a file system twice. */
static bool freezes_itself(struct compute_ct_task *worker, const char *volid)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    return compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, NULL) ==
               ATL_OK &&
           info->freezes;
}

enum atl_code compute_ct_quiesce_images(struct compute_ct_task *worker, compute_ct_slot_filter_fn *includes,
                                        void *user, enum compute_ct_quiesce step, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
    for (; worker->driver->quiesce != NULL && slot->name != NULL; slot++) {
        if (!is_image(slot) || (includes != NULL && !includes(slot->name, user)) ||
            (step == COMPUTE_CT_HOLD && freezes_itself(worker, *slot->volume)))
            continue;
        enum atl_code result = worker->driver->quiesce(&worker->host, worker->vmid, slot->name, step,
                                                       code == ATL_OK ? err : NULL);
        code = code == ATL_OK ? result : code;
    }
    return code;
}

enum atl_code compute_ct_freeze_wait(struct compute_ct_task *worker, struct atl_error *err)
{
    const enum atl_code code = worker->driver->freeze(&worker->host, worker->vmid, true, err);
    if (code != ATL_OK || worker->driver->frozen_wait == NULL)
        return code;
    return worker->driver->frozen_wait(&worker->host, worker->vmid, err);
}

/* thaw: false if the user had frozen the container before. */
static void release_container(struct compute_ct_task *worker, bool thaw)
{
    struct atl_error error = {0};
    if (!compute_ct_task_is_running(worker, worker->vmid))
        return;
    if (compute_ct_quiesce_images(worker, NULL, NULL, COMPUTE_CT_RELEASE, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    if (thaw && worker->driver->freeze(&worker->host, worker->vmid, false, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
}

/* The storage copies most of the data while the container runs, and only the changes while it is frozen. */
static enum atl_code snapshot_running(struct compute_ct_task *worker, const char *name, bool thaw,
                                      struct atl_error *err)
{
    enum atl_code code = compute_ct_quiesce_images(worker, NULL, NULL, COMPUTE_CT_SYNC, err);
    if (code == ATL_OK)
        code = for_each_volume(worker, name, COMPUTE_VOLUME_DRAFT, err);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "ct-snapshot-drafted");
    const atl_ns frozen_at = atl_clock_monotonic();
    code = compute_ct_freeze_wait(worker, err);
    if (code == ATL_OK)
        code = compute_ct_quiesce_images(worker, NULL, NULL, COMPUTE_CT_HOLD, err);
    compute_crash_at_step(worker->task, "ct-snapshot-frozen");
    if (code == ATL_OK)
        code = for_each_volume(worker, name, COMPUTE_VOLUME_SNAPSHOT, err);
    release_container(worker, thaw);
    atl_task_log(worker->task, "the container was frozen for %" PRId64 " ms",
                 (atl_clock_monotonic() - frozen_at) / ATL_MS);
    return code;
}

static enum atl_code check_volumes(struct compute_ct_task *worker, struct atl_error *err)
{
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
    for (; slot->name != NULL; slot++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        enum atl_code code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path,
                                                       *slot->volume, &info, err);
        if (code != ATL_OK)
            return code;
        if (info->snapshots == NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "snapshot feature is not available for %s (%s)",
                            slot->name, *slot->volume);
    }
    return ATL_OK;
}

static enum atl_code take_snapshot(struct compute_ct_task *worker, const char *name, struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(&worker->doc);
    bool thaw = !compute_ct_is_frozen(&worker->host, worker->vmid);
    (void)compute_snapshots_add(&file, name, worker->spec->description, atl_clock_wall_seconds());
    const char *journal =
        atl_arena_format(&worker->arena, "undo-snapshot %s %s", name, thaw ? "thaw" : "keep");
    enum atl_code code = compute_ct_journal_write(worker, "snapshot", journal, err);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "ct-snapshot-locked");
    code = compute_ct_task_is_running(worker, worker->vmid)
               ? snapshot_running(worker, name, thaw, err)
               : for_each_volume(worker, name, COMPUTE_VOLUME_SNAPSHOT, err);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(worker->task, "ct-snapshot-taken");
    compute_snapshots_commit(&file, name);
    return compute_ct_journal_write(worker, NULL, NULL, err);
}

enum atl_code compute_ct_task_snapshot(struct atl_task *task, const uint8_t *spec, size_t size,
                                       struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    enum atl_code code = compute_ct_task_open(&worker, task, spec, size, err);
    if (code == ATL_OK)
        code = compute_ct_check_snapshot(&worker.doc, worker.vmid, worker.spec->snapname, err);
    if (code == ATL_OK)
        code = check_volumes(&worker, err);
    if (code != ATL_OK)
        return code;
    code = take_snapshot(&worker, worker.spec->snapname, err);
    if (code != ATL_OK)
        compute_ct_journal_undo(&worker);
    return code;
}

/* --- removing a snapshot --- */

/* If a volume's snapshot remains, the section stays too, marked as incomplete. */
static enum atl_code remove_snapshot(struct compute_ct_task *worker, const char *name, bool force,
                                     struct atl_error *err)
{
    struct atl_error error = {0};
    enum atl_code removed = compute_guest_stop_volume_jobs(&worker->guest, &error);
    if (removed == ATL_OK)
        removed = for_each_volume(worker, name, COMPUTE_VOLUME_DELETE_SNAPSHOT, &error);
    if (removed != ATL_OK && force)
        atl_task_warn(worker->task, "%s", error.text);
    if (removed == ATL_OK || force)
        compute_ct_remove_snapshot(&worker->doc, name, worker->vmid);
    enum atl_code code = compute_ct_journal_write(worker, NULL, NULL, err);
    if (code != ATL_OK || removed == ATL_OK || force)
        return code;
    return atl_fail(err, removed, NULL, "snapshot '%s' is incomplete; delete it again: %s", name, error.text);
}

enum atl_code compute_ct_step_undo_snapshot(struct compute_ct_task *worker, char *const *words,
                                            struct atl_error *err)
{
    release_container(worker, strcmp(words[1], "thaw") == 0);
    return remove_snapshot(worker, words[0], false, err);
}

enum atl_code compute_ct_step_delete_snapshot(struct compute_ct_task *worker, char *const *words,
                                              struct atl_error *err)
{
    return remove_snapshot(worker, words[0], strcmp(words[1], "force") == 0, err);
}

enum atl_code compute_ct_task_delete_snapshot(struct atl_task *task, const uint8_t *spec, size_t size,
                                              struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    enum atl_code code = compute_ct_task_open(&worker, task, spec, size, err);
    if (code == ATL_OK)
        code = compute_ct_check_has_snapshot(&worker.doc, worker.spec->snapname, false, err);
    if (code != ATL_OK)
        return code;
    const char *name = worker.spec->snapname;
    const struct compute_snapshots file = compute_ct_snapshots(&worker.doc);
    compute_snapshots_set(&file, compute_snapshots_find(&file, name), "snapstate", "delete");
    const char *journal = atl_arena_format(&worker.arena, "delete-snapshot %s %s", name,
                                           worker.spec->force ? "force" : "strict");
    code = compute_ct_journal_write(&worker, "snapshot-delete", journal, err);
    compute_crash_at_step(task, "ct-snapshot-locked");
    return code == ATL_OK ? compute_ct_journal_run(&worker, err) : code;
}

/* --- rolling back --- */

enum atl_code compute_ct_step_roll_back(struct compute_ct_task *worker, char *const *words,
                                        struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(&worker->doc);
    if (compute_guest_lacks_snapshot(&worker->guest, &file, words[0]))
        return compute_ct_journal_write(worker, NULL, NULL, err);
    enum atl_code code = compute_guest_stop_volume_jobs(&worker->guest, err);
    if (code == ATL_OK && compute_ct_task_is_running(worker, worker->vmid))
        code = compute_ct_stop_guest(worker, worker->doc.now->config->hookscript, err);
    if (code == ATL_OK)
        code = for_each_volume(worker, words[0], COMPUTE_VOLUME_ROLLBACK, err);
    if (code != ATL_OK)
        return code;
    compute_ct_roll_back(&worker->doc, words[0]);
    return compute_ct_journal_write(worker, NULL, NULL, err);
}

enum atl_code compute_ct_task_roll_back(struct atl_task *task, const uint8_t *spec, size_t size,
                                        struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    enum atl_code code = compute_ct_task_open(&worker, task, spec, size, err);
    if (code == ATL_OK)
        code = compute_ct_check_has_snapshot(&worker.doc, worker.spec->snapname, true, err);
    if (code == ATL_OK)
        code = for_each_volume(&worker, worker.spec->snapname, COMPUTE_VOLUME_FIND_SNAPSHOT, err);
    if (code == ATL_OK)
        code = compute_ct_journal_write(
            &worker, "rollback", atl_arena_format(&worker.arena, "rollback %s", worker.spec->snapname), err);
    if (code != ATL_OK)
        return code;
    compute_crash_at_step(task, "ct-snapshot-locked");
    code = compute_ct_journal_run(&worker, err);
    return code == ATL_OK && worker.spec->restart ? compute_ct_start_guest(&worker, err) : code;
}
