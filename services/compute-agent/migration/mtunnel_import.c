/* Passes the stream of one volume from the gateway to a task of storage-agent, and finds its end. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/remote/v1/tunnel.atl.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "io/fs.h"
#include "io/handover.h"
#include "migration/mtunnel.h"
#include "pure/codec/pack.h"
#include "task/wait.h"

constexpr int BLOCK_BYTES = 256 << 10;
constexpr int PIPE_BYTES = 1 << 20;
constexpr int RESULT_BYTES_MAX = 4096;
/* the source waits 600 s for disk-import */
constexpr int QUEUE_S = 570;
constexpr int LOG_PERIOD_S = 10;
enum { AT_SOURCE, AT_SINK, AT_COMMAND };

static void close_end(int *fd)
{
    if (*fd >= 0)
        (void)close(ATL_STEAL_FD(*fd)); /* a socket or a pipe */
}

static void end_stream(struct compute_mtunnel *tunnel)
{
    close_end(&tunnel->import.sink);
    tunnel->import.block_start = tunnel->import.block_end = 0;
    tunnel->times.stream_at = 0;
}

void compute_mtunnel_import_close(struct compute_mtunnel *tunnel)
{
    close_end(&tunnel->import.command); /* first, so that the task does not take the stream for complete */
    end_stream(tunnel);
    close_end(&tunnel->import.source);
    tunnel->import.is_open = false;
}

enum atl_code compute_mtunnel_import_begin(struct compute_mtunnel *tunnel,
                                           const Atoll__Remote__V1__ImportReply *started,
                                           struct atl_error *err)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    struct atl_task *task = tunnel->guest.task;
    int ends[2];
    compute_mtunnel_import_close(tunnel);
    if (pipe2(ends, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a pipe: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int reader = ends[0];
    ATL_CLOSE_AT_EXIT int writer = ends[1];
    (void)fcntl(writer, F_SETPIPE_SZ, PIPE_BYTES); /* a smaller one is only slower */
    if (fcntl(writer, F_SETFL, O_NONBLOCK) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot set up a pipe: %s", strerror(errno));

    const char *path =
        atl_handover_path(atl_task_run_dir(task), "storage-agent", started->upid, tunnel->guest.arena);
    struct atl_wait wait = atl_task_wait(task, QUEUE_S * ATL_SECOND, 10 * ATL_MS);
    struct pollfd control = {.fd = tunnel->control};
    int command = atl_handover_send(path, reader);
    while (command < 0 && poll(&control, 1, 0) == 0 && atl_wait_pause(&wait))
        command = atl_handover_send(path, reader);
    if (command < 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the task %s has not started", started->upid);

    *import = (struct compute_mtunnel_import){
        .is_open = true,
        .is_raw = strcmp(started->format, "raw+size") == 0,
        .source = -1,
        .sink = ATL_STEAL_FD(writer),
        .command = command,
        .block = import->block ?: atl_arena_alloc(tunnel->guest.arena, BLOCK_BYTES),
        .logged_at = atl_clock_monotonic()};
    tunnel->times.stream_at = import->logged_at;
    return ATL_OK;
}

void compute_mtunnel_import_attach(struct compute_mtunnel *tunnel, int *fd)
{
    if (tunnel->import.sink < 0 || tunnel->import.has_source)
        return;
    tunnel->import.source = ATL_STEAL_FD(*fd);
    tunnel->import.has_source = true;
}

void compute_mtunnel_import_watch(const struct compute_mtunnel *tunnel,
                                  struct pollfd ret_fds[COMPUTE_MTUNNEL_IMPORT_FDS])
{
    const struct compute_mtunnel_import *import = &tunnel->import;
    const bool holds = import->block_start < import->block_end;
    ret_fds[AT_SOURCE] = (struct pollfd){.fd = holds ? -1 : import->source, .events = POLLIN};
    ret_fds[AT_SINK] = (struct pollfd){.fd = holds ? import->sink : -1, .events = POLLOUT};
    ret_fds[AT_COMMAND] = (struct pollfd){.fd = import->command, .events = POLLIN};
}

/* Returns the length of the stream, or 0 while it is unknown. */
static uint64_t length_of(const struct compute_mtunnel_import *import)
{
    uint64_t size = 0;
    memcpy(&size, import->header, sizeof size);
    return import->is_raw && import->received_bytes >= sizeof size ? le64toh(size) + sizeof size : 0;
}

static void report_progress(struct compute_mtunnel *tunnel)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    const uint64_t length = length_of(import);
    const uint64_t mib = import->received_bytes >> 20;
    const double done =
        length > 0 && import->received_bytes <= length ? (double)import->received_bytes / (double)length : 0;
    atl_task_progress(tunnel->guest.task, done, "%.80s: %" PRIu64 " MiB", import->name, mib);
    if (tunnel->times.heard_at - import->logged_at < LOG_PERIOD_S * ATL_SECOND)
        return;
    import->logged_at = tunnel->times.heard_at;
    atl_task_log(tunnel->guest.task, "%s: received %" PRIu64 " MiB", import->name, mib);
}

static void write_block(struct compute_mtunnel *tunnel)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    const ssize_t count =
        write(import->sink, import->block + import->block_start, import->block_end - import->block_start);
    if (count < 0 && errno != EAGAIN && errno != EINTR) { /* the task has failed, and its result says why */
        end_stream(tunnel);
        close_end(&import->source);
        return;
    }
    import->block_start += count > 0 ? (size_t)count : 0;
    if (import->block_start < import->block_end)
        return;
    tunnel->times.stream_at = atl_clock_monotonic();
    if (length_of(import) > 0 && import->received_bytes >= length_of(import))
        end_stream(tunnel);
}

static enum atl_code read_block(struct compute_mtunnel *tunnel, struct atl_error *err)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    const ssize_t count = recv(import->source, import->block, BLOCK_BYTES, MSG_DONTWAIT);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return ATL_OK;
    if (count <= 0) {
        end_stream(tunnel);
        close_end(&import->source);
        return ATL_OK;
    }
    if (import->sink < 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s: more data has followed the end of the stream",
                        import->name);
    for (size_t i = 0; i < (size_t)count && import->received_bytes + i < sizeof import->header; i++)
        import->header[import->received_bytes + i] = import->block[i];
    import->received_bytes += (uint64_t)count;
    import->block_start = 0;
    import->block_end = (size_t)count;
    tunnel->times.heard_at = atl_clock_monotonic();
    tunnel->times.stream_at = 0; /* the storage may take as long as it needs */
    report_progress(tunnel);
    write_block(tunnel);
    return ATL_OK;
}

