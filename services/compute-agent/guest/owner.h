/* The owners of this node's guests (pure/guest/guest_owner.h), from the tree cache. */
#ifndef COMPUTE_GUEST_OWNER_H
#define COMPUTE_GUEST_OWNER_H

#include "guest/guest.h"
#include "pure/guest/guest_owner.h"

struct atl_guest_owners compute_guest_read_owners(const struct compute_agent *compute,
                                                  struct atl_arena *arena);
struct atl_guest_owner compute_guest_find_owner(const struct compute_agent *compute,
                                                const struct atl_guest_owners *owners,
                                                const struct compute_guest_kind *kind, uint32_t vmid);

/* Refuses to delete a control node or a personal desktop. Errors: ATL_E_STATE. */
enum atl_code compute_guest_check_owner(const struct compute_agent *compute,
                                        const struct compute_guest_kind *kind, uint32_t vmid,
                                        struct atl_error *err);

#endif
