/* Revisions of the configuration tree: comparison, and conversion to and from messages. */
#ifndef ATL_PURE_REVISION_H
#define ATL_PURE_REVISION_H

#include "atoll/bus/v1/bus.pb-c.h"
#include "pure/base/arena.h"

/* Ordered by epoch, then by number. All zero: no revision. */
struct atl_revision {
    uint64_t epoch;  /* increases when the whole tree is replaced, for example by a restore */
    uint64_t number; /* increases with each change */
};

/* Returns -1, 0 or 1 if a is older than, equal to or newer than b. */
int atl_revision_compare(struct atl_revision a, struct atl_revision b);
bool atl_revision_equal(struct atl_revision a, struct atl_revision b);
/* True if current is equal to or newer than target. */
bool atl_revision_reached(struct atl_revision current, struct atl_revision target);
bool atl_revision_is_zero(struct atl_revision revision);

/* Returns the zero revision if message is NULL. */
struct atl_revision atl_revision_from_message(const Atoll__Bus__V1__Revision *message);
/* Both fields of the message are set, even if they are 0. */
Atoll__Bus__V1__Revision atl_revision_to_message(struct atl_revision revision);
/* Like atl_revision_to_message(), but allocates the message in the arena. */
Atoll__Bus__V1__Revision *atl_revision_new_message(struct atl_arena *arena, struct atl_revision revision);

#endif
