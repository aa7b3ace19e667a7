/* The part of the method Create that restores a backup; implemented in backup/vm_rpc_restore.c. */
#ifndef COMPUTE_VM_RESTORE_H
#define COMPUTE_VM_RESTORE_H

#include "vm/vm.h"

void compute_vm_restore(struct compute_vm_module *qemu, struct atl_request *request,
                        const Atoll__Qemu__V1__CreateRequest *in);

#endif
