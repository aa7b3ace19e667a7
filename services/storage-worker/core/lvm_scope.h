/* Decides which devices a command of lvm reads, and with which settings it runs. */
#ifndef WORKER_CORE_LVM_SCOPE_H
#define WORKER_CORE_LVM_SCOPE_H

#include "pure/base/arena.h"

/* A report of pvs or vgs has these columns, divided by |. */
#define WORKER_MEMBER_COLUMNS "pv_name,vg_name,vg_uuid,pv_count,vg_missing_pv_count"

struct worker_members {
    const char *uuid;    /* "": the report lacks the group */
    const char *devices; /* divided by commas */
    bool is_complete;    /* no device is missing */
    bool is_unique;      /* no device has a copy or a second path, and no other group has the name */
};

/* Changes the text, which may be NULL. */
struct worker_members worker_members_read(char *report, const char *group, struct atl_arena *arena);

/* Each row of a report of lvs ends with these columns. */
#define WORKER_GROUP_COLUMNS "vg_uuid,pv_count,vg_missing_pv_count"

/* Returns whether that report, which lvs made from the known devices, shows that they are the whole group. */
bool worker_members_match(const char *report, const struct worker_members *known, struct atl_arena *arena);

/* The lists that the administrator has set in lvm.conf. An option would replace them. */
struct worker_lvm_filters {
    bool has_filter;
    bool has_global_filter;
};

/* Adds what this text of lvm.conf sets. */
void worker_lvm_filters_read(const char *text, struct worker_lvm_filters *filters);
/* Returns the option --config. skipped: the kernel's names of devices that lvm must not read, divided by |.
 */
const char *worker_lvm_config(const struct worker_lvm_filters *own, const char *skipped,
                              struct atl_arena *arena);

#endif
