/*
 * The dir driver: replication. Data travels as a qcow2 image that holds the whole disk or its changed blocks.
 * These files lie next to the volume FILE:
 *
 *   FILE@replica.out         on the source: the staged data
 *   FILE@replica.GENERATION  on the target: received data that waits
 *   FILE@replica.at          marks FILE as a replica, and holds its generation
 *
 * After a failover, the old node has a FILE with writes that no replica has. The first run back renames it
 * to vm-ID-kept-TIME-REST, which stays until somebody deletes it.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "drivers/dir.h"
#include "drivers/replica.h"
#include "io/lock.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "tools/run.h"

#define INFIX       "@replica."
#define IMAGE_AT(n) "\"file\":{\"driver\":\"file\",\"filename\":\"/proc/self/fd/" #n "\"}"

constexpr int GENERATION_SIZE = 17;
constexpr int SPARE_BYTES = 64 << 20;

/* The image in descriptor 3, with the one in descriptor 4 as its base. */
static const char onto_raw[] =
    "json:{\"driver\":\"qcow2\"," IMAGE_AT(3) ",\"backing\":{\"driver\":\"raw\"," IMAGE_AT(4) "}}";
static const char onto_qcow2[] =
    "json:{\"driver\":\"qcow2\"," IMAGE_AT(3) ",\"backing\":{\"driver\":"
                                              "\"qcow2\",\"backing\":null," IMAGE_AT(4) "}}";

static const char onto_vmdk[] =
    "json:{\"driver\":\"qcow2\"," IMAGE_AT(3) ",\"backing\":{\"driver\":"
                                              "\"vmdk\",\"backing\":null," IMAGE_AT(4) "}}";

static const char *chain_onto(enum storage_format base)
{
    if (base == STORAGE_VMDK)
        return onto_vmdk;
    return base == STORAGE_RAW ? onto_raw : onto_qcow2;
}

struct side_name {
    char text[STORAGE_FILE_MAX + 32];
};

static struct side_name side_name(const struct storage_volume *volume, const char *suffix)
{
    struct side_name name;
    (void)snprintf(name.text, sizeof name.text, "%s" INFIX "%.16s", volume->file, suffix);
    return name;
}

static int open_file(int folder, const char *name, int flags)
{
    return files_openat(folder, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0640);
}

static enum atl_code remove_file(int folder, const char *name, struct atl_error *err)
{
    return files_unlinkat(folder, name, 0) == 0 || errno == ENOENT ? ATL_OK
                                                                   : files_fail(err, "cannot remove", name);
}

static enum atl_code sync_folder(int folder, const struct storage_volume *volume, struct atl_error *err)
{
    return fsync(folder) < 0 ? files_fail(err, "cannot write the folder of", volume->name) : ATL_OK;
}

/* Opens the guest's folder. Its lock orders the calls of a former and a new owner of the guest. */
static enum atl_code lock_folder(const struct storage_definition *storage,
                                 const struct storage_volume *volume, bool create, int *ret_fd,
                                 struct atl_error *err)
{
    ATL_TRY(dir_open_parent(storage, volume, create, ret_fd, err));
    while (!atl_lock_block(*ret_fd, ATL_LOCK_EXCLUSIVE))
        if (errno != EINTR)
            ATL_TRY(files_fail(err, "cannot lock the folder of", volume->name));
    return ATL_OK;
}

/* --- source --- */

