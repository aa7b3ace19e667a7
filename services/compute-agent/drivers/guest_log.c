/* Writes and reads the logs of consoles; see guest_log.h. */
#include "drivers/guest_log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "atoll/guest/v1/application.msg.h"
#include "core/guest/log_text.h"
#include "io/fs.h"
#include "pure/base/buf.h"
#include "pure/codec/guest_identity.h"
#include "task/task.h"

constexpr size_t PART_BYTES = 256 << 10;
constexpr size_t FILE_BYTES_MAX = 4 * COMPUTE_LOG_FILE_BYTES;
constexpr size_t SHOWN_LINES = 20;
constexpr int NOTE_BYTES = 4096;

char *compute_log_top(const char *state_dir, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/compute-agent/logs", state_dir);
}

char *compute_log_folder(const char *state_dir, uint32_t vmid, const void *file, size_t file_size,
                         struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%" PRIu32 "-%s", compute_log_top(state_dir, arena), vmid,
                            atl_guest_identity_read(file, file_size, vmid, arena) ?: "none");
}

/* --- writing --- */

bool compute_log_prepare(const char *folder)
{
    ATL_FREE_AT_EXIT char *top = atl_format("%.*s", (int)(strrchr(folder, '/') - folder), folder);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_LOG_FILE, folder);
    ATL_FREE_AT_EXIT char *older = atl_format("%s.1", path);
    struct stat info;
    (void)mkdir(top, 0700); /* a real error fails the open below */
    (void)mkdir(folder, 0700);
    if (stat(path, &info) == 0 && info.st_size >= COMPUTE_LOG_FILE_BYTES)
        (void)rename(path, older);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return fd >= 0;
}

void compute_log_note(const char *folder, const char *format, ...)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_LOG_FILE, folder);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
    const time_t now = time(NULL);
    char text[NOTE_BYTES];
    char when[32] = "";
    char last = '\n';
    struct tm local;
    if (fd < 0)
        return;

    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (localtime_r(&now, &local) != NULL)
        (void)strftime(when, sizeof when, "%F %T", &local);
    const off_t size = lseek(fd, 0, SEEK_END);
    if (size > 0)
        (void)!pread(fd, &last, 1, size - 1);
    if (size < COMPUTE_LOG_FILE_BYTES * 3 / 2) /* the file is renamed only when the guest writes */
        (void)dprintf(fd, "%s[atoll %s] %s\n", last == '\n' ? "" : "\n", when, text);
}

void compute_log_remove(const char *folder)
{
    DIR *files = opendir(folder);
    if (files == NULL)
        return;
    for (const struct dirent *entry = readdir(files); entry != NULL; entry = readdir(files))
        (void)unlinkat(dirfd(files), entry->d_name, 0); /* fails for . and .. */
    (void)closedir(files);
    (void)rmdir(folder); /* the next sweep tries again */
}

/* --- reading --- */

struct log_file {
    int fd;       /* -1: missing */
    uint64_t key; /* stays when the file is renamed */
    size_t size;
};

enum { OLDER, NEWER, LOG_FILES };

struct log_files {
    struct log_file at[LOG_FILES];
};

static void close_log_files(struct log_files *files)
{
    for (size_t i = 0; i < LOG_FILES; i++)
        atl_close_ptr(&files->at[i].fd);
}

/* A new file may get the inode of the one that it has displaced, but not its time of birth. */
static bool open_log_file(const char *folder, const char *name, struct log_file *file)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    struct statx info = {0};
    file->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (file->fd < 0)
        return errno == ENOENT;
    if (statx(file->fd, "", AT_EMPTY_PATH, STATX_INO | STATX_SIZE | STATX_BTIME, &info) != 0)
        return false;
    file->key = info.stx_ino ^ (uint64_t)info.stx_btime.tv_nsec << 32;
    file->size = info.stx_size < FILE_BYTES_MAX ? info.stx_size : FILE_BYTES_MAX;
    return true;
}

static bool open_log_files(const char *folder, struct log_files *files)
{
    *files = (struct log_files){{{.fd = -1}, {.fd = -1}}};
    if (!open_log_file(folder, COMPUTE_LOG_FILE, &files->at[NEWER]) ||
        !open_log_file(folder, COMPUTE_LOG_FILE ".1", &files->at[OLDER]))
        return false;
    if (files->at[OLDER].key == files->at[NEWER].key) /* it was renamed between the two calls */
        files->at[OLDER].size = 0;
    return true;
}

