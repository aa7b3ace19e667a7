/* The tasks "qmtunnel" and "vzmtunnel": wait for the connections of a source, and serve them until the end.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "atoll/lxc/v1/helper.pb-c.h"
#include "atoll/qemu/v1/work.pb-c.h"
#include "guest/cleanup.h"
#include "io/fs.h"
#include "migration/module.h"
#include "migration/mtunnel.h"
#include "task/undone.h"

constexpr int TICK_MS = 200;
constexpr int GATEWAY_S = 10;
constexpr int BACKLOG = 8;

/* The socket gets its name last, because the agent offers it when the name appears. */
static enum atl_code listen_on(const char *path, int *ret_fd, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s.new", path);
    if (!atl_copy(address.sun_path, sizeof address.sun_path, temporary))
        return atl_fail(err, ATL_E_LIMIT, NULL, "the path '%s' is too long for a socket", path);
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chmod(temporary, 0660) != 0 || listen(fd, BACKLOG) != 0 || rename(temporary, path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot listen on '%s': %s", path, strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* The gateway sends the ticket with its connection. The tunnel takes one control channel in its life. */
static void accept_channel(struct compute_mtunnel *tunnel, int listener)
{
    const struct timeval limit = {.tv_sec = GATEWAY_S};
    char ticket[COMPUTE_MTUNNEL_TICKET_LENGTH];
    ATL_CLOSE_AT_EXIT int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0 ||
        recv(fd, ticket, sizeof ticket, MSG_WAITALL) != sizeof ticket)
        return;
    if (atl_equal_secret(ticket, tunnel->spec->disk_ticket, sizeof ticket))
        compute_mtunnel_import_attach(tunnel, &fd);
    if (tunnel->control >= 0 || !atl_equal_secret(ticket, tunnel->spec->control_ticket, sizeof ticket))
        return;
    tunnel->control = ATL_STEAL_FD(fd);
    tunnel->times.is_connected = true;
    tunnel->times.heard_at = atl_clock_monotonic();
    atl_task_log(tunnel->guest.task, "the source has connected");
}

static enum atl_code read_control(const struct compute_mtunnel *tunnel, struct atl_buf *input,
                                  struct atl_error *err)
{
    char bytes[32 << 10];
    const ssize_t count = recv(tunnel->control, bytes, sizeof bytes, MSG_DONTWAIT);
    if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the connection to the source has broken");
    if (count > 0)
        atl_buf_add(input, bytes, (size_t)count);
    return ATL_OK;
}

/* Runs the complete lines, up to one whose answer has to wait. */
static enum atl_code run_lines(struct compute_mtunnel *tunnel, struct atl_buf *input, struct atl_error *err)
{
    ATL_TRY(compute_mtunnel_answer_query(tunnel, err));
    while (tunnel->query_until == 0) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const char *line = NULL;
        size_t length = 0;
        ATL_TRY(compute_control_take_line(input, &arena, &line, &length, err));
        if (line == NULL)
            break;
        const bool has_quit = tunnel->times.has_quit;
        ATL_TRY(compute_mtunnel_run_line(tunnel, line, length, &arena, err));
        if (!has_quit)
            tunnel->times.heard_at = atl_clock_monotonic();
    }
    return ATL_OK;
}

