/* Fills the empty files of a live restore, and answers the opens that wait for them; see live.h. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "backup/extract.h"
#include "ct/lxc-files/live.h"
#include "io/fs.h"

#define CAPABILITIES "security.capability"

constexpr int WAITERS_MAX = 256;
constexpr int REPORT_MS = 200;
constexpr int DENY_MS = 100;
constexpr int CAPABILITIES_BYTES = 64;

struct fill_op {
    struct compute_ct_live *live;
    struct waiter {
        int fd; /* of the event */
        struct compute_ct_deferred *file;
    } waiters[WAITERS_MAX]; /* further opens stay in the kernel's queue */
    size_t waiter_count;
    size_t next; /* all files before this one are complete */
    uint8_t *buffer;
    uint64_t done_bytes;
    atl_ns due_at; /* of the next piece that nobody waits for */
    atl_ns reported_at;
};

/* --- opens --- */

/* Returns the descriptor of the next open that waits, or -1. */
static int read_open(void)
{
    struct fanotify_event_metadata event;
    return read(COMPUTE_CT_FANOTIFY_FD, &event, sizeof event) == (ssize_t)sizeof event ? event.fd : -1;
}

static void answer_open(int fd, bool allow)
{
    const struct fanotify_response response = {.fd = fd, .response = allow ? FAN_ALLOW : FAN_DENY};
    (void)!write(COMPUTE_CT_FANOTIFY_FD, &response, sizeof response); /* fails if the process was killed */
    (void)close(fd);
}

void compute_ct_live_deny_opens(void)
{
    (void)poll(&(struct pollfd){.fd = COMPUTE_CT_FANOTIFY_FD, .events = POLLIN}, 1, DENY_MS);
    const int fd = read_open();
    if (fd >= 0)
        answer_open(fd, false);
}

static bool is_finished(const struct compute_ct_deferred *file)
{
    return file->done_bytes == file->size_bytes;
}

static void accept_opens(struct fill_op *op)
{
    for (int fd = -1; op->waiter_count < WAITERS_MAX && (fd = read_open()) >= 0;) {
        struct stat info;
        uint64_t index = 0;
        if (fstat(fd, &info) == 0 &&
            atl_key_table_get(&op->live->inodes, compute_ct_inode_key(&info), &index))
            op->waiters[op->waiter_count++] = (struct waiter){fd, &op->live->files[index]};
        else
            answer_open(fd, false);
    }
}

/* Answers the opens of finished files. Returns the wanted file that needs the fewest bytes, or NULL. */
static struct compute_ct_deferred *release_waiters(struct fill_op *op)
{
    struct compute_ct_deferred *wanted = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < op->waiter_count; i++) {
        struct compute_ct_deferred *file = op->waiters[i].file;
        if (is_finished(file)) {
            answer_open(op->waiters[i].fd, !file->is_gone);
            continue;
        }
        op->waiters[kept++] = op->waiters[i];
        if (wanted == NULL || file->size_bytes - file->done_bytes < wanted->size_bytes - wanted->done_bytes)
            wanted = file;
    }
    op->waiter_count = kept;
    return wanted;
}

/* --- contents --- */

static enum atl_code fail_write(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot fill a file of the running container: %s", strerror(errno));
}

static enum atl_code fetch_piece(const struct fill_op *op, const struct atl_file_request *request,
                                 struct atl_error *err)
{
    const bool is_archive = !op->live->spec->pxar;
    const off_t offset = (off_t)(request->payload_offset + ATL_PXAR_HEADER_SIZE + request->position);
    const bool is_asked = is_archive ? lseek(COMPUTE_CT_STREAM_FD, offset, SEEK_SET) == offset
                                     : atl_write_all(COMPUTE_CT_STREAM_FD, request, sizeof *request);
    const ssize_t got = is_asked ? atl_read_all(COMPUTE_CT_STREAM_FD, op->buffer, request->size) : -1;
    if (got == (ssize_t)request->size)
        return ATL_OK;
    if (!is_archive)
        return atl_fail_for(err, ATL_REASON_STREAM_ENDED, NULL, ATL_FILE_STREAM_ENDED);
    return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s",
                    got < 0 ? strerror(errno) : "it ends too early");
}

static bool write_reserved(int fd, struct compute_ct_live_volume *volume, uint64_t offset,
                           const uint8_t *bytes, size_t size)
{
    while (!atl_extract_write_sparse(fd, offset, bytes, size))
        if (errno != ENOSPC || !compute_ct_reserve_yield(volume))
            return false;
    return true;
}

/*
 * The container can change the attributes and the size of a file without opening it. A write changes the
 * modification time and removes the capabilities, so this puts back the current ones.
 */
