/* atoll-network-apply: serves each connection of sdn-agent in a new process, as root. */
/* Security of network-apply. Outside input: none. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apply/call.h"
#include "apply/frame.h"
#include "apply/host/host.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "service/service.h"

constexpr int CALLS_MAX = 64;
constexpr int BACKLOG = 512;
constexpr int CONNECTION_FD = 3;
constexpr atl_ns RECOVERY_PERIOD = 2 * ATL_SECOND;

/* The arguments of the process that serves a call, or rolls a change back. */
enum { ARG_MODE = 1, ARG_NODE, ARG_RUN_DIR, ARG_STATE_DIR, ARG_INTERFACES, ARG_COUNT };

struct slot {
    struct listener *listener;
    struct atl_process *process; /* NULL: free */
};

struct listener {
    struct atl_program *program;
    int fd;
    struct atl_watch *watch;
    struct slot slots[CALLS_MAX];
    struct slot recovery;
    struct atl_timer *timer;
};

static const char *interfaces = "/etc/network/interfaces";

static void on_call_ended(const struct atl_process_end *end, void *user)
{
    struct slot *slot = user;
    slot->process = NULL;
    atl_watch_set(slot->listener->watch, ATL_READ);
    if (end->signal != 0)
        atl_log(ATL_WARNING, "call-killed", "a call was killed by signal %d", end->signal);
}

static void start_process(struct slot *slot, const char *mode, int connection)
{
    const struct atl_program *program = slot->listener->program;
    const char *const argv[ARG_COUNT + 1] = {"/proc/self/exe",   mode,      program->node, program->run_dir,
                                             program->state_dir, interfaces};
    const struct atl_process_options options = {
        .argv = argv, .pass = &connection, .pass_count = connection >= 0};
    struct atl_error err = {0};
    if (atl_process_start(program->loop, &options, on_call_ended, slot, &slot->process, &err) != ATL_OK)
        atl_log(ATL_ERROR, "call-failed", "%s", err.text);
}

static struct sdn_call make_call(const char *node, const char *run_dir, const char *state_dir,
                                 struct atl_arena *arena)
{
    return (struct sdn_call){.node = node,
                             .run_dir = run_dir,
                             .run_folder = atl_arena_format(arena, "%s/network-apply", run_dir),
                             .state_folder = atl_arena_format(arena, "%s/network-apply", state_dir),
                             .interfaces = interfaces,
                             .arena = arena,
                             .connection = -1};
}

static void on_recovery_due(void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct listener *listener = user;
    const struct atl_program *program = listener->program;
    const struct sdn_call call = make_call(program->node, program->run_dir, program->state_dir, &arena);
    if (listener->recovery.process == NULL && sdn_change_is_abandoned(&call))
        start_process(&listener->recovery, "--recover", -1);
}

/* Other services can override the mode of the socket. */
static bool is_sdn_agent(int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    const struct passwd *agent = getpwnam("atoll-sdn");
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
           (peer.uid == 0 || (agent != NULL && peer.uid == agent->pw_uid));
}

/* While all slots are in use, connections wait in the backlog. */
static void on_connection(void *user, unsigned int)
{
    struct listener *listener = user;
    struct slot *slot = listener->slots;
    while (slot < listener->slots + CALLS_MAX && slot->process != NULL)
        slot++;
    if (slot == listener->slots + CALLS_MAX) {
        atl_watch_set(listener->watch, 0);
        return;
    }
    ATL_CLOSE_AT_EXIT int fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC);
    if (fd >= 0 && is_sdn_agent(fd))
        start_process(slot, "--serve", fd);
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct listener *listener = atl_new0(struct listener);
    struct sockaddr_un address;
    *ret_self = listener;
    listener->program = program;
    for (size_t i = 0; i < CALLS_MAX; i++)
        listener->slots[i].listener = listener;
    listener->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    ATL_TRY(sdn_apply_address(program->run_dir, &address, err));
    (void)unlink(address.sun_path); /* left by an earlier run */
    const struct passwd *agent = getpwnam("atoll-sdn");
    if (listener->fd < 0 || bind(listener->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chown(address.sun_path, 0, agent != NULL ? agent->pw_gid : 0) != 0 ||
        chmod(address.sun_path, 0660) != 0 || listen(listener->fd, BACKLOG) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot listen on '%s': %s", address.sun_path, strerror(errno));
    listener->watch = atl_loop_fd(program->loop, listener->fd, ATL_READ, on_connection, listener);
    listener->recovery.listener = listener;
    listener->timer = atl_loop_timer(program->loop, 0, RECOVERY_PERIOD, on_recovery_due, listener);
    return ATL_OK;
}

/* Running calls finish. */
static void stop(void *self)
{
    struct listener *listener = self;
    if (listener == NULL)
        return;
    for (size_t i = 0; i < CALLS_MAX; i++)
        atl_process_detach(&listener->slots[i].process);
    atl_process_detach(&listener->recovery.process);
    atl_timer_free(listener->timer);
    atl_watch_free(listener->watch);
    atl_close_ptr(&listener->fd);
    free(listener);
}

static void serve_connection(struct sdn_call *call)
{
    call->connection = CONNECTION_FD;
    (void)fcntl(CONNECTION_FD, F_SETFD, FD_CLOEXEC);
    sdn_call_serve(call);
}

/* Returns false if the arguments are those of the listener. */
static bool run_mode(int argc, char **argv)
{
    static const struct {
        const char *option;
        void (*fn)(struct sdn_call *call);
    } modes[] = {
        {"--serve", serve_connection}, {"--recover", sdn_change_recover}, {"--restore", sdn_change_restore}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; argc == ARG_COUNT && i < ATL_COUNT(modes); i++) {
        if (strcmp(argv[ARG_MODE], modes[i].option) != 0)
            continue;
        interfaces = argv[ARG_INTERFACES];
        struct sdn_call call = make_call(argv[ARG_NODE], argv[ARG_RUN_DIR], argv[ARG_STATE_DIR], &arena);
        (void)signal(SIGPIPE, SIG_IGN);
        atl_log_open(&(const struct atl_log_options){.identifier = "atoll-network-apply"});
        modes[i].fn(&call);
        atl_log_close();
        return true;
    }
    return false;
}

int main(int argc, char **argv)
{
    static const struct atl_program_option options[] = {
        {"interfaces", "FILE", "the host's interfaces file (default /etc/network/interfaces)", &interfaces,
         NULL},
    };
    if (run_mode(argc, argv))
        return 0;
    return atl_program_main(&(const struct atl_program_spec){.name = "network-apply",
                                                             .summary = "network changes that need root",
                                                             .options = options,
                                                             .option_count = ATL_COUNT(options),
                                                             .start = start,
                                                             .stop = stop},
                            argc, argv);
}
