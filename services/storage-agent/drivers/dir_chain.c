/*
 * Extends the dir driver by snapshots as layers; see chain.h. A layer is named like a snapshot that is a
 * copy, so the dir driver removes it with its volume, and refuses to rename that volume.
 */
#include <pthread.h>

#include "drivers/chain.h"
#include "drivers/dir.h"
#include "worker/worker.h"

static const struct storage_driver *const dir = &storage_driver_dir;

static bool has_internal_snapshots(const struct storage_definition *storage,
                                   const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int fd = -1;
    return dir->open(storage, volume, &fd, NULL) == ATL_OK && dir_internal_snapshots(fd, &arena)[0] != NULL;
}

/*
 * Leaves chain->count at 0 unless the volume is a chain. An image keeps the kind of snapshots that it has,
 * whatever the storage's option says. The dir driver reports a missing volume.
 */
static enum atl_code read_chain(const struct storage_definition *storage, const struct storage_volume *volume,
                                struct chain *chain, struct atl_error *err)
{
    struct atl_error cause = {0};
    if (volume->content != STORAGE_IMAGES || volume->format != STORAGE_QCOW2 || volume->base)
        return ATL_OK;
    const enum atl_code code = chain_read(storage, volume, chain, &cause);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    if (code == ATL_E_ABSENT || (chain->count == 1 && (!storage_settings(storage)->snapshot_as_volume_chain ||
                                                       has_internal_snapshots(storage, volume))))
        chain->count = 0;
    return ATL_OK;
}

/* The lowest layer alone is an old state of the disk. */
static enum atl_code check_no_layers(const struct storage_definition *storage,
                                     const struct storage_volume *volume, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(read_chain(storage, volume, &chain, err));
    if (chain.count < 2)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "'%s' has snapshots; clone the VM, or delete them first",
                    volume->name);
}

/* --- descriptions --- */

static enum atl_code add_layer_info(const struct storage_definition *storage,
                                    const struct storage_volume *volume, struct storage_info *info,
                                    struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    enum atl_code code = read_chain(storage, volume, &chain, err);
    info->is_chain = chain.count > 0;
    if (code != ATL_OK || chain.count < 2)
        return code;
    ATL_TRY(chain_open(&chain, chain.count, true, err));
    const struct chain_link *top = &chain.links[chain_top(&chain, chain.count)];
    info->size_bytes = top->image_bytes;
    for (size_t i = 1; i < chain.count; i++)
        info->used_bytes += chain.links[i].info.used_bytes;
    if (!atl_copy(info->path, sizeof info->path, top->path))
        return atl_fail(err, ATL_E_LIMIT, NULL, "the path of '%s' is too long", top->layer.device.file);
    return ATL_OK;
}

static enum atl_code dir_chain_inspect(const struct storage_definition *storage,
                                       const struct storage_volume *volume, struct storage_info *ret_info,
                                       struct atl_error *err)
{
    ATL_TRY(dir->inspect(storage, volume, ret_info, err));
    return add_layer_info(storage, volume, ret_info, err);
}

struct listing {
    const struct storage_definition *storage;
    storage_list_fn *fn;
    void *user;
};

static bool list_volume(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    const struct listing *listing = user;
    struct storage_info shown = *info;
    const bool is_read = add_layer_info(listing->storage, volume, &shown, NULL) == ATL_OK;
    return listing->fn(volume, is_read ? &shown : info, listing->user);
}

/* A list of a storage without the option reads each folder only once. */
static enum atl_code dir_chain_list(const struct storage_definition *storage, enum storage_content content,
                                    uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    if (!storage_settings(storage)->snapshot_as_volume_chain)
        return dir->list(storage, content, vmid, fn, user, err);
    return dir->list(storage, content, vmid, list_volume, &(struct listing){storage, fn, user}, err);
}

/* --- access --- */