static enum atl_code dir_unstage(const struct storage_replica *replica, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    enum atl_code code = dir_open_parent(replica->storage, replica->volume, false, &folder, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    const struct side_name name = side_name(replica->volume, "out");
    return remove_file(folder, name.text, err);
}

static enum atl_code dir_stage(const struct storage_replica *replica, uint64_t needed_bytes,
                               struct atl_arena *arena, Atoll__Storage__V1__StagedReplica *reply,
                               struct atl_error *err)
{
    const struct side_name name = side_name(replica->volume, "out");
    struct storage_info info = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(storage_driver_dir.inspect(replica->storage, replica->volume, &info, err));
    ATL_TRY(dir_unstage(replica, err));
    ATL_TRY(dir_check_space(replica->storage, needed_bytes + SPARE_BYTES, err));
    ATL_TRY(dir_open_parent(replica->storage, replica->volume, false, &folder, err));
    ATL_CLOSE_AT_EXIT int fd = open_file(folder, name.text, O_RDWR | O_CREAT | O_EXCL);
    if (fd < 0)
        return files_fail(err, "cannot create", name.text);
    const struct atl_qemu_img job = {.command = ATL_IMG_CREATE,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .size_bytes = info.size_bytes};
    ATL_TRY(storage_run(&(const struct storage_run){.qemu_img = &job, .fds = &fd, .fd_count = 1}, err));
    reply->image = atl_arena_format(arena, "%s" INFIX "out",
                                    storage_volume_path(replica->storage, replica->volume, arena));
    return ATL_OK;
}

static enum atl_code dir_open_staged(const struct storage_replica *replica, int *ret_fd,
                                     enum storage_format *ret_format, struct atl_error *err)
{
    const struct side_name name = side_name(replica->volume, "out");
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(replica->storage, replica->volume, false, &folder, err));
    int fd = open_file(folder, name.text, O_RDONLY);
    if (fd < 0)
        return files_fail(err, "cannot open", name.text);
    *ret_fd = fd;
    *ret_format = STORAGE_QCOW2;
    return ATL_OK;
}

/* --- target --- */

static bool is_at(int folder, const struct storage_volume *volume, const char *generation)
{
    const struct side_name name = side_name(volume, "at");
    char text[GENERATION_SIZE + 1];
    return files_read_text(folder, name.text, text, sizeof text) && strcmp(text, generation) == 0 &&
           files_exists(folder, volume->file);
}

static enum atl_code write_mark(int folder, const struct storage_replica *replica, struct atl_error *err)
{
    const struct side_name name = side_name(replica->volume, "at");
    const struct side_name temporary = side_name(replica->volume, "at.new");
    if (!files_replace(folder, name.text, temporary.text, replica->generation, strlen(replica->generation),
                       0640))
        return files_fail(err, "cannot write", name.text);
    return sync_folder(folder, replica->volume, err);
}

/* Removes the files next to the volume, except its mark. */
static enum atl_code remove_waiting(int folder, const struct storage_volume *volume, struct atl_error *err)
{
    const struct side_name prefix = side_name(volume, "");
    size_t length = strlen(prefix.text);
    DIR *stream = files_stream(folder);
    enum atl_code code = ATL_OK;
    if (stream == NULL)
        return files_fail(err, "cannot read the folder of", volume->name);
    for (const struct dirent *entry; code == ATL_OK && (entry = readdir(stream)) != NULL;)
        if (strncmp(entry->d_name, prefix.text, length) == 0 && strcmp(entry->d_name + length, "at") != 0)
            code = remove_file(folder, entry->d_name, err);
    (void)closedir(stream);
    return code;
}

static enum atl_code dir_receive_replica(const struct storage_replica *replica, bool replace,
                                         struct storage_slot *ret_slot, struct atl_error *err)
{
    const struct storage_volume *volume = replica->volume;
    const struct side_name name = side_name(volume, replica->generation);
    const struct side_name mark = side_name(volume, "at");
    struct storage_volume waiting = *volume;
    ATL_CLOSE_AT_EXIT int folder = -1;
    waiting.format = STORAGE_QCOW2;
    if (!atl_copy(waiting.file, sizeof waiting.file, name.text))
        return atl_fail(err, ATL_E_INVALID, NULL, "the name of volume '%s' is too long", volume->name);
    ATL_TRY(lock_folder(replica->storage, volume, true, &folder, err));
    if (!replace && files_exists(folder, volume->file) && !files_exists(folder, mark.text))
        return atl_fail(err, ATL_E_EXISTS, NULL,
                        "volume '%s:%s' exists and is not a replica; delete it there", volume->storage,
                        volume->name);
    ATL_TRY(remove_waiting(folder, volume, err));
    ATL_TRY(dir_receive(replica->storage, ret_slot, err));
    ret_slot->volume = waiting;
    return ATL_OK;
}

