/*
 * Removes entries of the bin (pure/guest/bin.h). All functions block, and work in a thread or in a task.
 *
 * A record is marked before its first volume goes, so nobody restores half an entry. These functions remove
 * only the volumes on one storage; volumes/bin_keeper.c removes the rest of a marked entry. A storage that
 * needs space takes only its own volumes out of an entry, and the entry stays with the others.
 */
#ifndef STORAGE_DRIVERS_BIN_H
#define STORAGE_DRIVERS_BIN_H

#include "drivers/driver.h"
#include "pure/guest/bin.h"
#include "worker/worker.h"

/* A bus of its own, for a thread or a task. It starts zeroed. Close it also after a failure. */
struct storage_bin_bus {
    struct atl_loop *loop;
    struct atl_bus *bus;
};
enum atl_code storage_bin_open_bus(struct storage_bin_bus *own, struct atl_error *err);
void storage_bin_close_bus(struct storage_bin_bus *own);

/* Removes unpacked templates, and then entries, until usage->avail_bytes reaches `bytes`. Updates it. Removes
 * no entry if the bin is too small. */
void storage_bin_make_room(const struct storage_definition *storage, uint64_t bytes,
                           struct storage_usage *usage);
/* Like storage_worker_call(), but removes entries while the storage is too full. bytes: the needed space, or
 * 0. */
enum atl_code storage_bin_call(const struct storage_definition *storage, struct storage_worker_call *call,
                               uint64_t bytes, struct atl_error *err);
/* Returns the space that the entries would free. For writers of an unknown amount; the keeper makes room. */
uint64_t storage_bin_bytes(const struct storage_definition *storage);

/* True if the free space of the storage shows a removal only after some seconds, as on ZFS, btrfs and Ceph.
 */
bool storage_bin_frees_late(const struct storage_definition *storage);
/* Returns the capacity from which the floor of free space follows, or 0 if the storage needs no floor. */
uint64_t storage_bin_capacity(const struct storage_definition *storage, const struct storage_usage *usage);
/* Removes entries that hold this much, because the storage is almost full. */
void storage_bin_relieve(const struct storage_definition *storage, uint64_t bytes);
/* Removes the volumes of these marked entries. */
enum atl_code storage_bin_remove(const struct storage_definition *storage, const struct atl_list *ids,
                                 struct atl_error *err);
/* Call it before the removal of a volume: it removes the entries with linked clones of a base volume. */
enum atl_code storage_bin_remove_clones(const struct storage_definition *storage,
                                        const struct storage_volume *volume, struct atl_error *err);

#endif
