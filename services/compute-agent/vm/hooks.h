/*
 * The calls from VMs into the subjects above them. Each subject sets its members in its module's attach(),
 * before the agent or a worker starts.
 */
#ifndef COMPUTE_VM_HOOKS_H
#define COMPUTE_VM_HOOKS_H

#include "vm/task.h"
#include "vm/vm.h"

struct compute_vm_hooks {
    /* --- vm/volumes/; see vm/volumes/operation.h and vm/volumes/rpc.h --- */
    enum atl_code (*restore_memory)(struct compute_vm_task *worker, const struct compute_machine *machine,
                                    struct atl_error *err);
    enum atl_code (*wake)(struct compute_vm_task *worker, struct atl_error *err);
    enum atl_code (*discard_memory)(struct compute_vm_task *worker, struct atl_error *err);
    enum atl_code (*check_no_readers)(struct compute_vm_task *worker, struct atl_error *err);
    atl_handler_fn *hibernate;

    /* --- migration/; see migration/module.h --- */
    enum atl_code (*receive)(struct compute_guest_task *task,
                             const Atoll__Remote__V1__IncomingRequest *incoming, struct atl_error *err);
    atl_task_fn *receive_live;
    atl_handler_fn *migrate;
    atl_handler_fn *migrate_precondition;
    bool (*moves_are_idle)(const struct compute_vm_module *qemu);

    /* --- replica/; see replica/hooks.h --- */
    enum atl_code (*interrupt_replica)(struct compute_vm_task *worker, struct atl_error *err);
    enum atl_code (*adopt_replica)(struct compute_vm_task *worker, bool migrated, struct atl_error *err);
    enum atl_code (*check_replica_readable)(struct compute_vm_task *worker, const char *node,
                                            const char *volid, struct atl_error *err);

    /* --- backup/; see backup/vm_backup.h --- */
    void (*restore)(struct compute_vm_module *qemu, struct atl_request *request,
                    const Atoll__Qemu__V1__CreateRequest *in);
    /* Gives empty volumes to the drives of worker->file that can be imported while the guest runs. */
    enum atl_code (*plan_live_import)(struct compute_vm_task *worker,
                                      struct compute_vm_created_volumes *created,
                                      struct compute_vm_live_import *import, struct atl_error *err);
    /* Starts the guest, whose file has the lock `create`. Removes the lock when the volumes are complete. */
    enum atl_code (*run_live_import)(struct compute_vm_task *worker,
                                     const struct compute_vm_live_import *import, struct atl_error *err);
};

extern struct compute_vm_hooks compute_vm_hooks;

#endif
