/* Renames volumes with all their parts; see bin_volume.h. */
#include "drivers/bin_volume.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/history.h"
#include "core/lun.h"
#include "drivers/chain.h"
#include "drivers/dir.h"
#include "io/crash.h"
#include "io/lock.h"
#include "io/wait.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "tools/run.h"
#include "tools/zeros.h"

/* The prefix and the name of a snapshot must fit too, and LVM allows only 127 bytes. */
constexpr int DEVICE_NAME_MAX = 56;
constexpr int FILE_NAME_MAX = 110;
constexpr int LAYER_HEAD_BYTES = 4096;

bool storage_bin_volume_can_rename(const struct storage_definition *storage,
                                   const struct storage_volume *volume)
{
    return !storage_type_has_luns(storage->type_name) &&
           strlen(volume->file) <= (volume->is_plain ? DEVICE_NAME_MAX : FILE_NAME_MAX);
}

enum atl_code storage_bin_volume_of(const Atoll__Bin__V1__Volume *recorded, struct storage_volume *ret_volume,
                                    struct atl_error *err)
{
    ATL_TRY(storage_volume_parse(recorded->volid, NULL, ret_volume, err));
    if (ret_volume->content == STORAGE_BACKUP && strcmp(recorded->kept, recorded->volid) == 0)
        return ATL_OK;
    const bool is_disk = ret_volume->content == STORAGE_IMAGES || ret_volume->content == STORAGE_ROOTDIR;
    if (!atl_text_begins(recorded->kept, is_disk ? ATL_BIN_PREFIX : STORAGE_BIN_FILE_PREFIX) ||
        !storage_file_name_ok(recorded->kept + !is_disk) ||
        !atl_copy(ret_volume->file, sizeof ret_volume->file, recorded->kept))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of a kept volume", recorded->kept);
    (void)atl_copy(ret_volume->name, sizeof ret_volume->name, recorded->kept); /* it is longer than `file` */
    ret_volume->vmid = is_disk ? ATL_BIN_VMID : 0;
    if (!is_disk)
        ret_volume->format = STORAGE_RAW; /* nothing reads its content */
    return ATL_OK;
}

enum atl_code storage_bin_volume_find(const struct storage_definition *storage,
                                      const struct storage_volume *volume, struct atl_error *err)
{
    struct storage_info info;
    return (storage_manages(storage, volume) ? &storage_driver_device : &storage_driver_dir)
        ->inspect(storage, volume, &info, err);
}

static void crash_between_parts(void)
{
    atl_crash_at(storage_process_state_dir(), "storage-agent/crash-at", "bin-volume-renamed");
}

/* --- files --- */

static enum atl_code rename_copies(int source, const char *from, int target, const char *to,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *prefix = atl_arena_format(&arena, "%s@", from);
    char **names = NULL;
    size_t count = 0;
    size_t capacity = 0;
    DIR *stream = files_stream(source);
    if (stream == NULL)
        return files_fail(err, "cannot read the folder of", from);
    const struct dirent *entry = NULL;
    for (errno = 0; (entry = readdir(stream)) != NULL; errno = 0)
        if (atl_text_begins(entry->d_name, prefix))
            ATL_APPEND(&arena, names, count, &capacity, atl_arena_strdup(&arena, entry->d_name));
    const enum atl_code code = errno != 0 ? files_fail(err, "cannot read the folder of", from) : ATL_OK;
    (void)closedir(stream);
    ATL_TRY(code);

    for (size_t i = 0; i < count; i++) {
        const char *snapshot = names[i] + strlen(prefix);
        if (atl_text_begins(snapshot, "replica."))
            dir_remove_leftover(source, names[i]);
        else if (dir_rename_new(source, names[i], target, atl_arena_format(&arena, "%s@%s", to, snapshot)) <
                 0)
            return files_fail(err, "cannot rename", names[i]);
    }
    return ATL_OK;
}

