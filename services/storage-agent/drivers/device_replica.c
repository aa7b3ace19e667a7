/*
 * Replication of devices, by the storage's own streams or by staged images.
 *
 * With streams, a generation is a snapshot (core/history.h), and a difference adds snapshots to the replica
 * itself. Without them, a qcow2 image travels as in dir_replica.c: from a scratch volume into the volume
 * wait-GENERATION-FILE.
 *
 * A whole volume arrives as next-FILE, and replaces FILE
 * when it is settled. The file STATE/storage-agent/replicas/STORAGE:FILE marks FILE as a replica. It holds
 * the generation of the volume's content, or UNSETTLED, and its lock orders the calls of a former and a new
 * owner.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/chain.h"
#include "core/history.h"
#include "drivers/device.h"
#include "drivers/replica.h"
#include "drivers/scratch.h"
#include "io/lock.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "tools/run.h"

#define NEXT      "next-"
#define WAITING   "wait-"
#define UNSETTLED "----------------" /* as long as a generation, so that one write replaces it */

constexpr int SPARE_BYTES = 16 << 20;

struct marked {
    struct atl_arena arena;
    const struct storage_definition *storage;
    const struct storage_volume *volume;
    int fd;
    char mark[sizeof UNSETTLED]; /* empty: the volume is not a replica */
};

static const char *marks_folder(struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/replicas", storage_process_state_dir());
}

static const char *mark_path(const struct storage_volume *volume, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%.50s:%s", marks_folder(arena), volume->storage, volume->file);
}

static void marked_done(struct marked *marked)
{
    if (marked->fd >= 0 && marked->mark[0] == '\0')
        (void)unlink(mark_path(marked->volume, &marked->arena)); /* an empty file means the same */
    storage_close_fd(&marked->fd);
    atl_arena_done(&marked->arena);
}
#define MARKED_AT_EXIT ATL_CLEANUP(marked_done)

static enum atl_code lock_mark(const struct storage_replica *replica, bool waits, struct marked *marked,
                               struct atl_error *err)
{
    marked->storage = replica->storage;
    marked->volume = replica->volume;
    (void)mkdir(marks_folder(&marked->arena), 0700); /* the lock reports a failure */
    marked->fd = atl_lock_removable(mark_path(replica->volume, &marked->arena), waits);
    if (marked->fd >= 0 && pread(marked->fd, marked->mark, sizeof marked->mark - 1, 0) >= 0)
        return ATL_OK;
    const int error = errno;
    storage_close_fd(&marked->fd);
    return atl_fail(err, error == EWOULDBLOCK ? ATL_E_CONFLICT : ATL_E_IO, NULL,
                    "cannot lock the replica of '%s': %s", replica->volume->name,
                    error == EWOULDBLOCK ? "an earlier transfer has not ended" : strerror(error));
}

