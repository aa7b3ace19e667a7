/*
 * The part of a storage driver that replicates volumes. volume.proto describes the steps, and driver.h the
 * rules for all driver functions.
 */
#ifndef STORAGE_DRIVERS_REPLICA_H
#define STORAGE_DRIVERS_REPLICA_H

#include "drivers/driver.h"

struct storage_replica {
    const struct storage_definition *storage;
    const struct storage_volume *volume;
    const char *generation;
    const char *base;     /* the data is the difference from this generation; NULL: the whole volume */
    uint64_t image_bytes; /* for receive() on a device: the length of the data */
};

struct storage_replica_driver {
    /* On the source. The texts of the reply live in the arena. */
    enum atl_code (*stage)(const struct storage_replica *replica, uint64_t needed_bytes,
                           struct atl_arena *arena, Atoll__Storage__V1__StagedReplica *reply,
                           struct atl_error *err);
    /* Opens the staged data. The caller closes it. NULL: the storage sends streams. */
    enum atl_code (*open_staged)(const struct storage_replica *replica, int *ret_fd,
                                 enum storage_format *ret_format, struct atl_error *err);
    enum atl_code (*unstage)(const struct storage_replica *replica, struct atl_error *err);
    /* Removes the snapshots of other generations than these. May be NULL. */
    enum atl_code (*prune)(const struct storage_replica *replica, char *const *keep, size_t keep_count,
                           struct atl_error *err);

    /*
     * On the target: opens a slot for the data. Its commit does not change the replica. Discards older data
     * that waits. Errors: ATL_E_EXISTS the volume is not a replica, and `replace` is false.
     */
    enum atl_code (*receive)(const struct storage_replica *replica, bool replace,
                             struct storage_slot *ret_slot, struct atl_error *err);
    /* Applies the data; repeatable. Errors: ATL_E_ABSENT there is neither the generation nor its data. */
    enum atl_code (*settle)(const struct storage_replica *replica, const atomic_bool *cancel,
                            struct atl_error *err);
    /* Opens the replica for reading. May be NULL. Errors: ATL_E_ABSENT it is not at the generation. */
    enum atl_code (*open_settled)(const struct storage_replica *replica, int *ret_fd, struct atl_error *err);
    /* Like settle(), and the replica becomes an ordinary volume; repeatable. bitmap may be NULL. */
    enum atl_code (*promote)(const struct storage_replica *replica, const char *bitmap,
                             struct atl_error *err);
    /* Declares that an ordinary volume is a replica at the generation. A linked clone loses its base. */
    enum atl_code (*demote)(const struct storage_replica *replica, struct atl_error *err);
    /* Removes the replicas of a guest and their data, except the volume ids in `keep`. */
    enum atl_code (*drop)(const struct storage_definition *storage, uint32_t vmid, char *const *keep,
                          size_t keep_count, struct atl_error *err);
};

/* The second is for the volumes that storage_stream_of() accepts, and the third for other raw devices. */
extern const struct storage_replica_driver storage_replica_driver_dir, storage_replica_driver_streams,
    storage_replica_driver_staged;

#endif