static enum atl_code rename_files(const struct storage_definition *storage, const struct storage_volume *from,
                                  const struct storage_volume *to, bool continues, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int source = -1;
    ATL_CLOSE_AT_EXIT int target = -1;
    ATL_CLOSE_AT_EXIT int root = -1;
    const enum atl_code code = dir_open_parent(storage, from, false, &source, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT && continues ? ATL_OK : code;
    ATL_TRY(dir_open_parent(storage, to, true, &target, err));
    dir_protect_folder(target, to->format == STORAGE_SUBVOL);
    if (!continues && dir_rename_new(source, from->file, target, to->file) < 0)
        return errno == EXDEV
                   ? atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "'%s' lies on another file system", from->name)
                   : files_fail(err, "cannot rename", from->name);
    crash_between_parts();
    ATL_TRY(rename_copies(source, from->file, target, to->file, err));
    if (fsync(target) < 0 || fsync(source) < 0)
        return files_fail(err, "cannot rename", from->name);
    if (from->vmid != ATL_BIN_VMID && dir_open_root(storage, &root, NULL) == ATL_OK) /* only if it is empty */
        (void)files_unlinkat(root, storage_volume_folder(storage, from, &arena), AT_REMOVEDIR);
    return ATL_OK;
}

/* --- devices --- */

static enum atl_code rename_device(const struct storage_definition *storage,
                                   const struct storage_volume *from, const char *to, struct atl_error *err)
{
    storage_holders_collect_snapshots(storage, from);
    ATL_TRY(storage_holders_evict(storage, from, NULL, err));
    return storage_worker_call(
        storage, &(struct storage_worker_call){.verb = ATL_VERB_RENAME, .volume = from->file, .to = to}, err);
}

static enum atl_code drop_generations(const struct storage_definition *storage,
                                      const struct storage_volume *volume, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(device_describe(storage, volume->file, &arena, &found, err));
    for (size_t i = 0; i < found->n_snapshots; i++)
        if (storage_generation_of_snapshot(found->snapshots[i], &arena) != NULL)
            ATL_TRY(device_drop_snapshot(storage, volume->file, found->snapshots[i], err));
    device_forget_replica(storage, volume);
    return ATL_OK;
}

static enum atl_code rename_layers(const struct storage_definition *storage,
                                   const struct storage_volume *from, const struct storage_volume *to,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &arena};
    ATL_TRY(storage_worker_call(storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        struct storage_layer old;
        struct storage_layer new;
        if (!storage_layer_read(from, call.reply->volumes[i]->name ?: "", &old) || old.number == 0)
            continue;
        if (!storage_layer_name(to, old.number, old.snapshot, &new))
            return atl_fail(err, ATL_E_INVALID, NULL, "the name of '%s' is too long", old.device.file);
        ATL_TRY(rename_device(storage, &old.device, new.device.file, err));
    }
    return ATL_OK;
}

/* The drivers that rename snapshots one by one continue by themselves. The others miss the old name. */
static enum atl_code rename_devices(const struct storage_definition *storage,
                                    const struct storage_volume *from, const struct storage_volume *to,
                                    bool continues, struct atl_error *err)
{
    if (!continues) {
        ATL_TRY(drop_generations(storage, from, err));
        device_forget_replica(storage, to);
    }
    const enum atl_code code = rename_device(storage, from, to->file, err);
    if (code != ATL_OK && !(continues && (code == ATL_E_ABSENT || code == ATL_E_EXISTS)))
        return code;
    crash_between_parts();
    return storage_type_has_chains(storage->type_name) ? rename_layers(storage, from, to, err) : ATL_OK;
}

enum atl_code storage_bin_volume_rename(const struct storage_definition *storage,
                                        const struct storage_volume *from, const struct storage_volume *to,
                                        struct atl_error *err)
{
    const enum atl_code old = storage_bin_volume_find(storage, from, err);
    if (old != ATL_OK && old != ATL_E_ABSENT)
        return old;
    const enum atl_code new = storage_bin_volume_find(storage, to, err);
    if (new != ATL_OK && new != ATL_E_ABSENT)
        return new;
    if (old == ATL_OK && new == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "volume '%s:%s' already exists", storage->id, to->name);
    if (old == new)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s:%s' does not exist", storage->id, from->name);
    typeof(rename_files) *rename_parts = storage_manages(storage, from) ? rename_devices : rename_files;
    const enum atl_code code = rename_parts(storage, from, to, new == ATL_OK, err);
    if ((code != ATL_E_ABSENT && code != ATL_E_EXISTS) || new == ATL_OK)
        return code;