/* Writes the image into the file `name`. A difference keeps the other blocks; a whole disk starts afresh. */
static enum atl_code write_blocks(const struct storage_replica *replica, int folder, const char *name,
                                  const atomic_bool *cancel, struct atl_error *err)
{
    const struct side_name data = side_name(replica->volume, replica->generation);
    const char *chain = chain_onto(replica->volume->format);
    const char *format = storage_format_to_text(replica->volume->format);
    const struct atl_qemu_img commit = {.command = ATL_IMG_COMMIT, .image = chain};
    const struct atl_qemu_img convert = {.command = ATL_IMG_CONVERT,
                                         .image = dir_qcow2_alone,
                                         .target = "/proc/self/fd/4",
                                         .target_format = format};
    ATL_CLOSE_AT_EXIT int from = open_file(folder, data.text, O_RDWR);
    ATL_CLOSE_AT_EXIT int to = open_file(folder, name, replica->base != NULL ? O_RDWR : O_RDWR | O_CREAT);
    if (from < 0 || to < 0)
        return files_fail(err, "cannot open", name);
    const int fds[] = {from, to};
    const struct storage_run run = {
        .qemu_img = replica->base != NULL ? &commit : &convert, .fds = fds, .fd_count = 2, .cancel = cancel};
    ATL_TRY(storage_run(&run, err));
    if (replica->volume->format == STORAGE_QCOW2) /* a migration brings those of backups */
        ATL_TRY(dir_copy_bitmaps(from, to, err));
    return fsync(to) < 0 ? files_fail(err, "cannot write", name) : ATL_OK;
}

/*
 * Renames an original, with the copies that are its snapshots, before a replica takes its name. It does
 * nothing in four cases:
 *
 *   - the file does not exist
 *   - it is marked as a replica, so it has no writes of its own
 *   - its name does not begin with "vm-ID-", which the new name needs; an example is the base of a template
 *   - it is a cloud-init drive, which is generated from the configuration
 */
static enum atl_code keep_original(int folder, const struct storage_volume *volume, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct side_name mark = side_name(volume, "at");
    const char *prefix = atl_arena_format(&arena, "vm-%" PRIu32 "-", volume->vmid);
    if (!files_exists(folder, volume->file) || files_exists(folder, mark.text) ||
        !atl_text_begins(volume->file, prefix) || strstr(volume->file, "-cloudinit") != NULL)
        return ATL_OK;

    const char *kept = atl_arena_format(&arena, "%skept-%jd-", prefix, (intmax_t)time(NULL));
    const size_t length = strlen(volume->file);
    DIR *stream = files_stream(folder);
    if (stream == NULL)
        return files_fail(err, "cannot read the folder of", volume->name);

    enum atl_code code = ATL_OK;
    for (const struct dirent *entry; code == ATL_OK && (entry = readdir(stream)) != NULL;) {
        const char *name = entry->d_name;
        if (strncmp(name, volume->file, length) != 0 || (name[length] != '\0' && name[length] != '@') ||
            strstr(name, INFIX) != NULL)
            continue;
        if (files_renameat(folder, name, folder,
                           atl_arena_format(&arena, "%s%s", kept, name + strlen(prefix))) < 0)
            code = files_fail(err, "cannot rename", name);
    }
    (void)closedir(stream);
    return code;
}

static bool is_kept(const char *name, char *const *keep, size_t keep_count)
{
    for (size_t i = 0; i < keep_count; i++) {
        const char *slash = strrchr(keep[i], '/');
        const char *file = slash != NULL ? slash + 1 : NULL;
        if (file != NULL && atl_text_begins(name, file))
            return true;
    }
    return false;
}

/* The waiting data goes last, so each earlier step can be repeated. */
static enum atl_code apply_data(const struct storage_replica *replica, int folder, const atomic_bool *cancel,
                                struct atl_error *err)
{
    const struct storage_volume *volume = replica->volume;
    const struct side_name data = side_name(volume, replica->generation);
    const struct side_name converted = side_name(volume, "raw");
    const char *whole = volume->format != STORAGE_QCOW2 ? converted.text : data.text;
    if (replica->base != NULL)
        ATL_TRY(write_blocks(replica, folder, volume->file, cancel, err));
    else if (volume->format != STORAGE_QCOW2)
        ATL_TRY(write_blocks(replica, folder, converted.text, cancel, err));
    if (replica->base == NULL)
        ATL_TRY(keep_original(folder, volume, err));
    ATL_TRY(write_mark(folder, replica, err));
    if (replica->base == NULL && files_renameat(folder, whole, folder, volume->file) < 0)
        ATL_TRY(files_fail(err, "cannot replace", volume->name));
    ATL_TRY(remove_file(folder, data.text, err));
    return sync_folder(folder, volume, err);
}

