/* Reads the mount table. */
#include "core/mounts.h"

#include <string.h>

/* The kernel escapes only bytes that the path of a storage cannot have. */
const char *worker_mounts_find(const char *table, const char *path, struct atl_arena *arena)
{
    const char *found = NULL;
    for (char *rest = atl_arena_strdup(arena, table); rest != NULL;) {
        char *line = strsep(&rest, "\n");
        (void)strsep(&line, " "); /* the source */
        const char *target = strsep(&line, " ");
        if (line != NULL && strcmp(target, path) == 0)
            found = strsep(&line, " ");
    }
    return found;
}