/* The dir driver checks the base of a linked clone. */
static enum atl_code dir_chain_prepare(const struct storage_definition *storage,
                                       const struct storage_volume *volume,
                                       struct storage_preparation *preparation, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(dir->prepare(storage, volume, preparation, err));
    ATL_TRY(read_chain(storage, volume, &chain, err));
    return chain.count > 0 ? chain_prepare_layers(&chain, preparation, err) : ATL_OK;
}

static enum atl_code dir_chain_open(const struct storage_definition *storage,
                                    const struct storage_volume *volume, int *ret_fd, struct atl_error *err)
{
    ATL_TRY(check_no_layers(storage, volume, err));
    return dir->open(storage, volume, ret_fd, err);
}

static enum atl_code dir_chain_flatten(const struct storage_definition *storage,
                                       const struct storage_volume *volume,
                                       const struct storage_folder_copy *control,
                                       struct storage_slot *ret_slot, struct atl_error *err)
{
    ATL_TRY(check_no_layers(storage, volume, err));
    return dir->flatten(storage, volume, control, ret_slot, err);
}

static enum atl_code dir_chain_open_source(const struct storage_definition *storage,
                                           const struct storage_volume *volume, const char *snapshot,
                                           struct storage_source *source, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(read_chain(storage, volume, &chain, err));
    ATL_TRY(dir->open_source(storage, volume, chain.count > 0 ? NULL : snapshot, source, err));
    if (chain.count == 0)
        return ATL_OK;
    storage_close_fd(&source->fd); /* the base stays open */
    return chain_open_layers(&chain, snapshot, source, err);
}

static enum atl_code dir_chain_grow(const struct storage_definition *storage,
                                    const struct storage_volume *volume, uint64_t size_bytes,
                                    uint64_t *ret_size, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(read_chain(storage, volume, &chain, err));
    if (chain.count > 1)
        ATL_TRY(chain_open(&chain, chain.count, true, err));
    const struct storage_volume *top =
        chain.count > 1 ? &chain.links[chain_top(&chain, chain.count)].layer.device : volume;
    return dir->grow(storage, top, size_bytes, ret_size, err);
}

/* --- snapshots --- */

static enum atl_code is_chain(const struct storage_snapshot *snapshot, bool *ret_is_chain,
                              struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    const enum atl_code code = read_chain(snapshot->storage, snapshot->volume, &chain, err);
    *ret_is_chain = chain.count > 0;
    return code;
}

static enum atl_code dir_chain_snapshot(const struct storage_snapshot *snapshot, bool draft,
                                        struct atl_error *err)
{
    bool has_layers = false;
    ATL_TRY(is_chain(snapshot, &has_layers, err));
    return (has_layers ? chain_snapshot : dir->snapshot)(snapshot, draft, err);
}

static enum atl_code dir_chain_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    bool has_layers = false;
    ATL_TRY(is_chain(snapshot, &has_layers, err));
    return (has_layers ? chain_find_snapshot : dir->find_snapshot)(snapshot, err);
}

static enum atl_code dir_chain_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    bool has_layers = false;
    ATL_TRY(is_chain(snapshot, &has_layers, err));
    return (has_layers ? chain_roll_back : dir->roll_back)(snapshot, err);
}

static enum atl_code dir_chain_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    bool has_layers = false;
    ATL_TRY(is_chain(snapshot, &has_layers, err));
    return (has_layers ? chain_delete_snapshot : dir->delete_snapshot)(snapshot, err);
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = storage_driver_dir;
    driver.list = dir_chain_list;
    driver.inspect = dir_chain_inspect;
    driver.prepare = dir_chain_prepare;
    driver.open = dir_chain_open;
    driver.flatten = dir_chain_flatten;
    driver.open_source = dir_chain_open_source;
    driver.grow = dir_chain_grow;
    driver.snapshot = dir_chain_snapshot;
    driver.find_snapshot = dir_chain_find_snapshot;
    driver.roll_back = dir_chain_roll_back;
    driver.delete_snapshot = dir_chain_delete_snapshot;
}

const struct storage_driver *storage_driver_dir_with_chains(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, make_driver);
    return &driver;
}
