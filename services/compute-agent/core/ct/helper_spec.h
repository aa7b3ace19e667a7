/* Builds the specifications for the helper programs that create and start containers. Pure. */
#ifndef COMPUTE_CORE_CT_HELPER_SPEC_H
#define COMPUTE_CORE_CT_HELPER_SPEC_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "core/ct/config.h"

/*
 * Collects the values for the files inside the guest.
 * resolv   text of the host's /etc/resolv.conf, which supplies the DNS defaults; may be ""
 */
Atoll__Lxc__V1__Setup *compute_ct_setup_build(const Atoll__Lxc__V1__Config *config, uint32_t vmid,
                                              const char *resolv, struct atl_arena *arena);

/* Returns the id map: the first raw lxc.idmap line for uid 0, or the default. NULL: privileged. */
Atoll__Lxc__V1__IdMap *compute_ct_map_build(const Atoll__Lxc__V1__Config *config, const struct atl_line *raw,
                                            size_t raw_count, const struct compute_ct_host_info *host_info,
                                            struct atl_arena *arena);

/* Describes a mount for the helpers. The caller replaces the source of a volume by its path. */
Atoll__Lxc__V1__Mount *compute_ct_mount_build(const struct compute_ct_mount *mount, struct atl_arena *arena);

/* Adds the devices and the command line of the plan to spec. */
void compute_ct_start_add_plan(const struct compute_ct_plan *plan,
                               const struct compute_ct_host_info *host_info, Atoll__Lxc__V1__StartSpec *spec);

/* Returns the value of a `name: value` line in a file such as datacenter.cfg, or NULL. */
const char *compute_ct_option(const char *text, const char *name, struct atl_arena *arena);

/* In the folder above those of the containers; see ct/spare_key.c. */
#define COMPUTE_CT_SPARE_KEY "spare-key"

#endif