static void read_result(struct compute_mtunnel *tunnel)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    struct atl_arena *arena = tunnel->guest.arena;
    uint8_t bytes[RESULT_BYTES_MAX];
    const ssize_t count = recv(import->command, bytes, sizeof bytes, MSG_DONTWAIT);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    Atoll__Remote__V1__Imported *result =
        count > 0 ? (void *)atl_unpack(&atl_msg_remote_v1_Imported, bytes, (size_t)count, arena) : NULL;
    if (result == NULL) {
        result = pb_remote_imported_new(arena);
        pb_remote_imported_set_error(result, "the task that wrote the volume was interrupted");
    }
    import->result = result;
    close_end(&import->command);
    end_stream(tunnel);
    if (result->volid == NULL) {
        close_end(&import->source); /* the source stops sending */
        atl_task_log(tunnel->guest.task, "%s: %s", import->name, result->error);
        if (tunnel->refusal.code == ATL_OK)
            (void)atl_fail(&tunnel->refusal, ATL_E_IO, NULL, "%s: %s", import->name, result->error);
        return;
    }
    pb_remote_imported_set_has_snapshots(result, import->has_snapshots);
    tunnel->volumes[tunnel->volume_count++] = result;
    atl_task_log(tunnel->guest.task, "%s: received %" PRIu64 " MiB as '%s'", import->name,
                 import->received_bytes >> 20, result->volid);
}

enum atl_code compute_mtunnel_import_step(struct compute_mtunnel *tunnel,
                                          const struct pollfd fds[COMPUTE_MTUNNEL_IMPORT_FDS],
                                          struct atl_error *err)
{
    if (fds[AT_SOURCE].revents != 0)
        ATL_TRY(read_block(tunnel, err));
    if (fds[AT_SINK].revents != 0)
        write_block(tunnel);
    if (fds[AT_COMMAND].revents != 0)
        read_result(tunnel);
    return ATL_OK;
}

void compute_mtunnel_import_note_query(struct compute_mtunnel *tunnel)
{
    struct compute_mtunnel_import *import = &tunnel->import;
    const atl_ns now = atl_clock_monotonic();
    import->first_query_at = import->first_query_at ?: now;
    if (import->received_bytes > 0 && !import->is_raw &&
        compute_control_is_stream_over(import->first_query_at, tunnel->times.stream_at, now))
        end_stream(tunnel);
}
