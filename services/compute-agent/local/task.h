/* Shared code of the workers behind `pct mount`, `pct df` and the like. These functions block. */
#ifndef COMPUTE_LOCAL_TASK_H
#define COMPUTE_LOCAL_TASK_H

#include <sys/types.h>

#include "atoll/local/v1/local.pb-c.h"
#include "ct/journal.h"

typedef enum atl_code compute_local_ct_fn(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                          struct atl_error *err);
/* Takes the container's local lock, reads its file and calls fn. */
enum atl_code compute_local_run_ct(struct atl_task *task, compute_local_ct_fn *fn, struct atl_error *err);
/* Reads the specification of the task. Errors: ATL_E_INTERNAL it has fewer guests. */
enum atl_code compute_local_read_work(struct atl_task *task, size_t guests_min,
                                      const Atoll__Local__V1__Work **ret_work, struct atl_error *err);
/*
 * Checks that no other operation and no `pct mount` has the volumes, and completes them if they are still a
 * replica. Errors: ATL_E_STATE.
 */
enum atl_code compute_local_claim_volumes(struct compute_ct_task *worker, struct atl_error *err);
void compute_local_log_lines(struct atl_task *task, const char *text);

/* The volumes of a container as mounts that are attached nowhere. They vanish with their descriptors. */
struct compute_local_trees {
    const struct compute_ct_mount *mounts; /* rootfs first */
    int *fds;
    size_t count;
};
#define COMPUTE_LOCAL_TREES_AT_EXIT ATL_CLEANUP(compute_local_trees_done)
/* Shares the mounts of a running container, and mounts the volumes of a stopped one. `trees` is zeroed. */
enum atl_code compute_local_trees_open(struct compute_ct_task *worker, struct compute_local_trees *trees,
                                       struct atl_error *err);
void compute_local_trees_done(struct compute_local_trees *trees);

/*
 * Calls fn in the mount namespace of a process, and returns to the worker's. pid 0 is the worker itself.
 * Errors: ATL_E_STATE no process has this pid and start time; those of fn.
 */
typedef enum atl_code compute_local_visit_fn(void *user, struct atl_error *err);
enum atl_code compute_local_visit(pid_t pid, uint64_t started, compute_local_visit_fn *fn, void *user,
                                  struct atl_error *err);

atl_task_fn compute_local_task_mount, compute_local_task_unmount;
atl_task_fn compute_local_task_df, compute_local_task_fsck, compute_local_task_fstrim;
atl_task_fn compute_local_task_rescan_ct, compute_local_task_rescan_vm, compute_local_task_showcmd;

#endif
