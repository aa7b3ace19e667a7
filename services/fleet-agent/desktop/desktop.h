/* Desktop pools. core/seats.c decides who gets which member. */
#ifndef FLEET_DESKTOP_DESKTOP_H
#define FLEET_DESKTOP_DESKTOP_H

#include "atoll/desktop/v1/desktop.atl.h"
#include "client/kind.h"

ATL_ONESHOT_DECLARE(desktop_v1_Desktops);

extern const struct fleet_kind fleet_desktop_kind;

/* Retires a fresh desktop. The actor shuts a personal one down, or hibernates it. */
enum atl_code fleet_desktop_end_use(struct fleet_api actor, const struct fleet *fleet,
                                    struct fleet_member *member, bool hibernates, struct atl_error *err);

#endif
