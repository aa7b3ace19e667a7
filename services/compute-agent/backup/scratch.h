/*
 * Scratch space of backups and restores (docs/guides/backup-guests.md). All functions block.
 *
 * The users get sparse files without names. On a device, these lie in a file system that is mounted nowhere,
 * and that ends with its last open file. storage-agent removes the volumes of a task that has ended.
 */
#ifndef COMPUTE_BACKUP_SCRATCH_H
#define COMPUTE_BACKUP_SCRATCH_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "guest/task.h"

/* Set guest and storage, or guest and path, and folder_fd to -1. */
struct compute_scratch {
    struct compute_guest_task *guest;
    const char *storage; /* NULL: `path`, or else the root disk */
    bool is_chosen;      /* by the user, so the root disk does not replace it */
    bool prefers_device; /* over a folder of its own, which QEMU may be unable to reach */
    const char *path;    /* a folder, or a volume's device */
    const char *volid;   /* NULL: it has no volume */
    bool is_device;
    int folder_fd;
    atl_ns checked_at;
};

/* Sets *ret_storage to the volume's storage if that suits scratch space, or else to NULL. volid may also be a
 * storage or a path. */
enum atl_code compute_scratch_find_storage(struct compute_guest_task *guest, const char *volid,
                                           const char **ret_storage, struct atl_error *err);
/* Logs that this drive or mount point uses the root disk, and why. */
void compute_scratch_log_root_disk(struct compute_guest_task *guest, const char *name, const char *reason);

/* Gets space on scratch->storage, and sets path, volid and is_device. A device may hold old data. */
enum atl_code compute_scratch_alloc(struct compute_scratch *scratch, uint64_t size_bytes,
                                    struct atl_error *err);
/* Provides a folder for files with so much data. */
enum atl_code compute_scratch_open(struct compute_scratch *scratch, uint64_t data_bytes,
                                   struct atl_error *err);
/* The caller closes *ret_fd. */
enum atl_code compute_scratch_create_file(const struct compute_scratch *scratch, uint64_t size_bytes,
                                          int *ret_fd, struct atl_error *err);
/* Calls compute_scratch_lacks_room() at most once a second. */
bool compute_scratch_fills_storage(struct compute_scratch *scratch);

/* volid may be NULL. If the volume is still open, storage-agent removes it later. */
void compute_scratch_free_volume(struct compute_guest_task *guest, const char *volid);

#endif
