/* The device driver: everything but new volumes; see device.h. */
#include "drivers/device.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/history.h"
#include "drivers/bin.h"
#include "drivers/bin_volume.h"
#include "tools/zeros.h"

static enum atl_code device_activate(const struct storage_definition *storage, struct atl_error *err)
{
    return storage_health_read(storage, STORAGE_LAST, NULL, err);
}

static enum atl_code device_read_usage(const struct storage_definition *storage,
                                       struct storage_usage *ret_usage, struct atl_error *err)
{
    return storage_health_read(storage, STORAGE_LAST, ret_usage, err);
}

/* --- lists --- */

void device_read_info(const Atoll__Storage__V1__WorkerVolume *found, struct storage_info *ret_info)
{
    *ret_info = (struct storage_info){.size_bytes = found->size_bytes,
                                      .used_bytes = found->used_bytes,
                                      .held_bytes = found->held_bytes,
                                      .ctime = found->ctime,
                                      .holds_subvolumes = found->holds_subvolumes};
    (void)atl_copy(ret_info->path, sizeof ret_info->path, found->path ?: ""); /* or it is cut */
}

bool device_read_name(const struct storage_definition *storage, const char *name,
                      struct storage_volume *ret_volume)
{
    const char *owner = name + strcspn(name, "-");
    bool is_valid = false;
    if (storage_access_of(storage) == STORAGE_SUBVOLUMES)
        is_valid =
            owner[0] == '-' &&
            storage_volume_of_file(STORAGE_IMAGES, (uint32_t)strtoul(owner + 1, NULL, 10), name, ret_volume);
    else
        is_valid = storage_volume_of_plain(name, ret_volume);
    return is_valid &&
           (ret_volume->format != STORAGE_SUBVOL || (storage->formats & 1U << STORAGE_SUBVOL) != 0) &&
           atl_copy(ret_volume->storage, sizeof ret_volume->storage, storage->id);
}

static bool read_volume(const struct storage_definition *storage,
                        const Atoll__Storage__V1__WorkerVolume *found, struct storage_volume *ret_volume)
{
    char name[STORAGE_NAME_MAX];
    if (found->name == NULL || !device_read_name(storage, found->name, ret_volume))
        return false;
    if (!ret_volume->is_plain)
        return found->path != NULL;
    (void)snprintf(name, sizeof name, "%s/%s", found->parent ?: "", found->name);
    struct storage_volume linked;
    if (found->parent != NULL && storage_volume_parse_name(name, NULL, &linked, NULL) == ATL_OK &&
        linked.is_plain)
        *ret_volume = linked;
    return atl_copy(ret_volume->storage, sizeof ret_volume->storage, storage->id);
}

static enum atl_code device_list(const struct storage_definition *storage, enum storage_content content,
                                 uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .vmid = vmid, .arena = &arena};
    if (content != STORAGE_CONTENTS && content != STORAGE_IMAGES && content != STORAGE_ROOTDIR)
        return ATL_OK;
    ATL_TRY(storage_worker_call(storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        struct storage_volume volume;
        struct storage_info info;
        if (!read_volume(storage, call.reply->volumes[i], &volume) || (vmid != 0 && volume.vmid != vmid))
            continue;
        device_read_info(call.reply->volumes[i], &info);
        if (!fn(&volume, &info, user))
            break;
    }
    return ATL_OK;
}

enum atl_code device_describe(const struct storage_definition *storage, const char *name,
                              struct atl_arena *arena, const Atoll__Storage__V1__WorkerVolume **ret_volume,
                              struct atl_error *err)
{
    struct storage_worker_call call = {.verb = ATL_VERB_INSPECT, .volume = name, .arena = arena};
    struct atl_error cause = {0};
    const enum atl_code code = storage_worker_call(storage, &call, &cause);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, code, NULL, "volume '%s:%s' does not exist", storage->id, name);
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    if (call.reply->n_volumes != 1)
        return atl_fail(err, ATL_E_IO, NULL, "the driver of storage '%s' does not describe '%s'", storage->id,
                        name);
    *ret_volume = call.reply->volumes[0];
    return ATL_OK;
}

static enum atl_code device_inspect(const struct storage_definition *storage,
                                    const struct storage_volume *volume, struct storage_info *ret_info,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(device_describe(storage, volume->file, &arena, &found, err));
    device_read_info(found, ret_info);
    return ATL_OK;
}

