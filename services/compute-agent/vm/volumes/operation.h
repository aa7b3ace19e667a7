/*
 * The operations of operation/frame.h for VMs: snapshots, hibernation, clones, templates and disk moves.
 *
 * To settle an operation is to complete or undo it. For a VM, settling also reads the state of QEMU, and
 * frees the volumes that the file does not name. It may set another `lock` in the file to keep the guest
 * locked. If the worker is killed, the agent starts a task of the same type that only settles. Notes in the
 * first task's folder tell it what the file cannot. After a failover, the new node settles from the journal
 * (journal.h).
 */
#ifndef COMPUTE_VM_VOLUMES_OPERATION_H
#define COMPUTE_VM_VOLUMES_OPERATION_H

#include "core/vm/disks.h"
#include "operation/snapshots.h"
#include "operation/volumes.h"
#include "vm/task.h"

typedef enum atl_code compute_vm_step_fn(struct compute_vm_task *worker, struct atl_error *err);

/* Returns the state of an operation, with the request from worker->spec. */
struct compute_op compute_vm_op(struct compute_vm_task *worker, const struct compute_operation *operation);
/* Runs the operation, or settles it if the specification names an interrupted task. */
enum atl_code compute_vm_operate(struct compute_vm_task *worker, const struct compute_operation *operation,
                                 struct atl_error *err);
/* A whole task: initializes a worker and calls compute_vm_operate(). */
enum atl_code compute_vm_run_operation(struct atl_task *task, const struct compute_operation *operation,
                                       struct atl_error *err);

/* Write and read a note of the operation. A missing note reads as "". */
enum atl_code compute_vm_write_note(struct compute_vm_task *worker, const char *name, const char *text,
                                    struct atl_error *err);
const char *compute_vm_read_note(struct compute_vm_task *worker, const char *name);
/* Records volumes (NULL-terminated) that are freed at the end if the file no longer names them. */
enum atl_code compute_vm_note_dropped(struct compute_vm_task *worker, const char *const *volumes,
                                      struct atl_error *err);
/* Records the volumes that worker->guest has now. */
compute_vm_step_fn compute_vm_note_volumes;
/*
 * Frees the dropped volumes, except those that `text` names. With new_ones, it does the same for the volumes
 * that were created since compute_vm_note_volumes().
 */
enum atl_code compute_vm_free_leftovers(struct compute_vm_task *worker, const char *text, bool new_ones,
                                        struct atl_error *err);

/* True if the guest is running or paused, or if the hypervisor does not answer. */
bool compute_vm_is_active(struct compute_vm_task *worker);
/*
 * Checks that the driver can work on a running guest. Errors: ATL_E_UNIMPLEMENTED it only simulates guests.
 */
compute_vm_step_fn compute_vm_check_live_support;
/* Creates a volume if its storage has needed_bytes left. Errors: ATL_E_LIMIT. */
enum atl_code compute_vm_alloc_volume(struct compute_vm_task *worker,
                                      const Atoll__Storage__V1__AllocRequest *request, uint64_t needed_bytes,
                                      const char **ret_volid, struct atl_error *err);

/* --- a running guest (task_freeze.c) --- */

/* Freezes the file systems if the guest has an agent; a failure is a warning. */
compute_vm_step_fn compute_vm_freeze;
/* Returns the guest to the state that it had when the operation began, and thaws it. */
compute_vm_step_fn compute_vm_thaw;

/* --- memory (task_memory.c) --- */

/*
 * Saves the memory into a new volume and records it in `settings`. Afterwards the guest is paused, and QEMU
 * has released its disks.
 */
enum atl_code compute_vm_save_memory(struct compute_vm_task *worker, const char *label,
                                     Atoll__Qemu__V1__File *settings, struct atl_error *err);
/* Flushes the volume with the saved memory. The guest may already run again. */
enum atl_code compute_vm_sync_memory(struct compute_vm_task *worker, const char *volid,
                                     struct atl_error *err);

/* --- mirrors of a running guest's disks (task_mirror.c) --- */

/* Creates a volume as `request` describes, and starts to mirror the disk into it. */
enum atl_code compute_vm_start_mirror(struct compute_vm_task *worker, const struct compute_disk *disk,
                                      const Atoll__Storage__V1__CopyVolumeRequest *request,
                                      const char **ret_volid, struct atl_error *err);
/* Waits until the mirror is ready. */
enum atl_code compute_vm_wait_for_mirror(struct compute_vm_task *worker, const char *drive,
                                         struct atl_error *err);
/* Ends a ready mirror. pivot: the guest continues on the new volume. */
enum atl_code compute_vm_end_mirror(struct compute_vm_task *worker, const char *drive, bool pivot,
                                    struct atl_error *err);
/* Cancels the mirrors of all disks. */
compute_vm_step_fn compute_vm_cancel_mirrors;

/* --- for vm/hooks.h --- */

/* Starts QEMU, paused, from worker->memory. */
enum atl_code compute_vm_restore_memory(struct compute_vm_task *worker, const struct compute_machine *machine,
                                        struct atl_error *err);
/* Continues a hibernated guest. */
enum atl_code compute_vm_wake(struct compute_vm_task *worker, struct atl_error *err);
/* Removes the memory of a hibernation, and its lock. */
enum atl_code compute_vm_discard_memory(struct compute_vm_task *worker, struct atl_error *err);
/* Checks that no clone is reading the guest's disks. Errors: ATL_E_STATE. */
enum atl_code compute_vm_check_no_readers(struct compute_vm_task *worker, struct atl_error *err);

/* --- the tasks --- */

extern const struct compute_snapshot_hooks compute_vm_snapshot_hooks;
extern const struct compute_volume_hooks compute_vm_volume_hooks;
extern const struct compute_operation compute_vm_hibernate_operation, compute_vm_handover_operation;
compute_op_step_fn compute_vm_check_template;

atl_task_fn compute_vm_task_snapshot, compute_vm_task_delete_snapshot, compute_vm_task_rollback,
    compute_vm_task_hibernate, compute_vm_task_clone, compute_vm_task_template, compute_vm_task_move_disk;

atl_task_fn compute_vm_preview_delete_snapshot, compute_vm_preview_rollback;

#endif
