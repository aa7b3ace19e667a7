/*
 * The snapshots of a transfer by the storage's own streams, the oldest first. The history travels first, as
 * a line for each snapshot: "=NAME" if the target keeps it, "+NAME" if its stream follows. Each stream is the
 * difference from the snapshot before it.
 *
 * Atoll's own snapshots begin with two underscores, which those of users cannot.
 */
#ifndef STORAGE_CORE_HISTORY_H
#define STORAGE_CORE_HISTORY_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

#define STORAGE_MOVE_SNAPSHOT "__move__" /* the state of a volume during its transfer */

constexpr int STORAGE_HISTORY_MAX_BYTES = 1 << 20;

struct storage_history {
    char **names;
    size_t count;
    size_t kept; /* so many names are not sent */
};

bool storage_snapshot_is_hidden(const char *name);
/* Convert between a generation of a replica and its snapshot. The second returns NULL for other snapshots. */
char *storage_snapshot_of_generation(const char *generation, struct atl_arena *arena);
char *storage_generation_of_snapshot(const char *name, struct atl_arena *arena);

/* Returns `count` if the name is missing. */
size_t storage_names_find(char *const *names, size_t count, const char *name);

/*
 * Plans the transfer of the snapshots after `since` (NULL: from the first) up to `last`. It leaves out
 * temporary snapshots, and those whose names have unusual characters. Errors: ATL_E_ABSENT.
 */
enum atl_code storage_history_plan(char *const *snapshots, size_t count, const char *since, const char *last,
                                   struct atl_arena *arena, struct storage_history *ret_history,
                                   struct atl_error *err);
char *storage_history_write(const struct storage_history *history, struct atl_arena *arena);
/* Changes the text. Errors: ATL_E_INVALID, also if it does not begin at `since` or end with `last`. */
enum atl_code storage_history_read(char *text, const char *since, const char *last, struct atl_arena *arena,
                                   struct storage_history *ret_history, struct atl_error *err);
/* True if the target must delete this snapshot before the streams arrive. */
bool storage_history_drops(const struct storage_history *history, const char *name);

#endif
