/*
 * Reads the files below a folder as the entries of an archive: owners, modes, times, links and extended
 * attributes. The files may be hostile and may change meanwhile: no link is followed. All functions block.
 */
#ifndef ATL_BACKUP_WALK_H
#define ATL_BACKUP_WALK_H

#include <sys/stat.h>

#include "backup/format/pxar.h"

struct atl_walk_item {
    const char *path; /* as in an entry */
    /* The walker reads through the descriptor, which needs /proc. If it is -1, the walker uses the name in
     * the working folder. */
    int fd;
    const char *name;
    struct stat info;
    uint64_t volume; /* hard links join only items with the same number */
};

/* Converts errno to ATL_E_IO "cannot read '/PATH': ...". */
enum atl_code atl_walk_fail(const char *path, struct atl_error *err);

/* --- folders --- */

/* Each of the two stops at the first error of fn, and returns it. A removed folder is empty. */
typedef enum atl_code atl_walk_name_fn(const char *name, void *user, struct atl_error *err);
enum atl_code atl_walk_names(int folder_fd, const char *path, atl_walk_name_fn *fn, void *user,
                             struct atl_error *err);
/* The items have descriptors, which fn borrows. To enter a folder, fn calls this function again. */
typedef enum atl_code atl_walk_item_fn(const struct atl_walk_item *item, void *user, struct atl_error *err);
enum atl_code atl_walk_items(const struct atl_walk_item *folder, atl_walk_item_fn *fn, void *user,
                             struct atl_error *err);
/* For an item with a descriptor, below a folder on `device`. A btrfs subvolume is not a mount, although it
 * has its own device. */
bool atl_walk_is_mount(const struct atl_walk_item *item, dev_t device);
/* Opens a regular file that has a descriptor for reading, and keeps its access time. Returns -1 with errno.
 */
int atl_walk_open(const struct atl_walk_item *item);

/* --- entries --- */

struct atl_walker;
#define ATL_WALKER_AT_EXIT ATL_CLEANUP(atl_walker_free)
/* for_backup: only regular files become hard links, and the host's SELinux labels are left out. */
struct atl_walker *atl_walker_new(bool for_backup);
void atl_walker_free(struct atl_walker **walker);

/* Converts item->info, and makes no system call. A later name of the same file becomes a hard link. */
struct atl_pxar_entry atl_walker_describe(struct atl_walker *walker, const struct atl_walk_item *item);
/* Adds the text of a symbolic link and the extended attributes. They are valid until the next call. */
enum atl_code atl_walker_complete(struct atl_walker *walker, const struct atl_walk_item *item,
                                  struct atl_pxar_entry *entry, struct atl_error *err);

#endif
