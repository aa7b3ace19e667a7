/* The module of migration: its methods and tasks, and the functions that it gives to vm/hooks.h and
 * ct/hooks.h. */
#ifndef COMPUTE_MIGRATION_MODULE_H
#define COMPUTE_MIGRATION_MODULE_H

#include "atoll/remote/v1/remote.pb-c.h"
#include "ct/ct.h"
#include "guest/task.h"
#include "vm/vm.h"

extern const struct compute_module compute_move_module;

atl_task_fn compute_vm_task_migrate, compute_vm_task_receive, compute_vm_task_remote;
atl_task_fn compute_ct_task_migrate, compute_ct_task_remote;

/*
 * Receives a guest from another cluster, in its create task: copies the volumes, and replaces the reserved
 * file, which the caller has read. After a failure the reservation remains, and the agent's clean-up removes
 * it with its volumes.
 */
enum atl_code compute_guest_receive(struct compute_guest_task *task,
                                    const Atoll__Remote__V1__IncomingRequest *incoming,
                                    struct atl_error *err);

/* Receiving a guest from Proxmox VE; see migration/mtunnel.h. */
atl_task_fn compute_vm_task_mtunnel, compute_ct_task_mtunnel;
void compute_mtunnel_serve(struct compute_agent *compute);
void compute_mtunnel_task_ended(const struct compute_agent *compute, const struct atl_task_info *info);

/* --- VMs --- */

atl_handler_fn compute_vm_migrate, compute_vm_migrate_precondition;
void compute_vm_migration_serve(struct compute_vm_module *qemu);
void compute_vm_remote_serve(struct compute_vm_module *qemu);
void compute_vm_receives_free(struct compute_vm_module *qemu);
/* Handles the end of a task: fails a Receive request that waits for it. */
void compute_vm_move_ended(struct compute_vm_module *qemu, const struct atl_task_info *info);
/* True if the search for interrupted migrations has run, and no outgoing migration or its recovery is active.
 */
bool compute_vm_move_is_idle(const struct compute_vm_module *qemu);

/* --- containers --- */

void compute_ct_remote_serve(struct compute_ct_module *module);
void compute_ct_move_serve(struct compute_ct_module *module);
void compute_ct_rpc_migrate(struct atl_request *request, const ProtobufCMessage *input, void *user);
void compute_ct_rpc_migrate_precondition(struct atl_request *request, const ProtobufCMessage *input,
                                         void *user);

#endif
