/* Keeps VMs from starting on a node that has lost KVM. vm.h declares the agent's part of accel.c. */
#ifndef COMPUTE_VM_ACCEL_H
#define COMPUTE_VM_ACCEL_H

#include "core/vm/domxml.h"

/* For a task. Errors: ATL_E_STATE the VM needs KVM, and the node has lost it. */
enum atl_code compute_vm_check_kvm(const char *state_dir, const Atoll__Qemu__V1__Config *config,
                                   const struct compute_machine *machine, struct atl_error *err);

#endif
