/*
 * The tasks of `pct df`, `pct fstrim` and `pct fsck`. They hold only the container's local lock, and their
 * mounts end with the worker, so a killed one leaves nothing to repair.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

#include "atoll/storage/v1/volume.atl.h"
#include "core/ct/slots.h"
#include "core/local/report.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/quota.h"
#include "local/task.h"
#include "tool/ext4.h"

/* e2fsck adds 1 and 2 to its exit status for errors that it has corrected. */
constexpr int FSCK_CORRECTED_MAX = 3;
constexpr int FSCK_OUTPUT_BYTES = 1 << 20;

static enum atl_code show_space(struct compute_ct_task *worker, const Atoll__Local__V1__Work *,
                                struct atl_error *err)
{
    COMPUTE_LOCAL_TREES_AT_EXIT struct compute_local_trees trees = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (!compute_ct_task_is_running(worker, worker->vmid))
        ATL_TRY(compute_local_claim_volumes(worker, err));
    ATL_TRY(compute_local_trees_open(worker, &trees, err));
    struct compute_space *spaces = atl_arena_array(&worker->arena, struct compute_space, trees.count);
    for (size_t i = 0; i < trees.count; i++) {
        struct statvfs info;
        if (!atl_quota_statvfs(atl_arena_format(&worker->arena, "/proc/self/fd/%d", trees.fds[i]), &info))
            return atl_fail(err, ATL_E_IO, NULL, "cannot measure %s: %s", trees.mounts[i].slot,
                            strerror(errno));
        spaces[i] = (struct compute_space){.total_bytes = info.f_blocks * info.f_frsize,
                                           .used_bytes = (info.f_blocks - info.f_bfree) * info.f_frsize,
                                           .available_bytes = info.f_bavail * info.f_frsize};
    }
    compute_report_space(trees.mounts, spaces, trees.count, &text);
    compute_local_log_lines(worker->task, text.data);
    return ATL_OK;
}

static bool trim_tree(int tree, struct fstrim_range *range)
{
    ATL_CLOSE_AT_EXIT int fd = openat(tree, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && ioctl(fd, FITRIM, range) == 0;
}

/* Trimming a folder would trim the whole file system of the host. */
static enum atl_code trim_volume(struct compute_ct_task *worker, const struct compute_ct_mount *mount,
                                 int tree, struct atl_error *err)
{
    struct fstrim_range range = {.len = UINT64_MAX};
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (!mount->bind)
        ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, mount->volume,
                                          &info, err));
    if (info == NULL || strcmp(info->format, "raw") != 0 || mount->ro) {
        atl_task_log(worker->task, "%s: skipped, because it is not a writable image", mount->target);
        return ATL_OK;
    }
    if (!trim_tree(tree, &range))
        return atl_fail(err, ATL_E_IO, NULL, "cannot trim %s: %s", mount->slot, strerror(errno));
    atl_task_log(worker->task, "%s: %" PRIu64 " MiB (%" PRIu64 " bytes) trimmed", mount->target,
                 (uint64_t)range.len >> 20, (uint64_t)range.len);
    return ATL_OK;
}

static enum atl_code claim_for_writing(struct compute_ct_task *worker, struct atl_error *err)
{
    if (worker->doc.now->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "the volumes of a template are read-only");
    return compute_local_claim_volumes(worker, err);
}

static enum atl_code trim_volumes(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                  struct atl_error *err)
{
    COMPUTE_LOCAL_TREES_AT_EXIT struct compute_local_trees trees = {0};
    ATL_TRY(claim_for_writing(worker, err));
    ATL_TRY(compute_local_trees_open(worker, &trees, err));
    const size_t count = work->fstrim->ignore_mountpoints ? 1 : trees.count;
    for (size_t i = 0; i < count; i++)
        ATL_TRY(trim_volume(worker, &trees.mounts[i], trees.fds[i], err));
    return ATL_OK;
}

struct fsck_op {
    struct atl_task *task;
    int exit_status;
};

static void on_fsck_end(const struct atl_process_end *end, void *user)
{
    struct fsck_op *op = user;
    op->exit_status = end->exit_status;
    compute_local_log_lines(op->task, end->output);
}

/* e2fsck inherits the container's lock, so no start can mount the image even if the worker is killed. */
static enum atl_code run_fsck(struct compute_ct_task *worker, const char *path, bool force,
                              struct atl_error *err)
{
    struct atl_tool tool =
        atl_ext4_check(force ? ATL_EXT4_CHECK : ATL_EXT4_CHECK_IF_DIRTY, path, &worker->arena);
    tool.passed = worker->lock_fd;
    struct atl_process_options options = atl_tool_options(&tool, &worker->arena);
    options.capture = FSCK_OUTPUT_BYTES;
    options.merges_errors = true;

    struct fsck_op op = {.task = worker->task};
    ATL_TRY(atl_process_wait(&options, on_fsck_end, &op, err));
    if (op.exit_status >= 0 && op.exit_status <= FSCK_CORRECTED_MAX)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "the file system still has errors; repair it with 'e2fsck -f %s'",
                    path);
}

static enum atl_code check_volume(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                  struct atl_error *err)
{
    const char *slot = work->fsck->device ?: "rootfs";
    const char *volume = compute_ct_slot_volume(&worker->doc, slot);
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (volume == NULL)
        return atl_fail(err, ATL_E_INVALID, "device", "device: the container has no volume %s", slot);
    if (compute_ct_task_is_running(worker, worker->vmid))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cannot check the volumes of a running container; stop it first");
    ATL_TRY(claim_for_writing(worker, err));
    ATL_TRY(compute_guest_prepare_volume(&worker->guest, volume, NULL, &info, err));
    if (strcmp(info->format, "raw") != 0)
        return atl_fail(err, ATL_E_STATE, "device", "device: %s is a folder, and has no file system to check",
                        slot);
    return run_fsck(worker, info->path, work->fsck->force, err);
}

enum atl_code compute_local_task_df(struct atl_task *task, struct atl_error *err)
{
    return compute_local_run_ct(task, show_space, err);
}

enum atl_code compute_local_task_fstrim(struct atl_task *task, struct atl_error *err)
{
    return compute_local_run_ct(task, trim_volumes, err);
}

enum atl_code compute_local_task_fsck(struct atl_task *task, struct atl_error *err)
{
    return compute_local_run_ct(task, check_volume, err);
}
