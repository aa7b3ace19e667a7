/* Writes the digest beside an archive, and checks it before a restore. */
#include "backup/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/storage/archive_name.h"
#include "task/undone.h"

constexpr int DIGEST_BYTES = 32;
constexpr int DIGEST_DIGITS = 2 * DIGEST_BYTES;
constexpr int BLOCK_BYTES = 1 << 20;
constexpr int PROGRESS_BLOCKS = 256;

static void free_context(EVP_MD_CTX **context)
{
    EVP_MD_CTX_free(*context);
}

static enum atl_code hash_archive(struct atl_task *task, const char *path, char ret_digest[DIGEST_DIGITS + 1],
                                  struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC);
    ATL_CLEANUP(free_context) EVP_MD_CTX *context = EVP_MD_CTX_new();
    ATL_FREE_AT_EXIT uint8_t *block = atl_alloc0(BLOCK_BYTES);
    struct stat status;
    if (fd < 0 || fstat(fd, &status) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s", strerror(errno));
    bool is_hashed = context != NULL && EVP_DigestInit_ex(context, EVP_sha256(), NULL) == 1;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    for (uint64_t count = 0; is_hashed; count++) {
        const ssize_t size = atl_read_all(fd, block, BLOCK_BYTES);
        if (size < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s", strerror(errno));
        if (size == 0)
            break;
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        if (count % PROGRESS_BLOCKS == PROGRESS_BLOCKS - 1)
            atl_task_progress(task, (double)(count * BLOCK_BYTES) / (double)status.st_size,
                              "computing the digest of the archive");
        is_hashed = EVP_DigestUpdate(context, block, (size_t)size) == 1;
    }
    if (!is_hashed || EVP_DigestFinal_ex(context, block, NULL) != 1)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "OpenSSL cannot compute SHA-256");
    for (size_t i = 0; i < DIGEST_BYTES; i++)
        (void)snprintf(ret_digest + 2 * i, 3, "%02x", block[i]);
    return ATL_OK;
}

static enum atl_code write_digest(struct atl_task *task, const char *path, struct atl_error *err)
{
    const struct atl_fs_write_options options = {
        .open_flags = O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK, .mode = 0644, .sync = true};
    char digest[DIGEST_DIGITS + 1];
    ATL_TRY(hash_archive(task, path, digest, err));
    ATL_FREE_AT_EXIT char *beside = atl_format("%s." ATL_ARCHIVE_DIGEST, path);
    ATL_FREE_AT_EXIT char *line = atl_format("%s  %s\n", digest, strrchr(path, '/') + 1);
    const enum atl_code code = atl_fs_write(beside, line, strlen(line), &options, err);
    if (code != ATL_OK) /* half a digest would make the archive look damaged */
        (void)unlink(beside);
    return code;
}

void compute_archive_note_digest(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place)
{
    struct atl_error error = {0};
    struct stat status;
    if (place->repository != NULL || (lstat(place->path, &status) == 0 && S_ISFIFO(status.st_mode)))
        return;
    if (write_digest(task, place->path, &error) != ATL_OK)
        atl_task_warn_undone(task, "the archive has no digest, so a restore may miss damage: %s", error.text);
}

enum atl_code compute_archive_check_digest(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place,
                                           struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf expected = {0};
    struct atl_error error = {0};
    char digest[DIGEST_DIGITS + 1];
    if (place->repository != NULL)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *beside = atl_format("%s." ATL_ARCHIVE_DIGEST, place->path);
    const struct atl_fs_read_options options = {.open_flags = O_NONBLOCK};
    const enum atl_code code = atl_fs_read(beside, PATH_MAX, &options, &expected, &error);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    if (code != ATL_OK || hash_archive(task, place->path, digest, &error) != ATL_OK)
        return atl_fail_at(err, error.code, NULL, place->volid, error.text, error.coding);
    if (expected.length < DIGEST_DIGITS || memcmp(expected.data, digest, DIGEST_DIGITS) != 0)
        return atl_fail(
            err, ATL_E_IO, NULL,
            "'%s' is damaged: it does not match its digest; to restore it anyway, delete its file "
            "with the ending ." ATL_ARCHIVE_DIGEST,
            place->volid);
    atl_task_log(task, "the archive matches its digest");
    return ATL_OK;
}
