/* The dirty bitmaps of a VM's disks, for backups, replication and migration. Errors: see qmp.h. */
#ifndef COMPUTE_VM_BITMAPS_H
#define COMPUTE_VM_BITMAPS_H

#include "vm/task.h"

/* The temporary copies that a migration sends have this prefix. */
#define COMPUTE_BITMAP_COPY_PREFIX "atoll-move-"

struct compute_bitmap_copy {
    const char *from_node, *from;
    const char *to_node, *to;
    bool persistent;
};
/* If it fails, no empty bitmap remains. */
enum atl_code compute_vm_copy_bitmap(struct compute_vm_task *worker, const struct compute_bitmap_copy *copy,
                                     struct atl_error *err);
enum atl_code compute_vm_remove_bitmap(struct compute_vm_task *worker, const char *node, const char *name,
                                       struct atl_error *err);

/* Removes the bitmaps that a crash has left invalid. QEMU cannot resize a disk that has one. */
void compute_vm_remove_invalid_bitmaps(struct compute_vm_task *worker);
/* Removes the temporary copies of a migration. */
void compute_vm_remove_bitmap_copies(struct compute_vm_task *worker);

#endif
