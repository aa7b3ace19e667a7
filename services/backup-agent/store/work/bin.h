/*
 * The snapshots that a store in a folder keeps for the bin (pure/guest/bin.h). All functions block, and need
 * a task.
 *
 * Snapshot N of an entry lies in BACKUP_BIN/ENTRY/N, and the file N.place says where it belongs. A garbage
 * collection keeps their chunks, and removes the folder of an entry whose record is gone.
 */
#ifndef BACKUP_STORE_WORK_BIN_H
#define BACKUP_STORE_WORK_BIN_H

#include "store/work/work.h"

/* True if the store is too full to keep anything. It needs no task. */
bool backup_bin_lacks_room(const struct backup_store *store);

typedef enum atl_code backup_removal_fn(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                                        struct atl_error *err);
/* Runs a deletion or a prune. The snapshots that it removes go into one entry, if the bin keeps them. */
enum atl_code backup_bin_run(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                             backup_removal_fn *removal, struct atl_error *err);

/* Errors: EXISTS a snapshot has its place; STATE its group has another owner now; CONFLICT a collection runs.
 */
enum atl_code backup_bin_restore(const struct backup_work *work, const char *id, struct atl_error *err);

/* Removes the folders of the entries that have left the bin, and of all entries if the store is almost full.
 */
enum atl_code backup_bin_tidy(const struct backup_work *work, struct atl_error *err);

#endif
