/* Desktop pools. core/seats.c decides who gets which member. */
#ifndef FLEET_DESKTOP_DESKTOP_H
#define FLEET_DESKTOP_DESKTOP_H

#include "atoll/desktop/v1/desktop.atl.h"
#include "client/kind.h"

ATL_ONESHOT_DECLARE(desktop_v1_Desktops);

extern const struct fleet_kind fleet_desktop_kind;

/* True if the user is in the group of the pool. */
bool fleet_desktop_admits(const struct atl_acl *acl, const Atoll__Fleet__V1__Fleet *settings,
                          const char *user);
/* Grants or revokes the role of the member's user on its guest. */
ATL_MUST_CHECK enum atl_code fleet_desktop_set_right(struct fleet_api owner,
                                                     const Atoll__Fleet__V1__Record *record, bool is_granted,
                                                     struct atl_error *err);
/* Retires a fresh desktop. Shuts a personal one down, or hibernates it. */
ATL_MUST_CHECK enum atl_code fleet_desktop_end_use(struct atl_oneshot *call, const struct fleet *fleet,
                                                   struct fleet_member *member, bool hibernates,
                                                   struct atl_error *err);

#endif
