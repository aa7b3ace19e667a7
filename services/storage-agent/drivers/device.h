/* The driver for storages whose volumes are devices. storage-worker manages them, and the agent fills them.
 */
#ifndef STORAGE_DRIVERS_DEVICE_H
#define STORAGE_DRIVERS_DEVICE_H

#include "worker/worker.h"

extern const struct storage_driver storage_driver_device;

/* A volume has this before its name until it is complete. */
#define DEVICE_DRAFT "new-"

/* device.c. The volume lives in the arena. Errors: ATL_E_ABSENT. */
ATL_MUST_CHECK enum atl_code device_describe(const struct storage_definition *storage, const char *name,
                                             struct atl_arena *arena,
                                             const Atoll__Storage__V1__WorkerVolume **ret_volume,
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
enum atl_code device_commit(const struct storage_definition *storage, struct storage_slot *slot,
                            struct atl_error *err);
void device_discard(const struct storage_definition *storage, struct storage_slot *slot);
enum atl_code device_link(const struct storage_definition *storage, const struct storage_volume *base,
                          uint32_t vmid, struct storage_volume *ret_volume, struct atl_error *err);
enum atl_code device_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                               struct atl_error *err);
void device_sweep(const struct storage_definition *storage);

#endif
