/* Compares the file of a guest with the volumes that have its id, and corrects the file. Pure. */
#ifndef COMPUTE_CORE_LOCAL_RESCAN_H
#define COMPUTE_CORE_LOCAL_RESCAN_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/ct/doc.h"
#include "core/vm/config.h"

/* Everything is borrowed. */
struct compute_rescan {
    uint32_t vmid;
    const char *text; /* the guest's file as it was read */
    size_t size;
    Atoll__Storage__V1__VolumeInfo *const *volumes;
    size_t count;
};

/*
 * Set the size of each attached volume, and add the volumes that no section names as unusedN. Append one line
 * for each change.
 */
void compute_rescan_vm(const struct compute_rescan *rescan, struct compute_file *file,
                       struct atl_buf *changes);
void compute_rescan_ct(const struct compute_rescan *rescan, struct compute_ct_doc *doc,
                       struct atl_buf *changes);

#endif
