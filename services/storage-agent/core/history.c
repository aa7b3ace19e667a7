/* The snapshots of a transfer by the storage's own streams, the oldest first. */
#include "core/history.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

#define GENERATION_PREFIX "__replica_"
#define BACKUP_PREFIX     "vzdump_"

constexpr int GENERATION_DIGITS = 16;
constexpr int TIME_DIGITS = 10;
constexpr int NAME_BYTES_MAX = 200;

bool storage_snapshot_is_hidden(const char *name)
{
    return atl_text_begins(name, "__");
}

char *storage_snapshot_of_generation(const char *generation, struct atl_arena *arena)
{
    return generation != NULL ? atl_arena_format(arena, GENERATION_PREFIX "%s__", generation) : NULL;
}

char *storage_generation_of_snapshot(const char *name, struct atl_arena *arena)
{
    const size_t length = strlen(GENERATION_PREFIX);
    if (strncmp(name, GENERATION_PREFIX, length) != 0 ||
        strspn(name + length, "0123456789abcdef") != GENERATION_DIGITS ||
        strcmp(name + length + GENERATION_DIGITS, "__") != 0)
        return NULL;
    return atl_arena_strndup(arena, name + length, GENERATION_DIGITS);
}

size_t storage_names_find(char *const *names, size_t count, const char *name)
{
    size_t at = 0;
    while (at < count && strcmp(names[at], name) != 0)
        at++;
    return at;
}

static bool is_usual(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:+-";
    const size_t length = strspn(name, allowed);
    return length > 0 && length <= NAME_BYTES_MAX && name[length] == '\0' && name[0] != '.' && name[0] != '-';
}

/* The backup of a container may run during a replication, but not during a move. */
static bool is_temporary(const char *name, const char *last)
{
    const size_t length = strlen(BACKUP_PREFIX);
    const bool is_backup =
        strncmp(name, BACKUP_PREFIX, length) == 0 && strspn(name + length, "0123456789") == TIME_DIGITS;
    return strcmp(name, STORAGE_MOVE_SNAPSHOT) == 0 ||
           (is_backup && strcmp(last, STORAGE_MOVE_SNAPSHOT) != 0);
}

enum atl_code storage_history_plan(char *const *snapshots, size_t count, const char *since, const char *last,
                                   struct atl_arena *arena, struct storage_history *ret_history,
                                   struct atl_error *err)
{
    const size_t end = storage_names_find(snapshots, count, last);
    if (end == count || (since != NULL && storage_names_find(snapshots, end, since) == end))
        return atl_fail(err, ATL_E_ABSENT, NULL, "a snapshot of the transfer has been deleted");
    struct storage_history history = {.names = atl_arena_array(arena, char *, end + 1)};
    for (size_t i = 0; i <= end; i++) {
        if (i < end && (!is_usual(snapshots[i]) || is_temporary(snapshots[i], last)))
            continue;
        history.names[history.count++] = snapshots[i];
        if (since != NULL && strcmp(snapshots[i], since) == 0)
            history.kept = history.count;
    }
    *ret_history = history;
    return ATL_OK;
}

char *storage_history_write(const struct storage_history *history, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < history->count; i++)
        atl_buf_printf(&text, "%c%s\n", i < history->kept ? '=' : '+', history->names[i]);
    return atl_arena_strdup(arena, text.length > 0 ? text.data : "");
}

static bool has_ends(const struct storage_history *history, const char *since, const char *last)
{
    if (history->kept == history->count || strcmp(history->names[history->count - 1], last) != 0)
        return false;
    if (since == NULL || history->kept == 0)
        return since == NULL && history->kept == 0;
    return strcmp(history->names[history->kept - 1], since) == 0;
}

enum atl_code storage_history_read(char *text, const char *since, const char *last, struct atl_arena *arena,
                                   struct storage_history *ret_history, struct atl_error *err)
{
    struct storage_history history = {0};
    size_t capacity = 0;
    while (text != NULL && text[0] != '\0') {
        char *line = strsep(&text, "\n");
        const bool is_kept = line[0] == '=' && history.kept == history.count;
        if ((!is_kept && line[0] != '+') || !is_usual(line + 1))
            return atl_fail(err, ATL_E_INVALID, NULL, "received an invalid list of snapshots");
        ATL_APPEND(arena, history.names, history.count, &capacity, line + 1);
        history.kept += is_kept;
    }
    if (!has_ends(&history, since, last))
        return atl_fail(err, ATL_E_INVALID, NULL, "received other snapshots than were announced");
    *ret_history = history;
    return ATL_OK;
}

bool storage_history_drops(const struct storage_history *history, const char *name)
{
    return is_usual(name) && storage_names_find(history->names, history->kept, name) == history->kept;
}
