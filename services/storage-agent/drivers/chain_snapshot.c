/* Snapshots as layers of a qcow2 image, or as copies of a small raw volume; see chain.h. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "drivers/chain.h"
#include "drivers/dir.h"
#include "drivers/group.h"
#include "tools/run.h"
#include "tools/zeros.h"

constexpr int COPY_MAX_BYTES = 128 << 20;
constexpr int NAME_TRIES = 8;
constexpr int HEAD_BYTES = 4096;

static bool is_image(const struct storage_snapshot *snapshot)
{
    return snapshot->volume->format == STORAGE_QCOW2;
}

static const struct storage_driver *driver_of(const struct chain *chain)
{
    return chain->has_files ? &storage_driver_dir : &storage_driver_device;
}

/* A node that has failed may have left the draft of a layer with the next number. */
static enum atl_code reserve_layer(const struct storage_snapshot *snapshot, const struct chain *chain,
                                   uint64_t size_bytes, struct storage_slot *ret_slot, struct atl_error *err)
{
    struct atl_error cause = {0};
    enum atl_code code = ATL_E_EXISTS;
    if (chain->count == STORAGE_LAYERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "'%s' can have at most %d snapshots", snapshot->volume->name,
                        STORAGE_LAYERS_MAX - 1);
    for (uint32_t i = 1; code == ATL_E_EXISTS && i <= NAME_TRIES; i++) {
        struct storage_layer layer;
        if (!storage_layer_name(snapshot->volume, chain->links[chain->count - 1].layer.number + i,
                                snapshot->name, &layer))
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "the names of the volume and the snapshot are too long");
        const struct storage_plan plan = {.volume = layer.device, .size_bytes = size_bytes};
        code = driver_of(chain)->reserve(snapshot->storage, &plan, ret_slot, &cause);
    }
    return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/* An empty layer changes nothing, so a running guest may go on writing to the one below. */
static enum atl_code add_layer(const struct storage_snapshot *snapshot, struct chain *chain,
                               struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    enum atl_code code = chain_open(chain, chain->count, true, err);
    const struct chain_link *top = &chain->links[chain_top(chain, chain->count)];
    if (code == ATL_OK)
        code = reserve_layer(snapshot, chain, storage_layer_device_bytes(top->image_bytes), &slot, err);
    if (code == ATL_OK)
        code = chain_format(slot.fd, top->image_bytes, top->layer.device.file, err);
    if (code == ATL_OK)
        code = driver_of(chain)->commit(snapshot->storage, &slot, err);
    driver_of(chain)->discard(snapshot->storage, &slot);
    return code;
}

static enum atl_code copy_device(const struct chain *chain, size_t from, int to, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int source = -1;
    struct storage_folder_copy control = {.target_is_device = true};
    atomic_bool never = false;
    control.cancel = &never;
    ATL_TRY(storage_holders_open(chain->storage, &chain->links[from].layer.device, NULL, &source, err));
    ATL_TRY(storage_folder_copy(&control, source, to, err));
    if (fsync(to) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the copy: %s", strerror(errno));
    return ATL_OK;
}

/* The draft reserves the space, so that the guest stands still only for the copy. */
static enum atl_code add_copy(const struct storage_snapshot *snapshot, const struct chain *chain,
                              struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    if (chain->links[0].info.size_bytes > COPY_MAX_BYTES)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' is too large for a snapshot as a copy",
                        snapshot->volume->name);
    enum atl_code code = reserve_layer(snapshot, chain, chain->links[0].info.size_bytes, &slot, err);
    if (code == ATL_OK)
        code = device_commit(snapshot->storage, &slot, err);
    device_discard(snapshot->storage, &slot);
    return code;
}

static enum atl_code copy_between(struct chain *chain, size_t from, size_t to, struct atl_error *err)
{
    struct chain_link *target = &chain->links[to];
    ATL_TRY(chain_make_writable(chain, target, err));
    return copy_device(chain, from, target->fd, err);
}

enum atl_code chain_snapshot(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    ATL_TRY(chain_read(snapshot->storage, snapshot->volume, &chain, err));
    if (draft)
        return is_image(snapshot) ? add_layer(snapshot, &chain, err) : add_copy(snapshot, &chain, err);
    const size_t at = chain_find(&chain, snapshot->name);
    if (at == 0 || at + 1 != chain.count)
        return atl_fail(err, ATL_E_STATE, NULL, "snapshot '%s' of '%s' has no draft", snapshot->name,
                        snapshot->volume->name);
    return is_image(snapshot) ? ATL_OK : copy_between(&chain, 0, at, err);
}

