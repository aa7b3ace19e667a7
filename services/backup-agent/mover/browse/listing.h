/* Paths of requests, the listings of the restore VM, and the rows of a reply. No I/O. */
#ifndef BACKUP_MOVER_BROWSE_LISTING_H
#define BACKUP_MOVER_BROWSE_LISTING_H

#include "atoll/backup/v1/file_restore.pb-c.h"
#include "backup/format/pxar.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"

/* Turns the parameter `filepath` into the form of atl_pxar_entry.path. Errors: INVALID. */
enum atl_code backup_browse_path_decode(const char *filepath, struct atl_arena *arena, const char **ret_path,
                                        struct atl_error *err);
/* Returns the part of `path` below `folder`: "" for the folder itself, NULL for a path outside it. */
const char *backup_browse_path_below(const char *path, const char *folder);
char *backup_browse_base64(const char *text, struct atl_arena *arena);
/* Replaces control characters and bytes that are not UTF-8 with '?'. */
char *backup_browse_readable(const char *name, struct atl_arena *arena);

struct backup_browse_listing {
    struct atl_arena *arena;
    const char *folder; /* the path of the request */
    Atoll__Backup__V1__FileListReply *reply;
    size_t capacity;
    size_t size_bytes;
};

/* With `entry` NULL, adds a row of the type "v". Errors: LIMIT the reply would be too large. */
enum atl_code backup_browse_listing_add(struct backup_browse_listing *listing, const char *name,
                                        const struct atl_pxar_entry *entry, struct atl_error *err);
/* Adds the records "MODE SIZE MTIME ./NAME/\n" of the restore VM. Errors: INVALID, LIMIT. */
enum atl_code backup_browse_listing_parse(struct backup_browse_listing *listing, const char *text,
                                          bool is_virtual, struct atl_error *err);
/* Puts folders first, and sorts by name. */
void backup_browse_listing_sort(struct backup_browse_listing *listing);

#endif
