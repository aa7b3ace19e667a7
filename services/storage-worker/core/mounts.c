/* Reads the mount table. */
#include "core/mounts.h"

#include <string.h>

#include "pure/formats/mount_table.h"

const char *worker_mounts_find(const char *table, const char *path, struct atl_arena *arena)
{
    const char *found = NULL;
    for (char *rest = atl_arena_strdup(arena, table); rest != NULL;) {
        char *line = strsep(&rest, "\n");
        (void)strsep(&line, " "); /* the source */
        const char *target = atl_mount_table_unescape(strsep(&line, " "));
        if (line != NULL && strcmp(target, path) == 0)
            found = strsep(&line, " ");
    }
    return found;
}
