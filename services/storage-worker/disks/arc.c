/* The limit for the cache of ZFS, now and at the next boot. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "disks/disks.h"
#include "io/fs.h"

#define PARAMETERS "/sys/module/zfs/parameters"
#define OPTIONS    "/etc/modprobe.d/zz-atoll-zfs.conf" /* modprobe reads it last */

constexpr int STATISTICS_MAX_BYTES = 32 << 10;

/* A line has a name, a type and a value. */
static uint64_t statistic(const char *text, const char *start)
{
    const char *line = strstr(text, start);
    char *rest = NULL;
    return line != NULL && strtoull(line + strlen(start), &rest, 10) != 0 ? strtoull(rest, NULL, 10) : 0;
}

static enum atl_code read_statistics(struct worker_disks *disks, const char **ret_text, struct atl_error *err)
{
    char *text = atl_arena_alloc(disks->arena, STATISTICS_MAX_BYTES);
    *ret_text = text;
    if (atl_fs_read_text("/proc/spl/kstat/zfs/arcstats", text, STATISTICS_MAX_BYTES, NULL, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_ABSENT, NULL, "ZFS is not loaded on this node");
    return ATL_OK;
}

enum atl_code worker_disks_arc(struct worker_disks *disks, struct atl_error *err)
{
    const char *text = NULL;
    const enum atl_code code = read_statistics(disks, &text, err);
    Atoll__Disk__V1__Arc *arc = disks->report->arc = pb_disk_arc_new(disks->arena);
    pb_disk_arc_set_size(arc, statistic(text, "\nsize "));
    pb_disk_arc_set_limit(arc, statistic(text, "\nc_max "));
    pb_disk_arc_set_max(
        arc, strtoull(worker_read_attribute(disks->call, PARAMETERS, "zfs_arc_max"), NULL, 10) >> 20);
    return code;
}

static enum atl_code set_parameter(struct worker_disks *disks, const char *path, uint64_t bytes,
                                   struct atl_error *err)
{
    const char *text = atl_arena_format(disks->arena, "%" PRIu64 "\n", bytes);
    return atl_fs_write(path, text, strlen(text), NULL, err);
}

/* ZFS ignores a limit that is not between its lower limit and the size of the memory. */
static enum atl_code set_limit(struct worker_disks *disks, uint64_t bytes, struct atl_error *err)
{
    const char *text = NULL;
    ATL_TRY(read_statistics(disks, &text, err));
    if (bytes >= statistic(text, "\nmemory_all_bytes "))
        return atl_fail(err, ATL_E_INVALID, NULL, "max: the node does not have so much memory");
    if (bytes == 0 && unlink(OPTIONS) != 0 && errno != ENOENT)
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove " OPTIONS ": %s", strerror(errno));
    if (bytes == 0)
        return set_parameter(disks, PARAMETERS "/zfs_arc_max", 0, err);
    const uint64_t now = statistic(text, "\nc_min ");
    const uint64_t least = now < bytes ? now : bytes / 2;
    const char *options = atl_arena_format(
        disks->arena, "options zfs zfs_arc_min=%" PRIu64 " zfs_arc_max=%" PRIu64 "\n", least, bytes);
    ATL_TRY(set_parameter(disks, PARAMETERS "/zfs_arc_min", least, err));
    ATL_TRY(set_parameter(disks, PARAMETERS "/zfs_arc_max", bytes, err));
    const struct atl_fs_replace_options durable = {.mode = 0644, .sync = true, .sync_folder = true};
    return atl_fs_replace(OPTIONS, options, strlen(options), &durable, err);
}

enum atl_code worker_disks_set_arc(struct worker_disks *disks, struct atl_error *err)
{
    return set_limit(disks, disks->job->arc_bytes, err);
}

void worker_disks_limit_arc(struct worker_disks *disks)
{
    const uint64_t most = UINT64_C(16) << 30;
    const uint64_t least = UINT64_C(128) << 20;
    const char *text = NULL;
    struct atl_error error;
    if (strtoull(worker_read_attribute(disks->call, PARAMETERS, "zfs_arc_max"), NULL, 10) != 0 ||
        read_statistics(disks, &text, NULL) != ATL_OK)
        return;

    const uint64_t tenth = statistic(text, "\nmemory_all_bytes ") / 10;
    const uint64_t bytes = tenth < most ? tenth : most;
    if (set_limit(disks, bytes > least ? bytes : least, &error) != ATL_OK)
        disks->report->warning =
            atl_arena_format(disks->arena, "cannot limit the cache of ZFS: %s", error.text);
}
