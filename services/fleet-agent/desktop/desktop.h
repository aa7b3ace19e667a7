/* Desktop pools. core/seats.c decides who gets which member. */
#ifndef FLEET_DESKTOP_DESKTOP_H
#define FLEET_DESKTOP_DESKTOP_H

#include "atoll/desktop/v1/desktop.atl.h"
#include "client/kind.h"

ATL_ONESHOT_DECLARE(desktop_v1_Desktops);

extern const struct fleet_kind fleet_desktop_kind;

/* Writes the rule for a guest without an identity. An older node is then in the cluster, and knows no seats.
 */
ATL_MUST_CHECK enum atl_code fleet_desktop_grant(struct fleet_api owner,
                                                 const Atoll__Fleet__V1__Record *record,
                                                 struct atl_error *err);
/* Removes that rule as the service, so that it does not depend on the owner. */
ATL_MUST_CHECK enum atl_code fleet_desktop_revoke(struct atl_oneshot *call,
                                                  const Atoll__Fleet__V1__Record *record,
                                                  struct atl_error *err);
/* Retires a fresh desktop. The actor shuts a personal one down, or hibernates it. */
ATL_MUST_CHECK enum atl_code fleet_desktop_end_use(struct fleet_api actor, const struct fleet *fleet,
                                                   struct fleet_member *member, bool hibernates,
                                                   struct atl_error *err);

#endif
