/* Storages that storage-worker mounts. The dir driver does the work on their files. */
#ifndef STORAGE_DRIVERS_MOUNTED_H
#define STORAGE_DRIVERS_MOUNTED_H

#include "drivers/driver.h"

const struct storage_driver *storage_driver_mounted(void);

/*
 * Call it before each access. It fails instead of letting the thread hang on a dead server. A server does not
 * know capabilities, so the thread then accesses files as root. Errors: ATL_E_STATE.
 */
enum atl_code storage_mounted_enter(const struct storage_definition *storage, struct atl_error *err);
/* Ends the thread's access as root. */
void storage_mounted_leave(void);

#endif
