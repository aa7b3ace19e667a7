/* Compares the objects that guests need at two sites, and decides what a run writes. */
#ifndef SITE_CORE_RECOVERY_NEEDS_H
#define SITE_CORE_RECOVERY_NEEDS_H

#include "atoll/recovery/v1/recovery.pb-c.h"
#include "pure/access/acl.h"

/* These three kinds have the id of a guest at the other site as their name. */
#define SITE_NEED_PERMISSION "permission"
#define SITE_NEED_FIREWALL   "firewall"        /* the firewall filters the guest */
#define SITE_NEED_SWITCH     "firewall-switch" /* it does so only while the cluster has enable=1 */

struct site_needs {
    Atoll__Recovery__V1__Need **items;
    size_t count;
    size_t capacity;
};

/* Returns NULL if there is none. */
Atoll__Recovery__V1__Need *site_needs_find(const struct site_needs *needs, const char *kind,
                                           const char *name);
/* Ignores comments, the members of a group, and the order of all entries but rules. */
bool site_need_equals(const Atoll__Recovery__V1__Need *one, const Atoll__Recovery__V1__Need *other,
                      struct atl_arena *arena);
/* Returns the permissions of a guest or of a pool, as forms. need may be NULL. */
struct atl_list site_need_permissions(const Atoll__Recovery__V1__Need *need, struct atl_arena *arena);

/* Returns the name of a pool at the target. A pair also renames the pools below. map and pool may be NULL. */
const char *site_pool_map(const char *map, const char *pool, bool is_back, struct atl_arena *arena);

/* True if a pair of the map covers the pool of the other site. */
bool site_pool_map_names(const char *map, const char *pool, struct atl_arena *arena);
/* Renames the sets +pool/NAME in the source or the destination of a rule. Returns NULL without a change;
 * `addresses` may be NULL. */
const char *site_addresses_map_pools(const char *map, const char *addresses, bool is_back,
                                     struct atl_arena *arena);
/* Returns a security group with such names in its rules. */
const Atoll__Recovery__V1__Need *site_need_map_pools(const char *map, const Atoll__Recovery__V1__Need *group,
                                                     bool is_back, struct atl_arena *arena);

/* One object. Each may be NULL. */
struct site_need_states {
    const Atoll__Recovery__V1__Need *wanted;  /* at the source of the run */
    const Atoll__Recovery__V1__Need *present; /* at its target */
    const Atoll__Recovery__V1__Need *carried; /* as the plan has left it here */
};

enum site_need_verdict { SITE_NEED_SAME, SITE_NEED_CREATE, SITE_NEED_UPDATE, SITE_NEED_DIFFERS };
/* A plan changes only what it has created here, and nobody has edited since. Pools follow
 * site_grants_merge(). */
enum site_need_verdict site_need_judge(struct site_need_states states, bool is_back, struct atl_arena *arena);

struct site_grants {
    struct atl_list granted;
    struct atl_list revoked;
    struct atl_list foreign; /* they stay at the target, and the source lacks them */
};
/*
 * Carries the changes of permissions. It revokes only what the plan has carried before. On the way back,
 * it grants only what is new here, unless the target lacks the guest or the pool.
 */
struct site_grants site_grants_merge(struct site_need_states states, bool is_back, struct atl_arena *arena);

#endif
