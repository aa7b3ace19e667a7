/* Locks and unlocks a VM for operation/frame.h, and keeps the operation's notes. */
#include "vm/volumes/operation.h"

#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/cleanup.h"
#include "guest/task_volumes.h"
#include "pure/storage/volid.h"
#include "vm/volumes/journal.h"

enum atl_code compute_vm_write_note(struct compute_vm_task *worker, const char *name, const char *text,
                                    struct atl_error *err)
{
    return atl_task_write_note(worker->task, name, text, err);
}

const char *compute_vm_read_note(struct compute_vm_task *worker, const char *name)
{
    const Atoll__Guest__V1__Journal *journal = worker->journal;
    for (size_t i = 0; journal != NULL && i < journal->n_note; i++)
        if (strcmp(journal->note[i]->name, name) == 0)
            return journal->note[i]->text;
    if (journal != NULL)
        return "";
    const char *upid = worker->spec->upid ?: atl_task_upid(worker->task);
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
    ATL_TRY(compute_guest_check_storage(&worker->guest, request->storage, NULL, &status, err));
    if (status->has_avail_bytes && status->avail_bytes < needed_bytes)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "not enough space on storage '%s': %" PRIu64 " MiB are needed, %" PRIu64
                        " MiB are free",
                        request->storage, needed_bytes >> 20, status->avail_bytes >> 20);

    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    ATL_TRY(compute_guest_alloc_volume(&worker->guest, request, &volume, err));
    *ret_volid = volume->volid;
    return ATL_OK;
}

enum atl_code compute_vm_note_volumes(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
    ATL_TRY(compute_guest_list_volumes(&worker->guest, &list, err));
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

/*
 * True if a repair for another node must leave the volume alone, because it is not known to be shared. That
 * node's notes say nothing about this node's local volumes.
 */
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
    const bool is_restore = worker->spec->restore != NULL; /* the old volumes' storage is often lost */
    bool all = true;
    for (const char **volid =
             compute_guest_split_lines(compute_vm_read_note(worker, "dropped"), &worker->arena);
         *volid != NULL; volid++)
        all = (free_unless_named(worker, text, *volid) || is_restore) && all;

    if (new_ones && strstr(record, "\nend\n") != NULL) { /* without a complete record, every volume stays */
        const Atoll__Storage__V1__ListOfGuestReply *list = NULL;
        ATL_TRY(compute_guest_list_volumes(&worker->guest, &list, err));
        for (size_t i = 0; i < list->n_unread_storage; i++)
            if ((worker->spec->upid != NULL ||
                 text[0] == '\0') && /* an operation that has ended well left none */

                !is_recorded(record, atl_arena_format(&worker->arena, "%s:", list->unread_storage[i]),
                             &worker->arena))
                return atl_fail(err, ATL_E_IO, NULL, "storage '%s' cannot be searched for unfinished volumes",
                                list->unread_storage[i]);
        for (size_t i = 0; i < list->n_volume; i++) {
            const char *volid = list->volume[i]->volid;
            all =
                (is_recorded(record, volid, &worker->arena) || free_unless_named(worker, text, volid)) && all;
        }
    }
    return all ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "a volume cannot be removed");
}

/* --- the kind --- */

static enum atl_code read_file(struct compute_op *op, struct atl_error *err)
{
    return compute_vm_read_config(op->worker, err);
}

static enum atl_code write_file(struct compute_op *op, struct atl_error *err)
{
    return compute_vm_write_config(op->worker, err);
}

static enum atl_code begin_operation(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    enum compute_state state = COMPUTE_STOPPED;
    worker->passes_lock = worker->spec->operation->stale_lock;
    ATL_TRY(compute_vm_lock_guest(worker, err));
    if (worker->spec->digest != NULL) {
        char digest[ATL_DIGEST_SIZE];
        atl_digest(worker->guest.file.bytes, worker->guest.file.size, digest);
        ATL_TRY(atl_digest_check(digest, worker->spec->digest, err));
    }

    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state == COMPUTE_STOPPED)
        return ATL_OK;
    return compute_vm_write_note(worker, "state", state == COMPUTE_RUNNING ? "running" : "paused", err);
}

