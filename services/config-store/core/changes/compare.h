/* Turns the files that a commit has changed into entries of the record. Pure. */
#ifndef CONFIG_CORE_CHANGES_COMPARE_H
#define CONFIG_CORE_CHANGES_COMPARE_H

#include "core/changes/entry.h"
#include "core/tree/author.h"

enum config_side { CONFIG_BEFORE, CONFIG_AFTER, CONFIG_SIDES };

struct config_changed_file {
    const char *path;
    struct config_version {
        const char *bytes; /* NULL: the file does not exist */
        size_t size;
    } at[CONFIG_SIDES];
};

struct config_commit {
    struct atl_revision revision;
    struct config_author author;
    const struct config_changed_file *files; /* each path once, in any order */
    size_t count;
};

struct config_entries {
    Atoll__Changes__V1__Stored **items;
    size_t count;
    size_t capacity;
};

/* Returns whether config_changes_compare() wants to see this change. */
bool config_changes_wants(const char *path, bool is_deleted);

/* Returns one entry for each object and part that differs, in the order of their ids, without secrets. */
struct config_entries config_changes_compare(const struct config_commit *commit, struct atl_arena *arena);

#endif
