/* Carries the streams of a job in a guest, and runs `atoll exec`. */
#include "session.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "atoll/local/v1/local.atl.h"
#include "io/fs.h"
#include "io/loop.h"
#include "pure/base/big_endian.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/exec_frame.h"

constexpr int SESSION_PING_MS = 30000;
constexpr int EXIT_BY_SIGNAL = 128;
constexpr atl_ns PROGRESS_PERIOD = ATL_SECOND;

struct job_session {
    struct cli_streams *streams;
    struct cli_channel channel;
    struct atl_buf unsent;
    struct atl_buf received;
    int signals; /* -1: the signals end the command by themselves */
    bool is_admitted;
    bool has_ended;
    uint64_t bytes;
    atl_ns progress_at;
    bool has_progress;
};

static void queue_window(struct job_session *session)
{
    struct winsize window;
    uint8_t size[4];
    if (!session->streams->is_terminal || ioctl(STDIN_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_col == 0)
        return;
    atl_big_endian_put(size, 2, window.ws_col);
    atl_big_endian_put(size + 2, 2, window.ws_row);
    atl_exec_frame_add(&session->unsent, ATL_EXEC_RESIZE, size, sizeof size);
}

static enum atl_code queue_input(struct job_session *session, struct atl_error *err)
{
    char bytes[ATL_EXEC_DATA_MAX];
    const ssize_t count = read(session->streams->input, bytes, sizeof bytes);
    if (count < 0 && (errno == EINTR || errno == EAGAIN))
        return ATL_OK;
    if (count < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the input: %s", strerror(errno));
    atl_exec_frame_add(&session->unsent, ATL_EXEC_STDIN, bytes, (size_t)count);
    session->bytes += (size_t)count;
    if (count == 0)
        session->streams->input = -1;
    return ATL_OK;
}

static enum atl_code take_frame(struct job_session *session, const struct atl_exec_frame *frame,
                                struct atl_error *err)
{
    struct cli_streams *streams = session->streams;
    session->bytes += frame->size;
    if (frame->kind == ATL_EXEC_STDOUT && !atl_write_all(streams->output, frame->data, frame->size)) {
        streams->has_lost_output = errno == EPIPE;
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the output: %s", strerror(errno));
    }
    if (frame->kind == ATL_EXEC_STDERR)
        (void)atl_write_all(STDERR_FILENO, frame->data,
                            frame->size); /* there is no other place to report it */
    if (frame->kind == ATL_EXEC_FAILURE)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "%.*s", (int)frame->size, frame->data);
    if (frame->kind == ATL_EXEC_EXIT && frame->size == 1) {
        streams->exit_code = (uint8_t)frame->data[0];
        session->has_ended = true;
    }
    return ATL_OK;
}

static enum atl_code take_received(struct job_session *session, struct atl_error *err)
{
    struct atl_exec_frame frame;
    size_t at = 0;
    if (!session->is_admitted && session->received.length >= strlen("OK")) {
        at = strlen("OK");
        session->is_admitted = true;
        queue_window(session);
        if (session->streams->input < 0)
            atl_exec_frame_add(&session->unsent, ATL_EXEC_STDIN, NULL, 0);
    }
    enum atl_exec_read result = ATL_EXEC_INCOMPLETE;
    while ((result = atl_exec_frame_read(&session->received, &at, &frame)) == ATL_EXEC_COMPLETE)
        ATL_TRY(take_frame(session, &frame, err));
    atl_exec_queue_drop(&session->received, at);
    return result == ATL_EXEC_INCOMPLETE ? ATL_OK
                                         : atl_fail(err, ATL_E_IO, NULL, "the node sent an invalid frame");
}

static void show_progress(struct job_session *session)
{
    if (!session->streams->shows_progress || atl_clock_monotonic() < session->progress_at)
        return;
    (void)fprintf(stderr, "\r%" PRIu64 " MiB copied", session->bytes >> 20);
    session->progress_at = atl_clock_monotonic() + PROGRESS_PERIOD;
    session->has_progress = true;
}

/* After output it does not wait, because the channel may have buffered more. */
static enum atl_code wait_for_streams(struct job_session *session, bool had_output, struct atl_error *err)
{
    const struct cli_channel *channel = &session->channel;
    const bool reads = session->is_admitted && !channel->blocked;
    const bool must_send = session->unsent.length > 0 && !channel->blocked;
    struct pollfd fds[] = {{.fd = channel->fd, .events = channel->blocked ? POLLIN | POLLOUT : POLLIN},
                           {.fd = reads ? session->streams->input : -1, .events = POLLIN},
                           {.fd = session->signals, .events = POLLIN}};
    if (poll(fds, ATL_COUNT(fds), had_output || must_send ? 0 : SESSION_PING_MS) == 0 && !had_output &&
        !must_send && reads)
        atl_exec_frame_add(&session->unsent, ATL_EXEC_PING, NULL, 0);
    struct signalfd_siginfo info;
    if (fds[2].revents != 0 && read(session->signals, &info, sizeof info) == (ssize_t)sizeof info) {
        session->has_ended = info.ssi_signo != SIGWINCH;
        session->streams->exit_code = EXIT_BY_SIGNAL + (int)info.ssi_signo;
        if (session->is_admitted)
            queue_window(session);
    }
    return fds[1].revents != 0 ? queue_input(session, err) : ATL_OK;
}

static enum atl_code carry_job(struct job_session *session, struct atl_error *err)
{
    struct cli_channel *channel = &session->channel;
    while (!session->has_ended) {
        const size_t before = session->received.length;
        const enum atl_code code =
            channel->exchange(channel->self, &session->unsent, &session->received, &channel->blocked, NULL);
        const bool had_output = session->received.length > before;
        ATL_TRY(take_received(session, err));
        if (session->has_ended)
            break;
        if (code != ATL_OK)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the session ended before its result arrived");
        show_progress(session);
        ATL_TRY(wait_for_streams(session, had_output, err));
    }
    return ATL_OK;
}

/* The signals wait, so that the terminal gets its settings back. */
static enum atl_code carry_job_on_terminal(struct job_session *session, const struct termios *before,
                                           struct atl_error *err)
{
    struct termios raw = *before;
    ATL_CLOSE_AT_EXIT int signals = cli_terminal_signals_open();
    session->signals = signals;
    cfmakeraw(&raw);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw); /* otherwise input is sent line by line */
    const enum atl_code code = carry_job(session, err);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, before);
    return code;
}