static enum atl_code fail_outdated(const struct storage_volume *volume, struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, NULL, "the replica of '%s:%s' is missing or outdated", volume->storage,
                    volume->name);
}

static enum atl_code settle_locked(const struct storage_replica *replica, int folder,
                                   const atomic_bool *cancel, struct atl_error *err)
{
    const struct storage_volume *volume = replica->volume;
    const struct side_name data = side_name(volume, replica->generation);
    bool is_current = is_at(folder, volume, replica->generation);
    if (files_exists(folder, data.text) &&
        (replica->base == NULL || is_current || is_at(folder, volume, replica->base)))
        return apply_data(replica, folder, cancel, err);
    return is_current ? ATL_OK : fail_outdated(volume, err);
}

static enum atl_code dir_settle(const struct storage_replica *replica, const atomic_bool *cancel,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(lock_folder(replica->storage, replica->volume, false, &folder, err));
    return settle_locked(replica, folder, cancel, err);
}

static enum atl_code dir_open_settled(const struct storage_replica *replica, int *ret_fd,
                                      struct atl_error *err)
{
    const struct storage_volume *volume = replica->volume;
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(lock_folder(replica->storage, volume, false, &folder, err));
    return is_at(folder, volume, replica->generation)
               ? storage_driver_dir.open(replica->storage, volume, ret_fd, err)
               : fail_outdated(volume, err);
}

static void add_bitmap(int folder, const struct storage_volume *volume, const char *bitmap)
{
    const struct atl_qemu_img job = {
        .command = ATL_IMG_ADD_BITMAP, .image = "/proc/self/fd/3", .format = "qcow2", .name = bitmap};
    ATL_CLOSE_AT_EXIT int fd = open_file(folder, volume->file, O_RDWR);
    if (fd >= 0) /* without the bitmap, the next run sends the whole disk */
        (void)storage_run(&(const struct storage_run){.qemu_img = &job, .fds = &fd, .fd_count = 1}, NULL);
}

static enum atl_code dir_promote(const struct storage_replica *replica, const char *bitmap,
                                 struct atl_error *err)
{
    const struct storage_volume *volume = replica->volume;
    const struct side_name mark = side_name(volume, "at");
    const struct side_name data = side_name(volume, replica->generation);
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(lock_folder(replica->storage, volume, false, &folder, err));
    if (files_exists(folder, volume->file) && !files_exists(folder, mark.text) &&
        !files_exists(folder, data.text))
        return ATL_OK; /* an earlier call has promoted it */
    ATL_TRY(settle_locked(replica, folder, NULL, err));
    if (volume->base)
        ATL_TRY(dir_make_base(replica->storage, volume, volume, err));
    else if (bitmap != NULL && volume->format == STORAGE_QCOW2)
        add_bitmap(folder, volume, bitmap);
    ATL_TRY(remove_waiting(folder, volume, err));
    ATL_TRY(remove_file(folder, mark.text, err));
    return sync_folder(folder, volume, err);
}

/* Only a guest of this node protects the base from removal, so a replica must not depend on it. */
static enum atl_code flatten_clone(const struct storage_replica *replica, int folder, struct atl_error *err)
{
    struct storage_source source = {.fd = -1, .base_fd = -1};
    enum atl_code code = dir_open_source(replica->storage, replica->volume, NULL, &source, err);
    storage_close_fd(&source.fd);
    ATL_CLOSE_AT_EXIT int base = source.base_fd;
    if (code != ATL_OK || base < 0)
        return code;
    ATL_CLOSE_AT_EXIT int fd = open_file(folder, replica->volume->file, O_RDWR);
    if (fd < 0)
        return files_fail(err, "cannot open", replica->volume->name);
    const int fds[] = {fd, base};
    const char *chain = chain_onto(source.base_format);
    const struct atl_qemu_img job = {.command = ATL_IMG_REBASE, .image = chain, .backing = ""};
    ATL_TRY(dir_check_space(replica->storage, storage_folder_copy_measure(base) + SPARE_BYTES, err));
    return storage_run(&(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = 2}, err);
}

static enum atl_code dir_demote(const struct storage_replica *replica, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(lock_folder(replica->storage, replica->volume, false, &folder, err));
    const struct side_name mark = side_name(replica->volume, "at");
    if (files_exists(folder, mark.text))
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' is already a replica", replica->volume->name);
    ATL_TRY(flatten_clone(replica, folder, err));
    ATL_CLOSE_AT_EXIT int fd = open_file(folder, replica->volume->file, O_RDONLY);
    if (fd < 0 || fsync(fd) < 0)
        return files_fail(err, "cannot write", replica->volume->name);
    return write_mark(folder, replica, err);
}

