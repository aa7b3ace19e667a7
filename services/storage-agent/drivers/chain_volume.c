/* The operations on whole devices that may have layers; see chain.h. */
#include <string.h>

#include "drivers/chain.h"
#include "drivers/group.h"

static const struct storage_driver *const device = &storage_driver_device;

static bool is_image(const struct storage_volume *volume)
{
    return volume->format == STORAGE_QCOW2;
}

/* A storage with snapshots of its own uses those for raw volumes. */
static bool has_layers(const struct storage_definition *storage, const struct storage_volume *volume)
{
    struct storage_usage usage = {0};
    if (is_image(volume))
        return true;
    return storage_settings(storage)->snapshot_as_volume_chain && volume->format == STORAGE_RAW &&
           !(storage_health_peek(storage, &usage) && usage.has_snapshots);
}

/* --- descriptions --- */

struct listing {
    storage_list_fn *fn;
    void *user;
};

/* A list activates nothing, so it cannot read the headers. */
static bool list_volume(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    const struct listing *listing = user;
    struct storage_info shown = *info;
    if (is_image(volume))
        shown.size_bytes = storage_layer_image_bytes(info->size_bytes);
    return listing->fn(volume, &shown, listing->user);
}

static enum atl_code chain_list(const struct storage_definition *storage, enum storage_content content,
                                uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    return device->list(storage, content, vmid, list_volume, &(struct listing){fn, user}, err);
}

static enum atl_code chain_inspect(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct storage_info *ret_info,
                                   struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    if (!is_image(volume))
        return device->inspect(storage, volume, ret_info, err);
    ATL_TRY(chain_read(storage, volume, &chain, err));
    ATL_TRY(chain_open(&chain, chain.count, true, err));
    const struct chain_link *top = &chain.links[chain_top(&chain, chain.count)];
    *ret_info = (struct storage_info){
        .size_bytes = top->image_bytes, .used_bytes = top->image_bytes, .ctime = chain.links[0].info.ctime};
    (void)atl_copy(ret_info->path, sizeof ret_info->path, top->path); /* or it is cut */
    return ATL_OK;
}

static struct storage_location chain_locate(const struct storage_definition *storage,
                                            const struct storage_volume *volume, struct atl_arena *arena)
{
    struct storage_location location = device->locate(storage, volume, arena);
    if (!has_layers(storage, volume))
        return location;
    location.snapshots = volume->base ? NULL : is_image(volume) ? "chain" : "copy";
    location.snapshots_need_vm = true;
    location.linkable = location.linkable && !is_image(volume);
    return location;
}

/* --- access --- */

static enum atl_code chain_prepare(const struct storage_definition *storage,
                                   const struct storage_volume *volume,
                                   struct storage_preparation *preparation, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    if (!is_image(volume))
        return device->prepare(storage, volume, preparation, err);
    ATL_TRY(chain_read(storage, volume, &chain, err));
    return chain_prepare_layers(&chain, preparation, err);
}

static enum atl_code chain_release(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct atl_error *err)
{
    if (is_image(volume))
        storage_holders_release_layers(volume);
    return device->release(storage, volume, err);
}