static enum atl_code write_mark(struct marked *marked, const char *mark, struct atl_error *err)
{
    const size_t length = strlen(mark);
    ATL_CLOSE_AT_EXIT int folder = open(marks_folder(&marked->arena), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (pwrite(marked->fd, mark, length, 0) != (ssize_t)length || ftruncate(marked->fd, (off_t)length) != 0 ||
        fsync(marked->fd) != 0 || folder < 0 || fsync(folder) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot mark the replica of '%s': %s", marked->volume->name,
                        strerror(errno));
    (void)atl_copy(marked->mark, sizeof marked->mark, mark); /* a generation fits */
    return ATL_OK;
}

static bool name_staged(const struct storage_volume *volume, struct storage_volume *ret_staged)
{
    ATL_FREE_AT_EXIT char *tag = atl_format("out-%s", volume->file);
    return storage_volume_of_scratch(volume->storage, volume->vmid, false, tag, ret_staged);
}

/* A run that has staged the volume notices the change when it prepares the scratch volume again. */
void device_forget_replica(const struct storage_definition *storage, const struct storage_volume *volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_volume staged;
    if (storage->shared)
        return;
    if (name_staged(volume, &staged))
        storage_scratch_expire(&staged);
    if (unlink(mark_path(volume, &arena)) != 0)
        return;
    ATL_CLOSE_AT_EXIT int folder = open(marks_folder(&arena), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder >= 0)
        (void)fsync(folder);
}

/* --- calls of the worker --- */

static const char *next_of(struct marked *marked)
{
    return atl_arena_format(&marked->arena, NEXT "%s", marked->volume->file);
}

/* *ret_found is NULL if the volume is missing. */
static enum atl_code look_up(struct marked *marked, const char *name,
                             const Atoll__Storage__V1__WorkerVolume **ret_found, struct atl_error *err)
{
    struct atl_error cause = {0};
    *ret_found = NULL;
    const enum atl_code code = device_describe(marked->storage, name, &marked->arena, ret_found, &cause);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

static bool has_snapshot(const Atoll__Storage__V1__WorkerVolume *found, const char *name)
{
    return found != NULL && name != NULL &&
           storage_names_find(found->snapshots, found->n_snapshots, name) < found->n_snapshots;
}

static enum atl_code remove_named(const struct storage_definition *storage, const char *name,
                                  struct atl_error *err)
{
    struct storage_usage usage = {0};
    struct atl_error cause = {0};
    enum atl_code code = ATL_OK;
    const bool wipes = storage_health_peek(storage, &usage) && usage.wipes;
    if (wipes && atl_text_begins(name, "base-"))
        code = storage_worker_call(
            storage, &(struct storage_worker_call){.verb = ATL_VERB_UNPROTECT, .volume = name}, &cause);
    if (wipes && code == ATL_OK)
        code = storage_worker_call(
            storage, &(struct storage_worker_call){.verb = ATL_VERB_WIPE, .volume = name}, &cause);
    if (code == ATL_OK)
        code = storage_worker_call(
            storage, &(struct storage_worker_call){.verb = ATL_VERB_REMOVE, .volume = name}, &cause);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

static enum atl_code rename_to(const struct storage_definition *storage, const char *name, const char *to,
                               struct atl_error *err)
{
    return storage_worker_call(
        storage, &(struct storage_worker_call){.verb = ATL_VERB_RENAME, .volume = name, .to = to}, err);
}

/* A run removes the volume under this name after some days. */
static enum atl_code keep_aside(const struct storage_definition *storage, const char *name,
                                struct atl_error *err)
{
    const char *rest = strchr(strchr(name, '-') + 1, '-');
    ATL_FREE_AT_EXIT char *kept =
        atl_format("%.*s-kept-%jd%s", (int)(rest - name), name, (intmax_t)time(NULL), rest);
    return rename_to(storage, name, kept, err);
}

/* --- source --- */

static enum atl_code streams_stage(const struct storage_replica *replica, uint64_t, struct atl_arena *arena,
                                   Atoll__Storage__V1__StagedReplica *reply, struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_worker_call call = {.verb = ATL_VERB_SNAPSHOT,
                                       .volume = replica->volume->file,
                                       .snapshot =
                                           storage_snapshot_of_generation(replica->generation, arena)};
    enum atl_code code = storage_worker_call(replica->storage, &call, err);
    if (code == ATL_OK && replica->base != NULL)
        code = device_describe(replica->storage, replica->volume->file, arena, &found, err);
    pb_storage_staged_replica_set_has_since(
        reply, has_snapshot(found, storage_snapshot_of_generation(replica->base, arena)));
    return code;
}

/* The next run needs the snapshot. */
static enum atl_code streams_unstage(const struct storage_replica *, struct atl_error *)
{
    return ATL_OK;
}

static enum atl_code streams_prune(const struct storage_replica *replica, char *const *keep,
                                   size_t keep_count, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(device_describe(replica->storage, replica->volume->file, &arena, &found, err));
    for (size_t i = 0; i < found->n_snapshots; i++) {
        const char *generation = storage_generation_of_snapshot(found->snapshots[i], &arena);
        if (generation != NULL && storage_names_find(keep, keep_count, generation) == keep_count)
            ATL_TRY(device_drop_snapshot(replica->storage, replica->volume->file, found->snapshots[i], err));
    }
    return ATL_OK;
}

/* --- target --- */

static enum atl_code fail_outdated(const struct storage_volume *volume, struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, NULL, "the replica of '%s:%s' is missing or outdated", volume->storage,
                    volume->name);
}

static enum atl_code fail_original(const struct storage_volume *volume, struct atl_error *err)
{
    return atl_fail(err, ATL_E_EXISTS, NULL, "volume '%s:%s' exists and is not a replica; delete it there",
                    volume->storage, volume->name);
}

static enum atl_code streams_receive(const struct storage_replica *replica, bool replace,
                                     struct storage_slot *ret_slot, struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    const struct storage_volume *volume = replica->volume;
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_slot slot = {.volume = *volume, .fd = -1, .is_replica = true};
    ATL_TRY(lock_mark(replica, false, &marked, err));
    ATL_TRY(look_up(&marked, volume->file, &found, err));
    if (found != NULL && marked.mark[0] == '\0' && (!replace || replica->base != NULL))
        return fail_original(volume, err);
    if (replica->base != NULL &&
        !has_snapshot(found, storage_snapshot_of_generation(replica->base, &marked.arena)))
        return fail_outdated(volume, err);
    if (!atl_copy(slot.temporary, sizeof slot.temporary,
                  replica->base != NULL ? volume->file : next_of(&marked)))
        return atl_fail(err, ATL_E_INVALID, NULL, "the name of volume '%s' is too long", volume->name);
    ATL_TRY(remove_named(replica->storage, next_of(&marked), err));
    if (replica->base != NULL)
        ATL_TRY(write_mark(&marked, UNSETTLED, err));
    slot.claim = ATL_STEAL_FD(marked.fd);
    *ret_slot = slot;
    return ATL_OK;
}

void device_close_replica(const struct storage_definition *storage, struct storage_slot *slot, bool keeps)
{
    if (!keeps && strcmp(slot->temporary, slot->volume.file) != 0)
        (void)remove_named(storage, slot->temporary, NULL); /* the next run tries again */
    slot->is_replica = false;
    storage_close_fd(&slot->claim);
}

/* An original has writes that no replica has. */
static enum atl_code replace_volume(struct marked *marked, struct atl_error *err)
{
    const struct storage_volume *volume = marked->volume;
    const Atoll__Storage__V1__WorkerVolume *old = NULL;
    const bool keeps = marked->mark[0] == '\0' && !volume->base && strstr(volume->file, "-cloudinit") == NULL;
    ATL_TRY(look_up(marked, volume->file, &old, err));
    if (old != NULL)
        ATL_TRY(keeps ? keep_aside(marked->storage, volume->file, err)
                      : remove_named(marked->storage, volume->file, err));
    ATL_TRY(write_mark(marked, UNSETTLED, err));
    return rename_to(marked->storage, next_of(marked), volume->file, err);
}

/* Drops what a run has sent without committing it. */
static enum atl_code return_to(struct marked *marked, const Atoll__Storage__V1__WorkerVolume *found,
                               const char *snapshot, struct atl_error *err)
{
    struct storage_worker_call call = {
        .verb = ATL_VERB_ROLLBACK, .volume = marked->volume->file, .snapshot = snapshot};
    for (size_t i = found->n_snapshots - 1; strcmp(found->snapshots[i], snapshot) != 0; i--)
        ATL_TRY(device_drop_snapshot(marked->storage, marked->volume->file, found->snapshots[i], err));
    return storage_worker_call(marked->storage, &call, err);
}

/* Finds the replica that has the snapshot, after its successor has taken its place. Errors: ATL_E_ABSENT. */
static enum atl_code find_replica(struct marked *marked, const char *snapshot,
                                  const Atoll__Storage__V1__WorkerVolume **ret_found, struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *next = NULL;
    ATL_TRY(look_up(marked, marked->volume->file, ret_found, err));
    if (marked->mark[0] != '\0' && has_snapshot(*ret_found, snapshot))
        return ATL_OK;
    ATL_TRY(look_up(marked, next_of(marked), &next, err));
    if (has_snapshot(next, snapshot))
        ATL_TRY(replace_volume(marked, err));
    else if (next == NULL && marked->mark[0] != '\0') /* it completes an interrupted rename */
        (void)rename_to(marked->storage, next_of(marked), marked->volume->file, NULL);
    ATL_TRY(look_up(marked, marked->volume->file, ret_found, err));
    if (marked->mark[0] == '\0' || !has_snapshot(*ret_found, snapshot))
        return fail_outdated(marked->volume, err);
    return ATL_OK;
}

/* A replica that has the mark of the generation stays as it is: a live migration may have written into it. */
static enum atl_code settle_locked(const struct storage_replica *replica, struct marked *marked,
                                   struct atl_error *err)
{
    const char *snapshot = storage_snapshot_of_generation(replica->generation, &marked->arena);
    const char *before = storage_snapshot_of_generation(replica->base, &marked->arena);
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(find_replica(marked, snapshot, &found, err));
    if (strcmp(marked->mark, replica->generation) == 0)
        return ATL_OK;
    ATL_TRY(return_to(marked, found, snapshot, err));
    if (has_snapshot(found, before))
        ATL_TRY(device_drop_snapshot(marked->storage, marked->volume->file, before, err));
    return write_mark(marked, replica->generation, err);
}

static enum atl_code streams_settle(const struct storage_replica *replica, const atomic_bool *,
                                    struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    ATL_TRY(lock_mark(replica, true, &marked, err));
    return settle_locked(replica, &marked, err);
}

static enum atl_code streams_promote(const struct storage_replica *replica, const char *,
                                     struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    const Atoll__Storage__V1__WorkerVolume *next = NULL;
    struct storage_worker_call protect = {.verb = ATL_VERB_PROTECT, .volume = replica->volume->file};
    ATL_TRY(lock_mark(replica, true, &marked, err));
    if (marked.mark[0] == '\0')
        ATL_TRY(look_up(&marked, replica->volume->file, &found, err));
    if (found != NULL)
        ATL_TRY(look_up(&marked, next_of(&marked), &next, err));
    if (found != NULL &&
        !has_snapshot(next, storage_snapshot_of_generation(replica->generation, &marked.arena)))
        return ATL_OK; /* an earlier call has promoted it */
    ATL_TRY(settle_locked(replica, &marked, err));
    if (replica->volume->base)
        ATL_TRY(storage_worker_call(replica->storage, &protect, err));
    ATL_TRY(remove_named(replica->storage, next_of(&marked), err));
    return write_mark(&marked, "", err);
}

/* The volume returns to the generation, from which the new owner sends the next difference. */
static enum atl_code streams_demote(const struct storage_replica *replica, struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    ATL_TRY(lock_mark(replica, true, &marked, err));
    if (marked.mark[0] != '\0')
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' is already a replica", replica->volume->name);
    ATL_TRY(write_mark(&marked, UNSETTLED, err));
    return settle_locked(replica, &marked, err);
}

/* --- staged images: the source --- */

static enum atl_code find_staged(const struct storage_replica *replica, struct storage_volume *ret_staged,
                                 struct atl_error *err)
{
    if (name_staged(replica->volume, ret_staged))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "the name of volume '%s' is too long", replica->volume->name);
}

/* needed_bytes is the most data that the image can get. The reply has the id of the scratch volume. */
static enum atl_code staged_stage(const struct storage_replica *replica, uint64_t needed_bytes,
                                  struct atl_arena *arena, Atoll__Storage__V1__StagedReplica *reply,
                                  struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_volume staged;
    ATL_TRY(find_staged(replica, &staged, err));
    ATL_TRY(device_describe(replica->storage, replica->volume->file, arena, &found, err));
    enum atl_code code = storage_driver_device.check_copy(
        replica->storage, -1,
        (needed_bytes < found->used_bytes ? needed_bytes : found->used_bytes) + SPARE_BYTES, err);
    if (code == ATL_OK)
        code = storage_scratch_create(replica->storage, &staged,
                                      needed_bytes + found->size_bytes / 1024 + SPARE_BYTES, err);
    pb_storage_staged_replica_set_image(reply, storage_volume_to_text(&staged, arena));
    return code;
}

static enum atl_code staged_open(const struct storage_replica *replica, int *ret_fd,
                                 enum storage_format *ret_format, struct atl_error *err)
{
    struct storage_volume staged;
    const enum atl_code code = find_staged(replica, &staged, err);
    *ret_format = STORAGE_QCOW2;
    return code == ATL_OK ? storage_holders_open(replica->storage, &staged, NULL, ret_fd, err) : code;
}

static enum atl_code staged_unstage(const struct storage_replica *replica, struct atl_error *err)
{
    struct storage_volume staged;
    bool existed = false;
    if (!name_staged(replica->volume, &staged))
        return ATL_OK;
    return storage_driver_find(replica->storage->type_name)->remove(replica->storage, &staged, &existed, err);
}

/* --- staged images: the target --- */

static const char *waiting_of(struct marked *marked, const char *generation)
{
    return atl_arena_format(&marked->arena, WAITING "%s-%s", generation, marked->volume->file);
}

/* Returns the FILE of wait-GENERATION-FILE, or NULL. */
static const char *file_of_waiting(const char *name)
{
    const size_t length = strlen(WAITING UNSETTLED "-");
    return atl_text_begins(name, WAITING) && strlen(name) > length ? name + length : NULL;
}

/* Removes the data that waits for the volume, or else the copies that are its snapshots (core/chain.h). */
static enum atl_code remove_companions(struct marked *marked, bool are_layers, struct atl_error *err)
{
    const struct storage_volume *volume = marked->volume;
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .vmid = volume->vmid, .arena = &marked->arena};
    ATL_TRY(storage_worker_call(marked->storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const char *name = call.reply->volumes[i]->name ?: "";
        const char *file = file_of_waiting(name);
        struct storage_layer layer;
        if (are_layers ? strcmp(name, volume->file) != 0 && storage_layer_read(volume, name, &layer)
                       : file != NULL && strcmp(file, volume->file) == 0)
            ATL_TRY(remove_named(marked->storage, name, err));
    }
    return ATL_OK;
}

/* Describes a volume beside the replica. */
static enum atl_code name_companion(const struct marked *marked, const char *name,
                                    struct storage_volume *ret_volume, struct atl_error *err)
{
    *ret_volume = *marked->volume;
    ret_volume->base = false;
    if (atl_copy(ret_volume->file, sizeof ret_volume->file, name))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "the name of volume '%s' is too long", marked->volume->name);
}