static struct storage_location device_locate(const struct storage_definition *storage,
                                             const struct storage_volume *volume, struct atl_arena *arena)
{
    struct storage_usage usage = {0};
    (void)storage_health_peek(storage, &usage); /* an inactive storage can do nothing */
    return (struct storage_location){.path = storage_volume_path(storage, volume, arena),
                                     .kind = volume->format == STORAGE_SUBVOL ? "folder" : "block",
                                     .snapshots = usage.has_snapshots && !volume->base ? "native" : NULL,
                                     .linkable = usage.has_clones && volume->base,
                                     .grows_outside = true,
                                     .freezes = usage.freezes};
}

/* --- access --- */

static enum atl_code device_open(const struct storage_definition *storage,
                                 const struct storage_volume *volume, int *ret_fd, struct atl_error *err)
{
    return storage_holders_open(storage, volume, NULL, ret_fd, err);
}

static enum atl_code device_open_source(const struct storage_definition *storage,
                                        const struct storage_volume *volume, const char *snapshot,
                                        struct storage_source *source, struct atl_error *err)
{
    return storage_holders_open(storage, volume, snapshot, &source->fd, err);
}

static enum atl_code device_prepare(const struct storage_definition *storage,
                                    const struct storage_volume *volume,
                                    struct storage_preparation *preparation, struct atl_error *err)
{
    const struct storage_hold hold = {.snapshot = preparation->snapshot,
                                      .pid = preparation->holder_pid,
                                      .for_qemu = preparation->for_qemu,
                                      .only_reads = preparation->only_reads,
                                      .for_windows = preparation->for_windows};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    ATL_TRY(storage_holders_add(storage, volume, &hold, preparation->arena, &reply, err));
    preparation->path = reply->path;
    preparation->is_full = reply->is_full;
    preparation->network = preparation->for_qemu ? reply->network : NULL;
    return ATL_OK;
}

static enum atl_code device_release(const struct storage_definition *, const struct storage_volume *volume,
                                    struct atl_error *)
{
    storage_holders_release(volume);
    return ATL_OK;
}

/* --- changes --- */

/* For the verbs that need an inactive volume. */
static enum atl_code change_inactive(const struct storage_definition *storage,
                                     const struct storage_volume *volume, struct storage_worker_call *call,
                                     struct atl_error *err)
{
    storage_holders_collect_snapshots(storage, volume); /* on RBD, their readers have the image open */
    const enum atl_code code = storage_holders_evict(storage, volume, NULL, err);
    call->volume = volume->file;
    return code == ATL_OK ? storage_worker_call(storage, call, err) : code;
}