static enum atl_code chain_open_source(const struct storage_definition *storage,
                                       const struct storage_volume *volume, const char *snapshot,
                                       struct storage_source *source, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    if (!has_layers(storage, volume) || (!is_image(volume) && snapshot == NULL))
        return device->open_source(storage, volume, snapshot, source, err);
    ATL_TRY(chain_read(storage, volume, &chain, err));
    if (is_image(volume))
        return chain_open_layers(&chain, snapshot, source, err);
    const size_t at = chain_find(&chain, snapshot);
    if (at == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' has no snapshot '%s'", volume->name, snapshot);
    return storage_holders_open(storage, &chain.links[at].layer.device, NULL, &source->fd, err);
}

static enum atl_code chain_open_volume(const struct storage_definition *storage,
                                       const struct storage_volume *volume, int *ret_fd,
                                       struct atl_error *err)
{
    struct storage_source source = {.fd = -1, .base_fd = -1};
    if (!is_image(volume))
        return device->open(storage, volume, ret_fd, err);
    ATL_TRY(chain_open_source(storage, volume, NULL, &source, err));
    *ret_fd = source.fd;
    return ATL_OK;
}

/* --- new volumes --- */

/* The writers of the data see a device of the image's size, which is not zeroed. */
static enum atl_code format_slot(struct storage_slot *slot, uint64_t size_bytes, struct atl_error *err)
{
    slot->device_bytes = size_bytes;
    slot->is_zeroed = false;
    return chain_format(slot->fd, size_bytes, NULL, err);
}

static enum atl_code chain_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                                   struct storage_slot *ret_slot, struct atl_error *err)
{
    struct storage_plan larger = *plan;
    if (!is_image(&plan->volume))
        return device->reserve(storage, plan, ret_slot, err);
    larger.size_bytes = storage_layer_device_bytes(plan->size_bytes);
    ATL_TRY(device->reserve(storage, &larger, ret_slot, err));
    enum atl_code code = format_slot(ret_slot, plan->size_bytes, err);
    if (code != ATL_OK)
        device->discard(storage, ret_slot);
    return code;
}

static enum atl_code chain_fit(const struct storage_definition *storage, struct storage_slot *slot,
                               uint64_t size_bytes, struct atl_error *err)
{
    if (!is_image(&slot->volume))
        return device->fit(storage, slot, size_bytes, err);
    ATL_TRY(device->fit(storage, slot, storage_layer_device_bytes(size_bytes), err));
    return format_slot(slot, storage_size_round(size_bytes), err);
}

static enum atl_code chain_fill(const struct storage_definition *storage, const struct storage_slot *slot,
                                uint64_t size_bytes, const struct storage_fs_options *fs,
                                const struct storage_folder_copy *control, struct atl_error *err)
{
    return is_image(&slot->volume) ? ATL_OK : device->fill(storage, slot, size_bytes, fs, control, err);
}

static enum atl_code chain_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                                 const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                                 struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    if (!is_image(&plan->volume))
        return device->alloc(storage, plan, fs, ret_volume, err);
    ATL_TRY(chain_reserve(storage, plan, &slot, err));
    *ret_volume = slot.volume;
    enum atl_code code = device->commit(storage, &slot, err);
    device->discard(storage, &slot);
    return code;
}

/* --- changes --- */

static enum atl_code chain_remove(const struct storage_definition *storage,
                                  const struct storage_volume *volume, bool *ret_existed,
                                  struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    struct atl_error cause = {0};
    enum atl_code code = has_layers(storage, volume) ? chain_read(storage, volume, &chain, &cause) : ATL_OK;
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    code = chain_evict(&chain, err);
    for (size_t i = chain.count; code == ATL_OK && i > 1; i--)
        code = storage_group_remove(storage, &chain.links[i - 1].layer.device, ret_existed, err);
    return code == ATL_OK ? storage_group_remove(storage, volume, ret_existed, err) : code;
}

/* All layers grow, so that a merge never needs space. */
static enum atl_code grow_devices(struct chain *chain, uint64_t size_bytes, struct atl_error *err)
{
    if (size_bytes > STORAGE_SIZE_MAX / 2)
        return atl_fail(err, ATL_E_INVALID, "size", "%" PRIu64 " bytes exceed the maximum volume size",
                        size_bytes);
    for (size_t i = 0; i < chain->count; i++)
        ATL_TRY(device->grow(chain->storage, &chain->links[i].layer.device,
                             storage_layer_device_bytes(size_bytes), &(uint64_t){0}, err));
    return ATL_OK;
}

