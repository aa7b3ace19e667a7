/* The driver of the type esxi. It only lists machines; import/ reads them. */
#ifndef STORAGE_DRIVERS_ESXI_H
#define STORAGE_DRIVERS_ESXI_H

#include "drivers/driver.h"

extern const struct storage_driver storage_driver_esxi;

#endif
