/* Reads the high availability settings from the `ha:` and `crs:` lines of datacenter.cfg. Pure. */
#ifndef ATL_HA_SETTINGS_H
#define ATL_HA_SETTINGS_H

#include "atoll/ha/v1/state.pb-c.h"
#include "pure/base/arena.h"

/*
 * `text` is the NUL-terminated file, or NULL if it does not exist. Invalid lines are ignored, and defaults
 * are filled in.
 */
Atoll__Ha__V1__Settings *atl_ha_settings(const char *text, struct atl_arena *arena);

#endif