static enum atl_code chain_make_room(const struct storage_definition *storage,
                                     const struct storage_volume *volume, uint64_t size_bytes,
                                     uint64_t *ret_size, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    if (!is_image(volume))
        return device->grow(storage, volume, size_bytes, ret_size, err);
    const enum atl_code code = chain_read(storage, volume, &chain, err);
    *ret_size = storage_size_round(size_bytes);
    return code == ATL_OK ? grow_devices(&chain, *ret_size, err) : code;
}

static enum atl_code chain_grow(const struct storage_definition *storage, const struct storage_volume *volume,
                                uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(chain_make_room(storage, volume, size_bytes, ret_size, err));
    if (!is_image(volume))
        return ATL_OK;
    ATL_TRY(chain_read(storage, volume, &chain, err));
    ATL_TRY(chain_evict(&chain, err));
    ATL_TRY(chain_open(&chain, chain.count, false, err));
    const size_t top = chain_top(&chain, chain.count);
    if (chain.links[top].image_bytes >= *ret_size) {
        *ret_size = chain.links[top].image_bytes;
        return ATL_OK;
    }
    const struct atl_qemu_img job = {.command = ATL_IMG_RESIZE, .size_bytes = *ret_size};
    ATL_TRY(chain_make_writable(&chain, &chain.links[top], err));
    return chain_run(&chain, top, job, NULL, err);
}

/* The names of the layers contain that of the volume. The device driver reports other failures. */
static enum atl_code check_no_layers(const struct storage_definition *storage,
                                     const struct storage_volume *volume, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    struct atl_error cause = {0};
    const enum atl_code code =
        has_layers(storage, volume) ? chain_read(storage, volume, &chain, &cause) : ATL_OK;
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    return chain.count > 1
               ? atl_fail(err, ATL_E_STATE, NULL, "'%s' has snapshots; delete them first", volume->name)
               : ATL_OK;
}

static enum atl_code chain_rename(const struct storage_definition *storage,
                                  const struct storage_volume *volume, const struct storage_volume *to,
                                  struct atl_error *err)
{
    ATL_TRY(check_no_layers(storage, volume, err));
    return device->rename(storage, volume, to, err);
}

static enum atl_code chain_make_base(const struct storage_definition *storage,
                                     const struct storage_volume *volume, const struct storage_volume *base,
                                     struct atl_error *err)
{
    ATL_TRY(check_no_layers(storage, volume, err));
    return device->make_base(storage, volume, base, err);
}

/* --- snapshots --- */

static enum atl_code take_snapshot(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err)
{
    return (has_layers(snapshot->storage, snapshot->volume) ? chain_snapshot : device->snapshot)(snapshot,
                                                                                                 draft, err);
}

static enum atl_code find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return (has_layers(snapshot->storage, snapshot->volume) ? chain_find_snapshot
                                                            : device->find_snapshot)(snapshot, err);
}

static enum atl_code roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return (has_layers(snapshot->storage, snapshot->volume) ? chain_roll_back : device->roll_back)(snapshot,
                                                                                                   err);
}

static enum atl_code delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return (has_layers(snapshot->storage, snapshot->volume) ? chain_delete_snapshot
                                                            : device->delete_snapshot)(snapshot, err);
}

void chain_extend_driver(struct storage_driver *driver)
{
    driver->list = chain_list;
    driver->inspect = chain_inspect;
    driver->locate = chain_locate;
    driver->prepare = chain_prepare;
    driver->release = chain_release;
    driver->open = chain_open_volume;
    driver->open_source = chain_open_source;
    driver->reserve = chain_reserve;
    driver->fit = chain_fit;
    driver->fill = chain_fill;
    driver->alloc = chain_alloc;
    driver->remove = chain_remove;
    driver->grow = chain_grow;
    driver->make_room = chain_make_room;
    driver->rename = chain_rename;
    driver->make_base = chain_make_base;
    driver->snapshot = take_snapshot;
    driver->find_snapshot = find_snapshot;
    driver->roll_back = roll_back;
    driver->delete_snapshot = delete_snapshot;
}
