/* The driver for btrfs. Its raw volumes and folders are subvolumes, which work like devices. The rest are
 * files. */
#ifndef STORAGE_DRIVERS_BTRFS_H
#define STORAGE_DRIVERS_BTRFS_H

#include "drivers/driver.h"

const struct storage_driver *storage_driver_btrfs(void);

#endif
