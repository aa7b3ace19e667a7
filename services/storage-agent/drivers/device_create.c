/*
 * The device driver: new volumes. A volume that needs data is a draft until its commit. The locked file
 * STATE/storage-agent/drafts/STORAGE:NAME claims a name on this node. Without a lock, it marks a draft that
 * was left.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/history.h"
#include "drivers/bin.h"
#include "drivers/device.h"
#include "io/lock.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "tools/zeros.h"

constexpr int HEAD_BYTES = 1 << 20; /* a guest must not find the partitions or signatures of an earlier one */

static const char *claims_folder(struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/drafts", storage_process_state_dir());
}

static const char *claim_path(const struct storage_volume *volume, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%.50s:%s", claims_folder(arena), volume->storage, volume->file);
}

static void drop_claim(const struct storage_volume *volume, int *claim)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    (void)unlink(claim_path(volume, &arena)); /* the next sweep removes one that stays */
    storage_close_fd(claim);
}

/* --- names --- */

/* Creates the volume under its planned name. Errors: ATL_E_EXISTS lets the caller try the next name. */
typedef enum atl_code make_fn(const struct storage_definition *storage, const struct storage_plan *plan,
                              void *user, struct atl_error *err);

static const char *without_draft(const char *name)
{
    return atl_text_begins(name, DEVICE_DRAFT) ? name + strlen(DEVICE_DRAFT) : name;
}

static enum atl_code read_names(const struct storage_definition *storage, const struct storage_plan *plan,
                                struct storage_disks *disks, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .vmid = plan->volume.vmid, .arena = &arena};
    ATL_TRY(storage_worker_call(storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const char *name = call.reply->volumes[i]->name ?: "";
        storage_disks_mark_used(disks, plan->volume.vmid, without_draft(name));
        if (!plan->next_free && strcmp(name, plan->volume.file) == 0)
            return atl_fail(err, ATL_E_EXISTS, NULL, "volume '%s:%s' already exists", storage->id, name);
    }
    for (size_t i = 0; i < call.reply->n_taken; i++) {
        const char *name = call.reply->taken[i];
        storage_disks_mark_used(disks, plan->volume.vmid, without_draft(name));
        if (!plan->next_free && strcmp(name, plan->volume.file) == 0)
            return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' already exists beside storage '%s'", name,
                            storage->id);
    }
    return ATL_OK;
}

enum atl_code device_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                               struct atl_error *err)
{
    struct storage_disks disks = {0};
    uint32_t disk = 0;
    ATL_TRY(read_names(storage, plan, &disks, err));
    ATL_TRY(storage_disks_next(&disks, 0, &disk, err));
    storage_plan_name(plan, disk);
    return ATL_OK;
}

static enum atl_code claim_and_make(const struct storage_definition *storage, const struct storage_plan *plan,
                                    make_fn *make, void *user, int *ret_claim, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    (void)mkdir(claims_folder(&arena), 0700); /* the lock reports a failure */
    *ret_claim = atl_lock_removable(claim_path(&plan->volume, &arena), false);
    if (*ret_claim < 0)
        return atl_fail(err, errno == EWOULDBLOCK ? ATL_E_EXISTS : ATL_E_IO, NULL,
                        "cannot reserve '%s:%s': %s", storage->id, plan->volume.file,
                        errno == EWOULDBLOCK ? "it already exists" : strerror(errno));
    struct stat st;
    const bool was_left = fstat(*ret_claim, &st) == 0 && st.st_size > 0;
    const enum atl_code code = make(storage, plan, user, err);
    if (code == ATL_OK)
        device_forget_replica(storage, &plan->volume);
    if (code == ATL_E_EXISTS && !was_left)
        drop_claim(&plan->volume, ret_claim);
    else if (code != ATL_OK) /* the sweep removes what the failure has left */
        storage_close_fd(ret_claim);
    return code;
}

