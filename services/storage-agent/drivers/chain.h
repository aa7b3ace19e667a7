/* Volumes with snapshots as layers, on devices or in a folder; see core/chain.h, and VolumeLayer in
 * volume.proto. */
#ifndef STORAGE_DRIVERS_CHAIN_H
#define STORAGE_DRIVERS_CHAIN_H

#include "core/chain.h"
#include "drivers/device.h"
#include "tool/qemu_img.h"

struct chain_link {
    struct storage_layer layer;
    struct storage_info info; /* of the device or file */
    /* chain_open() sets these. */
    int fd;
    const char *path;
    uint64_t image_bytes;
    bool is_used; /* false: it was merged, and only waits for its removal */
};

struct chain {
    const struct storage_definition *storage;
    bool has_files; /* the layers are not devices */
    struct atl_arena arena;
    struct chain_link *links; /* the lowest first */
    size_t count;
};

#define CHAIN_AT_EXIT ATL_CLEANUP(chain_done)

/* --- chain.c --- */

/* Reads the names of the layers into a zeroed chain. Errors: ATL_E_ABSENT. */
enum atl_code chain_read(const struct storage_definition *storage, const struct storage_volume *volume,
                         struct chain *chain, struct atl_error *err);
void chain_done(struct chain *chain);
/* Returns the place of the snapshot's layer, or 0. */
size_t chain_find(const struct chain *chain, const char *snapshot);
/* Opens the layers that the lowest `count` ones use, or only the highest of them, and reads their headers. */
enum atl_code chain_open(struct chain *chain, size_t count, bool only_top, struct atl_error *err);
/* Returns the place of the highest layer below `count` that is in use. */
size_t chain_top(const struct chain *chain, size_t count);
/* Closes all layers, and deactivates devices. Errors: ATL_E_CONFLICT a guest has a device open. */
enum atl_code chain_evict(struct chain *chain, struct atl_error *err);
/* Writes an empty image. backing may be NULL. */
enum atl_code chain_format(int fd, uint64_t size_bytes, const char *backing, struct atl_error *err);
/* Runs qemu-img on the layer `top` and those below it. */
enum atl_code chain_run(struct chain *chain, size_t top, struct atl_qemu_img job, atomic_uint *progress,
                        struct atl_error *err);
/* Opens a layer for writing, in place of its descriptor. */
enum atl_code chain_make_writable(struct chain *chain, struct chain_link *link, struct atl_error *err);
/* The part of prepare() and of open_source() that concerns the layers of an image. */
enum atl_code chain_prepare_layers(struct chain *chain, struct storage_preparation *preparation,
                                   struct atl_error *err);
enum atl_code chain_open_layers(struct chain *chain, const char *snapshot, struct storage_source *source,
                                struct atl_error *err);

/* --- chain_snapshot.c; driver.h describes these --- */

enum atl_code chain_snapshot(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err);
enum atl_code chain_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err);
enum atl_code chain_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err);
enum atl_code chain_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err);

/* --- chain_volume.c --- */

/* Replaces the functions of the driver that must know about layers. */
void chain_extend_driver(struct storage_driver *driver);

#endif
