/* Internal checks shared by config.c and types.c. */
#ifndef STORAGE_CORE_TYPES_H
#define STORAGE_CORE_TYPES_H

#include "core/config.h"

/* Converts a list such as "images,iso" to bits. ret_wrong is the first unknown word, or NULL. */
uint32_t storage_content_bits(const char *list, const char **ret_wrong, struct atl_arena *arena);

/* A relative folder without "." and ".." parts. */
bool storage_folder_ok(const char *folder);

/* An absolute path without "." and ".." parts and control bytes, not "/" alone. */
bool storage_path_ok(const char *path);

/* Fills dirs from "iso=my/images,vztmpl=other". Returns false if an entry is invalid. */
bool storage_dirs_read(const char *text, const char *dirs[STORAGE_CONTENTS], struct atl_arena *arena);

/* Removes repeated and trailing slashes. Returns NULL for NULL, and if storage_path_ok() refuses the result.
 */
const char *storage_path_plain(const char *path, struct atl_arena *arena);

/* Reads is_mountpoint: yes means `path`, no means NULL. Returns false unless it is yes, no or a path. */
bool storage_mountpoint_read(const char *text, const char *path, struct atl_arena *arena,
                             const char **ret_path);

/* Returns why the type cannot work with these settings, or NULL. *ret_key is the setting. */
const char *storage_type_obstacle(const struct atl_storage_type *type,
                                  const Atoll__Storage__V1__Config *config, const char **ret_key);

#endif
