/* The long operations on a store. They run in a task, or by hand in atoll-backup-store. All of them block. */
#ifndef BACKUP_STORE_WORK_H
#define BACKUP_STORE_WORK_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "pure/storage/retention.h"
#include "store/data/writer.h"

struct atl_task;

typedef enum atl_code backup_snapshot_fn(void *user, const struct backup_ref *ref, struct atl_error *err);

struct backup_work {
    const struct backup_store *store;
    struct atl_task *task; /* NULL: the log goes to standard output */
    bool is_quiet;         /* there is no log */

    /* The rest is zero, except for a store in a bucket. */
    unsigned int threads;
    backup_snapshot_fn *check_snapshot; /* a further step of a verification; INVALID and ABSENT mean damage */
    backup_snapshot_fn *check_removal, *remove_snapshot; /* LIMIT: the snapshot is still locked */
    void *user;
};

/* Only the thread that began the work may call these three. */
ATL_PRINTF(2, 3) void backup_work_log(const struct backup_work *work, const char *format, ...);
ATL_PRINTF(2, 3) void backup_work_warn(const struct backup_work *work, const char *format, ...);
/* Errors: CANCELLED the task was stopped. */
enum atl_code backup_work_progress(const struct backup_work *work, double done, const char *what,
                                   struct atl_error *err);

struct backup_parallel {
    size_t count;
    /* Runs once for each item, on any thread, roughly in order. An error ends all threads. */
    enum atl_code (*fn)(void *user, size_t item, struct backup_checker *checker, struct atl_error *err);
    void *user;
    const char *what;  /* the text of the progress */
    double start, end; /* the range of the progress */
};
enum atl_code backup_work_parallel(const struct backup_work *work, const struct backup_parallel *parallel,
                                   struct atl_error *err);
/* The number of threads for work that needs both the disk and the processor. */
unsigned int backup_thread_count(void);
constexpr int BACKUP_THREADS_MAX = 8;

/* Removes the chunks that nothing uses. Errors: CONFLICT another collection runs; INVALID a damaged index. */
enum atl_code backup_collect(const struct backup_work *work, struct atl_error *err);

struct backup_verify {
    struct backup_scope scope;
    int64_t time;         /* only this snapshot; 0: all */
    bool skip_passed;     /* skip snapshots that passed a verification ... */
    int64_t passed_since; /* ... at this time or later */
    size_t *ret_damaged; /* may be NULL; gets the number of snapshots that have failed, also after an error */
};
/* Errors: STATE a snapshot is damaged. */
enum atl_code backup_verify(const struct backup_work *work, const struct backup_verify *verify,
                            struct atl_error *err);

/* Returns the id of the task as a manifest records it. */
const char *backup_verify_upid(const struct backup_work *work, struct atl_arena *arena);

struct backup_move {
    struct backup_scope scope;
    const char *target_ns; /* takes the place of scope.ns */
    bool merges;           /* into existing groups with the same owner */
    bool deletes_source;   /* the emptied namespaces */
};
/* Errors: EXISTS; CONFLICT a group or a snapshot is in use; INVALID the target. */
enum atl_code backup_move(const struct backup_work *work, const struct backup_move *move,
                          struct atl_error *err);

struct backup_prune_plan {
    struct backup_refs snapshots;
    struct atl_retained *marks; /* one for each snapshot */
};
enum atl_code backup_prune_plan(const struct backup_store *store, const struct backup_ref *group,
                                const struct atl_retention *retention, struct atl_arena *arena,
                                struct backup_prune_plan *ret_plan, struct atl_error *err);
enum atl_code backup_prune(const struct backup_work *work, const struct backup_scope *scope,
                           const struct atl_retention *retention, bool dry_run, struct atl_error *err);
/* Removes one snapshot, and logs the result. Returns false if it stays. */
bool backup_prune_snapshot(const struct backup_work *work, const struct backup_ref *ref, bool dry_run);

/* The same operations with the parameters of a job. */
enum atl_code backup_verify_for_job(const struct backup_work *work,
                                    const Atoll__Datastore__V1__VerifyRequest *params, struct atl_error *err);
enum atl_code backup_prune_for_job(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                                   struct atl_error *err);
enum atl_code backup_move_for_job(const struct backup_work *work, const Atoll__Datastore__V1__Move *params,
                                  struct atl_error *err);

#endif
