/* The functions of the libvirt driver that explain and try a start. `self` is the driver's handle. */
#ifndef COMPUTE_DRIVERS_LIBVIRT_START_H
#define COMPUTE_DRIVERS_LIBVIRT_START_H

#include "pure/base/error.h"

/* Returns libvirt's whole message of the last failed start, or NULL. */
const char *compute_libvirt_start_failure(const void *self);
/* Starts a paused domain, which ends at the latest when the handle is closed. */
enum atl_code compute_libvirt_start_trial(void *self, const char *xml, struct atl_error *err);
/* Returns the id of the running VM with this UUID, or 0. */
uint32_t compute_libvirt_find_uuid(void *self, const char *uuid);

#endif
