/* The habits of programs that write files, and the limits of files. Pure. */
#ifndef FS_CORE_NAMES_H
#define FS_CORE_NAMES_H

#include "pure/guest/mount_paths.h"

/* Returns whether the name is that of the temporary file of `sed -i`. */
bool fs_path_is_draft(const char *path);
/*
 * Returns whether only root may read a file: by its path, or because it holds a guest's settings with a
 * secret. `bytes` may be NULL.
 */
bool fs_file_is_secret(const char *path, const char *bytes, size_t size);
/* Returns the size limit of config-store, so that write() can fail instead of close(). */
size_t fs_path_bytes_max(const char *path);

/* Return whether the program removes the file only to create it again. */
bool fs_unlink_is_replacement(const char *program);
bool fs_rename_is_replacement(const char *program, const char *from, const char *to);

/* Returns whether the bytes from `from` to `to` are not UTF-8 text. A character may be cut at either end. */
bool fs_has_other_encoding(const char *bytes, size_t from, size_t to);

#endif