static bool write_piece(int fd, struct compute_ct_deferred *file, const uint8_t *bytes, size_t size)
{
    uint8_t capabilities[CAPABILITIES_BYTES];
    struct stat info;
    if (fstat(fd, &info) != 0)
        return false;
    const uint64_t start = file->done_bytes;
    const uint64_t room = (uint64_t)info.st_size > start ? (uint64_t)info.st_size - start : 0;
    const ssize_t length = fgetxattr(fd, CAPABILITIES, capabilities, sizeof capabilities);
    file->done_bytes = room > size ? start + size : file->size_bytes;
    compute_ct_reserve_use(file->volume, size);
    return write_reserved(fd, file->volume, start, bytes, room < size ? room : size) &&
           (length <= 0 || fsetxattr(fd, CAPABILITIES, capabilities, (size_t)length, 0) == 0) &&
           futimens(fd, (const struct timespec[]){{.tv_nsec = UTIME_OMIT}, info.st_mtim}) == 0;
}

static enum atl_code fill_piece(struct fill_op *op, struct compute_ct_deferred *file, bool is_urgent,
                                struct atl_error *err)
{
    const uint64_t left = file->size_bytes - file->done_bytes;
    const struct atl_file_request request = {
        .payload_offset = file->payload_offset,
        .file_bytes = file->size_bytes,
        .position = file->done_bytes,
        .size = left < ATL_FILE_STREAM_PIECE_BYTES ? (uint32_t)left : ATL_FILE_STREAM_PIECE_BYTES,
        .is_urgent = is_urgent};
    ATL_CLOSE_AT_EXIT int fd = open_by_handle_at(file->volume->fd, file->handle, O_WRONLY | O_CLOEXEC);
    if (fd < 0 && errno != ESTALE)
        return fail_write(err);
    if (fd < 0) {
        file->is_gone = true;
        file->done_bytes = file->size_bytes;
        return ATL_OK;
    }
    ATL_TRY(fetch_piece(op, &request, err));
    if (!write_piece(fd, file, op->buffer, request.size) ||
        (is_finished(file) && /* Linux has removed the mark of a file without a name */
         fanotify_mark(COMPUTE_CT_FANOTIFY_FD, FAN_MARK_REMOVE, FAN_OPEN_PERM, fd, NULL) != 0 &&
         errno != ENOENT))
        return fail_write(err);
    if (!is_urgent && op->live->spec->limit_kib_s > 0)
        op->due_at += (atl_ns)(request.size * (ATL_SECOND / 1024.0) / (double)op->live->spec->limit_kib_s);
    return ATL_OK;
}

/* --- the loop --- */

static void report_progress(struct fill_op *op, atl_ns now)
{
    if (now - op->reported_at < REPORT_MS * ATL_MS)
        return;
    op->reported_at = now;
    /* The worker reads nothing while it starts the container, and the start waits for files. */
    (void)compute_ct_control_offer("progress %" PRIu64 " restoring", op->done_bytes);
}

/* Returns false if the worker has gone. */
static bool wait_for_opens(atl_ns timeout)
{
    struct pollfd fds[] = {{.fd = COMPUTE_CT_CONTROL_FD, .events = POLLIN},
                           {.fd = COMPUTE_CT_FANOTIFY_FD, .events = POLLIN}};
    const atl_ns limited = timeout < ATL_SECOND ? timeout : ATL_SECOND;
    (void)poll(fds, ATL_COUNT(fds), limited > 0 ? (int)(limited / ATL_MS) + 1 : 0); /* a failure: no events */
    return fds[0].revents == 0;
}

static enum atl_code fill_next(struct fill_op *op, struct atl_error *err)
{
    const atl_ns now = compute_ct_read_clock();
    struct compute_ct_deferred *file = release_waiters(op);
    const bool is_urgent = file != NULL;
    if (!wait_for_opens(is_urgent ? 0 : op->due_at - now))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted");
    report_progress(op, now);
    if (!is_urgent && op->due_at > now)
        return ATL_OK;
    if (op->due_at < now - ATL_SECOND) /* a pause earns no burst */
        op->due_at = now - ATL_SECOND;
    file = is_urgent ? file : &op->live->files[op->next];
    const uint64_t before = file->done_bytes;
    enum atl_code code = fill_piece(op, file, is_urgent, err);
    op->done_bytes += file->done_bytes - before;
    return code;
}

enum atl_code compute_ct_live_fill(struct compute_ct_live *live, struct atl_error *err)
{
    ATL_FREE_AT_EXIT uint8_t *buffer = atl_realloc(NULL, ATL_FILE_STREAM_PIECE_BYTES);
    struct fill_op op = {.live = live, .buffer = buffer, .due_at = compute_ct_read_clock()};
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && op.next < live->count) {
        if (is_finished(&live->files[op.next])) {
            op.next++;
            continue;
        }
        code = fill_next(&op, err);
        accept_opens(&op);
    }
    for (size_t i = 0; i < op.waiter_count; i++)
        answer_open(op.waiters[i].fd, code == ATL_OK && !op.waiters[i].file->is_gone);
    return code;
}
