/*
 * Scratch volumes on storages with devices. No list shows them, so no operation moves or attaches them.
 *
 * The file STATE/storage-agent/scratch/STORAGE:FILE exists before the volume does, and names the process that
 * uses it. The sweep removes the volume after that process has ended. All functions block.
 */
#ifndef STORAGE_DRIVERS_SCRATCH_H
#define STORAGE_DRIVERS_SCRATCH_H

#include "drivers/driver.h"

/* Replaces a volume of this name. The new one may hold old data, and expires unless a process holds it. */
enum atl_code storage_scratch_create(const struct storage_definition *storage,
                                     const struct storage_volume *volume, uint64_t size_bytes,
                                     struct atl_error *err);
/* Keeps the volume until the process ends. Errors: ATL_E_ABSENT it has expired. */
enum atl_code storage_scratch_hold(const struct storage_volume *volume, uint32_t pid, struct atl_error *err);
/* Ends the hold on a volume, if that exists. */
void storage_scratch_expire(const struct storage_volume *volume);
/* Lets the sweep remove a volume that another node has left. Does not change a volume of this node. */
void storage_scratch_adopt(const struct storage_volume *volume);
/* Removes the expired volumes. A volume that is still open stays until a later call. */
void storage_scratch_sweep(const struct storage_config *config);

#endif