static enum atl_code device_remove(const struct storage_definition *storage,
                                   const struct storage_volume *volume, bool *ret_existed,
                                   struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code =
        change_inactive(storage, volume, &(struct storage_worker_call){.verb = ATL_VERB_REMOVE}, &cause);
    *ret_existed = code == ATL_OK;
    if (code == ATL_OK)
        device_forget_replica(storage, volume);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/* A qcow2 image never shows the unused part of its device. */
static bool shows_old_data(const struct storage_usage *usage, const struct storage_volume *volume)
{
    return !usage->is_zeroed && volume->format == STORAGE_RAW && !volume->base;
}

static enum atl_code clear_new_part(const struct storage_definition *storage,
                                    const struct storage_volume *volume, uint64_t old_bytes,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct storage_hold hold = {.is_brief = true};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    ATL_TRY(storage_holders_add(storage, volume, &hold, &arena, &reply, err));
    ATL_CLOSE_AT_EXIT int fd = files_open(reply->path, O_RDWR | O_CLOEXEC);
    const off_t end = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;
    if (end < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", reply->path, strerror(errno));
    ATL_TRY(storage_write_zeros(fd, old_bytes, (uint64_t)end, NULL, err));
    return fsync(fd) == 0 ? ATL_OK : storage_folder_copy_fail(err, volume->name);
}

static enum atl_code device_grow(const struct storage_definition *storage,
                                 const struct storage_volume *volume, uint64_t size_bytes, uint64_t *ret_size,
                                 struct atl_error *err)
{
    struct storage_worker_call call = {
        .verb = ATL_VERB_RESIZE, .volume = volume->file, .size_bytes = storage_size_round(size_bytes)};
    struct storage_info info = {0};
    if (size_bytes > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, "size", "%" PRIu64 " bytes exceed the maximum volume size",
                        size_bytes);
    /* A repeated request must not give the new part to the guest while the first one still clears it. */
    ATL_CLEANUP(storage_bin_volume_unlock) struct storage_bin_volume_lock turn = {0};
    struct storage_usage usage = {0};
    ATL_TRY(device_read_usage(storage, &usage, err));
    const bool clears = shows_old_data(&usage, volume);
    if (clears)
        ATL_TRY(storage_bin_volume_lock(volume->file, &turn, err));
    enum atl_code code = device_inspect(storage, volume, &info, err);
    const uint64_t old_bytes = info.size_bytes;
    if (code == ATL_OK && volume->format == STORAGE_SUBVOL && old_bytes == 0)
        return atl_fail(err, ATL_E_INVALID, "size", "'%s' has no size limit", volume->name);
    if (code == ATL_OK && size_bytes > old_bytes) {
        code = storage_bin_call(storage, &call, size_bytes - old_bytes, err);
        if (code == ATL_OK && clears)
            code = clear_new_part(storage, volume, old_bytes, err);
        code = code == ATL_OK ? device_inspect(storage, volume, &info, err) : code;
    }
    *ret_size = info.size_bytes;
    return code;
}

static enum atl_code device_rename(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const struct storage_volume *to,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct atl_error cause = {0};
    const enum atl_code code = device_describe(storage, volume->file, &arena, &found, &cause);
    if (code == ATL_E_ABSENT && device_describe(storage, to->file, &arena, &found, NULL) == ATL_OK)
        return ATL_OK;
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    if (strcmp(volume->file, to->file) == 0)
        return ATL_OK;
    atl_assert(found != NULL);
    for (size_t i = 0; i < found->n_snapshots; i++)
        if (!storage_snapshot_is_hidden(found->snapshots[i]))
            return atl_fail(err, ATL_E_STATE, NULL, "'%s' has snapshots; delete them first", volume->name);
    for (size_t i = 0; i < found->n_snapshots; i++) /* a replica does not follow the new name */
        if (device_drop_snapshot(storage, volume->file, found->snapshots[i], err) != ATL_OK)
            return ATL_E_IO;
    if (device_describe(storage, to->file, &arena, &found, NULL) == ATL_E_ABSENT)
        device_forget_replica(storage, to);
    const enum atl_code renamed = change_inactive(
        storage, volume, &(struct storage_worker_call){.verb = ATL_VERB_RENAME, .to = to->file}, err);
    /* An earlier rename may have ended meanwhile, after its caller had given up. */
    return renamed == ATL_E_ABSENT ? device_describe(storage, to->file, &arena, &found, err) : renamed;
}

static enum atl_code device_make_base(const struct storage_definition *storage,
                                      const struct storage_volume *volume, const struct storage_volume *base,
                                      struct atl_error *err)
{
    ATL_TRY(device_rename(storage, volume, base, err));
    return storage_worker_call(
        storage, &(struct storage_worker_call){.verb = ATL_VERB_PROTECT, .volume = base->file}, err);
}

/* --- snapshots --- */

static struct storage_worker_call snapshot_call(const struct storage_snapshot *snapshot,
                                                enum atl_worker_verb verb)
{
    return (struct storage_worker_call){
        .verb = verb,
        .volume = snapshot->volume->file,
        .snapshot = snapshot->name,
        .progress = snapshot->folder_copy != NULL ? snapshot->folder_copy->progress : NULL};
}

static enum atl_code device_snapshot(const struct storage_snapshot *snapshot, bool draft,
                                     struct atl_error *err)
{
    struct storage_worker_call call = snapshot_call(snapshot, ATL_VERB_SNAPSHOT);
    ATL_TRY(storage_holders_evict(snapshot->storage, snapshot->volume, snapshot->name, err));
    return draft ? ATL_OK : storage_bin_call(snapshot->storage, &call, 0, err);
}

static enum atl_code device_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_usage usage = {0};
    ATL_TRY(device_read_usage(snapshot->storage, &usage, err));
    ATL_TRY(device_describe(snapshot->storage, snapshot->volume->file, &arena, &found, err));
    size_t at = storage_names_find(found->snapshots, found->n_snapshots, snapshot->name);
    if (at == found->n_snapshots)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' has no snapshot '%s'", snapshot->volume->name,
                        snapshot->name);
    if (storage_names_find(found->partial_snapshots, found->n_partial_snapshots, snapshot->name) <
        found->n_partial_snapshots)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "snapshot '%s' lacks the files in the btrfs subvolumes within '%s', so a rollback "
                        "would lose them; save and delete these subvolumes first",
                        snapshot->name, snapshot->volume->name);
    const char *newer = "";
    while (!usage.rolls_back_any && ++at < found->n_snapshots)
        if (!storage_snapshot_is_hidden(found->snapshots[at]))
            newer =
                atl_arena_format(&arena, "%s%s%s", newer, newer[0] != '\0' ? ", " : "", found->snapshots[at]);
    if (newer[0] == '\0')
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "storage '%s' can roll back only to the newest snapshot; first delete %s",
                    snapshot->storage->id, newer);
}