/* Names the plan's volume and makes it. On success the caller has the claim. */
static enum atl_code make_named(const struct storage_definition *storage, struct storage_plan *plan,
                                make_fn *make, void *user, int *ret_claim, struct atl_error *err)
{
    struct storage_disks disks = {0};
    struct atl_error cause = {0};
    ATL_TRY(read_names(storage, plan, &disks, err));
    if (!plan->next_free)
        return claim_and_make(storage, plan, make, user, ret_claim, err);
    enum atl_code code = ATL_OK;
    for (uint32_t disk = 0; storage_disks_next(&disks, disk, &disk, err) == ATL_OK; disk++) {
        storage_plan_name(plan, disk);
        code = claim_and_make(storage, plan, make, user, ret_claim, &cause);
        if (code != ATL_E_EXISTS)
            return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
    }
    return ATL_E_LIMIT;
}

/* --- drafts --- */

static enum atl_code create_as(const struct storage_definition *storage, const struct storage_plan *plan,
                               const char *name, struct atl_error *err)
{
    struct storage_worker_call call = {.verb = ATL_VERB_CREATE,
                                       .volume = name,
                                       .size_bytes = plan->size_bytes,
                                       .vmid = plan->volume.vmid,
                                       .folder = plan->volume.format == STORAGE_SUBVOL};
    return storage_bin_call(storage, &call, plan->size_bytes, err);
}

