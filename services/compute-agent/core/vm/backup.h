/* The configuration of a VM inside a backup, and the names of dirty bitmaps. Pure. */
#ifndef COMPUTE_CORE_VM_BACKUP_H
#define COMPUTE_CORE_VM_BACKUP_H

#include "atoll/backup/v1/image.pb-c.h"
#include "atoll/qemu/v1/work.pb-c.h"
#include "core/vm/disks.h"

/* --- backup --- */

bool compute_backup_includes(const struct compute_disk *disk);
/* The name of a disk in a backup: "drive-scsi0". */
char *compute_backup_device(const char *drive, struct atl_arena *arena);
/* Appends the current settings, without snapshots, pending changes, unused disks and the lock. */
enum atl_code compute_backup_write_config(const struct compute_file *file, struct atl_buf *out,
                                          struct atl_error *err);
/* Appends the line that makes a restore read the disk. */
void compute_backup_write_map(const struct compute_disk *disk, const char *format, struct atl_buf *out);

/* Returns the configuration of a backup with a mask instead of each value of cipassword. */
char *compute_backup_mask_config(const char *text, struct atl_arena *arena);
/* Returns the size that EFI variables or a TPM state of `file_bytes` get in a backup. Zeros pad them. */
uint64_t compute_backup_firmware_size(const char *drive, uint64_t file_bytes);

/*
 * A bitmap records the changes since one backup. Its name is FAMILY + ORIGIN + TIME. The family names the
 * target storage. The origin is a hash of the repository, the guest and the drive, because a volume can move.
 */
char *compute_bitmap_family(const char *storage, struct atl_arena *arena);
char *compute_bitmap_stem(const char *storage, const Atoll__Backup__V1__BackupPlace *place, const char *drive,
                          struct atl_arena *arena);
/* Returns the time of a bitmap if its name begins with `prefix`, a family or a stem. Otherwise returns -1. */
int64_t compute_bitmap_time(const char *name, const char *prefix);
/* True for a bitmap of backups to any storage. Its name needs no quoting in JSON. */
bool compute_bitmap_is_backup(const char *name);

constexpr int COMPUTE_BITMAP_GRANULARITY = 4 << 20;

enum compute_block_role {
    COMPUTE_BLOCK_IMAGE,  /* presents the content of a volume */
    COMPUTE_BLOCK_FILTER, /* a job has put it on top of the image, and removes it at its end */
    COMPUTE_BLOCK_UNKNOWN,
};
/* Classifies a block node of QEMU by its driver. Newer libvirt gives a raw image only the node of its file.
 */
enum compute_block_role compute_block_role_of(const char *driver);

/* --- restore --- */

struct compute_restore_input {
    const Atoll__Backup__V1__ImageContents *contents; /* not trusted */
    const Atoll__Qemu__V1__Config *overrides;         /* or NULL */
    const Atoll__Qemu__V1__Config *present;           /* of the guest that is overwritten, or NULL */
    uint32_t vmid;
    const char *storage;     /* NULL: each disk returns to its storage */
    const char *storage_map; /* or NULL; it has precedence */
    bool unique;
    bool is_unfinished; /* an earlier restore may have left disks of `present` half written */
};

struct compute_restore_plan {
    /* A disk with data is a request for a new volume, so that it passes the checks of a creation. */
    Atoll__Qemu__V1__Config *config;
    Atoll__Qemu__V1__Restore *restore; /* with `disk`, `firewall`, `meta` and `remark` */
    const char *omitted;               /* list of the drives that the backup has no data for */
};

/* Errors: ATL_E_INVALID. */
enum atl_code compute_restore_plan(const struct compute_restore_input *input, struct atl_arena *arena,
                                   struct compute_restore_plan *ret_plan, struct atl_error *err);
/* Keeps the volumes of the overwritten guest that the backup does not replace, as unused disks. */
void compute_restore_keep_volumes(const Atoll__Qemu__V1__Config *present,
                                  const Atoll__Qemu__V1__Restore *restore, uint32_t vmid,
                                  struct compute_file *file);
/* Returns a line "SNAPSHOT VOLUME" for each disk of each snapshot in the file. */
const char *compute_restore_list_snapshots(const struct compute_file *file);

#endif
