/* Reads the reports of `zfs list`, `zpool list` and the LUNs of LIO, and judges a pool. */
#ifndef WORKER_CORE_ZFS_H
#define WORKER_CORE_ZFS_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"

/* The report has these columns, divided by tabs, with sizes in bytes and times in seconds. */
#define WORKER_ZFS_COLUMNS                                                                                   \
    "name,type,volsize,refquota,referenced,used,available,creation,origin,mounted,clones,mountpoint"

struct worker_dataset {
    char *name;          /* POOL/VOLUME, without a snapshot */
    char *snapshot;      /* NULL: it is not one */
    char *origin;        /* the dataset from which it was cloned, or NULL */
    char *mountpoint;    /* NULL: it has none */
    uint64_t size_bytes; /* of a zvol, or the quota of a file system */
    uint64_t data_bytes;
    uint64_t used_bytes; /* with reservations, snapshots and children */
    uint64_t avail_bytes;
    int64_t ctime;
    bool is_folder;
    bool is_mounted;
    bool has_clones;
};

struct worker_datasets {
    struct worker_dataset *items;
    size_t count;
};

/* True for names of letters, digits and _.:- that are divided by slashes. The first is a letter. */
bool worker_zfs_pool_ok(const char *pool);

/* Changes the text. Skips a line that it cannot read. */
struct worker_datasets worker_zfs_read(char *text, struct atl_arena *arena);
/* snapshot may be NULL. Returns NULL if it is missing. */
const struct worker_dataset *worker_zfs_find(const struct worker_datasets *datasets, const char *name,
                                             const char *snapshot);
/* Returns the last part of a name directly below the pool, or NULL. */
char *worker_zfs_child(const char *pool, char *name);

/* True for the name of a container's file system, also as a draft or in the bin. */
bool worker_zfs_is_guest_folder(const char *name);

/* Returns the usage of the dataset and its warnings. health: "HEALTH\tCAPACITY\tGUID" of its pool. */
Atoll__Storage__V1__WorkerStatus *worker_zfs_judge(const struct worker_datasets *datasets,
                                                   const struct worker_dataset *pool, const char *health,
                                                   struct atl_arena *arena);

/* Returns the GUID in such a line, or 0. */
uint64_t worker_zfs_read_guid(const char *health);

constexpr int WORKER_LIO_UNMAPPED = -1;

struct worker_lio_lun {
    unsigned int number; /* in the portal group */
    int mapped;          /* the number that this node's initiator sees, or WORKER_LIO_UNMAPPED */
    const char *backstore;
    const char *serial;
};
/*
 * Searches lines of the form "lun_NUMBER BACKSTORE SERIAL DEVICE"; the serial may be empty. If the group has
 * an ACL for this node, the line "acl" and a line "map lun_NUMBER lun_MAPPED" for each of its LUNs follow.
 */
bool worker_lio_find(const char *text, const char *device, struct atl_arena *arena,
                     struct worker_lio_lun *ret_lun);

#endif