static enum atl_code remove_draft(const struct storage_definition *storage, const char *name,
                                  struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code = storage_worker_call(
        storage, &(struct storage_worker_call){.verb = ATL_VERB_REMOVE, .volume = name}, &cause);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/* Another caller may have committed this name since the listing. */
static enum atl_code make_draft(const struct storage_definition *storage, const struct storage_plan *plan,
                                void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_slot *slot = user;
    if (device_describe(storage, plan->volume.file, &arena, &found, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "volume '%s:%s' already exists", storage->id,
                        plan->volume.file);
    if (snprintf(slot->temporary, sizeof slot->temporary, DEVICE_DRAFT "%s", plan->volume.file) >=
        (int)sizeof slot->temporary)
        return atl_fail(err, ATL_E_INVALID, "filename", "the name is too long for storage '%s'", storage->id);
    if (plan->has_no_draft)
        return ATL_OK;
    if (!atl_write_all(slot->claim, "draft\n", 6) || fsync(slot->claim) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot record a new volume: %s", strerror(errno));
    return plan->is_streamed ? remove_draft(storage, slot->temporary, err)
                             : create_as(storage, plan, slot->temporary, err);
}

/* The storage rounds the size up. The writer of the data knows nothing of that end. */
static enum atl_code open_draft(const struct storage_definition *storage, struct storage_slot *slot,
                                uint64_t size_bytes, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_ACTIVATE, .volume = slot->temporary, .arena = &arena};
    ATL_TRY(storage_worker_call(storage, &call, err));
    const char *path = call.reply->path ?: "";
    const bool is_folder = slot->volume.format == STORAGE_SUBVOL;
    slot->fd = files_open(path, (is_folder ? O_RDONLY | O_DIRECTORY : O_RDWR) | O_CLOEXEC);
    if (is_folder && slot->fd >= 0)
        return ATL_OK;
    const off_t end = slot->fd >= 0 ? lseek(slot->fd, 0, SEEK_END) : -1;
    if (end < 0 || lseek(slot->fd, 0, SEEK_SET) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    slot->device_bytes = (uint64_t)end;
    if (slot->device_bytes < size_bytes)
        return atl_fail(err, ATL_E_IO, NULL, "storage '%s' has created a volume that is too small",
                        storage->id);
    if (slot->is_zeroed)
        return ATL_OK;
    ATL_TRY(storage_write_zeros(
        slot->fd, 0, slot->device_bytes < HEAD_BYTES ? slot->device_bytes : HEAD_BYTES, NULL, err));
    return storage_write_zeros(slot->fd, size_bytes, slot->device_bytes, NULL, err);
}

enum atl_code device_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                             struct storage_slot *ret_slot, struct atl_error *err)
{
    struct storage_usage usage = {0};
    struct storage_plan named = *plan;
    struct storage_slot slot = {.fd = -1, .may_be_dirty = plan->may_be_dirty};
    enum atl_code code = storage_health_read(storage, STORAGE_LAST, &usage, err);
    if (plan->volume.format == STORAGE_SUBVOL && usage.has_quotas && !plan->is_streamed) {
        slot.quota_bytes = plan->size_bytes;
        named.size_bytes = atl_volid_filling_quota(plan->size_bytes);
    }
    if (code == ATL_OK)
        code = make_named(storage, &named, make_draft, &slot, &slot.claim, err);
    if (code != ATL_OK)
        return code;
    slot.volume = named.volume;
    slot.reserved = true;
    slot.is_zeroed = usage.is_zeroed;
    code = plan->is_streamed ? ATL_OK : open_draft(storage, &slot, plan->size_bytes, err);
    if (code == ATL_OK)
        *ret_slot = slot;
    else
        device_discard(storage, &slot);
    return code;
}

static enum atl_code close_draft(const struct storage_definition *storage, struct storage_slot *slot,
                                 struct atl_error *err)
{
    storage_close_fd(&slot->fd);
    return storage_worker_call(
        storage, &(struct storage_worker_call){.verb = ATL_VERB_DEACTIVATE, .volume = slot->temporary}, err);
}

enum atl_code device_fit(const struct storage_definition *storage, struct storage_slot *slot,
                         uint64_t size_bytes, struct atl_error *err)
{
    struct storage_worker_call call = {
        .verb = ATL_VERB_RESIZE, .volume = slot->temporary, .size_bytes = storage_size_round(size_bytes)};
    ATL_TRY(close_draft(storage, slot, err));
    if (size_bytes > slot->device_bytes)
        ATL_TRY(storage_bin_call(storage, &call, size_bytes - slot->device_bytes, err));
    return open_draft(storage, slot, size_bytes, err);
}

enum atl_code device_fill(const struct storage_definition *, const struct storage_slot *slot,
                          uint64_t size_bytes, const struct storage_fs_options *fs,
                          const struct storage_folder_copy *control, struct atl_error *err)
{
    if (fs != NULL && fs->filesystem != NULL)
        return storage_make_file_system(slot->fd, fs, slot->is_zeroed, control, err);
    return slot->is_zeroed || slot->may_be_dirty ? ATL_OK
                                                 : storage_write_zeros(slot->fd, 0, size_bytes, control, err);
}

enum atl_code device_fit_quota(const struct storage_definition *storage, const char *name,
                               uint64_t quota_bytes, struct atl_error *err)
{
    struct storage_worker_call call = {.verb = ATL_VERB_LIMIT, .volume = name, .size_bytes = quota_bytes};
    return storage_worker_call(storage, &call, err);
}

enum atl_code device_commit(const struct storage_definition *storage, struct storage_slot *slot,
                            struct atl_error *err)
{
    struct storage_worker_call call = {
        .verb = ATL_VERB_RENAME, .volume = slot->temporary, .to = slot->volume.file};
    if (slot->is_replica) {
        device_close_replica(storage, slot, true);
        return ATL_OK;
    }
    if (slot->fd >= 0 && (slot->volume.format == STORAGE_SUBVOL ? syncfs(slot->fd) : fsync(slot->fd)) != 0)
        return storage_folder_copy_fail(err, slot->volume.name);
    ATL_TRY(close_draft(storage, slot, err));
    if (slot->quota_bytes != 0)
        ATL_TRY(device_fit_quota(storage, slot->temporary, slot->quota_bytes, err));
    ATL_TRY(storage_worker_call(storage, &call, err));
    slot->reserved = false;
    drop_claim(&slot->volume, &slot->claim);
    return ATL_OK;
}

void device_discard(const struct storage_definition *storage, struct storage_slot *slot)
{
    storage_close_fd(&slot->fd);
    if (slot->is_replica)
        device_close_replica(storage, slot, false);
    if (!slot->reserved)
        return;
    slot->reserved = false;
    if (remove_draft(storage, slot->temporary, NULL) == ATL_OK)
        drop_claim(&slot->volume, &slot->claim);
    storage_close_fd(&slot->claim);
}

enum atl_code device_begin_move(const struct storage_definition *storage, const struct storage_volume *volume,
                                int *ret_claim, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {
        .verb = ATL_VERB_SNAPSHOT, .volume = volume->file, .snapshot = STORAGE_MOVE_SNAPSHOT};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    if (volume->format == STORAGE_SUBVOL && storage_access_of(storage) == STORAGE_SUBVOLUMES)
        ATL_TRY(device_describe(storage, volume->file, &arena, &found, err));
    if (found != NULL && found->holds_subvolumes)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "a stream would lack the files in the btrfs subvolumes within '%s'", volume->name);
    (void)mkdir(claims_folder(&arena), 0700); /* the lock reports a failure */
    *ret_claim = atl_lock_removable(atl_arena_format(&arena, "%s@", claim_path(volume, &arena)), true);
    if (*ret_claim < 0 || !atl_write_all(*ret_claim, "move\n", 5) || fsync(*ret_claim) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot record a transfer: %s", strerror(errno));
    return storage_worker_call(storage, &call, err);
}

void device_end_move(const struct storage_definition *storage, const struct storage_volume *volume, int claim)
{
    if (claim >= 0 && device_drop_snapshot(storage, volume->file, STORAGE_MOVE_SNAPSHOT, NULL) == ATL_OK)
        (void)!ftruncate(claim, 0); /* the sweep has nothing to do */
}

/* The name of a claim ends with @ if it stands for the snapshot of a transfer. */
static bool remove_claimed(const struct storage_definition *storage, const char *name,
                           struct atl_arena *arena)
{
    const size_t length = strcspn(name, "@");
    if (name[length] == '@')
        return device_drop_snapshot(storage, atl_arena_strndup(arena, name, length), STORAGE_MOVE_SNAPSHOT,
                                    NULL) == ATL_OK;
    return remove_draft(storage, atl_arena_format(arena, DEVICE_DRAFT "%s", name), NULL) == ATL_OK;
}

void device_sweep(const struct storage_definition *storage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *prefix = atl_arena_format(&arena, "%.50s:", storage->id);
    DIR *stream = opendir(claims_folder(&arena));
    for (const struct dirent *entry = NULL; stream != NULL && (entry = readdir(stream)) != NULL;) {
        if (!atl_text_begins(entry->d_name, prefix))
            continue;
        const char *path = atl_arena_format(&arena, "%s/%s", claims_folder(&arena), entry->d_name);
        ATL_CLOSE_AT_EXIT int claim = atl_lock_removable(path, false);
        if (claim >= 0 && (lseek(claim, 0, SEEK_END) == 0 ||
                           remove_claimed(storage, entry->d_name + strlen(prefix), &arena)))
            (void)unlink(path);
    }
    if (stream != NULL)
        (void)closedir(stream);
    storage_holders_collect(storage);
}

/* --- whole volumes --- */

static enum atl_code make_empty(const struct storage_definition *storage, const struct storage_plan *plan,
                                void *, struct atl_error *err)
{
    return create_as(storage, plan, plan->volume.file, err);
}

static enum atl_code make_whole(const struct storage_definition *storage, struct storage_plan *plan,
                                make_fn *make, void *user, struct atl_error *err)
{
    int claim = -1;
    ATL_TRY(make_named(storage, plan, make, user, &claim, err));
    drop_claim(&plan->volume, &claim);
    return ATL_OK;
}

static enum atl_code alloc_empty(const struct storage_definition *storage, struct storage_plan *plan,
                                 struct atl_error *err)
{
    if (plan->next_free || !atl_storage_type_of(storage->type_name)->refuses_used_names)
        return make_whole(storage, plan, make_empty, NULL, err);
    int claim = -1;
    struct atl_error cause = {0};
    const enum atl_code code = claim_and_make(storage, plan, make_empty, NULL, &claim, err);
    if (code == ATL_OK)
        drop_claim(&plan->volume, &claim);
    /* The list tells whether the name belongs to this storage. */
    if (code == ATL_E_EXISTS && read_names(storage, plan, &(struct storage_disks){0}, &cause) == code)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    return code;
}

enum atl_code device_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                           const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                           struct atl_error *err)
{
    struct storage_usage usage = {0};
    struct storage_slot slot = {.fd = -1};
    ATL_TRY(storage_health_read(storage, STORAGE_LAST, &usage, err));
    enum atl_code code = ATL_OK;
    if (usage.is_zeroed && (fs == NULL || fs->filesystem == NULL)) {
        struct storage_plan named = *plan;
        code = alloc_empty(storage, &named, err);
        *ret_volume = named.volume;
        return code;
    }
    ATL_TRY(device_reserve(storage, plan, &slot, err));
    *ret_volume = slot.volume;
    code = device_fill(storage, &slot, plan->size_bytes, fs, NULL, err);
    if (code == ATL_OK)
        code = device_commit(storage, &slot, err);
    device_discard(storage, &slot);
    return code;
}

static enum atl_code make_for_template(const struct storage_definition *storage,
                                       const struct storage_plan *plan, void *user, struct atl_error *err)
{
    struct storage_worker_call *call = user;
    call->volume = plan->volume.file;
    return storage_bin_call(storage, call, 0, err);
}

enum atl_code device_alloc_for_template(const struct storage_definition *storage, struct storage_plan *plan,
                                        struct storage_worker_call *call, struct atl_error *err)
{
    call->verb = ATL_VERB_CREATE;
    call->size_bytes = plan->size_bytes;
    call->folder = plan->volume.format == STORAGE_SUBVOL;
    return make_whole(storage, plan, make_for_template, call, err);
}

enum atl_code device_format_staging(const struct storage_definition *storage, const char *path,
                                    const struct storage_fs_options *fs, uint64_t *ret_size,
                                    struct atl_error *err)
{
    struct storage_usage usage = {0};
    ATL_TRY(storage_health_read(storage, STORAGE_LAST, &usage, err));
    ATL_CLOSE_AT_EXIT int fd = files_open(path, O_RDWR | O_CLOEXEC);
    const off_t end = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;
    if (end < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    *ret_size = (uint64_t)end;
    return storage_make_file_system(fd, fs, usage.is_zeroed, NULL, err);
}

enum atl_code device_commit_clone(const struct storage_definition *storage, struct storage_slot *slot,
                                  const struct storage_volume *source, const char *snapshot,
                                  struct atl_error *err)
{
    struct storage_worker_call call = {
        .verb = ATL_VERB_CLONE, .volume = source->file, .snapshot = snapshot, .to = slot->volume.file};
    ATL_TRY(storage_worker_call(storage, &call, err));
    slot->reserved = false;
    drop_claim(&slot->volume, &slot->claim);
    return ATL_OK;
}

static enum atl_code make_clone(const struct storage_definition *storage, const struct storage_plan *plan,
                                void *user, struct atl_error *err)
{
    const struct storage_volume *base = user;
    return storage_bin_call(
        storage,
        &(struct storage_worker_call){.verb = ATL_VERB_CLONE, .volume = base->file, .to = plan->volume.file},
        0, err);
}

enum atl_code device_link(const struct storage_definition *storage, const struct storage_volume *base,
                          uint32_t vmid, struct storage_volume *ret_volume, struct storage_info *ret_info,
                          struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_volume origin = *base;
    struct storage_plan plan = {.volume = origin, .next_free = true};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    plan.volume.vmid = vmid;
    ATL_TRY(make_whole(storage, &plan, make_clone, &origin, err));
    ATL_TRY(device_describe(storage, plan.volume.file, &arena, &found, err));
    *ret_volume = plan.volume;
    device_read_info(found, ret_info);
    return found->parent != NULL ? storage_volume_link(base, &plan.volume, ret_volume, err) : ATL_OK;
}
