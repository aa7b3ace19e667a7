/* Chunks as files: .chunks/PREFIX/DIGEST, and .chunks/.staged/SESSION/DIGEST until they are durable. */
#include "store/data/chunks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "io/fs.h"
#include "store/data/files.h"

/* Beyond SINGLE_SYNCS_MAX files, one flush of the whole file system is faster than one for each file. */
constexpr int SINGLE_SYNCS_MAX = 128;
constexpr int BAD_COPIES = 10;
constexpr int PATH_SIZE = 192;
constexpr int LARGE_CHUNK_BYTES = 512 << 10;

struct folder {
    int fd; /* .chunks */
    _Atomic uint64_t written_bytes;
};

struct chunk_path {
    char text[PATH_SIZE];
};

void backup_digests_add(struct backup_digests *digests, const struct atl_pbs_digest *digest)
{
    if (digests->count == digests->capacity) {
        digests->capacity = digests->capacity * 2 + 64;
        digests->items = atl_realloc(digests->items, digests->capacity * sizeof *digests->items);
    }
    digests->items[digests->count++] = *digest;
}

void backup_digests_done(struct backup_digests *digests)
{
    free(digests->items);
    *digests = (struct backup_digests){0};
}

static struct chunk_path path_of(const struct atl_pbs_digest *digest, int bad_number)
{
    char name[ATL_PBS_DIGEST_TEXT_SIZE];
    struct chunk_path path;
    atl_pbs_digest_to_text(digest, name);
    if (bad_number == BACKUP_CHUNK_GOOD)
        (void)snprintf(path.text, sizeof path.text, "%.4s/%s", name, name);
    else
        (void)snprintf(path.text, sizeof path.text, "%.4s/%s.%d.bad", name, name, bad_number);
    return path;
}

static struct chunk_path prefix_of(const struct atl_pbs_digest *digest)
{
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    path.text[4] = '\0';
    return path;
}

/* Without a digest, the path is the session's folder. */
static struct chunk_path staged_path_of(const char *session, const struct atl_pbs_digest *digest)
{
    char name[ATL_PBS_DIGEST_TEXT_SIZE] = "";
    struct chunk_path path;
    if (digest != NULL)
        atl_pbs_digest_to_text(digest, name);
    (void)snprintf(path.text, sizeof path.text, ".staged/%.64s/%s", session, name);
    return path;
}

static enum atl_code folder_open(int store_fd, void **ret_self, struct atl_error *err)
{
    int fd = openat(store_fd, ".chunks", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return backup_fail_errno(err, "open", ".chunks");
    struct folder *folder = atl_new0(struct folder);
    folder->fd = fd;
    *ret_self = folder;
    return ATL_OK;
}

static void folder_close(void *self)
{
    struct folder *folder = self;
    close(folder->fd);
    free(folder);
}

static enum atl_code folder_locate(void *self, const struct atl_pbs_digest *digest, uint64_t *ret_position,
                                   struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    struct stat status;
    if (fstatat(folder->fd, path.text, &status, 0) != 0)
        return backup_fail_errno(err, "find the chunk", path.text);
    if (status.st_size < ATL_PBS_BLOB_MIN) /* another server may have left it after a power loss */
        return atl_fail(err, ATL_E_ABSENT, NULL, "the chunk '%s' is empty", path.text);
    *ret_position = status.st_ino;
    return ATL_OK;
}

static enum atl_code folder_measure(void *self, const struct atl_pbs_digest *digest, uint64_t *ret_bytes,
                                    struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    struct stat status;
    if (fstatat(folder->fd, path.text, &status, 0) != 0)
        return backup_fail_errno(err, "find the chunk", path.text);
    *ret_bytes = (uint64_t)status.st_size;
    return ATL_OK;
}

static enum atl_code folder_read(void *self, const struct atl_pbs_digest *digest, struct atl_buf *blob,
                                 struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    struct stat status;
    ATL_CLOSE_AT_EXIT int fd = openat(folder->fd, path.text, O_RDONLY | O_CLOEXEC | O_NOATIME);
    if (fd < 0 && errno == EPERM) /* O_NOATIME is only for the owner */
        fd = openat(folder->fd, path.text, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) != 0)
        return backup_fail_errno(err, "open the chunk", path.text);
    if (status.st_size > ATL_PBS_BLOB_MAX)
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return atl_fail(err, ATL_E_INVALID, NULL, "the chunk '%s' is too large", path.text);
    atl_buf_reset(blob);
    char *bytes = atl_buf_reserve(blob, (size_t)status.st_size);
    ssize_t count = atl_read_all(fd, bytes, (size_t)status.st_size);
    if (count < 0)
        return atl_fail(err, errno == EIO ? ATL_E_INVALID : ATL_E_IO, NULL, "cannot read the chunk '%s': %s",
                        path.text, strerror(errno));
    bytes[count] = '\0';
    blob->length = (size_t)count;
    return ATL_OK;
}