static size_t total_size(const struct log_files *files)
{
    return files->at[OLDER].size + files->at[NEWER].size;
}

/* Positions count through both files. Returns NULL after an error. */
static char *read_range(const struct log_files *files, size_t from, size_t to, struct atl_arena *arena)
{
    char *bytes = atl_arena_alloc(arena, to - from + 1);
    for (size_t at = from; at < to;) {
        const bool is_older = at < files->at[OLDER].size;
        const size_t end = is_older && files->at[OLDER].size < to ? files->at[OLDER].size : to;
        const ssize_t got = pread(files->at[is_older ? OLDER : NEWER].fd, bytes + at - from, end - at,
                                  (off_t)(is_older ? at : at - files->at[OLDER].size));
        if (got <= 0)
            return NULL;
        at += (size_t)got;
    }
    return bytes;
}

static char *cursor_at(const struct log_files *files, size_t position, struct atl_arena *arena)
{
    const bool is_older = position < files->at[OLDER].size || files->at[NEWER].fd < 0;
    return atl_arena_format(arena, "%" PRIx64 "-%zu", files->at[is_older ? OLDER : NEWER].key,
                            is_older ? position : position - files->at[OLDER].size);
}

/* The cursor of a file that is gone stands for the oldest line. */
static size_t position_of(const struct log_files *files, const char *cursor)
{
    char *rest = NULL;
    const uint64_t key = strtoull(cursor, &rest, 16);
    const size_t offset = *rest == '-' ? strtoull(rest + 1, NULL, 10) : 0;
    if (key == files->at[NEWER].key && offset <= files->at[NEWER].size && files->at[NEWER].fd >= 0)
        return files->at[OLDER].size + offset;
    return key == files->at[OLDER].key && offset <= files->at[OLDER].size ? offset : 0;
}

static enum atl_code fail_to_read(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot read the guest's log: %s", strerror(errno));
}

enum atl_code compute_log_read(const char *folder, const Atoll__Guest__V1__LogRequest *request,
                               struct atl_arena *arena, Atoll__Guest__V1__LogPart *ret_part,
                               struct atl_error *err)
{
    ATL_CLEANUP(close_log_files) struct log_files files;
    if (!open_log_files(folder, &files))
        return fail_to_read(err);
    const size_t total = total_size(&files);
    size_t from = request->cursor != NULL ? position_of(&files, request->cursor) : 0;
    const size_t to = request->has_lines || total - from < PART_BYTES ? total : from + PART_BYTES;
    const char *bytes = read_range(&files, from, to, arena);
    if (bytes == NULL)
        return fail_to_read(err);

    const size_t skipped = request->has_lines ? compute_log_find_tail(bytes, to - from, request->lines) : 0;
    bytes += skipped;
    from += skipped;
    size_t size = to - from < PART_BYTES ? to - from : PART_BYTES;
    if (from + size < total) /* a whole line has only whole characters */
        size = compute_log_find_tail(bytes, size, 1) ?: size;
    *ret_part = pb_guest_log_part();
    ret_part->text = compute_log_plain(bytes, size, arena);
    ret_part->cursor = cursor_at(&files, from + size, arena);
    ret_part->more = from + size < total;
    return ATL_OK;
}

char *compute_log_end(const char *folder, struct atl_arena *arena)
{
    ATL_CLEANUP(close_log_files) struct log_files files;
    return open_log_files(folder, &files) ? cursor_at(&files, total_size(&files), arena) : NULL;
}

void compute_log_show(struct atl_task *task, const char *folder, char *cursor)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_guest_log_request();
    auto part = pb_guest_log_part();
    request.cursor = cursor;
    pb_guest_log_request_set_lines(&request, SHOWN_LINES);
    if (compute_log_read(folder, &request, &arena, &part, NULL) != ATL_OK || part.text[0] == '\0')
        return;
    atl_task_log(task, "the last lines of the guest's log:");
    for (char *rest = part.text; rest != NULL && *rest != '\0';)
        atl_task_log(task, "| %s", strsep(&rest, "\n")); /* so no line passes for one of the task */
}
