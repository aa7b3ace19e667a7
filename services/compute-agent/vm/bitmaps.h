/* Dirty bitmaps in other operations than a backup; implemented in backup/vm_export.c. */
#ifndef COMPUTE_VM_BITMAPS_H
#define COMPUTE_VM_BITMAPS_H

#include "vm/task.h"

/* Removes the bitmaps that a crash has left invalid. QEMU cannot resize a disk that has one. */
void compute_vm_remove_invalid_bitmaps(struct compute_vm_task *worker);

#endif
