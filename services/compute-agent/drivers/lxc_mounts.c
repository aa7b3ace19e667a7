/* The file systems of running containers. The kernel's table of mounts tells their devices without a call to
 * them. */
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/quota.h"
#include "pure/formats/mount_table.h"

constexpr int TABLE_MAX_BYTES = 16 << 20;

/* A line begins with "ID PARENT MAJOR:MINOR ROOT PLACE". A later mount covers an earlier one. */
dev_t compute_ct_mount_device(pid_t pid, const char *place)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/mountinfo", (int)pid);
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    dev_t device = 0;
    if (atl_fs_read(path, TABLE_MAX_BYTES, NULL, &table, NULL) != ATL_OK)
        return 0;
    for (char *rest = table.data, *line; (line = strsep(&rest, "\n")) != NULL;) {
        char *fields[5];
        for (size_t i = 0; i < ATL_COUNT(fields); i++)
            fields[i] = strsep(&line, " ");
        if (fields[4] == NULL || strcmp(atl_mount_table_unescape(fields[4]), place) != 0)
            continue;
        char *colon = NULL;
        const unsigned int high = (unsigned int)strtoul(fields[2], &colon, 10);
        device = *colon == ':' ? makedev(high, (unsigned int)strtoul(colon + 1, NULL, 10)) : 0;
    }
    return device;
}

bool compute_ct_space_wait(const struct compute_ct_run *run, struct compute_ct_space *ret_space)
{
    ATL_FREE_AT_EXIT char *root = atl_format("/proc/%d/root", run->init);
    struct statvfs disk;
    if (!atl_quota_statvfs(root, &disk))
        return false;
    *ret_space =
        (struct compute_ct_space){.used_bytes = (uint64_t)(disk.f_blocks - disk.f_bfree) * disk.f_frsize,
                                  .total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize};
    return true;
}