static enum atl_code find_target(const struct storage_snapshot *snapshot, struct chain *chain, size_t *ret_at,
                                 struct atl_error *err)
{
    ATL_TRY(chain_read(snapshot->storage, snapshot->volume, chain, err));
    size_t at = *ret_at = chain_find(chain, snapshot->name);
    if (at == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' has no snapshot '%s'", snapshot->volume->name,
                        snapshot->name);
    if (!is_image(snapshot) || at + 1 == chain->count)
        return ATL_OK;
    const char *newer = chain->links[++at].layer.snapshot;
    while (++at < chain->count)
        newer = atl_arena_format(&chain->arena, "%s, %s", newer, chain->links[at].layer.snapshot);
    return atl_fail(err, ATL_E_STATE, NULL,
                    "storage '%s' can roll back only to the newest snapshot; first delete %s",
                    snapshot->storage->id, newer);
}

enum atl_code chain_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    size_t at = 0;
    return find_target(snapshot, &chain, &at, err);
}

/* qemu-img truncates a file first, so a new file replaces the layer. */
static enum atl_code replace_file(const struct chain *chain, const struct chain_link *layer,
                                  const struct chain_link *below, struct atl_error *err)
{
    struct storage_slot slot = {.fd = -1};
    enum atl_code code = dir_begin_successor(chain->storage, &layer->layer.device, &slot, err);
    if (code == ATL_OK)
        code = chain_format(slot.fd, below->image_bytes, below->layer.device.file, err);
    if (code == ATL_OK)
        code = dir_commit(chain->storage, &slot, err);
    dir_discard(chain->storage, &slot);
    return code;
}

/* It does not read the snapshot's layer, which an interrupted rollback may have left half written. */
enum atl_code chain_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    size_t at = 0;
    ATL_TRY(find_target(snapshot, &chain, &at, err));
    ATL_TRY(chain_evict(&chain, err));
    if (!is_image(snapshot))
        return copy_between(&chain, at, 0, err);
    struct chain_link *layer = &chain.links[at];
    ATL_TRY(chain_open(&chain, at, true, err));
    const struct chain_link *below = &chain.links[chain_top(&chain, at)];
    if (chain.has_files)
        return replace_file(&chain, layer, below, err);
    ATL_TRY(chain_make_writable(&chain, layer, err));
    return chain_format(layer->fd, below->image_bytes, below->layer.device.file, err);
}

/* One write of a header takes the layer out of the chain. */
static enum atl_code bypass_layer(struct chain *chain, size_t at, struct atl_error *err)
{
    size_t above = at + 1;
    while (above < chain->count && !chain->links[above].is_used)
        above++;
    struct chain_link *link = &chain->links[above < chain->count ? above : at];
    const struct atl_qemu_img job = {.command = ATL_IMG_REBASE,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .backing = chain->links[chain_top(chain, at)].layer.device.file,
                                     .backing_format = "qcow2",
                                     .trusts_backing = true};
    ATL_TRY(chain_make_writable(chain, link, err));
    if (above < chain->count)
        ATL_TRY(
            storage_run(&(const struct storage_run){.qemu_img = &job, .fds = &link->fd, .fd_count = 1}, err));
    else
        ATL_TRY(storage_write_zeros(link->fd, 0, HEAD_BYTES, NULL, err));
    if (fsync(link->fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", link->path, strerror(errno));
    return ATL_OK;
}

/* The deactivation proves that no guest has the devices open. QEMU's locks do the same for files. */
static enum atl_code merge_layer(struct chain *chain, size_t at, atomic_uint *progress, struct atl_error *err)
{
    ATL_TRY(chain_evict(chain, err));
    ATL_TRY(chain_open(chain, chain->count, false, err));
    ATL_TRY(chain_make_writable(chain, &chain->links[at], err));
    ATL_TRY(chain_make_writable(chain, &chain->links[chain_top(chain, at)], err));
    ATL_TRY(chain_run(chain, at, (struct atl_qemu_img){.command = ATL_IMG_COMMIT, .reports_progress = true},
                      progress, err));
    return bypass_layer(chain, at, err);
}

enum atl_code chain_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    struct atl_error cause = {0};
    bool existed = false;
    enum atl_code code = chain_read(snapshot->storage, snapshot->volume, &chain, &cause);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : atl_fail_as(err, code, NULL, cause.text, cause.coding);
    const size_t at = chain_find(&chain, snapshot->name);
    if (at == 0)
        return ATL_OK;
    if (is_image(snapshot))
        ATL_TRY(chain_open(&chain, chain.count, false, err));
    if (chain.links[at].is_used)
        ATL_TRY(merge_layer(&chain, at, snapshot->folder_copy->progress, err));
    storage_close_fd(&chain.links[at].fd);
    return (chain.has_files ? dir_remove : storage_group_remove)(
        snapshot->storage, &chain.links[at].layer.device, &existed, err);
}
