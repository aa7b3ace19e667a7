/* Gets the volumes of a container as detached mounts, and visits other mount namespaces. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"
#include "io/process.h"
#include "local/task.h"

enum atl_code compute_local_visit(pid_t pid, uint64_t started, compute_local_visit_fn *fn, void *user,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/ns/mnt", pid != 0 ? pid : getpid());
    ATL_CLOSE_AT_EXIT int home = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int other = open(path, O_RDONLY | O_CLOEXEC);
    if (other < 0 || (pid != 0 && atl_process_started(pid) != started))
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return atl_fail(err, ATL_E_STATE, NULL,
                        "process %d has ended, or is outside the pid namespace of compute-agent", pid);
    /* A thread can change its namespace only if it shares its root with no other. */
    if (home < 0 || unshare(CLONE_FS) != 0 || setns(other, CLONE_NEWNS) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot enter a mount namespace: %s", strerror(errno));
    enum atl_code code = fn(user, err);
    if (setns(home, CLONE_NEWNS) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot leave a mount namespace: %s", strerror(errno));
    return code;
}

struct open_op {
    struct compute_local_trees *trees;
    Atoll__Lxc__V1__Mount **volumes; /* NULL for one that the running container has mounted */
    const Atoll__Lxc__V1__IdMap *map;
    const char *folder; /* of the running container */
    const char *scratch;
};

static enum atl_code open_one(const struct open_op *op, size_t index, struct atl_error *err)
{
    const char *slot = op->trees->mounts[index].slot;
    const bool is_shared = op->volumes[index] == NULL;
    if (!is_shared)
        ATL_TRY(compute_ct_mount_volumes(op->scratch, &op->volumes[index], 1, op->map, err));
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", is_shared ? op->folder : op->scratch, slot);
    struct statx info = {0};
    if (statx(AT_FDCWD, path, 0, 0, &info) != 0 || (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the running container has not mounted %s", slot);
    op->trees->fds[index] = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (op->trees->fds[index] < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mount %s: %s", slot, strerror(errno));
    return ATL_OK;
}

static enum atl_code open_all(void *user, struct atl_error *err)
{
    const struct open_op *op = user;
    ATL_TRY(compute_ct_mounts_isolate(err));
    if ((mkdir(op->scratch, 0700) != 0 && errno != EEXIST) ||
        mount("tmpfs", op->scratch, "tmpfs", 0, "mode=700,size=1m") != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mount '%s': %s", op->scratch, strerror(errno));
    for (size_t i = 0; i < op->trees->count; i++)
        ATL_TRY(open_one(op, i, err));
    return ATL_OK;
}

enum atl_code compute_local_trees_open(struct compute_ct_task *worker, struct compute_local_trees *trees,
                                       struct atl_error *err)
{
    struct atl_arena *arena = &worker->arena;
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    struct compute_ct_host_info host_info;
    struct compute_ct_plan plan;
    struct compute_ct_run run = {0};
    compute_ct_task_host_info(worker, config, &host_info);
    ATL_TRY(compute_ct_compile(config, raw, raw_count, &host_info, arena, &plan, err));
    const bool runs = worker->driver->running(&worker->host, worker->vmid, &run);
    *trees = (struct compute_local_trees){plan.mounts, atl_arena_array(arena, int, plan.mount_count),
                                          plan.mount_count};
    struct open_op op = {.trees = trees,
                         .volumes = atl_arena_array(arena, Atoll__Lxc__V1__Mount *, plan.mount_count),
                         .map = compute_ct_map_build(config, raw, raw_count, &host_info, arena),
                         .folder = host_info.run_dir,
                         .scratch = atl_arena_format(arena, "%s/scratch", worker->host.run_dir)};
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < plan.mount_count; i++) {
        trees->fds[i] = -1;
        if (code == ATL_OK && (!runs || plan.mounts[i].is_host_folder))
            code = compute_ct_task_mount(worker, &plan.mounts[i], &op.volumes[i], err);
    }
    if (code != ATL_OK)
        return code;
    return compute_local_visit(runs ? run.monitor : 0, run.monitor_start, open_all, &op, err);
}

void compute_local_trees_done(struct compute_local_trees *trees)
{
    for (size_t i = 0; i < trees->count; i++)
        atl_close_ptr(&trees->fds[i]);
}
