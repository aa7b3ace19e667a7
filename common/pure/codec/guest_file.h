/*
 * Reads single lines of a guest's file, and its volumes. Unlike the codec, it checks no value, so a line with
 * a faulty option still counts. Other code does not search the bytes of such a file, because users spell its
 * lines in many ways.
 */
#ifndef ATL_PURE_GUEST_FILE_H
#define ATL_PURE_GUEST_FILE_H

#include "pure/base/arena.h"
#include "pure/codec/contract.h"

struct atl_guest_line {
    const char
        *section; /* "" for the present settings; else as in its header, but "PENDING" for pending changes */
    const char *key; /* in small letters */
    const char *value;
};

struct atl_guest_file {
    struct atl_guest_line *items; /* without comments; a header is a line whose key is "" */
    size_t count;
    size_t capacity;
};

/* A file that is not text has no lines. */
struct atl_guest_file atl_guest_file_read(const void *bytes, size_t size, struct atl_arena *arena);

/* Returns the value of a setting in a section, or NULL. */
const char *atl_guest_file_value(const void *bytes, size_t size, const char *section, const char *key,
                                 struct atl_arena *arena);

/* Returns whether the file has this text anywhere. Use it only to skip files before you read their lines. */
bool atl_guest_file_may_name(const void *bytes, size_t size, const char *text);

/* Returns whether a section of that name is a snapshot. */
bool atl_guest_section_is_snapshot(const char *section);

struct atl_guest_volume {
    const char *section;
    const char *key;
    enum atl_volume_role role;
    const char *volume;  /* a volume id, a path of the host, STORAGE:SIZE, "none" or "" */
    const char *size;    /* as written, or NULL */
    const char *options; /* all except size and format, each with a comma in front */
    bool is_cdrom;
    bool is_read_only;
    bool is_shared;
    bool skips_backup;
    bool skips_replication;
};

struct atl_guest_volumes {
    struct atl_guest_volume *items;
    size_t count;
    size_t capacity;
};

/* Lists the volumes of all sections, in the order of the file. The contract says which settings name a
 * volume. */
struct atl_guest_volumes atl_guest_volumes_read(const void *bytes, size_t size, struct atl_arena *arena);

/* Reads the value of one line. Its role is ATL_VOLUME_NONE if the setting names no volume. */
struct atl_guest_volume atl_guest_volume_of(const struct atl_guest_line *line, struct atl_arena *arena);

enum atl_volume_role atl_volume_role_of(const char *key);

/* Returns whether the guest needs the volume to run. */
static inline bool atl_volume_is_attached(enum atl_volume_role role)
{
    return role != ATL_VOLUME_NONE && role != ATL_VOLUME_UNUSED && role != ATL_VOLUME_MEMORY;
}

#endif
