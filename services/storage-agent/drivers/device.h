/* The driver for storages whose volumes are devices. storage-worker manages them, and the agent fills them.
 */
#ifndef STORAGE_DRIVERS_DEVICE_H
#define STORAGE_DRIVERS_DEVICE_H

#include "worker/worker.h"

#include "drivers/driver.h"

extern const struct storage_driver storage_driver_device;

/* A volume has this before its name until it is complete. */
#define DEVICE_DRAFT "new-"

/* device.c. The volume lives in the arena. Errors: ATL_E_ABSENT. */
enum atl_code device_describe(const struct storage_definition *storage, const char *name,
                              struct atl_arena *arena, const Atoll__Storage__V1__WorkerVolume **ret_volume,
                              struct atl_error *err);

void device_read_info(const Atoll__Storage__V1__WorkerVolume *found, struct storage_info *ret_info);
/* Converts the worker's name. Returns false if it is not that of a volume. */
bool device_read_name(const struct storage_definition *storage, const char *name,
                      struct storage_volume *ret_volume);
/* For the worker's names. Succeeds if the snapshot or the volume is missing. */
enum atl_code device_drop_snapshot(const struct storage_definition *storage, const char *volume,
                                   const char *name, struct atl_error *err);

/* device_replica.c. A volume that was removed is no replica any more, and neither is a new one with its name.
 */
void device_forget_replica(const struct storage_definition *storage, const struct storage_volume *volume);
/* Ends the transfer into a slot of a replica. Without `keeps`, an unfinished successor is removed. */
void device_close_replica(const struct storage_definition *storage, struct storage_slot *slot, bool keeps);

/* device_create.c. The sweep deletes the snapshot STORAGE_MOVE_SNAPSHOT once *ret_claim is closed. */
enum atl_code device_begin_move(const struct storage_definition *storage, const struct storage_volume *volume,
                                int *ret_claim, struct atl_error *err);
void device_end_move(const struct storage_definition *storage, const struct storage_volume *volume,
                     int claim);

/* device_create.c, for btrfs and LVM-thin. Like device_alloc(). `call` has the template's key and an arena,
 * and gets the reply. */
enum atl_code device_alloc_for_template(const struct storage_definition *storage, struct storage_plan *plan,
                                        struct storage_worker_call *call, struct atl_error *err);
/* Makes the file system of the staging device that such a reply names, and returns its size. */
enum atl_code device_format_staging(const struct storage_definition *storage, const char *path,
                                    const struct storage_fs_options *fs, uint64_t *ret_size,
                                    struct atl_error *err);
/* For btrfs, whose clones need no base. Completes a streamed slot with a clone. snapshot may be NULL. */
enum atl_code device_commit_clone(const struct storage_definition *storage, struct storage_slot *slot,
                                  const struct storage_volume *source, const char *snapshot,
                                  struct atl_error *err);

/* device_create.c; driver.h describes these. */
enum atl_code device_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                           const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                           struct atl_error *err);
enum atl_code device_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                             struct storage_slot *ret_slot, struct atl_error *err);
enum atl_code device_fit(const struct storage_definition *storage, struct storage_slot *slot,
                         uint64_t size_bytes, struct atl_error *err);
enum atl_code device_fill(const struct storage_definition *storage, const struct storage_slot *slot,
                          uint64_t size_bytes, const struct storage_fs_options *fs,
                          const struct storage_folder_copy *control, struct atl_error *err);
/* Lowers the quota of a folder to this size, or as far as its files allow. */
enum atl_code device_fit_quota(const struct storage_definition *storage, const char *name,
                               uint64_t quota_bytes, struct atl_error *err);
enum atl_code device_commit(const struct storage_definition *storage, struct storage_slot *slot,
                            struct atl_error *err);
void device_discard(const struct storage_definition *storage, struct storage_slot *slot);
enum atl_code device_link(const struct storage_definition *storage, const struct storage_volume *base,
                          uint32_t vmid, struct storage_volume *ret_volume, struct storage_info *ret_info,
                          struct atl_error *err);
enum atl_code device_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                               struct atl_error *err);
void device_sweep(const struct storage_definition *storage);

#endif