static enum atl_code staged_receive(const struct storage_replica *replica, bool replace,
                                    struct storage_slot *ret_slot, struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_plan plan = {.size_bytes = storage_size_round(replica->image_bytes)};
    if (replica->image_bytes == 0 || replica->image_bytes > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the size of the staged data is invalid");
    enum atl_code code = lock_mark(replica, false, &marked, err);
    if (code == ATL_OK)
        code = look_up(&marked, replica->volume->file, &found, err);
    if (code == ATL_OK && found != NULL && marked.mark[0] == '\0' && !replace)
        return fail_original(replica->volume, err);
    if (code == ATL_OK)
        code = remove_companions(&marked, false, err);
    if (code == ATL_OK)
        code = name_companion(&marked, waiting_of(&marked, replica->generation), &plan.volume, err);
    plan.volume.format = STORAGE_QCOW2;
    return code == ATL_OK ? device_reserve(replica->storage, &plan, ret_slot, err) : code;
}

static enum atl_code open_writable(struct marked *marked, const char *name, int *ret_fd,
                                   struct atl_error *err)
{
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    struct storage_volume volume;
    ATL_TRY(name_companion(marked, name, &volume, err));
    ATL_TRY(storage_holders_add(marked->storage, &volume, &(const struct storage_hold){.is_brief = true},
                                &marked->arena, &reply, err));
    *ret_fd = files_open(reply->path, O_RDWR | O_CLOEXEC);
    return *ret_fd >= 0 ? ATL_OK
                        : atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", reply->path, strerror(errno));
}

/* A file may stand for a device. */
static const char *protocol_of(int fd)
{
    struct stat about;
    return fstat(fd, &about) == 0 && S_ISBLK(about.st_mode) ? "host_device" : "file";
}

/* The image keeps its blocks, so this can be repeated. */
static enum atl_code apply_difference(struct marked *marked, int image, const atomic_bool *cancel,
                                      struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(open_writable(marked, marked->volume->file, &fd, err));
    const char *chain =
        atl_json_format(&marked->arena,
                        "json:{'driver':'qcow2','file':{'driver':'%s','filename':'/proc/self/fd/3'},"
                        "'backing':{'driver':'raw','file':{'driver':'%s','filename':'/proc/self/fd/4'}}}",
                        protocol_of(image), protocol_of(fd));
    const struct atl_qemu_img job = {.command = ATL_IMG_COMMIT, .image = chain};
    const int fds[] = {image, fd};
    ATL_TRY(storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = 2, .cancel = cancel}, err));
    return fsync(fd) != 0 ? storage_folder_copy_fail(err, marked->volume->name) : ATL_OK;
}

