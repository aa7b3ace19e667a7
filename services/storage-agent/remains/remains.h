/* Finds the volumes and backups of ids on all nodes, and keeps the records of retired ids
 * (pure/access/retired.h).
 */
#ifndef STORAGE_REMAINS_REMAINS_H
#define STORAGE_REMAINS_REMAINS_H

#include "atoll/storage/v1/remains.pb-c.h"
#include "atoll/storage/v1/volume.pb-c.h"
#include "core/remains.h"
#include "storage.h"

/* --- list.c: the storages of this node --- */

struct storage_lister *storage_lister_new(struct atl_loop *loop);
/* Waits for its threads. */
void storage_lister_free(struct storage_lister **lister);
void storage_rpc_list_ids(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__FindRemainsRequest *in);

/* Runs in several threads at once, so it may only read the job. */
typedef Atoll__Storage__V1__VolumeInfo *storage_describe_fn(const struct storage_job *job,
                                                            const struct storage_definition *storage,
                                                            const struct storage_volume *volume,
                                                            const struct storage_info *info,
                                                            struct atl_arena *arena);
/* Takes the job of a ListOfGuest, and answers it. A storage that needs more than 10 s counts as unread. */
void storage_list_of_guest(struct storage_job *job, storage_describe_fn *describe);

/* --- search.c --- */

#define STORAGE_SEARCH_WAIT                                                                                  \
    (3 * ATL_SECOND) /* a user's request waits no longer for a dead storage or node                          \
                      */

struct storage_search;
typedef void storage_search_fn(struct storage_search *search);

/* The caller sets the first five fields, and keeps the struct until `done` has run or the agent stops. */
struct storage_search {
    struct storage_agent *agent;
    struct atl_arena *arena;
    uint32_t vmid; /* 0: all ids */
    atl_ns deadline;
    storage_search_fn *done;

    Atoll__Storage__V1__Remnant *remnants; /* sorted by id */
    size_t count;
    size_t capacity;
    struct atl_list unread; /* storages */
    struct atl_list disabled;
    bool is_complete;
    struct atl_error own_error;  /* why this node has not answered */
    struct atl_list backup_jobs; /* the ids in jobs.cfg */
    struct atl_list replication_jobs;
    size_t waiting;
};

/* Asks all nodes, and calls search->done from the loop. */
void storage_search_begin(struct storage_search *search);
/* Sums up a finished search for one id. It does not set has_guest. */
struct storage_remains storage_search_result(const struct storage_search *search, uint32_t vmid);
bool storage_id_has_guest(const struct storage_agent *agent, uint32_t vmid);

/* --- claim.c --- */

/*
 * Submits a job that allocates a volume for an id without a guest. If nothing has the id yet, the caller
 * becomes its owner, and so may create the guest. The job fails if the id has other owners. Sets job->finish
 * and job->claim.
 */
void storage_claim_submit(struct storage_job *job, uint32_t vmid, void (*act)(struct storage_job *job));

/* --- rpc.c --- */

void storage_serve_remains(struct storage_agent *agent);

/* --- sweep.c: writes the missing records, and removes those that are no longer needed --- */

struct storage_sweeper *storage_sweeper_new(struct storage_agent *agent);
void storage_sweeper_free(struct storage_sweeper **sweeper);
/* Something may have been removed. Accepts NULL. */
void storage_sweeper_wake(struct storage_sweeper *sweeper);

#endif
