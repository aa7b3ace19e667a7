/* The files of a copy of /etc/pve. */
#ifndef IMPORTER_CORE_PVE_SOURCE_H
#define IMPORTER_CORE_PVE_SOURCE_H

#include "core/import/files.h"
#include "pure/access/acl.h"
#include "pure/base/error.h"
#include "pure/base/map.h"

constexpr int IMPORTER_SOURCE_FILES_MAX = 200000;

struct importer_source_file {
    const char *path;
    const char *bytes; /* with a NUL after them; NULL: a link or a special file */
    size_t size;
    bool is_taken; /* a part of the plan has handled it */
};

/* Initialize it with {.arena = arena}. */
struct importer_source {
    struct atl_arena *arena;
    struct atl_map files;       /* by path */
    struct atl_list pool_rules; /* of a running cluster: "PATH SUBJECT ROLE"; an import only compares them */
    size_t bytes;
    size_t outside_count; /* files of the archive that are not in the copy of /etc/pve */
    bool may_be_stale;    /* it is a database without its log */
};

/* Skips "/" and "./" at the start. */
const char *importer_source_plain_path(const char *path);
/* Copies a file, and replaces one of the same path. Errors: ATL_E_LIMIT. */
enum atl_code importer_source_add(struct importer_source *source, const char *path, const void *bytes,
                                  size_t size, struct atl_error *err);

/*
 * Finds the copy of /etc/pve among the files, makes the paths relative to it and sorts them.
 * Errors: ATL_E_ABSENT there is none, and nothing has changed; ATL_E_INVALID there are several.
 */
enum atl_code importer_source_find_top(struct importer_source *source, struct atl_error *err);

/*
 * Moves the files of guests that the source has only outside nodes/ to this node, and returns their new
 * paths. A copy that follows links has each guest twice; such a second file stays.
 */
struct atl_list importer_source_give_guests(struct importer_source *source, const char *node);

#endif
