/*
 * The requests about the node's own disks (proto/atoll/disk/v1/job.proto). A change first makes all its
 * checks, and ends there if the job says `only_checks`.
 */
#ifndef WORKER_DISKS_DISKS_H
#define WORKER_DISKS_DISKS_H

#include "core/disks/inventory.h"
#include "drivers/driver.h"
#include "tool/disk.h"

struct worker_disks {
    struct worker_call *call;
    struct atl_arena *arena;
    Atoll__Disk__V1__Job *job;
    Atoll__Disk__V1__Report *report;
    Atoll__Disk__V1__DiskList all;         /* after worker_disks_survey() */
    const Atoll__Disk__V1__Groups *groups; /* the same */
};

typedef enum atl_code worker_disks_fn(struct worker_disks *disks, struct atl_error *err);

/* actions.c. Runs a program without a time limit, because its work can grow with the disk. */
enum atl_code worker_disks_run(struct worker_disks *disks, const char *package, const char *const *argv,
                               struct atl_error *err);
enum atl_code worker_disks_run_tool(struct worker_disks *disks, struct atl_tool tool, struct atl_error *err);
#define WORKER_DISKS_RUN(disks, err, package, ...)                                                           \
    worker_disks_run(disks, package, (const char *const[]){__VA_ARGS__, NULL}, err)

/* survey.c */
worker_disks_fn worker_disks_survey, worker_disks_list, worker_disks_smart;
/* Returns the surveyed disk or partition at a path, which may be a link, or NULL. */
Atoll__Disk__V1__Disk *worker_disks_at(const struct worker_disks *disks, const char *path);

/* osds.c. The first marks the surveyed disks that an OSD uses. */
worker_disks_fn worker_disks_mark_osds;
enum atl_code worker_disks_ceph_volumes(struct worker_disks *disks, Atoll__Ceph__V1__Report *ret_report,
                                        struct atl_error *err);

/* raw.c */
worker_disks_fn worker_disks_initialize, worker_disks_wipe;
/* Checks that the job's devices are free, and puts them into the report. The job gets their stable paths. */
worker_disks_fn worker_disks_claim;
/* For a removal that wipes: puts a device into the report, or its disk if that has at most so many
 * partitions. */
void worker_disks_note(struct worker_disks *disks, const char *path, size_t partitions);
/* Wipes the disks in the report, after their folder, group or pool is gone. */
worker_disks_fn worker_disks_wipe_noted;
/* Waits until udev has handled the changes. */
void worker_disks_settle(struct worker_disks *disks);

/* folder.c, lvm.c, pool.c, scrub.c, arc.c */
worker_disks_fn worker_disks_folders, worker_disks_create_folder, worker_disks_remove_folder;
worker_disks_fn worker_disks_groups, worker_disks_create_group, worker_disks_remove_group,
    worker_disks_thin_pools, worker_disks_create_thin_pool, worker_disks_remove_thin_pool;
worker_disks_fn worker_disks_pools, worker_disks_pool, worker_disks_create_pool, worker_disks_remove_pool,
    worker_disks_extend, worker_disks_replace, worker_disks_attach;
worker_disks_fn worker_disks_scrub, worker_disks_stop_scrub, worker_disks_schedule,
    worker_disks_read_schedules, worker_disks_scrub_due;
worker_disks_fn worker_disks_arc, worker_disks_set_arc;
/* Gives the cache of ZFS a tenth of the memory, unless it has a limit. A failure is a warning. */
void worker_disks_limit_arc(struct worker_disks *disks);

/* pool.c. Labels the devices of the imported pools. */
enum atl_code worker_disks_pool_users(struct worker_disks *disks, struct worker_labels *users,
                                      struct atl_error *err);
/* Runs zpool or zfs for a report. */
enum atl_code worker_disks_ask_zfs(struct worker_disks *disks, struct atl_tool tool, char **ret_output,
                                   struct atl_error *err);

/* Serves the job in call->in->disks. */
worker_verb_fn worker_serve_disks;
/* Holds the lock of the disks, so that nothing takes a disk between its check and its use. */
enum atl_code worker_disks_run_locked(struct worker_call *call, worker_verb_fn *fn, struct atl_error *err);

#endif
