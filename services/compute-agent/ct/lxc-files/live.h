/*
 * The live restore of a container.
 *
 * The sandbox creates all entries, but leaves the files that are references empty. It passes their
 * descriptors to the helper, which marks them with fanotify. The container then starts, and each open of a
 * marked file waits until the helper has filled it. The helper finds a file by its handle, so the container
 * may rename it. Outside the sandbox, the helper parses nothing of the backup: it only copies bytes into
 * these files.
 *
 * The helper sends "ready BYTES" to the worker when the container may start, and "failed" when it must stop.
 * Both hold the fanotify group, because the kernel allows all opens as soon as the group is closed.
 */
#ifndef COMPUTE_CT_LXC_FILES_LIVE_H
#define COMPUTE_CT_LXC_FILES_LIVE_H

#include <fcntl.h>

#include "ct/lxc-files/files.h"

/* outside the sandbox */
constexpr int COMPUTE_CT_LOCK_FD = 4;
constexpr int COMPUTE_CT_FANOTIFY_FD = 5;

struct compute_ct_live_volume {
    int fd;
    dev_t device;
    uint64_t pending_bytes; /* of the empty files, in whole blocks */
    int reserve_fd;         /* a file without a name that holds this space; -1: none */
    uint64_t reserve_bytes;
};

struct compute_ct_deferred {
    struct file_handle *handle;
    struct compute_ct_live_volume *volume;
    bool is_gone; /* the container has deleted it */
    uint64_t payload_offset;
    uint64_t size_bytes;
    uint64_t done_bytes;
};

struct compute_ct_live {
    const Atoll__Lxc__V1__FilesSpec *spec;
    struct atl_arena arena;
    struct compute_ct_live_volume *volumes;
    struct compute_ct_deferred *files; /* in the order of the archive */
    size_t count;
    size_t capacity;
    struct atl_key_table inodes; /* compute_ct_inode_key() -> index */
    uint64_t total_bytes;
};

static inline struct atl_key compute_ct_inode_key(const struct stat *info)
{
    return atl_key_of((const uint64_t[]){info->st_dev, info->st_ino}, 2 * sizeof(uint64_t));
}

/* --- live.c --- */

/* Mounts the volumes, runs `extract` in the sandbox, and fills the files. */
enum atl_code compute_ct_live_restore(const Atoll__Lxc__V1__FilesSpec *spec, compute_ct_sandbox_fn *extract,
                                      void *user, struct atl_error *err);
/* In the sandbox: passes an empty file to the helper. Returns false with errno. */
bool compute_ct_defer_file(const struct atl_pxar_entry *entry, int fd, void *user);

/* --- reserve.c: the container must not take the space that the empty files need. Nothing here can fail. ---
 */

void compute_ct_reserve_add(struct compute_ct_live_volume *volume, uint64_t file_bytes);
void compute_ct_reserve_take(struct compute_ct_live_volume *volume);
/* Frees the space for a piece of a file. */
void compute_ct_reserve_use(struct compute_ct_live_volume *volume, uint64_t piece_bytes);
/* Frees more space after the container has taken some. Returns false if none is left. */
bool compute_ct_reserve_yield(struct compute_ct_live_volume *volume);

/* --- fill.c --- */

/* Fills all files, first those that a process waits for. */
enum atl_code compute_ct_live_fill(struct compute_ct_live *live, struct atl_error *err);
/* Waits up to 100 ms for opens, and fails them. */
void compute_ct_live_deny_opens(void);

#endif
