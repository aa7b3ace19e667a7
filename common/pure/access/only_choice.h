/* Finds the pool and the network of a tenant who has only one, so that no request needs to name them. */
#ifndef ATL_PURE_ONLY_CHOICE_H
#define ATL_PURE_ONLY_CHOICE_H

#include "pure/access/acl.h"

/*
 * Returns the only pool in which the subject may create guests, or NULL. The pools inside that pool do not
 * count. The id is borrowed from the subject's acl.
 */
const char *atl_subject_only_pool(struct atl_subject *subject);

/*
 * Checks a method's permission like atl_perm_check(). If that fails, and the right on the pool in the
 * parameter `pool` would do, a request without that parameter gets the subject's only pool. The handler then
 * sees the request that was checked.
 */
enum atl_code atl_perm_check_with_pool(const struct atl_rpc *rpc, ProtobufCMessage *input,
                                       struct atl_subject *subject, struct atl_arena *arena,
                                       struct atl_error *err);

struct atl_network_choice {
    const char *bridge; /* NULL: there is none, or there are several */
    uint32_t vlan;      /* 0: the right covers the whole bridge */
};
/* Returns the only bridge or vnet that a rule lets the subject use, in the arena. */
struct atl_network_choice atl_subject_only_network(struct atl_subject *subject, struct atl_arena *arena);

#endif
