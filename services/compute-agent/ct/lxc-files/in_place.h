/*
 * The restore of a container into the volumes that it has.
 *
 * The helper moves all entries of each volume into a folder, the stash. The sandbox then extracts the archive
 * without contents, as into a new volume, but takes a regular file from the stash if that has one with the
 * same path. It removes the stash, and corrects the contents by the digests of the backup
 * (backup/file_stream.h). So it relies on no size or time, and accepts the remains of an interrupted restore.
 */
#ifndef COMPUTE_CT_LXC_FILES_IN_PLACE_H
#define COMPUTE_CT_LXC_FILES_IN_PLACE_H

#include "ct/lxc-files/files.h"

/* --- stash.c --- */

/* Outside the sandbox, while the volumes are mounted side by side. Follows no link. */
enum atl_code compute_ct_stash_fill(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err);
/* See atl_extract_options.reuse_file. taken: the files with several names that have been reused. */
int compute_ct_stash_take(const Atoll__Lxc__V1__FilesSpec *spec, const char *path, int parent_fd,
                          struct atl_key_table *taken);
enum atl_code compute_ct_stash_remove(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err);

/* --- compare.c --- */

/* The files with unchecked contents, in the order of the payload stream. All zero is an empty list. */
struct compute_ct_unchecked {
    struct atl_arena arena;
    struct compute_ct_unchecked_file *files;
    size_t count;
    size_t capacity;
};
/* Returns false with errno. */
bool compute_ct_unchecked_add(struct compute_ct_unchecked *list, const struct atl_pxar_entry *entry, int fd);
/* Gives the files the contents of the backup, and keeps their attributes. */
enum atl_code compute_ct_unchecked_correct(const struct compute_ct_unchecked *list,
                                           struct compute_ct_meter *meter, struct atl_error *err);

#endif
