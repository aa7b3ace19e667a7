/* The replication module: the methods (rpc.c), the scheduler (scheduler.c) and their view of the tree. */
#ifndef BACKUP_REPLICATION_REPLICATION_H
#define BACKUP_REPLICATION_REPLICATION_H

#include "backup.h"
#include "core/replication/jobs.h"

extern const struct backup_module backup_replication_module;

/* --- view.c --- */

struct backup_replication_guest {
    uint32_t vmid;
    bool is_vm;
    bool is_locked;
    const char *node;
};

/* The cached tree at one moment. Everything lives in the arena. */
struct backup_replication_view {
    struct backup_agent *agent;
    struct atl_arena *arena;
    struct backup_replication_config config;
    struct backup_replication_guest *guests; /* sorted by id; also those of removed nodes */
    size_t guest_count;
    size_t guest_capacity;
};

/* Errors: ATL_E_UNAVAILABLE the cache is not ready; ATL_E_INVALID the file is damaged. */
enum atl_code backup_replication_view_read(struct backup_agent *agent, struct atl_arena *arena,
                                           struct backup_replication_view *ret_view, struct atl_error *err);
/* Both return NULL if there is no such guest. */
const struct backup_replication_guest *backup_replication_guest(const struct backup_replication_view *view,
                                                                uint32_t vmid);
const char *backup_replication_guest_node(const struct backup_replication_view *view, uint32_t vmid);
bool backup_replication_is_member(const struct backup_replication_view *view, const char *node);
/* Returns the node that runs the job: that of the guest, or one that cleans up after a deleted guest. */
const char *backup_replication_runner(const struct backup_replication_view *view,
                                      const struct backup_replication_job *job);
/* Returns the state of the job; a new one if there is none. */
Atoll__Replication__V1__JobState *backup_replication_state(const struct backup_replication_view *view,
                                                           const struct backup_replication_job *job);

/* True if the job's replica cannot serve the guest as it is now; see Replica.outdated. */
bool backup_replication_is_outdated(const struct backup_replication_view *view,
                                    const struct backup_replication_job *job);
/* These add to a transaction. The first and the last compare the files that they change. */
void backup_replication_put_config(const struct backup_replication_view *view, struct atl_txn *txn);
void backup_replication_put_state(const struct backup_replication_view *view, const char *id,
                                  const Atoll__Replication__V1__JobState *state, struct atl_txn *txn);
/* Removes the job, its state, and its replica from the guest's record. */
void backup_replication_forget(struct backup_replication_view *view, const struct backup_replication_job *job,
                               struct atl_txn *txn);

/* --- scheduler.c --- */

struct backup_replication {
    struct backup_agent *agent;
    struct atl_scheduler *scheduler;
    struct atl_timer *poll_timer;        /* exists while a run is active */
    struct backup_replication_run *runs; /* jobs that run, or wait for a run outside their schedule */
    bool is_writing;                     /* a transaction that repairs the jobs is in flight */
};

void backup_replication_request_run(struct backup_replication *replication, const char *id);
/* True while a run is active, and until the tree has its result. */
bool backup_replication_is_running(const struct backup_replication *replication, const char *id);
bool backup_replication_is_requested(const struct backup_replication *replication, const char *id);

/* --- rpc.c --- */

void backup_replication_serve(struct backup_replication *replication);

#endif
