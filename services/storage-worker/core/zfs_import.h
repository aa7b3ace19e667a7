/* Decides from which devices a node imports a pool, and which pool is its own. */
#ifndef WORKER_CORE_ZFS_IMPORT_H
#define WORKER_CORE_ZFS_IMPORT_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/* A device on top of others has the highest value among them. */
enum worker_origin {
    WORKER_LOCAL_DISK,
    WORKER_FOREIGN_DISK, /* such as a LUN, which a guest of any node may have */
    WORKER_GUEST_DISK,
};

/* The facts from sysfs about a whole device. No text is NULL. */
struct worker_block {
    const char *path;   /* its resolved folder, which ends with the kernel's name */
    const char *volume; /* the name of the zvol, image, mapped device or backing file; "": unknown */
    const char *uuid;   /* of a mapped device */
};
enum worker_origin worker_origin_of(const struct worker_block *block);

/* What a node remembers of a pool. */
struct worker_pool_record {
    uint64_t guid; /* 0: nothing */
    bool is_found; /* the node has found the pool by its name; no administrator has imported it */
};
struct worker_pool_record worker_pool_record_read(const char *text);
const char *worker_pool_record_write(const struct worker_pool_record *record, struct atl_arena *arena);
bool worker_pool_may_use(const struct worker_pool_record *record, enum worker_origin origin);

/* Chooses the pool in the output of `zpool import`, and changes that text. Errors: ATL_E_IO. */
enum atl_code worker_pool_choose(char *listing, const char *name, const struct worker_pool_record *record,
                                 uint64_t *ret_guid, struct atl_error *err);

#define WORKER_MOUNT_COLUMNS "name,canmount,mounted,keystatus,mountpoint"
/* Returns the next file system of such a report that waits to be mounted, or NULL. Changes the text. */
const char *worker_pool_next_mount(char **report);

#endif
