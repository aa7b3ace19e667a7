/* Decides whether a restore can use the volumes that a VM has. Pure. An obstacle is a text for the log, or
 * NULL. */
#ifndef COMPUTE_CORE_VM_RESTORE_H
#define COMPUTE_CORE_VM_RESTORE_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/vm/backup.h"

/* --- in-place. EFI variables and the TPM state always get new volumes, because their sizes vary. --- */

/* Looks at the settings. config and restore come from compute_restore_plan(). */
const char *compute_in_place_obstacle(const struct compute_file *present, uint32_t vmid,
                                      const Atoll__Qemu__V1__Config *config,
                                      const Atoll__Qemu__V1__Restore *restore);
/* Looks at the prepared volume of a drive. */
const char *compute_in_place_volume_obstacle(const Atoll__Qemu__V1__RestoredDisk *restored,
                                             const Atoll__Storage__V1__VolumeInfo *info);

/* --- keep-writes --- */

enum compute_live_method {
    COMPUTE_LIVE_BEFORE_START,
    COMPUTE_LIVE_PULL,    /* the volume has the backup as its backing image */
    COMPUTE_LIVE_OVERLAY, /* the guest writes to scratch space */
};
/* has_qcow2: the disk's storage offers that format. */
enum compute_live_method compute_live_method_of(const struct compute_disk *disk, bool has_qcow2);
const char *compute_keep_writes_obstacle(const struct compute_disk *disk, bool has_qcow2);

/* Returns the setting `unfinished-drives` for a list of drives: "scsi0=VOLUME,...". */
char *compute_unfinished_drives_to_text(const Atoll__Qemu__V1__Config *config, const char *names,
                                        struct atl_arena *arena);
/* Returns that list. Errors: ATL_E_STATE a drive has another volume now, or the backup lacks it. */
enum atl_code compute_unfinished_drives_read(const struct compute_file *file,
                                             const Atoll__Qemu__V1__Restore *restore, const char **ret_names,
                                             struct atl_error *err);
/* True if the file is that of an interrupted live restore of this backup, with keep-writes. */
bool compute_restore_can_resume(const struct compute_file *file, const char *archive);

#endif
