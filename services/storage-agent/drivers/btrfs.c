/* The driver for btrfs. */
#include "drivers/btrfs.h"

#include <pthread.h>
#include <string.h>

#include "drivers/device.h"

static const struct storage_driver *driver_of(const struct storage_definition *storage,
                                              const struct storage_volume *volume)
{
    return storage_manages(storage, volume) ? &storage_driver_device : &storage_driver_dir;
}

static enum atl_code btrfs_activate(const struct storage_definition *storage, struct atl_error *err)
{
    ATL_TRY(storage_driver_dir.activate(storage, err));
    return storage_driver_device.activate(storage, err);
}

/* The worker's figures may be some seconds old. */
static enum atl_code btrfs_read_usage(const struct storage_definition *storage,
                                      struct storage_usage *ret_usage, struct atl_error *err)
{
    struct storage_usage now = {0};
    enum atl_code code = storage_driver_dir.read_usage(storage, &now, err);
    if (code == ATL_OK)
        code = storage_driver_device.read_usage(storage, ret_usage, err);
    ret_usage->used_bytes = now.used_bytes;
    ret_usage->avail_bytes = now.avail_bytes;
    return code;
}

struct listing {
    const struct storage_definition *storage;
    storage_list_fn *fn;
    void *user;
    bool goes_on;
};

static bool list_file(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct listing *listing = user;
    listing->goes_on = storage_manages(listing->storage, volume) || listing->fn(volume, info, listing->user);
    return listing->goes_on;
}

static enum atl_code btrfs_list(const struct storage_definition *storage, enum storage_content content,
                                uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    struct listing listing = {storage, fn, user, true};
    ATL_TRY(storage_driver_dir.list(storage, content, vmid, list_file, &listing, err));
    return listing.goes_on ? storage_driver_device.list(storage, content, vmid, fn, user, err) : ATL_OK;
}

static void btrfs_sweep(const struct storage_definition *storage)
{
    storage_driver_dir.sweep(storage);
    storage_driver_device.sweep(storage);
}

/* --- these only choose the driver --- */

static struct storage_location btrfs_locate(const struct storage_definition *storage,
                                            const struct storage_volume *volume, struct atl_arena *arena)
{
    return driver_of(storage, volume)->locate(storage, volume, arena);
}

static void btrfs_discard(const struct storage_definition *storage, struct storage_slot *slot)
{
    driver_of(storage, &slot->volume)->discard(storage, slot);
}

static enum atl_code btrfs_inspect(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct storage_info *ret_info,
                                   struct atl_error *err)
{
    return driver_of(storage, volume)->inspect(storage, volume, ret_info, err);
}

static enum atl_code btrfs_open(const struct storage_definition *storage, const struct storage_volume *volume,
                                int *ret_fd, struct atl_error *err)
{
    return driver_of(storage, volume)->open(storage, volume, ret_fd, err);
}

static enum atl_code btrfs_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                                 const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                                 struct atl_error *err)
{
    return driver_of(storage, &plan->volume)->alloc(storage, plan, fs, ret_volume, err);
}

static enum atl_code btrfs_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                                   struct storage_slot *ret_slot, struct atl_error *err)
{
    return driver_of(storage, &plan->volume)->reserve(storage, plan, ret_slot, err);
}

static enum atl_code btrfs_fill(const struct storage_definition *storage, const struct storage_slot *slot,
                                uint64_t size_bytes, const struct storage_fs_options *fs,
                                const struct storage_folder_copy *control, struct atl_error *err)
{
    return driver_of(storage, &slot->volume)->fill(storage, slot, size_bytes, fs, control, err);
}

static enum atl_code btrfs_commit(const struct storage_definition *storage, struct storage_slot *slot,
                                  struct atl_error *err)
{
    return driver_of(storage, &slot->volume)->commit(storage, slot, err);
}