enum atl_code cli_session_run(struct cli_args *args, const struct cli_transport *transport,
                              struct cli_streams *streams, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct job_session session = {
        .streams = streams, .signals = -1, .progress_at = atl_clock_monotonic() + PROGRESS_PERIOD};
    struct termios before;
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for SIGPIPE */
    ATL_TRY(
        transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors, err));
    ATL_TRY(cli_console_attach(args, transport, json.data, &session.channel, &session.unsent, err));
    const enum atl_code code = streams->is_terminal && tcgetattr(STDIN_FILENO, &before) == 0
                                   ? carry_job_on_terminal(&session, &before, err)
                                   : carry_job(&session, err);
    session.channel.close(session.channel.self);
    atl_buf_done(&session.unsent);
    atl_buf_done(&session.received);
    if (session.has_progress)
        (void)fputs("\r\033[K", stderr);
    return code;
}

/* --- atoll exec --- */

/*
 * Root on the container's node needs no session. Returns ATL_OK if the program needs one: the container is
 * elsewhere, or the program gets a user, a folder or variables that only a session gives.
 */
static enum atl_code attach_directly(const struct cli_args *args, const struct cli_transport *transport,
                                     struct atl_arena *arena, struct atl_errors *errors,
                                     struct atl_error *err)
{
    struct cli_transport local = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    if (args->count > 1U + (cli_args_value(args, "keep-env") != NULL) ||
        cli_root_open(args, transport, &local, NULL) != ATL_OK)
        return ATL_OK;
    const enum atl_code code =
        local.call(local.self, args->command->rpc, args->params, args->count, &json, errors, err);
    local.close(local.self);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    return atl_text_is(cli_json_text(json.data, "is_application", arena), "1")
               ? ATL_OK
               : cli_container_exec(args, json.data, arena, err);
}

/* A session passes no variables of the caller. */
static enum atl_code drop_keep_env(struct cli_args *args, struct atl_error *err)
{
    size_t kept = 0;
    for (size_t i = 0; i < args->count; i++) {
        bool keeps = true;
        if (strcmp(args->params[i].name, "keep-env") != 0)
            args->params[kept++] = args->params[i];
        else if (!atl_bool_from_text(args->params[i].value, &keeps) || keeps)
            return atl_fail(err, ATL_E_INVALID, "keep-env",
                            "this program cannot get your environment; use --env NAME=VALUE");
    }
    args->count = kept;
    return ATL_OK;
}

static enum atl_code run_program_session(struct cli_args *args, const struct cli_transport *transport,
                                         struct atl_arena *arena, struct cli_streams *streams,
                                         struct atl_errors *errors, struct atl_error *err)
{
    const bool is_container = atl_text_is(args->command->noun, "lxc");
    const char *tty = cli_args_value(args, "tty");
    ATL_TRY(drop_keep_env(args, err));
    streams->is_terminal = is_container && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    if (tty != NULL)
        (void)atl_bool_from_text(tty, &streams->is_terminal); /* the call checks it */
    else if (streams->is_terminal)
        ATL_TRY(cli_args_add(args, "tty", "1", err));
    if (!is_container && isatty(STDIN_FILENO)) /* a VM would wait for the end of the input */
        streams->input = -1;
    for (size_t i = 0; i < args->program_count; i++)
        ATL_TRY(cli_args_add(args, "command", args->program[i], err));
    ATL_TRY(cli_node_add(args, transport, arena, err));
    return cli_session_run(args, transport, streams, errors, err);
}

int cli_program_run(struct cli_args *args, const struct cli_transport *transport,
                    const struct cli_commands *commands, struct atl_arena *arena)
{
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    struct cli_streams streams = {.input = STDIN_FILENO, .output = STDOUT_FILENO};
    if (args->command->rpc == &atl_rpc_local_v1_Lxc_Exec) {
        if (attach_directly(args, transport, arena, &errors, &err) != ATL_OK)
            return cli_report_error(&err, &errors);
        args->command = cli_commands_find(commands, "lxc", "program open");
        errors = (struct atl_errors){0};
    }
    if (run_program_session(args, transport, arena, &streams, &errors, &err) == ATL_OK)
        return streams.exit_code;
    return streams.has_lost_output ? EXIT_BY_SIGNAL + SIGPIPE : cli_report_error(&err, &errors);
}
