/* The frame of operations on the volumes of a VM; see operation.h. */
#include "disks/operation.h"

#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "disks/journal.h"
#include "guest/cleanup.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "io/wait.h"
#include "pure/volid.h"

enum { SETTLE_TRIES = 120 };

enum atl_code compute_vm_write_note(struct compute_vm_task *worker, const char *name, const char *text,
                                    struct atl_error *err)
{
    return atl_task_write_note(worker->task, name, text, err);
}

const char *compute_vm_read_note(struct compute_vm_task *worker, const char *name)
{
    const Atoll__Qemu__V1__Journal *journal = worker->journal;
    for (size_t i = 0; journal != NULL && i < journal->n_note; i++)
        if (strcmp(journal->note[i]->name, name) == 0)
            return journal->note[i]->text;
    if (journal != NULL)
        return "";
    const char *upid = worker->spec->upid != NULL ? worker->spec->upid : atl_task_upid(worker->task);
    return atl_task_read_note(worker->task, upid, name, &worker->arena);
}

bool compute_vm_is_active(struct compute_vm_task *worker)
{
    enum compute_state state = COMPUTE_STOPPED;
    return worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, NULL) != ATL_OK ||
           state != COMPUTE_STOPPED;
}

enum atl_code compute_vm_check_live_support(struct compute_vm_task *worker, struct atl_error *err)
{
    if (worker->driver->volumes != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "the driver '%s' cannot do this while the guest runs",
                    worker->driver->name);
}

/* --- volumes --- */

enum atl_code compute_vm_alloc_volume(struct compute_vm_task *worker,
                                      const Atoll__Storage__V1__AllocRequest *request, uint64_t needed_bytes,
                                      const char **ret_volid, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    enum atl_code code = compute_guest_check_storage(&worker->guest, request->storage, NULL, &status, err);
    if (code != ATL_OK)
        return code;
    if (status->has_avail_bytes && status->avail_bytes < needed_bytes)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "not enough space on storage '%s': %" PRIu64 " MiB are needed, %" PRIu64
                        " MiB are free",
                        request->storage, needed_bytes >> 20, status->avail_bytes >> 20);
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    code = compute_guest_alloc_volume(&worker->guest, request, &volume, err);
    if (code == ATL_OK)
        *ret_volid = volume->volid;
    return code;
}

enum atl_code compute_vm_note_volumes(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
    enum atl_code code = compute_guest_list_volumes(&worker->guest, &list, err);
    if (code != ATL_OK)
        return code;
    atl_buf_char(&text, '\n');
    for (char **kept = compute_cleanup_keep_list(list, &worker->arena, &(size_t){0}); *kept != NULL; kept++)
        atl_buf_printf(&text, "%s\n", *kept);
    atl_buf_text(&text, "end\n");
    return compute_vm_write_note(worker, "volumes", text.data, err);
}

enum atl_code compute_vm_note_dropped(struct compute_vm_task *worker, const char *const *volumes,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (; *volumes != NULL; volumes++)
        atl_buf_printf(&text, "%s\n", *volumes);
    return text.length > 0 ? compute_vm_write_note(worker, "dropped", text.data, err) : ATL_OK;
}

/* The notes of another node say nothing about this node's local volumes. */
static bool is_foreign(struct compute_vm_task *worker, const char *volid)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    return worker->journal != NULL &&
           (compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid, &info, NULL) !=
                ATL_OK ||
            !info->shared);
}

static bool free_unless_named(struct compute_vm_task *worker, const char *text, const char *volid)
{
    return atl_volid_named(text, strlen(text), volid) || is_foreign(worker, volid) ||
           compute_guest_free_volumes(&worker->guest, &volid, 1);
}

static bool is_recorded(const char *record, const char *volid, struct atl_arena *arena)
{
    return strstr(record, atl_arena_format(arena, "\n%s\n", volid)) != NULL ||
           strstr(record, atl_arena_format(arena, "\n%.*s:\n", (int)strcspn(volid, ":"), volid)) != NULL;
}

enum atl_code compute_vm_free_leftovers(struct compute_vm_task *worker, const char *text, bool new_ones,
                                        struct atl_error *err)
{
    const char *record = compute_vm_read_note(worker, "volumes");
    bool all = true;
    for (const char **volid =
             compute_guest_split_lines(compute_vm_read_note(worker, "dropped"), &worker->arena);
         *volid != NULL; volid++)
        all = free_unless_named(worker, text, *volid) && all;
    if (new_ones && strstr(record, "\nend\n") != NULL) { /* without a complete record, every volume stays */
        const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
        enum atl_code code = compute_guest_list_volumes(&worker->guest, &list, err);
        if (code != ATL_OK)
            return code;
        for (size_t i = 0; i < list->n_volume; i++) {
            const char *volid = list->volume[i]->volid;
            all =
                (is_recorded(record, volid, &worker->arena) || free_unless_named(worker, text, volid)) && all;
        }
    }
    return all ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "a volume cannot be removed");
}

