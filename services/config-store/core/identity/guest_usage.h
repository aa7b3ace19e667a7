/* What one guest counts against the limits of its pool. */
#ifndef CONFIG_CORE_IDENTITY_GUEST_USAGE_H
#define CONFIG_CORE_IDENTITY_GUEST_USAGE_H

#include "pure/access/acl.h"

enum config_resource { CONFIG_GUESTS, CONFIG_CORES, CONFIG_MEMORY, CONFIG_DISK, CONFIG_RESOURCES };

struct config_guest_usage {
    int64_t amounts[CONFIG_RESOURCES]; /* memory and disk in MiB */
    int unbounded[CONFIG_RESOURCES];   /* a container without `cores`; its volumes without a size */
    struct atl_list volumes;           /* of the attached and the pending disks; in the arena */
};

/*
 * Takes the largest values of the settings, the pending changes and the snapshots. So neither a restart nor a
 * rollback makes a guest grow.
 */
struct config_guest_usage config_guest_usage(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena);

#endif
