/* The driver for volume groups and plugins: the device driver, with what a shared group needs in addition. */
#ifndef STORAGE_DRIVERS_GROUP_H
#define STORAGE_DRIVERS_GROUP_H

#include "drivers/device.h"

const struct storage_driver *storage_driver_group(void);

#endif
