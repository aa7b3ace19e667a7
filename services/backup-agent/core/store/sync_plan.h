/* Decides which snapshots of one namespace a sync job copies, repairs and removes. */
#ifndef BACKUP_CORE_STORE_SYNC_PLAN_H
#define BACKUP_CORE_STORE_SYNC_PLAN_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "backup/format/snapshot.h"

enum backup_sync_action {
    BACKUP_SYNC_NOTHING,
    BACKUP_SYNC_COPY,          /* in the source */
    BACKUP_SYNC_REPAIR,        /* in the source: the target's copy has failed verification */
    BACKUP_SYNC_BLOCKED,       /* in the source: it is due, but the target's group belongs to another owner */
    BACKUP_SYNC_REMOVE,        /* in the target */
    BACKUP_SYNC_BEYOND_REPAIR, /* in the target: it needs a repair, but the source has no usable copy */
};

struct backup_sync_entry {
    struct atl_pbs_snapshot snapshot;
    bool finished, is_protected, encrypted, passed, failed;
    bool is_own;      /* in the target: the job owns the group */
    bool is_doubtful; /* in a bucket: a stranger may have written it, so it must not prevent a copy */
    enum backup_sync_action action;
};

struct backup_sync_list {
    struct backup_sync_entry *items;
    size_t count;
};

/* Sorts both lists by group, oldest first, and sets the actions. Errors: INVALID the group filter. */
enum atl_code backup_sync_plan(const Atoll__Datastore__V1__SyncSettings *settings,
                               struct backup_sync_list source, struct backup_sync_list target,
                               struct atl_error *err);

/* True if a job to a bucket must refuse to send this snapshot of its source. */
bool backup_sync_exposes(const Atoll__Datastore__V1__SyncSettings *settings,
                         const struct backup_sync_entry *entry);

#endif
