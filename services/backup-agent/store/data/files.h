/* Folders, locks and errors for the code that works in a store. Paths are relative to `fd`. */
#ifndef BACKUP_STORE_FILES_H
#define BACKUP_STORE_FILES_H

#include "io/fs.h"
#include "pure/access/acl.h"

constexpr int BACKUP_FOLDER_MODE = 0750;
constexpr int BACKUP_FILE_MODE = 0640;

/* Converts errno: ABSENT for ENOENT, else IO. The text is "cannot VERB 'PATH': CAUSE". */
enum atl_code backup_fail_errno(struct atl_error *err, const char *verb, const char *path);

/* Returns the sorted names in a folder, without "." and "..". A missing folder is empty. */
enum atl_code backup_folder_list(int fd, const char *path, struct atl_arena *arena,
                                 struct atl_list *ret_names, struct atl_error *err);
/* Creates a folder and its parents, durably. */
enum atl_code backup_folder_make(int fd, const char *path, struct atl_error *err);
enum atl_code backup_path_sync(int fd, const char *path, struct atl_error *err);
/* Removes a folder and the files in it, as far as it can. */
void backup_folder_remove(int fd, const char *path);
bool backup_path_exists(int fd, const char *path);
/* Replaces the content of `bytes`. Errors: ABSENT, LIMIT, IO. */
enum atl_code backup_file_read(int fd, const char *path, size_t max_bytes, struct atl_buf *bytes,
                               struct atl_error *err);
/* Replaces a file atomically and durably. The caller excludes other writers. */
enum atl_code backup_file_replace(int fd, const char *folder, const char *name, const struct atl_buf *bytes,
                                  struct atl_error *err);

struct backup_lock {
    bool exclusive;
    int wait_ms; /* -1: no limit */
};
/* Opens and locks a file or folder; closing ret_fd unlocks it. Errors: CONFLICT; ABSENT; IO. */
enum atl_code backup_path_lock(int fd, const char *path, struct backup_lock lock, int *ret_fd,
                               struct atl_error *err);

#endif