static enum atl_code create_successor(struct marked *marked, int image, const atomic_bool *cancel,
                                      struct atl_error *err)
{
    struct storage_image header = {0};
    struct storage_plan plan = {0};
    struct storage_slot slot = {.fd = -1};
    enum atl_code code = storage_read_image(image, STORAGE_QCOW2, &header, err);
    plan.size_bytes = header.size_bytes;
    if (code == ATL_OK)
        code = name_companion(marked, next_of(marked), &plan.volume, err);
    if (code == ATL_OK)
        code = remove_named(marked->storage, next_of(marked), err);
    if (code == ATL_OK)
        code = device_reserve(marked->storage, &plan, &slot, err);
    if (code != ATL_OK)
        return code;
    const struct atl_qemu_img job = {.command = ATL_IMG_CONVERT,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .target = "/proc/self/fd/4",
                                     .target_format = "raw",
                                     .target_exists = true,
                                     .target_is_zero = slot.is_zeroed};
    const int fds[] = {image, slot.fd};
    code = storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = 2, .cancel = cancel}, err);
    if (code == ATL_OK)
        code = device_commit(marked->storage, &slot, err);
    device_discard(marked->storage, &slot);
    return code;
}

/* The snapshots of an original would not follow it to its new name. old may be NULL. */
static enum atl_code apply_whole(struct marked *marked, int image,
                                 const Atoll__Storage__V1__WorkerVolume *old, const atomic_bool *cancel,
                                 struct atl_error *err)
{
    ATL_TRY(create_successor(marked, image, cancel, err));
    for (size_t i = 0; old != NULL && i < old->n_snapshots; i++)
        ATL_TRY(device_drop_snapshot(marked->storage, marked->volume->file, old->snapshots[i], err));
    if (old != NULL)
        ATL_TRY(remove_companions(marked, true, err));
    ATL_TRY(storage_holders_evict(marked->storage, marked->volume, NULL, err));
    return replace_volume(marked, err);
}

