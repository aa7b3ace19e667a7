/* Removes the logs of failed backups; see failed_logs.h. */
#include "backup/failed_logs.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/archive_name.h"

struct stems {
    char **items;
    size_t count;
    size_t capacity;
};

static void add_stem(struct stems *stems, const char *file, size_t length, struct atl_arena *arena)
{
    ATL_PUSH(arena, stems, atl_arena_strndup(arena, file, length));
}

static bool has_stem(const struct stems *stems, const char *stem)
{
    return ATL_TEXTS_HAVE(stems->items, stems->count, stem);
}

/* Standard names of one guest have stems of equal length, which sort by their time. */
static bool is_older(const char *file, const char *archive, const struct atl_archive_name *removed)
{
    struct atl_archive_name name;
    return atl_archive_name_parse(file, &name) && name.standard && name.vmid == removed->vmid &&
           strcmp(name.kind, removed->kind) == 0 && strncmp(file, archive, removed->stem_length) < 0;
}

void atl_backup_remove_failed_logs(int folder_fd, const char *archive)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct stems archives = {0}, logs = {0};
    struct atl_archive_name removed;
    if (!atl_archive_name_parse(archive, &removed) || !removed.standard)
        return;
    struct dirent **entries = NULL;
    const int count = scandirat(folder_fd, ".", &entries, NULL, NULL);
    const size_t length = removed.stem_length;
    for (int i = 0; i < count; i++) {
        ATL_FREE_AT_EXIT struct dirent *entry = entries[i];
        const char *file = entry->d_name;
        if (is_older(file, archive, &removed))
            add_stem(&archives, file, length, &arena);
        else if (strlen(file) > length && strcmp(file + length, ".log") == 0 &&
                 is_older(atl_arena_format(&arena, "%.*s.%s", (int)length, file, removed.format), archive,
                          &removed))
            add_stem(&logs, file, length, &arena);
    }
    free(entries);
    for (size_t i = 0; i < logs.count; i++)
        if (!has_stem(&archives, logs.items[i])) /* a failure only leaves the log for the next time */
            (void)unlinkat(folder_fd, atl_arena_format(&arena, "%s.log", logs.items[i]), 0);
}
