/* Decides which ids are retired (pure/access/retired.h), from what the nodes have found. */
#ifndef STORAGE_CORE_REMAINS_H
#define STORAGE_CORE_REMAINS_H

#include "pure/access/retired.h"

/* What has one id. */
struct storage_remains {
    struct atl_list storages; /* with its backups or volumes */
    struct atl_list disabled; /* all storages that were not searched because they are disabled */
    bool has_backups;
    int64_t oldest_backup;
    int64_t newest_backup;
    int64_t newest_volume; /* time of the last change; 0: no volume */
    bool has_job;          /* or a replica */
    bool has_guest;
    bool is_thorough; /* also volumes that are new or in use get a record */
    bool is_complete; /* all nodes and storages have answered */
};

/* The ids that the `vmid` and `exclude` lines of jobs.cfg and the job names of replication.cfg have. */
void storage_job_ids(const char *text, struct atl_list *ids, struct atl_arena *arena);

/* Returns the record that the id should have, or NULL for none. present: its record, or NULL. */
const struct atl_retired *storage_remains_record(const struct storage_remains *remains,
                                                 const struct atl_retired *present, int64_t now,
                                                 struct atl_arena *arena);

#endif