static enum atl_code apply_waiting(const struct storage_replica *replica, struct marked *marked,
                                   const Atoll__Storage__V1__WorkerVolume *old, const atomic_bool *cancel,
                                   struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int image = -1;
    if (replica->base != NULL && (old == NULL || strcmp(marked->mark, replica->base) != 0))
        return fail_outdated(replica->volume, err);
    ATL_TRY(open_writable(marked, waiting_of(marked, replica->generation), &image, err));
    if (replica->base != NULL)
        ATL_TRY(apply_difference(marked, image, cancel, err));
    else
        ATL_TRY(apply_whole(marked, image, old, cancel, err));
    return write_mark(marked, replica->generation, err);
}

/* The waiting data goes last, so each earlier step can be repeated. promotes: an ordinary volume is fine. */
static enum atl_code settle_staged(const struct storage_replica *replica, struct marked *marked,
                                   bool promotes, const atomic_bool *cancel, struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    const Atoll__Storage__V1__WorkerVolume *waiting = NULL;
    ATL_TRY(lock_mark(replica, true, marked, err));
    ATL_TRY(look_up(marked, replica->volume->file, &found, err));
    ATL_TRY(look_up(marked, waiting_of(marked, replica->generation), &waiting, err));
    const bool is_current = found != NULL && strcmp(marked->mark, replica->generation) == 0;
    const bool is_promoted = promotes && found != NULL && marked->mark[0] == '\0';
    if (waiting == NULL)
        return is_current || is_promoted ? ATL_OK : fail_outdated(replica->volume, err);
    if (!is_current)
        ATL_TRY(apply_waiting(replica, marked, found, cancel, err));
    return remove_named(marked->storage, waiting_of(marked, replica->generation), err);
}

