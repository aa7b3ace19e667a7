/* The tasks of `pct mount` and `pct unmount`. The container's files are untrusted, so no link is followed
 * out. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <linux/openat2.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.atl.h"
#include "core/ct/slots.h"
#include "drivers/lxc_mounted.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "local/task.h"
#include "pure/base/text.h"
#include "task/wait.h"

/* Scripts expect the mounts here. */
#define MOUNT_BASE "/var/lib/lxc"

constexpr int RELEASE_WAIT_S = 5;

struct place {
    struct atl_arena *arena;
    const char *folder; /* only root may enter it, because the container's files may be setuid */
    const char *root;
    const struct compute_local_trees *trees;
};

static struct place place_of(struct compute_ct_task *worker)
{
    const char *folder = atl_arena_format(&worker->arena, MOUNT_BASE "/%" PRIu32, worker->vmid);
    return (struct place){.arena = &worker->arena,
                          .folder = folder,
                          .root = atl_arena_format(&worker->arena, "%s/rootfs", folder)};
}

static enum atl_code visit_caller(const Atoll__Local__V1__Work *work, compute_local_visit_fn *fn,
                                  struct place *place, struct atl_error *err)
{
    char *rest = NULL;
    if (work->mount->process == NULL)
        return compute_local_visit(0, 0, fn, place, err);
    pid_t pid = (pid_t)strtol(work->mount->process, &rest, 10);
    return compute_local_visit(pid, strtoull(rest + 1, NULL, 10), fn, place, err);
}

static int open_folder(int base, const char *path, uint64_t resolve)
{
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = resolve};
    return (int)syscall(SYS_openat2, base, path, &how, sizeof how);
}

static bool is_foreign(const struct place *place)
{
    return access(atl_arena_format(place->arena, "%s/config", place->folder), F_OK) == 0;
}

/* --- unmounting --- */

static bool unmount_path(const char *path, struct atl_arena *arena)
{
    const char *name = strrchr(path, '/');
    ATL_CLOSE_AT_EXIT int parent =
        open_folder(AT_FDCWD, atl_arena_strndup(arena, path, (size_t)(name - path)), RESOLVE_NO_SYMLINKS);
    return parent >= 0 &&
           umount2(atl_arena_format(arena, "/proc/self/fd/%d%s", parent, name), UMOUNT_NOFOLLOW) == 0;
}

/* Returns the newest mount at or below the root, or NULL. */
static const char *find_last_mount(const char *root, struct atl_arena *arena)
{
    FILE *mounts = setmntent("/proc/thread-self/mounts", "re");
    const size_t length = strlen(root);
    const char *last = NULL;
    char text[16384];
    struct mntent entry;
    while (mounts != NULL && getmntent_r(mounts, &entry, text, sizeof text) != NULL)
        if (strncmp(entry.mnt_dir, root, length) == 0 && strchr("/", entry.mnt_dir[length]) != NULL)
            last = atl_arena_strdup(arena, entry.mnt_dir);
    if (mounts != NULL)
        (void)endmntent(mounts); /* read-only */
    return last;
}

static enum atl_code detach_all(void *user, struct atl_error *err)
{
    const struct place *place = user;
    ATL_FREE_AT_EXIT char *root = realpath(place->root, NULL);
    if (root == NULL || is_foreign(place))
        return ATL_OK;
    for (const char *path; (path = find_last_mount(root, place->arena)) != NULL;)
        if (!unmount_path(path, place->arena))
            return atl_fail(err, ATL_E_STATE, NULL, "cannot unmount '%s': %s", path, strerror(errno));
    (void)rmdir(root); /* also detaches the copies in other mount namespaces */
    (void)rmdir(place->folder);
    return ATL_OK;
}

static bool has_loop_device(const char *image)
{
    struct stat file;
    DIR *devices = stat(image, &file) == 0 ? opendir("/sys/block") : NULL;
    if (devices == NULL)
        return false;
    bool found = false;
    for (const struct dirent *entry; !found && (entry = readdir(devices)) != NULL;) {
        if (!atl_text_begins(entry->d_name, "loop"))
            continue;
        ATL_FREE_AT_EXIT char *path = atl_format("/dev/%s", entry->d_name);
        ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct loop_info64 info = {0};
        found = fd >= 0 && ioctl(fd, LOOP_GET_STATUS64, &info) == 0 && info.lo_device == file.st_dev &&
                info.lo_inode == file.st_ino;
    }
    (void)closedir(devices); /* read-only */
    return found;
}

/* A bind mount, or a process in another namespace, may still hold an image. */
static enum atl_code wait_for_images(struct compute_ct_task *worker, struct atl_error *err)
{
    if (compute_ct_task_is_running(worker, worker->vmid))
        return ATL_OK;
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(worker->doc.now->config, &worker->arena);
    struct atl_wait wait = atl_task_wait(worker->task, RELEASE_WAIT_S * ATL_SECOND, 20 * ATL_MS);
    for (; slot->name != NULL; slot++) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        enum atl_code code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path,
                                                       *slot->volume, &info, err);
        if (code != ATL_OK && code != ATL_E_ABSENT)
            return code;
        while (code == ATL_OK && has_loop_device(info->path))
            if (!atl_wait_pause(&wait))
                return atl_fail(err, ATL_E_STATE, NULL,
                                "%s is still mounted elsewhere; find its device with 'losetup -j %s'",
                                slot->name, info->path);
    }
    return ATL_OK;
}

