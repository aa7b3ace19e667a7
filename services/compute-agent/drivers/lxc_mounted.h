/*
 * The file RUN/lxc/mounted-ID exists while `pct mount` has a container's volumes. A second mount of an image
 * would corrupt it, so this guard holds even if the user ignores the container's lock.
 */
#ifndef COMPUTE_DRIVERS_LXC_MOUNTED_H
#define COMPUTE_DRIVERS_LXC_MOUNTED_H

#include "drivers/lxc.h"

/* Creates or removes the file. The caller holds compute_ct_lock(). Errors: ATL_E_IO. */
enum atl_code compute_ct_mark_mounted(const struct compute_ct_host *host, uint32_t vmid, bool is_mounted,
                                      struct atl_error *err);
/* Errors: ATL_E_STATE the file exists. */
enum atl_code compute_ct_check_unmounted(const struct compute_ct_host *host, uint32_t vmid,
                                         struct atl_error *err);

#endif
