/*
 * Shared code of the two helper programs: reading their specification, mounting volumes in a private mount
 * namespace, and working inside the container's root with the container's ids.
 */
#ifndef COMPUTE_CT_HELPER_HELPER_H
#define COMPUTE_CT_HELPER_HELPER_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int COMPUTE_CT_SPEC_BYTES_MAX = 4 << 20;

/* Reads a regular file of at most `limit` bytes. The caller frees the result. Returns NULL on failure. */
void *compute_ct_file_read(const char *path, size_t limit, size_t *ret_size);

/*
 * Enters a private mount namespace. Only this process and its children see later mounts, which disappear when
 * the last of them exits.
 */
enum atl_code compute_ct_mounts_isolate(struct atl_error *err);

/*
 * Attaches a file to a free loop device, which detaches when its last user closes it. Returns its descriptor
 * and writes its path to `device`, or returns -1.
 */
int compute_ct_loop_attach(const char *source, bool ro, char *device, size_t size, struct atl_error *err);

/* Mounts each volume at FOLDER/SLOT, images over a loop device that frees itself. Blocks: disk. */
enum atl_code compute_ct_mount_volumes(const char *folder, Atoll__Lxc__V1__Mount *const *mounts, size_t count,
                                       const Atoll__Lxc__V1__IdMap *map, struct atl_error *err);

/* Covers the mount at `target` with a copy that has the id maps of `mount`. */
enum atl_code compute_ct_mount_map_ids(const Atoll__Lxc__V1__Mount *mount, const char *target,
                                       struct atl_error *err);

/* A time zone as the host knows it. */
struct compute_ct_zone {
    char name[256]; /* empty: none */
    struct atl_buf rules;
};
#define COMPUTE_CT_ZONE_AT_EXIT ATL_CLEANUP(compute_ct_zone_done)
/* Reads the zone of `setup` (may be NULL). Call it outside the sandbox. */
void compute_ct_zone_init(struct compute_ct_zone *zone, const Atoll__Lxc__V1__Setup *setup);
void compute_ct_zone_done(struct compute_ct_zone *zone);
/* Sets /etc/localtime. Call it inside the sandbox. Reports a failure on stderr. */
void compute_ct_zone_apply(const struct compute_ct_zone *zone);

/*
 * Runs fn in a child that has `root` as its root folder, the container's ids (map NULL: the host's), no
 * network, few capabilities, and only stdio and keep_fd (-1: none) open. Blocks until the child exits.
 *
 * Errors: the error of fn; ATL_E_IO the namespace cannot be created.
 */
typedef enum atl_code compute_ct_sandbox_fn(void *user, struct atl_error *err);
enum atl_code compute_ct_sandbox_run(const char *root, const Atoll__Lxc__V1__IdMap *map, int keep_fd,
                                     compute_ct_sandbox_fn *fn, void *user, struct atl_error *err);
/*
 * The same for a backup or a restore. For a privileged container, the child also keeps the capabilities for
 * device nodes, locked files and the attributes trusted.*, which root in that container has too.
 */
enum atl_code compute_ct_sandbox_run_for_backup(const char *root, const Atoll__Lxc__V1__IdMap *map,
                                                int keep_fd, compute_ct_sandbox_fn *fn, void *user,
                                                struct atl_error *err);

bool compute_ct_file_exists(const char *path);
/* Creates a folder with its parents. Returns its path without links, or NULL. Call it inside the sandbox. */
const char *compute_ct_make_folder(const char *path, struct atl_arena *arena);

/* True if the guest has .pve-ignore.NAME beside the file NAME. Call it inside the sandbox. */
bool compute_ct_file_is_ignored(const char *path);

/*
 * Writes the guest's host name, network and login files. Call it inside the sandbox. Failing to set a
 * password or key is an error; other failures are only reported on stderr.
 */
enum atl_code compute_ct_setup_apply(const Atoll__Lxc__V1__Setup *given, struct atl_error *err);

/* --- host_paths.c --- */

struct stat;
/* Errors of both: ATL_E_STATE the host lacks it. */
enum atl_code compute_ct_check_bind(const Atoll__Lxc__V1__Mount *mount, struct atl_error *err);

/* --- targets.c. A list of mounts begins with the root, and has parents first. Errors: ATL_E_STATE. --- */

/* True if the source is a single file of the host. */
bool compute_ct_mount_is_file(const Atoll__Lxc__V1__Mount *mount);
/* Creates the missing targets, after compute_ct_mount_volumes(). */
enum atl_code compute_ct_create_targets(const char *folder, Atoll__Lxc__V1__Mount *const *mounts,
                                        size_t count, const Atoll__Lxc__V1__IdMap *map,
                                        struct atl_error *err);
/* Does the same for one mount in the container's mount namespace, and opens the target with O_PATH. */
enum atl_code compute_ct_open_target(const Atoll__Lxc__V1__Mount *mount, bool is_file,
                                     const Atoll__Lxc__V1__IdMap *map, int *ret_fd, struct atl_error *err);
/* Predicts that for a target in a folder of the host. It does not look into volumes. */
enum atl_code compute_ct_check_target(Atoll__Lxc__V1__Mount *const *mounts, size_t index,
                                      struct atl_error *err);
enum atl_code compute_ct_find_device(const Atoll__Lxc__V1__Device *device, struct stat *ret_info,
                                     struct atl_error *err);

/* --- mmp.c --- */

/* Removes this node's mark from an ext4 volume. The mark of another node stays, because it may use the
 * volume. */
void compute_ct_mmp_clear(const char *source);

#endif