    /* An earlier rename may have ended meanwhile, after its caller had given up. */
    ATL_TRY(storage_bin_volume_find(storage, to, err));
    const enum atl_code left = storage_bin_volume_find(storage, from, err);
    if (left == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, NULL, "volume '%s:%s' already exists", storage->id, to->name);
    return left == ATL_E_ABSENT ? rename_parts(storage, from, to, true, err) : left;
}

/* --- headers --- */

/* Returns the present name of the layer that a header names, or NULL. The number in a name never changes. */
static const char *find_lower(const struct chain *chain, size_t at, const char *backing)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *mark = chain->has_files ? strchr(backing, '@') : NULL;
    const char *layer = mark != NULL ? mark + 1 : backing;
    if (!atl_text_begins(layer, "layer-"))
        return chain->links[0].layer.device.file;
    for (size_t i = 1; i < at; i++)
        if (atl_text_begins(layer,
                            atl_arena_format(&arena, "layer-%" PRIu32 ".", chain->links[i].layer.number)))
            return chain->links[i].layer.device.file;
    return NULL;
}

static enum atl_code relink_layer(struct chain *chain, size_t at, const char *parent, struct atl_error *err)
{
    struct chain_link *link = &chain->links[at];
    struct storage_image image = {0};
    struct storage_volume base = {.format = STORAGE_QCOW2};
    uint8_t head[LAYER_HEAD_BYTES];
    ATL_TRY(chain_make_writable(chain, link, err));
    if (pread(link->fd, head, sizeof head, 0) != sizeof head)
        return files_fail(err, "cannot read", link->layer.device.file);
    if (storage_is_zeros(head, sizeof head)) /* it was merged, and waits for its removal */
        return ATL_OK;
    ATL_TRY(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, err));
    if (at == 0)
        ATL_TRY(storage_volume_parse_name(parent, NULL, &base, err));
    const char *backing =
        at > 0 ? find_lower(chain, at, image.backing) : atl_arena_format(&chain->arena, "../%s", parent);
    if (image.backing[0] == '\0' || backing == NULL || strcmp(backing, image.backing) == 0)
        return ATL_OK;

    const struct atl_qemu_img job = {.command = ATL_IMG_REBASE,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .backing = backing,
                                     .backing_format = storage_format_to_text(base.format),
                                     .trusts_backing = true};
    ATL_TRY(storage_run(&(const struct storage_run){.qemu_img = &job, .fds = &link->fd, .fd_count = 1}, err));
    return fsync(link->fd) == 0 ? ATL_OK : files_fail(err, "cannot write", link->layer.device.file);
}

enum atl_code storage_bin_volume_relink(const struct storage_definition *storage,
                                        const struct storage_volume *volume, struct atl_error *err)
{
    CHAIN_AT_EXIT struct chain chain = {0};
    if (volume->format != STORAGE_QCOW2 || volume->base)
        return ATL_OK;
    ATL_TRY(chain_read(storage, volume, &chain, err));
    for (size_t at = chain.has_files && volume->parent[0] != '\0' ? 0 : 1; at < chain.count; at++)
        ATL_TRY(relink_layer(&chain, at, volume->parent, err));
    return chain_evict(&chain, err);
}

/* --- locks --- */

enum atl_code storage_bin_volume_lock(const char *name, struct storage_bin_volume_lock *ret_lock,
                                      struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(6000, 20 * ATL_MS);
    ret_lock->path = atl_format("%s/storage-agent/bin:%s", storage_process_run_dir(), name);
    do
        ret_lock->fd = atl_lock_removable(ret_lock->path, false);
    while (ret_lock->fd < 0 && errno == EWOULDBLOCK && atl_wait_pause(&wait));
    return ret_lock->fd >= 0
               ? ATL_OK
               : atl_fail(err, ATL_E_UNAVAILABLE, NULL, "an earlier change of '%s' still runs", name);
}

void storage_bin_volume_unlock(struct storage_bin_volume_lock *lock)
{
    if (lock->path == NULL)
        return;
    if (lock->fd >= 0)
        (void)unlink(lock->path); /* a file that stays does no harm */
    storage_close_fd(&lock->fd);
    free(ATL_STEAL(lock->path));
}
