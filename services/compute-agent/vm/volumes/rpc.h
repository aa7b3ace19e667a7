/* The methods for snapshots, hibernation, clones, templates and disk moves, and the recovery of their tasks.
 */
#ifndef COMPUTE_VM_VOLUMES_RPC_H
#define COMPUTE_VM_VOLUMES_RPC_H

#include "core/vm/disks.h"
#include "vm/vm.h"

extern const struct compute_module compute_disks_module;

void compute_vm_snapshots_serve(struct compute_vm_module *qemu);
void compute_vm_disks_serve(struct compute_vm_module *qemu);
atl_handler_fn compute_vm_hibernate;

/* A request that starts an operation (vm/volumes/operation.h). The handler sets the first four fields. */
struct compute_vm_start {
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const char *type;
    uint32_t vmid;
    const char *id; /* of the task; NULL: the guest's */
    struct compute_file file;
    Atoll__Qemu__V1__Work *spec;
    struct atl_error error;
};
/*
 * Reads the file, checks its lock and creates the specification. On failure, it sets `error` and returns
 * false. `repairs` lists the locks that the operation takes over if no task is active.
 */
bool compute_vm_prepare_operation(struct compute_vm_start *start, const char *repairs);
/* Requires Datastore.AllocateSpace, or sets `error`. storage: its name, or a volume on it. */
bool compute_vm_may_allocate(struct compute_vm_start *start, const char *storage);
/* Answers the request with `error` if it is set, and otherwise starts the task. */
void compute_vm_start_operation(struct compute_vm_start *start);

void compute_vm_write_clone_reservation(char *name, char *display_name, struct atl_buf *text);

/* Gives guest/repairs.h the finders of interrupted operations and changes. */
void compute_vm_add_finders(struct compute_vm_module *qemu);
/* For a finder: plans the clean-up of a task. That is a task of the same type, which only settles. */
enum compute_finding compute_vm_plan_cleanup(const struct compute_survey *survey,
                                             const struct atl_task_info *task,
                                             struct compute_repair *ret_repair);

#endif
