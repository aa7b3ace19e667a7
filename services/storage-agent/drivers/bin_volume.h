/* Renames volumes into the bin and out of it (pure/guest/bin.h), with their snapshots and layers. All
 * functions block. */
#ifndef STORAGE_DRIVERS_BIN_VOLUME_H
#define STORAGE_DRIVERS_BIN_VOLUME_H

#include "drivers/driver.h"
#include "pure/guest/bin.h"

/* A kept ISO image, template or snippet has this name, followed by the id of its entry. */
#define STORAGE_BIN_FILE_PREFIX ".bin-"

bool storage_bin_volume_can_rename(const struct storage_definition *storage,
                                   const struct storage_volume *volume);

/* Returns the kept volume in the form that the drivers take. Errors: ATL_E_INVALID the record is damaged. */
enum atl_code storage_bin_volume_of(const Atoll__Bin__V1__Volume *recorded, struct storage_volume *ret_volume,
                                    struct atl_error *err);

/* Looks only for the volume itself, and not for its layers. Errors: ATL_E_ABSENT. */
enum atl_code storage_bin_volume_find(const struct storage_definition *storage,
                                      const struct storage_volume *volume, struct atl_error *err);

/*
 * Renames the volume first, and then its snapshots and layers. So it continues an interrupted rename if only
 * the new name exists. Errors: ATL_E_EXISTS both names exist; ATL_E_ABSENT neither does;
 * ATL_E_UNIMPLEMENTED the folders lie on different file systems.
 */
enum atl_code storage_bin_volume_rename(const struct storage_definition *storage,
                                        const struct storage_volume *from, const struct storage_volume *to,
                                        struct atl_error *err);

/* Writes the present names of its lower layers and of its base into the headers of a qcow2 image. */
enum atl_code storage_bin_volume_relink(const struct storage_definition *storage,
                                        const struct storage_volume *volume, struct atl_error *err);

/* Waits for the lock with this name on this node. Call storage_bin_volume_unlock() also after a failure. */
struct storage_bin_volume_lock {
    char *path;
    int fd;
};
enum atl_code storage_bin_volume_lock(const char *name, struct storage_bin_volume_lock *ret_lock,
                                      struct atl_error *err);
void storage_bin_volume_unlock(struct storage_bin_volume_lock *lock);

#endif
