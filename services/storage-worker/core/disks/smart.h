/* Reads the report of `smartctl --json`. */
#ifndef WORKER_CORE_DISKS_SMART_H
#define WORKER_CORE_DISKS_SMART_H

#include "atoll/disk/v1/disk.msg.h"

/* The health is UNKNOWN if the report does not tell it. */
Atoll__Disk__V1__Smart *worker_smart_read(const char *report, struct atl_arena *arena);

#endif
