/* The fleet, desktop pool, Kubernetes cluster or recovery plan that has recorded a guest as its own. */
#ifndef ATL_PURE_GUEST_OWNER_H
#define ATL_PURE_GUEST_OWNER_H

#include "pure/base/map.h"

/* The files with the records, as prefixes of the tree. */
#define ATL_GUEST_OWNER_PREFIXES "fleets.cfg", ".state/fleet/", ".state/recovery/"

struct atl_guest_owner {
    char *name;          /* "fleet/web", "desktop/lab", "kubernetes/prod" or "recovery-plan/dr"; NULL: none */
    char *user;          /* of a desktop; may be NULL */
    uint32_t version;    /* of a member: that of its fleet when it was made */
    bool is_essential;   /* a control node or a personal desktop, which its owner is not removing */
    bool is_replaceable; /* a member of a plain fleet, which makes new ones by itself */
    bool ends_with_stop; /* a fresh desktop in use: its pool deletes it once it is off */
};

/* Starts zeroed, but for the arena, which gets all copies. */
struct atl_guest_owners {
    struct atl_arena *arena;
    struct atl_map fleets;  /* their settings by name */
    struct atl_map members; /* by guest id */
    struct atl_map plans;   /* their names by identity */
};

bool atl_guest_owners_need(const char *path);
/* Takes the files in any order, and ignores other and damaged ones. */
void atl_guest_owners_add(struct atl_guest_owners *owners, const char *path, const void *bytes, size_t size);
/* The bytes are those of the guest's file. */
struct atl_guest_owner atl_guest_owners_find(const struct atl_guest_owners *owners, uint32_t vmid,
                                             const void *bytes, size_t size);

#endif
