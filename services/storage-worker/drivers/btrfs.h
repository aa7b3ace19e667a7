/* The subvolumes of btrfs, through its ioctls. Each is an entry of an open folder. Failures set errno. */
#ifndef WORKER_DRIVERS_BTRFS_H
#define WORKER_DRIVERS_BTRFS_H

#include "drivers/driver.h"

struct worker_btrfs_info {
    uint64_t id; /* grows with each new subvolume */
    int64_t ctime;
    uint64_t quota_bytes; /* 0: none */
    uint64_t used_bytes;  /* 0 without quotas */
};

/* Returns -1 unless the entry is a subvolume. */
int worker_btrfs_open(int folder, const char *name);
bool worker_btrfs_describe(int subvolume, struct worker_btrfs_info *ret_info);
/* Returns the id of the oldest subvolume in it that may hold files, or 0. */
uint64_t worker_btrfs_find_child(int subvolume);

bool worker_btrfs_create(int folder, const char *name);
bool worker_btrfs_snapshot(int source, int folder, const char *name, bool is_read_only);
/* Succeeds if the entry is missing. Also removes the subvolumes that a container has created in it. */
bool worker_btrfs_delete(int folder, const char *name);
bool worker_btrfs_protect(int subvolume);
/* Renames without replacing. A read-only subvolume can change its folder too. */
bool worker_btrfs_move(int from_folder, const char *from, int to_folder, const char *to);
/* Does nothing without quotas, or for 0. */
bool worker_btrfs_limit(int subvolume, uint64_t bytes);
/* Waits until all changes are on the disk. */
bool worker_btrfs_commit(int fd);

/* Returns the snapshots of a volume, or with NULL all subvolumes: the oldest first and NULL-terminated. */
char **worker_btrfs_list(const struct worker_call *call, int folder, const char *volume);

/* btrfs_templates.c. Opens the files of the request's template_key. Returns -1 if they are missing or too
 * large. */
int worker_btrfs_open_template(const struct worker_call *call);
void worker_btrfs_keep_template(const struct worker_call *call, int subvolume);
/* Removes the old templates, and all of them if the storage is nearly full. */
void worker_btrfs_prune_templates(const struct worker_call *call);

#endif
