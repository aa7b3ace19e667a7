/* Setup, locking and configuration access for VM task workers. */
#include "vm/task.h"

#include "atoll/qemu/v1/work.atl.h"
#include "io/xml_read.h"
#include "task/preview.h"
#include "vm/hooks.h"

enum atl_code compute_vm_task_init_offline(struct compute_vm_task *worker, struct atl_task *task,
                                           struct atl_error *err)
{
    *worker = (struct compute_vm_task){.task = task};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__qemu__v1__work, &worker->spec, err));
    worker->guest = (struct compute_guest_task){.task = task,
                                                .arena = &worker->arena,
                                                .kind = &compute_vm_kind,
                                                .node = worker->spec->node,
                                                .vmid = worker->spec->vmid,
                                                .keep = worker->spec->keep,
                                                .keep_count = worker->spec->n_keep,
                                                .waits_for_quorum = true};
    ATL_TRY(atl_task_bus(task, &worker->bus, err));
    worker->driver = compute_driver_find(worker->spec->driver);
    if (worker->driver == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "unknown driver '%s'", worker->spec->driver);
    return ATL_OK;
}

enum atl_code compute_vm_task_connect(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_driver_options options = {.uri = worker->spec->libvirt_uri,
                                                   .state_dir = atl_task_state_dir(worker->task)};
    return worker->hypervisor == NULL ? worker->driver->open(&options, &worker->hypervisor, err) : ATL_OK;
}

enum atl_code compute_vm_task_init(struct compute_vm_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_vm_task_init_offline(worker, task, err));
    return compute_vm_task_connect(worker, err);
}

void compute_vm_task_done(struct compute_vm_task *worker)
{
    compute_guest_release_lock(&worker->guest);
    if (worker->hypervisor != NULL && !worker->is_stalled)
        worker->driver->close(worker->hypervisor);
    atl_arena_done(&worker->arena);
}

/* --- lock and file --- */

static enum atl_code check_guest_free(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_vm_read_config(worker, err));
    if (worker->spec->has_skiplock && worker->spec->skiplock)
        return ATL_OK;
    const char *lock = worker->file.main->state->lock;
    if (worker->passes_lock == NULL || !compute_guest_lock_is(lock, worker->passes_lock))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, lock, err));
    return compute_vm_hooks.check_no_readers(worker, err);
}

enum atl_code compute_vm_lock_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    if (atl_task_preview(worker->task) != NULL) /* it must disturb no task and no replication */
        return check_guest_free(worker, err);
    /* A user gets an error at once if the quorum is missing. A task of the node, such as a boot start, waits.
     */
    ATL_TRY(compute_guest_acquire_lock(&worker->guest, worker->spec->user == NULL, err));
    ATL_TRY(check_guest_free(worker, err));
    return compute_vm_hooks.interrupt_replica(worker, err);
}

/* The tree lock of a killed worker would otherwise block the guest until it expires. */
static void release_dead_lock(struct compute_vm_task *worker)
{
    const char *owner = atl_task_read_note(worker->task, worker->spec->upid, "owner", &worker->arena);
    struct atl_treelock lock = {0};
    compute_guest_treelock_name(worker->spec->vmid, lock.name);
    lock.held = owner[0] != '\0' && atl_copy(lock.owner, sizeof lock.owner, owner);
    atl_treelock_release_wait(worker->bus, &lock);
}

enum atl_code compute_vm_lock_for_change(struct compute_vm_task *worker, struct atl_error *err)
{
    char digest[ATL_DIGEST_SIZE];
    if (worker->spec->upid != NULL) {
        atl_task_log(worker->task, "cleaning up after the interrupted task %s", worker->spec->upid);
        release_dead_lock(worker);
    }
    ATL_TRY(compute_vm_lock_guest(worker, err));
    if (worker->spec->upid != NULL)
        return ATL_OK;
    /* A change must also work when the node's disk is full. */
    (void)atl_task_write_note(worker->task, "owner", worker->guest.lock.owner, NULL);
    atl_digest(worker->guest.file.bytes, worker->guest.file.size, digest);
    return atl_digest_check(digest, worker->spec->digest, err);
}

enum atl_code compute_vm_read_config(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_guest_read_file(&worker->guest, err));
    return compute_file_read(worker->guest.file.bytes, worker->guest.file.size, &worker->arena, &worker->file,
                             err);
}

enum atl_code compute_vm_write_config(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(&worker->file, &text);
    return compute_guest_write_file(&worker->guest, &text, err);
}

enum atl_code compute_vm_read_domain(struct compute_vm_task *worker, struct atl_xml **ret_domain,
                                     struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *xml = NULL;
    if (worker->driver->domain == NULL)
        return ATL_OK;
    ATL_TRY(worker->driver->domain(worker->hypervisor, worker->spec->vmid, &xml, err));
    return atl_xml_read(xml, strlen(xml), &worker->arena, ret_domain, err);
}