/* --- removal --- */

/* Finds the volume that a file belongs to. Returns false for other files, and for volumes that stay. */
static bool find_dropped(const char *name, const struct storage_volume *any, char *const *keep,
                         size_t keep_count, struct storage_volume *ret_volume)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *infix = strstr(name, INFIX);
    if (infix == NULL ||
        !storage_volume_of_file(STORAGE_IMAGES, any->vmid,
                                atl_arena_strndup(&arena, name, (size_t)(infix - name)), ret_volume))
        return false;
    (void)atl_copy(ret_volume->storage, sizeof ret_volume->storage, any->storage);
    for (size_t i = 0; i < keep_count; i++) {
        struct storage_volume kept; /* the id of a linked clone also names its base */
        if (storage_volume_parse(keep[i], NULL, &kept, NULL) == ATL_OK &&
            strcmp(kept.storage, any->storage) == 0 && strcmp(kept.file, ret_volume->file) == 0)
            return false;
    }
    return true;
}

static enum atl_code drop_volume(int folder, const struct storage_volume *volume, struct atl_error *err)
{
    const struct side_name mark = side_name(volume, "at");
    ATL_TRY(remove_waiting(folder, volume, err));
    if (files_exists(folder, mark.text))
        ATL_TRY(remove_file(folder, volume->file, err));
    return remove_file(folder, mark.text, err);
}

/* A failover drops the snapshots, so their memory on the old node has no user. It expires with the disks. */
static enum atl_code keep_memory(int folder, const char *name, uint32_t vmid, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *prefix = atl_arena_format(&arena, "vm-%" PRIu32 "-", vmid);
    if (!atl_text_begins(name, prefix) || !atl_text_begins(name + strlen(prefix), "state-"))
        return ATL_OK;
    const char *kept =
        atl_arena_format(&arena, "%skept-%jd-%s", prefix, (intmax_t)time(NULL), name + strlen(prefix));
    return files_renameat(folder, name, folder, kept) < 0 ? files_fail(err, "cannot rename", name) : ATL_OK;
}

static enum atl_code dir_drop(const struct storage_definition *storage, uint32_t vmid, char *const *keep,
                              size_t keep_count, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_volume any = {.content = STORAGE_IMAGES, .vmid = vmid};
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int folder = -1;
    (void)atl_copy(any.storage, sizeof any.storage, storage->id);
    enum atl_code code = lock_folder(storage, &any, false, &folder, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    DIR *stream = files_stream(folder);
    if (stream == NULL)
        return files_fail(err, "cannot read a folder of storage", storage->id);
    const char **names = NULL; /* drop_volume() reads the folder too, so list it first */
    size_t count = 0;
    size_t capacity = 0;
    for (const struct dirent *entry; (entry = readdir(stream)) != NULL;) {
        ATL_APPEND(&arena, names, count, &capacity, atl_arena_strdup(&arena, entry->d_name));
    }
    (void)closedir(stream);
    for (size_t i = 0; i < count; i++) {
        struct storage_volume volume;
        if (find_dropped(names[i], &any, keep, keep_count, &volume))
            ATL_TRY(drop_volume(folder, &volume, err));
        /* Only a run names volumes to keep. Otherwise the guest may be here and use its saved memory. */
        else if (keep_count > 0 && !is_kept(names[i], keep, keep_count))
            ATL_TRY(keep_memory(folder, names[i], vmid, err));
    }
    if (keep_count == 0 && dir_open_root(storage, &root, NULL) == ATL_OK)
        (void)files_unlinkat(root, storage_volume_folder(storage, &any, &arena),
                             AT_REMOVEDIR); /* if it is empty */
    return ATL_OK;
}

const struct storage_replica_driver storage_replica_driver_dir = {
    .stage = dir_stage,
    .open_staged = dir_open_staged,
    .unstage = dir_unstage,
    .receive = dir_receive_replica,
    .settle = dir_settle,
    .open_settled = dir_open_settled,
    .promote = dir_promote,
    .demote = dir_demote,
    .drop = dir_drop,
};
