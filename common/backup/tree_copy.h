/* Copies a file or a folder through a tar archive, as `cp -r` would. All functions block. */
#ifndef ATL_BACKUP_TREE_COPY_H
#define ATL_BACKUP_TREE_COPY_H

#include "backup/tar_reader.h"

/*
 * Writes the archive to fd. Its first entry has the last name of the path; for "FOLDER/.", the folder's
 * content is at the top. It follows no link below the path, and leaves devices and sockets out.
 * Errors: ATL_E_IO; ATL_E_INVALID a folder without `is_recursive`.
 */
enum atl_code atl_tree_pack(const char *path, bool is_recursive, int fd, struct atl_error *err);

struct atl_tree_target {
    const char *path; /* an existing folder that gets the copy, or the copy's new name */
    bool is_recursive;
    bool has_owner; /* otherwise the files belong to the caller */
    uint32_t uid;
    uint32_t gid;
};

/*
 * Extracts such an archive, which may be hostile. It creates no devices and no set-id bits. `name` is the
 * name that the top entry must have: "" for the content of a folder, or NULL for any.
 * Errors: ATL_E_IO; ATL_E_INVALID.
 */
enum atl_code atl_tree_unpack(struct atl_tar_reader *reader, const struct atl_tree_target *target,
                              const char *name, struct atl_error *err);

/* Returns the name of the top entry for a path, in the arena. */
const char *atl_tree_top_name(const char *path, struct atl_arena *arena);

#endif