static enum atl_code staged_settle(const struct storage_replica *replica, const atomic_bool *cancel,
                                   struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    return settle_staged(replica, &marked, false, cancel, err);
}

static enum atl_code staged_open_settled(const struct storage_replica *replica, int *ret_fd,
                                         struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    ATL_TRY(lock_mark(replica, true, &marked, err));
    return strcmp(marked.mark, replica->generation) == 0
               ? storage_holders_open(replica->storage, replica->volume, NULL, ret_fd, err)
               : fail_outdated(replica->volume, err);
}

static enum atl_code staged_promote(const struct storage_replica *replica, const char *,
                                    struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    struct storage_worker_call protect = {.verb = ATL_VERB_PROTECT, .volume = replica->volume->file};
    ATL_TRY(settle_staged(replica, &marked, true, NULL, err));
    if (marked.mark[0] == '\0')
        return ATL_OK;
    if (replica->volume->base)
        ATL_TRY(storage_worker_call(replica->storage, &protect, err));
    ATL_TRY(remove_companions(&marked, false, err));
    return write_mark(&marked, "", err);
}

static enum atl_code staged_demote(const struct storage_replica *replica, struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(lock_mark(replica, true, &marked, err));
    if (marked.mark[0] != '\0')
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' is already a replica", replica->volume->name);
    ATL_TRY(storage_holders_open(replica->storage, replica->volume, NULL, &fd, err));
    if (fsync(fd) != 0)
        ATL_TRY(storage_folder_copy_fail(err, replica->volume->name));
    return write_mark(&marked, replica->generation, err);
}

