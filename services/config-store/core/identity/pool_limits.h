/* The limits of pools in pools.cfg, and what their guests count against them. A pool includes its subpools.
 */
#ifndef CONFIG_CORE_IDENTITY_POOL_LIMITS_H
#define CONFIG_CORE_IDENTITY_POOL_LIMITS_H

#include "atoll/pool/v1/pool.pb-c.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"
#include "pure/config/collection.h"

#define CONFIG_POOL_LIMITS "pools.cfg"
/* Each change that was checked against a limit writes this file, so that two nodes cannot both use the rest.
 */
#define CONFIG_POOL_GROWTH ".state/pool-growth"

/* A file for each guest whose volume is growing: "MIB SECONDS", the sum of its disks and the expiry. */
#define CONFIG_POOL_RESIZES ".state/pool-resizes/"

struct config_pools {
    const struct config_tree *tree;
    const struct atl_acl *acl; /* indexed */
    struct atl_objects limits;
    int64_t now;       /* seconds since 1970; 0: resizes do not count */
    uint32_t resizing; /* this guest replaces its reservation, so that does not count; or 0 */
};

/* Adds a warning for each line of pools.cfg that is not understood. */
void config_pool_limits_check(const char *text, size_t size, struct atl_warnings *warnings);
/* Everything lives in the arena. */
struct config_pools config_pools_read(const struct config_tree *tree, const struct atl_acl *acl,
                                      struct atl_arena *arena);

/* Returns NULL for a pool without limits. */
Atoll__Pool__V1__PoolLimits *config_pool_limits(const struct atl_objects *limits, const char *pool);
/* Sets the given limits; 0 removes one. change NULL removes all. */
void config_pool_limits_change(struct atl_objects *limits, const char *pool,
                               const Atoll__Pool__V1__PoolLimits *change);
Atoll__Pool__V1__PoolUsage *config_pool_usage(const struct config_pools *pools, const char *pool);

/* Returns the write that reserves room for the growth of a volume. */
struct config_op config_pool_reserve(const struct config_pools *pools, uint32_t vmid, uint64_t more_bytes);

struct config_guest_change {
    uint32_t vmid;
    const char *pool;            /* that the guest joins; NULL: it stays where it is */
    const struct config_op *put; /* its new file; NULL: unchanged */
    uint64_t resize_bytes;       /* by which a volume is about to grow */
};

/*
 * Refuses changes with which a pool grows beyond a limit. A pool above its limit may still shrink. Sets
 * *ret_grows if a pool grows within a limit.
 * Errors: ATL_E_LIMIT, naming the pool, the limit and the amounts.
 */
enum atl_code config_pools_check(const struct config_pools *pools, const struct config_guest_change *changes,
                                 size_t count, bool *ret_grows, struct atl_error *err);

#endif
