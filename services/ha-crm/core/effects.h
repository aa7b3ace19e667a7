/* How the move of one resource affects other resources through resource-affinity rules. Pure. */
#ifndef CRM_CORE_EFFECTS_H
#define CRM_CORE_EFFECTS_H

#include "atoll/ha/v1/ha.pb-c.h"
#include "pure/base/arena.h"

/* Returns the node of a resource's guest, or NULL if the guest does not exist. */
typedef const char *crm_where_fn(const char *sid, void *user);

/*
 * Fills in two lists, sorted by name. comigrated_resources: positive rules tie them to the resource, directly
 * or indirectly. blocking_resources: they are on the target node, and a negative rule separates them from a
 * moving resource.
 */
void crm_effects(Atoll__Ha__V1__Rule *const *rules, size_t count, crm_where_fn *where, void *user,
                 struct atl_arena *arena, Atoll__Ha__V1__MoveReply *reply);

#endif
