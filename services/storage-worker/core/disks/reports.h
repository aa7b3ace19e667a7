/* Reads the reports of LVM and ZFS about whole groups and pools. The functions change the text. */
#ifndef WORKER_CORE_DISKS_REPORTS_H
#define WORKER_CORE_DISKS_REPORTS_H

#include "atoll/disk/v1/disk.msg.h"
#include "atoll/disk/v1/job.msg.h"

#define WORKER_PVS_COLUMNS "pv_name,pv_size,pv_free,vg_name,vg_size,vg_free,lv_count"
#define WORKER_THIN_COLUMNS                                                                                  \
    "lv_name,vg_name,lv_size,data_percent,lv_metadata_size,metadata_percent,thin_count"
#define WORKER_ZPOOL_COLUMNS "name,health,size,allocated,free,fragmentation,dedupratio"

/* Splits the next line that has `count` cells, separated by | or tabs. Returns false at the end. */
bool worker_next_row(char **text, char **cells, size_t count);

/* The report is sorted by group. It leaves out the groups inside the volumes of guests. */
Atoll__Disk__V1__Groups *worker_groups_read(char *text, struct atl_arena *arena);
void worker_thin_pools_read(char *text, struct atl_arena *arena, Atoll__Disk__V1__Report *report);
void worker_pools_read(char *text, struct atl_arena *arena, Atoll__Disk__V1__Report *report);
/* Reads the next pool of `zpool status -p`. Returns NULL at the end. */
Atoll__Disk__V1__PoolStatus *worker_pool_status_read(char **text, struct atl_arena *arena);

#endif