/* --- the steps --- */

static void crash_at(struct compute_vm_task *worker, const struct compute_vm_operation *operation,
                     const char *step)
{
    compute_crash_at_step(worker->task, atl_arena_format(&worker->arena, "%s-%s", operation->name, step));
}

static enum atl_code lock_guest(struct compute_vm_task *worker, const struct compute_vm_operation *operation,
                                struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    worker->passes_lock = worker->spec->operation->stale_lock;
    enum atl_code code = compute_vm_lock_guest(worker, err);
    if (code == ATL_OK && worker->spec->digest != NULL) {
        char digest[ATL_DIGEST_SIZE];
        atl_digest(worker->guest.file.bytes, worker->guest.file.size, digest);
        code = atl_digest_check(digest, worker->spec->digest, err);
    }
    if (code == ATL_OK)
        code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    if (code == ATL_OK && state != COMPUTE_STOPPED)
        code = compute_vm_write_note(worker, "state", state == COMPUTE_RUNNING ? "running" : "paused", err);
    if (code == ATL_OK)
        code = operation->check(worker, err);
    if (code == ATL_OK && operation->creates_volumes)
        code = compute_vm_note_volumes(worker, err);
    if (code == ATL_OK)
        code = compute_vm_write_note(worker, "locked", "1", err);
    if (code != ATL_OK)
        return code;
    compute_vm_journal_begin(worker, operation->name, operation->lock);
    code = compute_vm_write_config(worker, err);
    compute_guest_release_lock(&worker->guest); /* other commands now fail at once */
    return code;
}

static enum atl_code settle_once(struct compute_vm_task *worker, const struct compute_vm_operation *operation,
                                 struct atl_error *err)
{
    enum atl_code code = compute_vm_read_config(worker, err);
    if (code != ATL_OK || !compute_guest_lock_is(worker->file.main->state->lock, operation->lock))
        return code == ATL_E_ABSENT ? ATL_OK : code;
    if (worker->spec->upid != NULL)
        code = compute_guest_stop_volume_jobs(&worker->guest, err);
    if (code == ATL_OK)
        code = operation->settle(worker, err);
    if (code != ATL_OK)
        return code;
    crash_at(worker, operation, "settled");
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&worker->file, &text);
    code = compute_vm_free_leftovers(worker, text.data, operation->creates_volumes, err);
    if (code != ATL_OK)
        return code;
    crash_at(worker, operation, "freed");
    if (compute_guest_lock_is(worker->file.main->state->lock, operation->lock))
        worker->file.main->state->lock = NULL;
    worker->file.main->journal = NULL;
    return compute_vm_write_config(worker, err);
}

enum atl_code compute_vm_settle(struct compute_vm_task *worker, const struct compute_vm_operation *operation,
                                struct atl_error *err)
{
    struct atl_error error = {0};
    struct atl_wait wait = atl_wait_tries(SETTLE_TRIES, 500 * ATL_MS);
    enum atl_code code = settle_once(worker, operation, &error);
    while ((code == ATL_E_UNAVAILABLE || code == ATL_E_CONFLICT) && atl_wait_pause(&wait))
        code = settle_once(worker, operation, &error);
    if (code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, error.code, NULL, "%s; VM %" PRIu32 " stays locked (%s)", error.text,
                    worker->spec->vmid, operation->lock);
}

enum atl_code compute_vm_operate(struct compute_vm_task *worker, const struct compute_vm_operation *operation,
                                 struct atl_error *err)
{
    if (worker->spec->upid != NULL) {
        atl_task_log(worker->task, "cleaning up after the interrupted task %s", worker->spec->upid);
        return compute_vm_read_note(worker, "locked")[0] != '\0' ? compute_vm_settle(worker, operation, err)
                                                                 : ATL_OK;
    }
    enum atl_code code = lock_guest(worker, operation, err);
    if (code != ATL_OK)
        return code;
    crash_at(worker, operation, "locked");
    if (operation->work != NULL)
        code = operation->work(worker, err);
    crash_at(worker, operation, "worked");
    if (code == ATL_OK)
        return compute_vm_settle(worker, operation, err);
    if (worker->is_stalled) /* the agent settles the operation when the guest has been stopped */
        return code;
    struct atl_error error = {0};
    if (compute_vm_settle(worker, operation, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    return code;
}

enum atl_code compute_vm_run_operation(struct atl_task *task, const uint8_t *spec, size_t size,
                                       const struct compute_vm_operation *operation, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum atl_code code = compute_vm_task_init(&worker, task, spec, size, err);
    return code == ATL_OK ? compute_vm_operate(&worker, operation, err) : code;
}
