/* Reads the report of `smartctl --json`. */
#ifndef ATL_PURE_SMART_H
#define ATL_PURE_SMART_H

#include "atoll/disk/v1/disk.msg.h"

/* The health is UNKNOWN if the report does not tell it. */
Atoll__Disk__V1__Smart *atl_smart_read(const char *report, struct atl_arena *arena);

#endif