static enum atl_code device_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    struct storage_worker_call call = snapshot_call(snapshot, ATL_VERB_ROLLBACK);
    call.size_bytes = snapshot->volume->format == STORAGE_SUBVOL ? snapshot->quota_bytes : 0;
    return change_inactive(snapshot->storage, snapshot->volume, &call, err);
}

static enum atl_code device_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err)
{
    struct storage_worker_call call = snapshot_call(snapshot, ATL_VERB_DELETE_SNAPSHOT);
    struct atl_error cause = {0};
    enum atl_code code = storage_holders_evict(snapshot->storage, snapshot->volume, snapshot->name, &cause);
    if (code == ATL_OK)
        code = storage_worker_call(snapshot->storage, &call, &cause);
    const bool is_gone = code == ATL_OK || code == ATL_E_ABSENT || code == ATL_E_UNIMPLEMENTED;
    return is_gone ? ATL_OK : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

enum atl_code device_drop_snapshot(const struct storage_definition *storage, const char *volume,
                                   const char *name, struct atl_error *err)
{
    struct storage_worker_call call = {.verb = ATL_VERB_DELETE_SNAPSHOT, .volume = volume, .snapshot = name};
    struct atl_error cause = {0};
    const enum atl_code code = storage_worker_call(storage, &call, &cause);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/* --- the rest --- */

/* The volume was created before the copy, so a thick one has its space. */
static enum atl_code device_check_copy(const struct storage_definition *storage, int, uint64_t bytes,
                                       struct atl_error *err)
{
    struct storage_usage usage = {0};
    ATL_TRY(device_read_usage(storage, &usage, err));
    if (usage.is_zeroed)
        storage_bin_make_room(storage, bytes, &usage);
    if (!usage.is_zeroed || bytes <= usage.avail_bytes)
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL,
                    "not enough space on storage '%s': %" PRIu64 " MiB are needed, %" PRIu64 " MiB are free",
                    storage->id, bytes >> 20, usage.avail_bytes >> 20);
}

static enum atl_code device_mark(const struct storage_definition *, const struct storage_volume *,
                                 const char *notes, const bool *protected, struct atl_error *err)
{
    if (notes == NULL && protected == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "volume", "only backups have notes and protection");
}

const struct storage_driver storage_driver_device = {
    .activate = device_activate,
    .read_usage = device_read_usage,
    .list = device_list,
    .inspect = device_inspect,
    .open = device_open,
    .alloc = device_alloc,
    .reserve = device_reserve,
    .fit = device_fit,
    .fill = device_fill,
    .commit = device_commit,
    .discard = device_discard,
    .remove = device_remove,
    .grow = device_grow,
    .locate = device_locate,
    .prepare = device_prepare,
    .release = device_release,
    .snapshot = device_snapshot,
    .roll_back = device_roll_back,
    .find_snapshot = device_find_snapshot,
    .delete_snapshot = device_delete_snapshot,
    .make_base = device_make_base,
    .link = device_link,
    .find_name = device_find_name,
    .rename = device_rename,
    .open_source = device_open_source,
    .check_copy = device_check_copy,
    .mark = device_mark,
    .sweep = device_sweep,
    .tidy = device_sweep,
};
