/* Finds forbidden and ineffective settings in a request. Stored files are not checked here. */
#ifndef COMPUTE_CORE_VM_REQUEST_H
#define COMPUTE_CORE_VM_REQUEST_H

#include "core/vm/config.h"

/* Turns `cdrom` into `ide2`, and gives a new, empty EFI disk the type 4m. set may be NULL. */
void compute_request_normalize(Atoll__Qemu__V1__Config *set, struct atl_arena *arena);

/* Adds an error for each setting that no user may send. current: the guest's configuration; NULL at creation.
 */
void compute_request_check(const Atoll__Qemu__V1__Config *set, const Atoll__Qemu__V1__Config *current,
                           uint32_t vmid, struct atl_errors *errors);

/*
 * Returns a warning for each ineffective setting in `set` (may be NULL), as a NULL-terminated list in the
 * arena. whole: the configuration with `set` applied.
 */
const char *const *compute_request_ignored(const Atoll__Qemu__V1__Config *set,
                                           const Atoll__Qemu__V1__Config *whole, struct atl_arena *arena);

#endif