static enum atl_code folder_stage(void *self, const char *session, const struct atl_pbs_digest *digest,
                                  const struct atl_buf *blob, struct atl_error *err)
{
    struct folder *folder = self;
    const int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC;
    struct chunk_path path = staged_path_of(session, digest);
    int fd = openat(folder->fd, path.text, flags, BACKUP_FILE_MODE);
    if (fd < 0 && errno == ENOENT) {
        (void)mkdirat(folder->fd, ".staged", BACKUP_FOLDER_MODE);
        (void)mkdirat(folder->fd, staged_path_of(session, NULL).text, BACKUP_FOLDER_MODE);
        fd = openat(folder->fd, path.text, flags, BACKUP_FILE_MODE);
    }
    if (fd >= 0 && blob->length >= LARGE_CHUNK_BYTES)
        atl_fs_bypass_cache(fd);
    bool written = fd >= 0 && atl_fs_write_at(fd, 0, blob->data, blob->length);
    if (written) /* the disk works while the backup runs, and settle() has little to wait for */
        (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    if (written && atl_fs_is_flush_due(&folder->written_bytes, blob->length))
        written = fdatasync(fd) == 0;
    int cause = errno;
    if (fd >= 0 && close(fd) != 0 && written) {
        cause = errno;
        written = false;
    }
    return written ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "cannot write a chunk: %s", strerror(cause));
}

static enum atl_code sync_all(const struct folder *folder, struct atl_error *err)
{
    return syncfs(folder->fd) == 0 ? ATL_OK : backup_fail_errno(err, "flush", ".chunks");
}

static enum atl_code folder_settle(void *self, const char *session, const struct backup_digests *digests,
                                   struct atl_error *err)
{
    const struct folder *folder = self;
    if (digests->count > SINGLE_SYNCS_MAX)
        return sync_all(folder, err);
    for (size_t i = 0; i < digests->count; i++)
        ATL_TRY(backup_path_sync(folder->fd, staged_path_of(session, &digests->items[i]).text, err));
    return ATL_OK;
}

static enum atl_code folder_publish(void *self, const char *session, const struct atl_pbs_digest *digest,
                                    struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    if ((mkdirat(folder->fd, prefix_of(digest).text, BACKUP_FOLDER_MODE) != 0 && errno != EEXIST) ||
        renameat(folder->fd, staged_path_of(session, digest).text, folder->fd, path.text) != 0)
        return backup_fail_errno(err, "store the chunk", path.text);
    return ATL_OK;
}

static enum atl_code folder_flush(void *self, const struct backup_digests *digests, struct atl_error *err)
{
    const struct folder *folder = self;
    if (digests->count > SINGLE_SYNCS_MAX)
        return sync_all(folder, err);
    if (digests->count > 0)
        ATL_TRY(backup_path_sync(folder->fd, ".", err));
    for (size_t i = 0; i < digests->count; i++)
        ATL_TRY(backup_path_sync(folder->fd, prefix_of(&digests->items[i]).text, err));
    return ATL_OK;
}

static void folder_discard(void *self, const char *session)
{
    const struct folder *folder = self;
    backup_folder_remove(folder->fd, staged_path_of(session, NULL).text);
}

static bool parse_name(const char *name, struct atl_pbs_digest *ret_digest, int *ret_bad_number)
{
    char hex[ATL_PBS_DIGEST_TEXT_SIZE];
    *ret_bad_number = BACKUP_CHUNK_GOOD;
    if (!atl_copy(hex, sizeof hex, name)) {
        const char *rest = name + sizeof hex - 1;
        if (rest[0] != '.' || rest[1] < '0' || rest[1] > '9' || strcmp(rest + 2, ".bad") != 0)
            return false;
        *ret_bad_number = rest[1] - '0';
    }
    return atl_pbs_digest_from_text(hex, ret_digest);
}

static enum atl_code folder_list(void *self, unsigned int prefix, backup_chunk_fn *fn, void *user,
                                 struct atl_error *err)
{
    const struct folder *folder = self;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names;
    char path[16];
    (void)snprintf(path, sizeof path, "%04x", prefix);
    ATL_TRY(backup_folder_list(folder->fd, path, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++) {
        struct atl_pbs_digest digest;
        int bad_number = 0;
        if (strncmp(names.items[i], path, 4) == 0 && parse_name(names.items[i], &digest, &bad_number))
            fn(&digest, bad_number, user);
    }
    return ATL_OK;
}

static enum atl_code folder_remove(void *self, const struct atl_pbs_digest *digest, int bad_number,
                                   uint64_t *ret_bytes, struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, bad_number);
    struct stat status;
    if (fstatat(folder->fd, path.text, &status, 0) != 0 || unlinkat(folder->fd, path.text, 0) != 0)
        return backup_fail_errno(err, "remove the chunk", path.text);
    *ret_bytes = (uint64_t)status.st_size;
    return ATL_OK;
}

static enum atl_code folder_mark_bad(void *self, const struct atl_pbs_digest *digest, struct atl_error *err)
{
    const struct folder *folder = self;
    struct chunk_path path = path_of(digest, BACKUP_CHUNK_GOOD);
    int number = 0;
    while (number < BAD_COPIES - 1 && backup_path_exists(folder->fd, path_of(digest, number).text))
        number++;
    if (renameat(folder->fd, path.text, folder->fd, path_of(digest, number).text) != 0)
        return backup_fail_errno(err, "rename the chunk", path.text);
    return backup_path_sync(folder->fd, prefix_of(digest).text, err);
}

const struct backup_chunk_driver backup_chunks_in_folder = {
    .open = folder_open,
    .close = folder_close,
    .locate = folder_locate,
    .measure = folder_measure,
    .read = folder_read,
    .stage = folder_stage,
    .settle = folder_settle,
    .publish = folder_publish,
    .flush = folder_flush,
    .discard = folder_discard,
    .list = folder_list,
    .remove = folder_remove,
    .mark_bad = folder_mark_bad,
};
