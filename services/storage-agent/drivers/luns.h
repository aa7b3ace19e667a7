/* The driver for iSCSI storages: devices that exist on the target. Atoll neither creates nor removes them. */
#ifndef STORAGE_DRIVERS_LUNS_H
#define STORAGE_DRIVERS_LUNS_H

#include "drivers/driver.h"

const struct storage_driver *storage_driver_luns(void);

#endif
