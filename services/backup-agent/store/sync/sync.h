/* Copies snapshots between a store of this node and a store on a server. All functions block. */
#ifndef BACKUP_STORE_SYNC_H
#define BACKUP_STORE_SYNC_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "backup/client.h"
#include "backup/transfer.h"
#include "core/store/sync_plan.h"
#include "store/work/work.h"

/* Runs a job. The repository's namespace is the default for remote-ns. Errors: STATE some snapshots failed.
 */
enum atl_code backup_sync(const struct backup_work *work, const Atoll__Datastore__V1__Sync *job,
                          const struct atl_pbs_repository *repository, struct atl_error *err);

/* Fills an empty list with the snapshots of one namespace. `owner` is that of the job. */
enum atl_code backup_sync_list_folder(const struct backup_store *store, const char *ns, const char *owner,
                                      struct atl_arena *arena, struct backup_sync_list *list,
                                      struct atl_error *err);

/* The copy of one snapshot. Chunks travel as they are stored, so a sync needs no key. */
struct backup_copy {
    const struct backup_work *work;
    struct atl_pbs_client *client; /* in the remote namespace */
    struct backup_ref ref;         /* in the local namespace */
    const char *owner;             /* of a group that a pull creates */
    bool repairs;                  /* a pull repairs the existing snapshot */
    struct atl_pbs_throttle *throttle;
    const char *what;  /* the text of the progress */
    double start, end; /* its range */
    _Atomic uint64_t transferred_bytes;
};
enum atl_code backup_copy_pull(struct backup_copy *copy, struct atl_error *err);
enum atl_code backup_copy_push(struct backup_copy *copy, struct atl_error *err);

#endif
