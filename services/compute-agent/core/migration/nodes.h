/* Finds the nodes that can run a guest, based on its storages in storage.cfg. Pure. */
#ifndef COMPUTE_CORE_MIGRATION_NODES_H
#define COMPUTE_CORE_MIGRATION_NODES_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/migration/vm.h"

struct compute_move_storage_config {
    const char *storage;
    const char *nodes;  /* list, or NULL: all */
    const char *stream; /* may be NULL */
    bool has_devices;
    bool has_chains;
    bool shared;
    bool disabled;
};

/* Parses the text of storage.cfg and skips invalid sections. The array lives in the arena. */
const struct compute_move_storage_config *compute_move_storage_configs(const char *text,
                                                                       struct atl_arena *arena,
                                                                       size_t *ret_count);

/* True if the storage is shared. False if it is local, unknown or NULL. */
bool compute_move_shared(const struct compute_move_storage_config *storages, size_t count,
                         const char *storage);

/* True if the storage keeps the snapshots of its volumes outside them. */
bool compute_move_keeps_snapshots(const struct compute_move_storage_config *storages, size_t count,
                                  const struct compute_move_volume *volume);

/* The same, from storage-agent's report about the volume. */
bool compute_move_reports_snapshots(const Atoll__Storage__V1__VolumeInfo *info);

/* Returns the stream of a volume on a node with the same storage, or NULL. */
const char *compute_move_stream(const struct compute_move_storage_config *storages, size_t count,
                                const struct compute_move_volume *volume);

/* Storages of these volumes that the node may not use, each once; NULL-terminated, in the arena. */
const char **compute_move_unavailable(const struct compute_move_volume *volumes, size_t volume_count,
                                      const struct compute_move_storage_config *storages,
                                      size_t storage_count, const char *node, struct atl_arena *arena);

#endif