static enum atl_code unlock_container(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_ct_mark_mounted(&worker->host, worker->vmid, false, err));
    if (!compute_guest_lock_is(compute_ct_doc_lock(&worker->doc), "mounted"))
        return ATL_OK;
    return compute_ct_write_lock(worker, NULL, err);
}

static enum atl_code unmount_container(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                       struct atl_error *err)
{
    struct place place = place_of(worker);
    if (compute_ct_check_unmounted(&worker->host, worker->vmid, NULL) == ATL_OK)
        return unlock_container(worker, err); /* a reboot of the node leaves only the lock */
    ATL_TRY(visit_caller(work, detach_all, &place, err));
    ATL_TRY(wait_for_images(worker, err));
    return unlock_container(worker, err);
}

/* --- mounting --- */

/* Opens a folder of the container, and creates missing ones with the owner of their parent. */
static int open_target(int root, const char *target, struct atl_arena *arena)
{
    const uint64_t inside = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS;
    int fd = open_folder(root, target, inside);
    const char *slash = strrchr(target, '/');
    if (fd >= 0 || errno != ENOENT || slash == NULL)
        return fd;
    const char *above = slash == target ? "/" : atl_arena_strndup(arena, target, (size_t)(slash - target));
    ATL_CLOSE_AT_EXIT int parent = slash[1] != '\0' ? open_target(root, above, arena) : -1;
    struct stat info;
    if (parent < 0 || fstat(parent, &info) != 0 || mkdirat(parent, slash + 1, 0755) != 0)
        return -1;
    fd = open_folder(root, target, inside);
    if (fd >= 0) /* a running container could swap the folder, but only for one of its own */
        (void)!fchownat(fd, "", info.st_uid, info.st_gid, AT_EMPTY_PATH);
    return fd;
}

static enum atl_code attach_all(void *user, struct atl_error *err)
{
    const struct place *place = user;
    const struct compute_local_trees *trees = place->trees;
    (void)mkdir(MOUNT_BASE, 0755); /* these may exist; the next calls report other failures */
    (void)mkdir(place->folder, 0700);
    (void)mkdir(place->root, 0755);
    if (chmod(place->folder, 0700) != 0 ||
        move_mount(trees->fds[0], "", AT_FDCWD, place->root, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mount rootfs at '%s': %s", place->root, strerror(errno));
    for (size_t i = 1; i < trees->count; i++) {
        ATL_CLOSE_AT_EXIT int target = open_target(trees->fds[0], trees->mounts[i].target, place->arena);
        if (target < 0 ||
            move_mount(trees->fds[i], "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot mount %s at '%s': %s", trees->mounts[i].slot,
                            trees->mounts[i].target, strerror(errno));
    }
    return ATL_OK;
}

static enum atl_code mount_volumes(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                   struct place place, struct atl_error *err)
{
    COMPUTE_LOCAL_TREES_AT_EXIT struct compute_local_trees trees = {0};
    place.trees = &trees;
    ATL_TRY(compute_local_trees_open(worker, &trees, err));
    ATL_TRY(compute_ct_mark_mounted(&worker->host, worker->vmid, true, err));
    return visit_caller(work, attach_all, &place, err);
}

static enum atl_code check_place(void *user, struct atl_error *err)
{
    const struct place *place = user;
    if (is_foreign(place))
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' belongs to a container that Atoll does not manage",
                        place->folder);
    return ATL_OK;
}

/* The lock comes first, so that `pct unmount` can clean up after a killed worker. */
static enum atl_code mount_container(struct compute_ct_task *worker, const Atoll__Local__V1__Work *work,
                                     struct atl_error *err)
{
    struct place place = place_of(worker);
    struct atl_error undo = {0};
    if (worker->doc.now->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "a template cannot be mounted; mount a clone of it");
    ATL_TRY(compute_local_claim_volumes(worker, err));
    ATL_TRY(visit_caller(work, check_place, &place, err));
    ATL_TRY(compute_ct_write_lock(worker, "mounted", err));
    enum atl_code code = mount_volumes(worker, work, place, err);
    if (code == ATL_OK) {
        atl_task_log(worker->task, "mounted CT %" PRIu32 " in '%s'", worker->vmid, place.root);
        return ATL_OK;
    }
    if (unmount_container(worker, work, &undo) != ATL_OK)
        atl_task_warn(worker->task, "cannot undo the mount: %s; run 'pct unmount %" PRIu32 "'", undo.text,
                      worker->vmid);
    return code;
}

enum atl_code compute_local_task_mount(struct atl_task *task, struct atl_error *err)
{
    return compute_local_run_ct(task, mount_container, err);
}

enum atl_code compute_local_task_unmount(struct atl_task *task, struct atl_error *err)
{
    return compute_local_run_ct(task, unmount_container, err);
}