static enum atl_code btrfs_remove(const struct storage_definition *storage,
                                  const struct storage_volume *volume, bool *ret_existed,
                                  struct atl_error *err)
{
    return driver_of(storage, volume)->remove(storage, volume, ret_existed, err);
}

static enum atl_code btrfs_grow(const struct storage_definition *storage, const struct storage_volume *volume,
                                uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err)
{
    return driver_of(storage, volume)->grow(storage, volume, size_bytes, ret_size, err);
}

static enum atl_code btrfs_prepare(const struct storage_definition *storage,
                                   const struct storage_volume *volume,
                                   struct storage_preparation *preparation, struct atl_error *err)
{
    return driver_of(storage, volume)->prepare(storage, volume, preparation, err);
}

static enum atl_code btrfs_snapshot(const struct storage_snapshot *snapshot, bool draft,
                                    struct atl_error *err)
{
    return driver_of(snapshot->storage, snapshot->volume)->snapshot(snapshot, draft, err);
}

static enum atl_code btrfs_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return driver_of(snapshot->storage, snapshot->volume)->roll_back(snapshot, err);
}

static enum atl_code btrfs_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return driver_of(snapshot->storage, snapshot->volume)->find_snapshot(snapshot, err);
}

static enum atl_code btrfs_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    return driver_of(snapshot->storage, snapshot->volume)->delete_snapshot(snapshot, err);
}

static enum atl_code btrfs_make_base(const struct storage_definition *storage,
                                     const struct storage_volume *volume, const struct storage_volume *base,
                                     struct atl_error *err)
{
    return driver_of(storage, volume)->make_base(storage, volume, base, err);
}

static enum atl_code btrfs_link(const struct storage_definition *storage, const struct storage_volume *base,
                                uint32_t vmid, struct storage_volume *ret_volume,
                                struct storage_info *ret_info, struct atl_error *err)
{
    return driver_of(storage, base)->link(storage, base, vmid, ret_volume, ret_info, err);
}

static enum atl_code btrfs_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                                     struct atl_error *err)
{
    return driver_of(storage, &plan->volume)->find_name(storage, plan, err);
}

static enum atl_code btrfs_rename(const struct storage_definition *storage,
                                  const struct storage_volume *volume, const struct storage_volume *to,
                                  struct atl_error *err)
{
    return driver_of(storage, volume)->rename(storage, volume, to, err);
}

static enum atl_code btrfs_open_source(const struct storage_definition *storage,
                                       const struct storage_volume *volume, const char *snapshot,
                                       struct storage_source *source, struct atl_error *err)
{
    return driver_of(storage, volume)->open_source(storage, volume, snapshot, source, err);
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = storage_driver_dir;
    driver.adopt_snapshot = NULL;
    driver.fit = storage_driver_device.fit;
    driver.release = storage_driver_device.release;
    driver.tidy = storage_driver_device.tidy;
    driver.activate = btrfs_activate;
    driver.read_usage = btrfs_read_usage;
    driver.list = btrfs_list;
    driver.sweep = btrfs_sweep;
    driver.locate = btrfs_locate;
    driver.discard = btrfs_discard;
    driver.inspect = btrfs_inspect;
    driver.open = btrfs_open;
    driver.alloc = btrfs_alloc;
    driver.reserve = btrfs_reserve;
    driver.fill = btrfs_fill;
    driver.commit = btrfs_commit;
    driver.remove = btrfs_remove;
    driver.grow = btrfs_grow;
    driver.prepare = btrfs_prepare;
    driver.snapshot = btrfs_snapshot;
    driver.roll_back = btrfs_roll_back;
    driver.find_snapshot = btrfs_find_snapshot;
    driver.delete_snapshot = btrfs_delete_snapshot;
    driver.make_base = btrfs_make_base;
    driver.link = btrfs_link;
    driver.find_name = btrfs_find_name;
    driver.rename = btrfs_rename;
    driver.open_source = btrfs_open_source;
}

const struct storage_driver *storage_driver_btrfs(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, make_driver);
    return &driver;
}