static enum atl_code lock_guest(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    if (op->operation->creates_volumes)
        ATL_TRY(compute_vm_note_volumes(worker, err));
    ATL_TRY(compute_vm_write_note(worker, "locked", "1", err));
    compute_vm_journal_begin(worker, op->operation);
    enum atl_code code = compute_vm_write_config(worker, err);
    compute_guest_release_lock(&worker->guest); /* other commands now fail at once */
    return code;
}

static enum atl_code unlock_guest(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&worker->file, &text);
    ATL_TRY(compute_vm_free_leftovers(worker, text.data, op->operation->creates_volumes, err));
    compute_op_crash_at(op, "freed");
    if (compute_guest_lock_is(worker->file.main->state->lock, op->operation->lock))
        worker->file.main->state->lock = compute_vm_journal_next_lock(&worker->file);
    worker->file.main->journal = NULL;
    return compute_vm_write_config(worker, err);
}

static const char *lock_of(struct compute_op *op)
{
    const struct compute_vm_task *worker = op->worker;
    return worker->file.main->state->lock;
}

static bool is_stalled(struct compute_op *op)
{
    const struct compute_vm_task *worker = op->worker;
    return worker->is_stalled;
}

static struct compute_snapshots snapshots_of(struct compute_op *op)
{
    struct compute_vm_task *worker = op->worker;
    return compute_file_snapshots(&worker->file);
}

static struct compute_op_volume *list_volumes(struct compute_op *op, const char *snapname)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_snapshots snapshots = snapshots_of(op);
    const struct atl_section *section =
        snapname != NULL ? compute_snapshots_find(&snapshots, snapname) : worker->file.sections;
    struct compute_disk *disks =
        compute_disks(compute_section_settings(section, &worker->arena)->config, &worker->arena);
    size_t count = 0;
    while (disks[count].name != NULL)
        count++;

    struct compute_op_volume *volumes = atl_arena_array(&worker->arena, struct compute_op_volume, count + 1);
    count = 0;
    for (struct compute_disk *disk = disks; disk->name != NULL; disk++)
        if (compute_disk_has_state(disk))
            volumes[count++] =
                (struct compute_op_volume){.name = disk->name, .volid = disk->volid, .setting = disk};
    volumes[count] = (struct compute_op_volume){0};
    return volumes;
}

struct compute_op compute_vm_op(struct compute_vm_task *worker, const struct compute_operation *operation)
{
    static const struct compute_op_kind kind = {.read = read_file,
                                                .write = write_file,
                                                .begin = begin_operation,
                                                .lock = lock_guest,
                                                .unlock = unlock_guest,
                                                .lock_of = lock_of,
                                                .is_stalled = is_stalled,
                                                .snapshots = snapshots_of,
                                                .volumes = list_volumes,
                                                .snapshot_hooks = &compute_vm_snapshot_hooks,
                                                .volume_hooks = &compute_vm_volume_hooks};
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    struct compute_op op = {.operation = operation,
                            .kind = &kind,
                            .guest = &worker->guest,
                            .worker = worker,
                            .is_repair = spec->upid != NULL,
                            .disk = spec->disk,
                            .force = spec->force,
                            .storage = spec->storage};
    if (spec->operation == NULL)
        return op;

    op.snapname = spec->operation->snapname;
    op.description = spec->operation->description;
    op.display_name = spec->operation->display_name;
    op.format = spec->operation->format;
    op.limit_kib_s = spec->operation->limit_kib_s;
    return op;
}

enum atl_code compute_vm_operate(struct compute_vm_task *worker, const struct compute_operation *operation,
                                 struct atl_error *err)
{
    struct compute_op op = compute_vm_op(worker, operation);
    if (!op.is_repair)
        return compute_op_run(&op, err);
    atl_task_log(worker->task, "cleaning up after the interrupted task %s", worker->spec->upid);
    return compute_vm_read_note(worker, "locked")[0] != '\0' ? compute_op_settle(&op, err) : ATL_OK;
}

enum atl_code compute_vm_run_operation(struct atl_task *task, const struct compute_operation *operation,
                                       struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    return compute_vm_operate(&worker, operation, err);
}
