/*
 * A storage of the type dir keeps images with unpacked templates, and a new container gets a copy of one.
 *
 * A user can attach a new volume to another container, so the files for the cache must not pass through it.
 * The first container's task unpacks into a staging image beside the volume. Functions block, except the
 * first and dir_staging_path().
 */
#ifndef STORAGE_DRIVERS_DIR_TEMPLATES_H
#define STORAGE_DRIVERS_DIR_TEMPLATES_H

#include "drivers/driver.h"

bool dir_keeps_templates(const struct storage_definition *storage);
/* Returns -1 if the storage lacks this image, or the room for a copy beside it. Removes a damaged image. */
int dir_open_template(const struct storage_definition *storage, const char *key, uint64_t size_bytes);

/* Makes the staging image of a volume, with an empty file system. */
enum atl_code dir_stage_template(const struct storage_definition *storage,
                                 const struct storage_volume *volume, uint64_t size_bytes,
                                 const struct storage_fs_options *fs, struct atl_error *err);
const char *dir_staging_path(const struct storage_definition *storage, const struct storage_volume *volume,
                             struct atl_arena *arena);
/* Replaces the volume by its staging image. With a key, it keeps a copy of the image. */
enum atl_code dir_publish_template(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const char *key,
                                   struct atl_error *err);

/* These two accept a storage of any type. This one removes old images, and all if space is short. */
void dir_prune_templates(const struct storage_definition *storage);
/* Removes all images, and returns their bytes. */
uint64_t dir_drop_templates(const struct storage_definition *storage);

#endif
