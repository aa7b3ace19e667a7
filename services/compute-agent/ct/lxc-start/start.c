/* Steps around a start: remove stale cgroups, write the run file. */
#include "ct/lxc-start/start.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"
#include "io/wait.h"

static void remove_tree(const char *path, unsigned int depth, struct atl_wait *wait)
{
    DIR *folder = depth < 8 ? opendir(path) : NULL;
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        if (entry->d_type != DT_DIR || entry->d_name[0] == '.')
            continue;
        ATL_FREE_AT_EXIT char *below = atl_format("%s/%s", path, entry->d_name);
        remove_tree(below, depth + 1, wait);
    }
    (void)closedir(folder); /* read-only */
    while (rmdir(path) != 0 && errno == EBUSY && atl_wait_pause(wait)) {
    }
}

void compute_ct_cgroup_remove(const char *name)
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (mounts == NULL)
        return;
    char text[4096];
    struct mntent entry;
    struct atl_wait wait =
        atl_wait_begin(3 * ATL_SECOND, 20 * ATL_MS); /* a health check may still be ending */
    while (getmntent_r(mounts, &entry, text, sizeof text) != NULL) {
        if (strcmp(entry.mnt_type, "cgroup") != 0 && strcmp(entry.mnt_type, "cgroup2") != 0)
            continue;
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", entry.mnt_dir, name);
        remove_tree(path, 0, &wait);
    }
    (void)endmntent(mounts); /* read-only */
}

/* Fields 4 (parent) and 22 (start time) of /proc/PID/stat. */
static bool read_process_stat(pid_t pid, pid_t *ret_parent, unsigned long long *ret_start)
{
    char path[64];
    char text[1024];
    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    if (atl_fs_read_text(path, text, sizeof text, &(const struct atl_fs_read_options){.truncate = true},
                         NULL) != ATL_OK)
        return false;
    const char *at = strrchr(text, ')'); /* the name may hold anything, even ')' */
    int parent = 0;
    return at != NULL &&
           sscanf(at + 1, " %*c %d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d %llu",
                  &parent, ret_start) == 2 &&
           (*ret_parent = parent) > 0;
}

enum atl_code compute_ct_run_file(const char *path, pid_t init, pid_t *ret_monitor, struct atl_error *err)
{
    pid_t monitor = 0;
    pid_t above = 0;
    unsigned long long init_start = 0;
    unsigned long long monitor_start = 0;
    if (!read_process_stat(init, &monitor, &init_start) ||
        !read_process_stat(monitor, &above, &monitor_start))
        return atl_fail(err, ATL_E_STATE, NULL, "the container exited right after its start");
    ATL_FREE_AT_EXIT char *text =
        atl_format("init %d %llu\nmonitor %d %llu\n", (int)init, init_start, (int)monitor, monitor_start);
    const struct atl_fs_replace_options options = {.mode = 0666};
    ATL_TRY(atl_fs_replace(path, text, strlen(text), &options, err));
    *ret_monitor = monitor;
    (void)fputs(text, stdout); /* informational; programs read the file */
    return ATL_OK;
}
