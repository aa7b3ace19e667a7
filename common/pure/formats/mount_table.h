/* The paths in /proc/PID/mounts and /proc/PID/mountinfo. */
#ifndef ATL_PURE_MOUNT_TABLE_H
#define ATL_PURE_MOUNT_TABLE_H

#include <string.h>

/* Decodes the kernel's escapes, such as \040 for a space, in place. Returns the path, which may be NULL. */
static inline char *atl_mount_table_unescape(char *path)
{
    for (char *at = path; at != NULL && (at = strchr(at, '\\')) != NULL; at++) {
        if (strspn(at + 1, "01234567") < 3)
            continue;
        *at = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
        memmove(at + 1, at + 4, strlen(at + 4) + 1);
    }
    return path;
}

#endif
