/* Starts the guests with `onboot` in their order, once per host boot. An agent restart starts none. */
#ifndef COMPUTE_GUEST_BOOT_H
#define COMPUTE_GUEST_BOOT_H

#include "compute.h"

struct compute_boot;

struct compute_boot *compute_boot_open(struct compute_agent *compute);
/* Takes a guest off the list of those that wait, because its task exists or because it must not start. */
void compute_boot_end_wait(struct compute_boot *boot, uint32_t vmid);
void compute_boot_close(struct compute_boot **boot);

#endif
