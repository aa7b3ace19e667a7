/* `atoll vm console`, `atoll ct console`, `atoll ct enter` and `atoll node shell`: a terminal on a session.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "atoll/console/v1/console.atl.h"
#include "cli.h"
#include "io/fs.h"
#include "pure/base/text.h"

constexpr int PIECE = 4096;
constexpr int DETACH_KEY = 0x1d; /* Ctrl+] */
constexpr int PROMPT_MS = 5000;
constexpr int QUIET_MS = 2000;
constexpr int KEEP_ALIVE_MS = 30000;

struct terminal {
    struct cli_channel channel;
    struct atl_buf unsent;
    bool is_tty;
    bool is_shell; /* it ends by itself, so there is no key to detach */
    bool expects_prompt;
    bool has_input_ended;
    bool has_ended;
    size_t received;
};

bool cli_console_handles(const struct cli_args *args)
{
    const char *verb = args->command->verb;
    bool is_api = args->noun != NULL && strcmp(args->noun, "api") == 0;
    return args->command->rpc->output == &atl_msg_console_v1_TermReply && !is_api &&
           !atl_text_ends(verb, " open");
}

static void queue_size(struct terminal *terminal)
{
    struct winsize size;
    if (ioctl(STDIN_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
        atl_buf_printf(&terminal->unsent, "1:%u:%u:", size.ws_col, size.ws_row);
}

static void read_keys(struct terminal *terminal)
{
    char bytes[PIECE];
    ssize_t count = read(STDIN_FILENO, bytes, sizeof bytes);
    if (count <= 0) {
        terminal->has_input_ended = count == 0 || (errno != EINTR && errno != EAGAIN);
    } else if (terminal->is_tty && !terminal->is_shell && memchr(bytes, DETACH_KEY, (size_t)count) != NULL) {
        terminal->has_ended = true;
    } else {
        atl_buf_printf(&terminal->unsent, "0:%zd:", count);
        atl_buf_add(&terminal->unsent, bytes, (size_t)count);
    }
}

static void read_signal(struct terminal *terminal, int fd)
{
    struct signalfd_siginfo info;
    if (read(fd, &info, sizeof info) == (ssize_t)sizeof info && info.ssi_signo == SIGWINCH)
        queue_size(terminal);
    else
        terminal->has_ended = true;
}

/* The session's first two bytes are its "OK". Returns true if there was output. */
static bool print_output(struct terminal *terminal, const struct atl_buf *output)
{
    size_t skip = terminal->received < 2 ? 2 - terminal->received : 0;
    terminal->received += output->length;
    if (output->length > skip && !atl_write_all(STDOUT_FILENO, output->data + skip, output->length - skip))
        terminal->has_ended = true;
    return output->length > 0;
}

/* After the end of the input, a quiet shell gets Ctrl+D, and a quiet console is left. */
static void handle_quiet(struct terminal *terminal)
{
    terminal->expects_prompt = terminal->is_shell; /* a login shows its prompt only after Enter */
    if (!terminal->has_input_ended)
        atl_buf_char(&terminal->unsent, '2');
    else if (terminal->is_shell)
        atl_buf_text(&terminal->unsent, "0:1:\4");
    else
        terminal->has_ended = true;
}

/* After output it does not wait, because the channel may have buffered more. */
static void wait_for_input(struct terminal *terminal, int signals, bool had_output)
{
    const struct cli_channel *channel = &terminal->channel;
    /* A shell may discard input while it starts, so a script waits for the prompt. */
    bool reads = !terminal->has_input_ended && !channel->blocked &&
                 (terminal->is_tty || !terminal->expects_prompt || terminal->received > 2);
    struct pollfd fds[] = {{.fd = channel->fd, .events = channel->blocked ? POLLIN | POLLOUT : POLLIN},
                           {.fd = reads ? STDIN_FILENO : -1, .events = POLLIN},
                           {.fd = signals, .events = POLLIN}};
    int wait_ms = terminal->has_input_ended ? QUIET_MS : KEEP_ALIVE_MS;
    if (terminal->expects_prompt && !terminal->is_shell && terminal->received <= 2)
        wait_ms = PROMPT_MS;
    if (poll(fds, ATL_COUNT(fds), had_output ? 0 : wait_ms) == 0 && !had_output)
        handle_quiet(terminal);
    if (fds[1].revents != 0)
        read_keys(terminal);
    if (fds[2].revents != 0)
        read_signal(terminal, signals);
}

static enum atl_code run_terminal(struct terminal *terminal, int signals, struct atl_error *err)
{
    struct cli_channel *channel = &terminal->channel;
    while (!terminal->has_ended) {
        ATL_BUF_AT_EXIT struct atl_buf output = {0};
        enum atl_code code =
            channel->exchange(channel->self, &terminal->unsent, &output, &channel->blocked, err);
        bool had_output = print_output(terminal, &output);
        if (code != ATL_OK)
            return code == ATL_E_CANCELLED ? ATL_OK : code;
        wait_for_input(terminal, signals, had_output);
    }
    return ATL_OK;
}

int cli_terminal_signals_open(void)
{
    static const int numbers[] = {SIGWINCH, SIGTERM, SIGHUP, SIGINT};
    sigset_t set;
    (void)sigemptyset(&set); /* these calls fail only for an invalid signal */
    for (size_t i = 0; i < ATL_COUNT(numbers); i++)
        (void)sigaddset(&set, numbers[i]);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

static enum atl_code run_raw(struct terminal *terminal, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int signals = cli_terminal_signals_open();
    struct termios before = {0};
    terminal->is_tty = tcgetattr(STDIN_FILENO, &before) == 0;
    if (!terminal->is_tty)
        return run_terminal(terminal, signals, err);
    if (!terminal->is_shell)
        (void)fputs("Connected. Press Enter for a prompt, and Ctrl+] to leave.\n", stderr);
    struct termios raw = before;
    cfmakeraw(&raw);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw); /* otherwise input is sent line by line */
    queue_size(terminal);
    enum atl_code code = run_terminal(terminal, signals, err);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &before);
    (void)fputc('\n', stderr);
    return code;
}

enum atl_code cli_console_attach(const struct cli_args *args, const struct cli_transport *transport,
                                 const char *json, struct cli_channel *ret_channel, struct atl_buf *unsent,
                                 struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct cli_session session = {.rpc = args->command->rpc,
                                        .params = args->params,
                                        .count = args->count,
                                        .port = cli_json_text(json, "port", &arena),
                                        .ticket = cli_json_text(json, "ticket", &arena)};
    const char *user = cli_json_text(json, "user", &arena);
    if (session.port == NULL || session.ticket == NULL || user == NULL)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the answer has no console ticket");
    ATL_TRY(transport->attach(transport->self, &session, ret_channel, err));
    atl_buf_printf(unsent, "%s:%s\n", user, session.ticket);
    return ATL_OK;
}

/* method: opens the session. */
static enum atl_code run_session(struct cli_args *args, const struct cli_transport *transport,
                                 const struct atl_rpc *method, struct atl_arena *arena,
                                 struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct terminal terminal = {.is_shell = method == &atl_rpc_console_v1_Consoles_Enter ||
                                            strcmp(args->command->verb, "shell") == 0};
    terminal.expects_prompt = terminal.is_shell || strcmp(args->command->verb, "enter") == 0;
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for SIGPIPE */
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(transport->call(transport->self, method, args->params, args->count, &json, errors, err));
    ATL_TRY(cli_console_attach(args, transport, json.data, &terminal.channel, &terminal.unsent, err));
    enum atl_code code = run_raw(&terminal, err);
    atl_buf_done(&terminal.unsent);
    terminal.channel.close(terminal.channel.self);
    const char *upid = cli_json_text(json.data, "upid", arena);
    /* If the other side has ended the session, only its task knows whether it failed. */
    return code == ATL_OK && !terminal.has_ended && upid != NULL ? cli_task_wait(transport, upid, err) : code;
}

enum atl_code cli_console_run(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    struct cli_transport local = {0};
    const bool enters = strcmp(args->command->verb, "enter") == 0;
    if (!enters || cli_root_open(args, transport, &local, NULL) != ATL_OK) {
        if (enters)
            cli_warn("from another machine, the container's setting cmode decides whether you get a shell or "
                     "a login");
        return run_session(args, transport, args->command->rpc, arena, errors, err);
    }
    atl_assert(local.call != NULL);
    /* A terminal would echo a script, mix the two outputs and lose the exit code. */
    enum atl_code code = isatty(STDIN_FILENO) ? ATL_OK : cli_container_run_shell(args, &local, arena, err);
    if (code == ATL_OK)
        code = run_session(args, &local, &atl_rpc_console_v1_Consoles_Enter, arena, errors, err);
    local.close(local.self);
    return code;
}
