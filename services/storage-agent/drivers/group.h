/* The driver for volume groups and plugins: the device driver, with shared groups and chains. */
#ifndef STORAGE_DRIVERS_GROUP_H
#define STORAGE_DRIVERS_GROUP_H

#include "drivers/device.h"

const struct storage_driver *storage_driver_group(void);

/* Removes one device, like remove() of the driver. */
enum atl_code storage_group_remove(const struct storage_definition *storage,
                                   const struct storage_volume *volume, bool *ret_existed,
                                   struct atl_error *err);

#endif
