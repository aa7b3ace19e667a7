/*
 * What the types zfspool and zfs share. A volume is the dataset POOL/VOLUME. Linked clones come from the
 * snapshot __base__. A snapshot is active as a read-only clone, its view.
 */
#ifndef WORKER_DRIVERS_ZFS_H
#define WORKER_DRIVERS_ZFS_H

#include "core/zfs.h"
#include "drivers/driver.h"
#include "tool/disk.h"

constexpr atl_ns WORKER_ZFS_REPORT_TIMEOUT = ATL_MINUTE;

/* Runs a program on the machine that has the pool. Repeats it for a while if a dataset is busy. Errors:
 * LIMIT, CONFLICT, EXISTS, ABSENT, IO. */
enum atl_code worker_zfs_run(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                             struct atl_error *err);
/* The same, with the time limit of a change. */
enum atl_code worker_zfs_change(struct worker_call *call, struct atl_tool tool, struct atl_error *err);
#define WORKER_ZFS(call, err, ...) worker_zfs_change(call, ATL_ZFS((call)->arena, __VA_ARGS__), err)

/* Returns the first part of the setting `pool`. */
const char *worker_zfs_pool_name(const struct worker_call *call);
/* Returns POOL/VOLUME or POOL/VOLUME@SNAPSHOT. */
char *worker_zfs_name(const struct worker_call *call, const char *volume, const char *snapshot);
/* Returns the name of the view of one of the request's snapshots, without the pool. */
const char *worker_zfs_view(const struct worker_call *call, const char *snapshot);

/* Reads a volume and its snapshots, the oldest first. The first item is the volume. Errors: ATL_E_ABSENT. */
enum atl_code worker_zfs_describe(struct worker_call *call, const char *volume,
                                  struct worker_datasets *ret_datasets, struct atl_error *err);
/* Returns the volume of the request, or the view of its snapshot, which it creates. */
enum atl_code worker_zfs_open(struct worker_call *call, const struct worker_dataset **ret_dataset,
                              struct atl_error *err);

/* The verb `status`, which also gives the GUID of the pool. */
enum atl_code worker_zfs_status(struct worker_call *call, uint64_t *ret_guid, struct atl_error *err);
/* Sets the quota of the request's folder. ZFS refuses one below the data, so it is raised to the data and
 * this much room. */
enum atl_code worker_zfs_fit_quota(struct worker_call *call, uint64_t quota_bytes, uint64_t room_bytes,
                                   struct atl_error *err);

/* These verbs do not know how a volume is reached. `list` and `inspect` give the paths of a local pool. */
worker_verb_fn worker_zfs_list, worker_zfs_inspect, worker_zfs_create, worker_zfs_resize, worker_zfs_rename,
    worker_zfs_remove, worker_zfs_snapshot, worker_zfs_rollback, worker_zfs_close_view,
    worker_zfs_delete_snapshot, worker_zfs_protect, worker_zfs_clone;

/* zfs_pool.c: returns the dataset of an open zvol, or "". */
const char *worker_zvol_name(const struct worker_call *call, int fd);

/* zfs_import.c: imports and mounts the storage's pool. */
worker_verb_fn worker_zfs_import_pool;
/* Records the imported pool as the node's own. Errors: ATL_E_IO it lies on the volume of a guest. */
enum atl_code worker_zfs_remember_pool(struct worker_call *call, uint64_t guid, struct atl_error *err);

/* zfs_iscsi.c: runs the program on the server. */
enum atl_code worker_zfs_run_remote(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                                    struct atl_error *err);

#endif