/* --- removal --- */

static bool is_listed(const struct storage_volume *volume, char *const *keep, size_t keep_count)
{
    for (size_t i = 0; i < keep_count; i++) {
        struct storage_volume kept; /* the id of a linked clone also names its base */
        if (storage_volume_parse(keep[i], NULL, &kept, NULL) == ATL_OK &&
            strcmp(kept.storage, volume->storage) == 0 && strcmp(kept.file, volume->file) == 0)
            return true;
    }
    return false;
}

/* With `is_run`, it also keeps the memory that a failover has left without a user. */
static enum atl_code drop_volume(const struct storage_replica *replica, bool is_run, struct atl_error *err)
{
    MARKED_AT_EXIT struct marked marked = {.fd = -1};
    const char *file = replica->volume->file;
    ATL_TRY(lock_mark(replica, true, &marked, err));
    ATL_TRY(remove_named(replica->storage, next_of(&marked), err));
    if (marked.mark[0] != '\0') {
        ATL_TRY(remove_named(replica->storage, file, err));
        return write_mark(&marked, "", err);
    }
    const char *memory = atl_arena_format(&marked.arena, "vm-%" PRIu32 "-state-", replica->volume->vmid);
    return is_run && atl_text_begins(file, memory) ? keep_aside(replica->storage, file, err) : ATL_OK;
}

/* Only a run names volumes to keep. Otherwise the guest may be here and use its saved memory. */
static enum atl_code drop_replicas(const struct storage_definition *storage, uint32_t vmid, char *const *keep,
                                   size_t keep_count, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .vmid = vmid, .arena = &arena};
    ATL_TRY(storage_worker_call(storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const char *name = call.reply->volumes[i]->name;
        struct storage_volume volume;
        const char *file = file_of_waiting(name);
        name += atl_text_begins(name, NEXT) ? strlen(NEXT) : 0;
        if (!device_read_name(storage, file ?: name, &volume) || volume.vmid != vmid ||
            !storage_manages(storage, &volume) || is_listed(&volume, keep, keep_count))
            continue;
        if (file != NULL)
            ATL_TRY(remove_named(storage, name, err));
        else
            ATL_TRY(drop_volume(&(const struct storage_replica){.storage = storage, .volume = &volume},
                                keep_count > 0, err));
    }
    return ATL_OK;
}

const struct storage_replica_driver storage_replica_driver_streams = {
    .stage = streams_stage,
    .unstage = streams_unstage,
    .prune = streams_prune,
    .receive = streams_receive,
    .settle = streams_settle,
    .promote = streams_promote,
    .demote = streams_demote,
    .drop = drop_replicas,
};

const struct storage_replica_driver storage_replica_driver_staged = {
    .stage = staged_stage,
    .open_staged = staged_open,
    .unstage = staged_unstage,
    .receive = staged_receive,
    .settle = staged_settle,
    .open_settled = staged_open_settled,
    .promote = staged_promote,
    .demote = staged_demote,
    .drop = drop_replicas,
};
