/*
 * The unpacked templates of a btrfs storage: read-only subvolumes in images/.templates, named by their keys.
 * They are only a cache, so each failure just means that the next container unpacks its template again.
 */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "drivers/btrfs.h"
#include "io/fs.h"
#include "io/loop.h"
#include "pure/storage/storage_types.h"

#define TEMPLATES ".templates"

constexpr int FREE_PERCENT_MIN = 10;

/* Other users must not reach the set-id programs in it, nor have made it. */
static int open_templates(const struct worker_call *call, bool creates)
{
    struct stat st;
    const char *path = atl_arena_format(call->arena, "%s/images/" TEMPLATES, call->settings->path);
    if (creates)
        (void)mkdir(path, 0700); /* it may exist */
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == 0 && (st.st_mode & 077) == 0 ? ATL_STEAL_FD(fd)
                                                                                       : -1;
}

int worker_btrfs_open_template(const struct worker_call *call)
{
    struct worker_btrfs_info info = {0};
    ATL_CLOSE_AT_EXIT int templates = open_templates(call, false);
    ATL_CLOSE_AT_EXIT int fd = worker_btrfs_open(templates, call->in->template_key);
    if (fd < 0 || !worker_btrfs_describe(fd, &info))
        return -1;
    /* Near the quota, only the unpacking can tell whether the files fit. */
    return call->in->size_bytes == 0 || info.used_bytes < call->in->size_bytes / 4 * 3 ? ATL_STEAL_FD(fd)
                                                                                       : -1;
}

void worker_btrfs_keep_template(const struct worker_call *call, int subvolume)
{
    ATL_CLOSE_AT_EXIT int templates = open_templates(call, true);
    if (templates >= 0 && worker_btrfs_snapshot(subvolume, templates, call->in->template_key, true))
        worker_btrfs_prune_templates(call);
}

void worker_btrfs_prune_templates(const struct worker_call *call)
{
    struct statfs fs;
    ATL_CLOSE_AT_EXIT int templates = open_templates(call, false);
    if (templates < 0 || fstatfs(templates, &fs) != 0)
        return;
    char **names = worker_btrfs_list(call, templates, NULL);
    size_t count = 0;
    while (names[count] != NULL)
        count++;
    const size_t kept = fs.f_bavail < fs.f_blocks / 100 * FREE_PERCENT_MIN ? 0 : ATL_KEPT_TEMPLATES_MAX;
    for (size_t i = 0; i < count; i++) {
        struct worker_btrfs_info info = {0};
        ATL_CLOSE_AT_EXIT int fd = worker_btrfs_open(templates, names[i]);
        if (count - i <= kept && worker_btrfs_describe(fd, &info) &&
            atl_clock_wall_seconds() - info.ctime < ATL_KEPT_TEMPLATE_LIFE_S)
            return;
        (void)worker_btrfs_delete(templates, names[i]); /* the next status tries again */
    }
}