/* Returns the cause of the end, which is the close of the connection after `quit` at best. */
static enum atl_code serve_source(struct compute_mtunnel *tunnel, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_CLOSE_AT_EXIT int listener = -1;
    ATL_TRY(listen_on(tunnel->spec->path, &listener, err));
    atl_task_log(tunnel->guest.task, "waiting for the source");
    while (!atl_task_stopped(tunnel->guest.task)) {
        struct pollfd fds[2 + COMPUTE_MTUNNEL_IMPORT_FDS] = {
            {.fd = listener, .events = POLLIN},
            {.fd = tunnel->control, .events = tunnel->query_until == 0 ? POLLIN : 0}};
        compute_mtunnel_import_watch(tunnel, fds + 2);
        if (poll(fds, ATL_COUNT(fds), TICK_MS) < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot wait for the source: %s", strerror(errno));
        ATL_TRY(compute_mtunnel_import_step(tunnel, fds + 2, err));
        if (fds[0].revents != 0)
            accept_channel(tunnel, listener);
        if (fds[1].revents != 0)
            ATL_TRY(read_control(tunnel, &input, err));
        ATL_TRY(run_lines(tunnel, &input, err));
        ATL_TRY(compute_control_check_times(&tunnel->times, atl_clock_monotonic(), err));
    }
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}

static enum atl_code finish_tunnel(struct compute_mtunnel *tunnel, const struct atl_error *end,
                                   struct atl_error *err)
{
    struct atl_task *task = tunnel->guest.task;
    struct atl_error error = {0};
    /* A stopped task cannot call the storage. The agent cleans up after every tunnel that fails. */
    if (!atl_task_stopped(task) && compute_mtunnel_remove_guest(tunnel, &error) != ATL_OK)
        atl_task_log(task, "the clean-up is not complete: %s", error.text);
    if (tunnel->has_arrived && tunnel->refusal.code != ATL_OK)
        atl_task_warn_undone(task, "%s", tunnel->refusal.text);
    if (tunnel->has_arrived)
        return ATL_OK;
    if (tunnel->refusal.code != ATL_OK && end->code != ATL_E_CANCELLED)
        return atl_fail(err, tunnel->refusal.code, NULL, "%s", tunnel->refusal.text);
    if (tunnel->times.has_quit)
        return atl_fail(err, ATL_E_STATE, NULL, "the source has given up the migration");
    return atl_fail(err, end->code, NULL, "%s", end->text);
}

static enum atl_code run_tunnel(const struct compute_guest_task *guest, const Atoll__Remote__V1__Tunnel *spec,
                                const Atoll__Bus__V1__Revision *reserved, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_mtunnel tunnel = {.guest = *guest,
                                     .spec = spec,
                                     .control = -1,
                                     .times = {.heard_at = atl_clock_monotonic()},
                                     .import = {.source = -1, .sink = -1, .command = -1}};
    struct atl_error end = {0};
    tunnel.guest.arena = &arena;
    ATL_TRY(compute_guest_read_file(&tunnel.guest, err));
    ATL_TRY(compute_guest_check_reserved(
        &tunnel.guest, compute_cleanup_is_reservation(&tunnel.guest.file, reserved) ? "create" : NULL, err));
    (void)serve_source(&tunnel, &end); /* it always ends with a cause */
    (void)unlink(spec->path);
    compute_mtunnel_import_close(&tunnel);
    if (tunnel.control >= 0)
        (void)close(tunnel.control);
    atl_buf_done(&tunnel.config);
    return finish_tunnel(&tunnel, &end, err);
}

enum atl_code compute_vm_task_mtunnel(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Qemu__V1__Work *spec = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__qemu__v1__work, &spec, err));
    const struct compute_guest_task guest = {.task = task,
                                             .kind = &compute_vm_kind,
                                             .node = atl_task_node(task),
                                             .vmid = spec->vmid,
                                             .keep = spec->keep,
                                             .keep_count = spec->n_keep};
    return run_tunnel(&guest, spec->tunnel, spec->reserved, err);
}

enum atl_code compute_ct_task_mtunnel(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Lxc__V1__TaskSpec *spec = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__lxc__v1__task_spec, &spec, err));
    const struct compute_guest_task guest = {.task = task,
                                             .kind = &compute_ct_kind,
                                             .node = atl_task_node(task),
                                             .vmid = spec->vmid,
                                             .keep = spec->keep,
                                             .keep_count = spec->n_keep};
    return run_tunnel(&guest, spec->tunnel, spec->reserved, err);
}
