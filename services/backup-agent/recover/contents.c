/* Checks, writes and unpacks the files of a snapshot. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/extract.h"
#include "backup/format/blob.h"
#include "io/fs.h"
#include "recover.h"

struct target {
    int fd;       /* -1: discard the data */
    bool is_file; /* a new file, which can have holes; otherwise a pipe or a device */
    unsigned percent;
};

static void free_reader(struct atl_pbs_reader **reader)
{
    atl_pbs_reader_free(*reader);
}

static void free_view(struct atl_pbs_view **view)
{
    atl_pbs_view_free(*view);
}

static enum atl_code write_piece(void *context, uint64_t offset, const void *data, size_t size,
                                 struct atl_error *err)
{
    const struct target *target = context;
    if (target->fd < 0 || (target->is_file && !data))
        return ATL_OK;
    ATL_FREE_AT_EXIT char *zeros = data ? NULL : atl_alloc0(size);
    const char *bytes = data ? data : zeros;
    for (size_t done = 0; done < size;) {
        ssize_t count = target->is_file
                            ? pwrite(target->fd, bytes + done, size - done, (off_t)(offset + done))
                            : write(target->fd, bytes + done, size - done);
        if (count < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot write the target: %s", strerror(errno));
        done += (size_t)count;
    }
    return ATL_OK;
}

static bool show_progress(void *context, const struct atl_pbs_progress *progress)
{
    struct target *target = context;
    unsigned percent = (unsigned)(progress->done_bytes * 100 / progress->total_bytes);
    if (percent != target->percent)
        fprintf(stderr, percent < 100 ? "\r%u%%" : "\r%u%%\r    \r", percent);
    target->percent = percent;
    return true;
}

static enum atl_code copy_file(struct atl_pbs_reader *reader, const char *name, struct target *target,
                               struct atl_error *err)
{
    if (atl_pbs_file_kind_of(name) == ATL_PBS_FILE_BLOB) {
        ATL_BUF_AT_EXIT struct atl_buf data = {0};
        ATL_TRY(atl_pbs_reader_get_blob(reader, name, &data, err));
        return write_piece(target, 0, data.data, data.length, err);
    }
    struct atl_pbs_restore restore = {.name = name, .write = write_piece, .context = target};
    struct atl_pbs_progress progress = {0};
    restore.in_order = target->fd >= 0 && !target->is_file;
    restore.progress = isatty(STDERR_FILENO) ? show_progress : NULL;
    ATL_TRY(atl_pbs_reader_restore(reader, &restore, &progress, err));
    if (target->is_file && ftruncate(target->fd, (off_t)progress.total_bytes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the target: %s", strerror(errno));
    return ATL_OK;
}

enum atl_code backup_recover_check(const struct backup_recover *recover, const char *path,
                                   struct atl_error *err)
{
    ATL_CLEANUP(free_reader) struct atl_pbs_reader *reader = NULL;
    ATL_TRY(backup_recover_open(recover, path, &reader, err));
    for (size_t i = 0; i < atl_pbs_reader_manifest(reader)->file_count; i++)
        ATL_TRY(copy_file(reader, atl_pbs_reader_manifest(reader)->files[i].name, &(struct target){.fd = -1},
                          err));
    printf("%s\tok\n", path);
    return ATL_OK;
}

enum atl_code backup_recover_restore(const struct backup_recover *recover, struct atl_error *err)
{
    const char *name = recover->operands[1], *path = recover->operands[2];
    ATL_CLEANUP(free_reader) struct atl_pbs_reader *reader = NULL;
    ATL_TRY(backup_recover_open(recover, recover->operands[0], &reader, err));
    if (strcmp(path, "-") == 0)
        return copy_file(reader, name, &(struct target){.fd = STDOUT_FILENO}, err);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create %s: %s", path, strerror(errno));
    enum atl_code code = copy_file(reader, name, &(struct target){.fd = fd, .is_file = true}, err);
    if (code == ATL_OK && fsync(fd) != 0)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot write %s: %s", path, strerror(errno));
    close(fd);
    if (code != ATL_OK)
        unlink(path);
    return code;
}

static enum atl_code read_view(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    return atl_pbs_view_read(user, offset, bytes, size, err);
}

static void report_skipped(const char *reason, void *)
{
    fprintf(stderr, "atoll-recover: warning: %s\n", reason);
}

static enum atl_code extract_views(struct atl_pbs_view *metadata, struct atl_pbs_view *payload,
                                   const char *folder, const char *path, struct atl_error *err)
{
    struct atl_pxar_source first = {read_view, metadata, atl_pbs_view_index(metadata)->size};
    struct atl_pxar_source second = {read_view, payload, payload ? atl_pbs_view_index(payload)->size : 0};
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *archive =
        atl_pxar_reader_new(&first, payload ? &second : NULL);
    if (path)
        ATL_TRY(atl_pxar_seek(archive, path, err));
    ATL_CLOSE_AT_EXIT int fd =
        mkdir(folder, 0700) == 0 ? open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create %s: %s", folder, strerror(errno));
    struct atl_extract_options options = {.without_owners = geteuid() != 0, .on_skipped = report_skipped};
    return atl_pxar_extract(archive, fd, &options, err);
}

enum atl_code backup_recover_extract(const struct backup_recover *recover, struct atl_error *err)
{
    static const struct atl_pbs_view_options options = {.read_ahead = 4};
    const char *name = recover->operands[1];
    ATL_CLEANUP(free_reader) struct atl_pbs_reader *reader = NULL;
    ATL_CLEANUP(free_view) struct atl_pbs_view *metadata = NULL;
    ATL_CLEANUP(free_view) struct atl_pbs_view *payload = NULL;
    ATL_FREE_AT_EXIT char *payload_name = atl_strdup(name);
    char *ending = strstr(payload_name, ".mpxar.didx");
    if (!ending && !strstr(name, ".pxar.didx"))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the name of a file archive ends with .pxar.didx or .mpxar.didx");
    ATL_TRY(backup_recover_open(recover, recover->operands[0], &reader, err));
    ATL_TRY(atl_pbs_view_open(reader, name, &options, &metadata, err));
    if (ending) {
        ending[1] = 'p';
        ATL_TRY(atl_pbs_view_open(reader, payload_name, &options, &payload, err));
    }
    return extract_views(metadata, payload, recover->operands[2], recover->operands[3], err);
}
