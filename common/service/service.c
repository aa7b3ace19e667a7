/* The common main program of all services. */
#include "service/service.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "bus/directory.h"
#include "io/lock.h"
#include "io/log.h"
#include "pure/base/number.h"

constexpr int OPTIONS_MAX = 32;
constexpr int EXIT_USAGE = 2;

/* State of the running program. It outlives the service's modules. */
struct instance {
    const struct atl_program_spec *spec;
    struct atl_program program;
    char host[65];
    enum atl_level level;
    char *ready_path;
    int ready_fd;
    struct atl_timer *watchdog; /* NULL: systemd's watchdog is off */
    void *self;
};

const char *atl_version(void)
{
    return ATL_VERSION;
}

void atl_notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path == NULL || path[0] == '\0' || !atl_copy(address.sun_path, sizeof address.sun_path, path))
        return;
    size_t length = offsetof(struct sockaddr_un, sun_path) + strlen(path);
    if (path[0] == '@')
        address.sun_path[0] = '\0'; /* an abstract socket */
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                 (socklen_t)length);
    (void)close(fd);
}

/* --- options --- */

static void print_help(const struct atl_program_spec *spec)
{
    (void)printf("atoll-%s: %s\n\nusage: atoll-%s [OPTION]...\n\n", spec->name, spec->summary, spec->name);
    (void)printf("  %-26s %s\n", "--run-dir DIR", "folder for the node's sockets (default /run/atoll)");
    (void)printf("  %-26s %s\n", "--state-dir DIR", "folder for persistent state (default /var/lib/atoll)");
    (void)printf("  %-26s %s\n", "--node NAME", "name of this node (default: the host name)");
    (void)printf("  %-26s %s\n", "--log-level LEVEL", "error, warning, notice, info or debug (default info)");
    for (size_t i = 0; i < spec->option_count; i++) {
        const struct atl_program_option *option = &spec->options[i];
        char left[64];
        (void)snprintf(left, sizeof left, "--%s%s%s", option->name, option->value != NULL ? " " : "",
                       option->value ?: "");
        (void)printf("  %-26s %s\n", left, option->help);
    }
    (void)printf("  %-26s %s\n", "--help", "show this help");
    (void)printf("  %-26s %s\n", "--version", "show the version");
}

enum fixed { RUN_DIR, STATE_DIR, NODE, LOG_LEVEL, HELP, VERSION, FIXED_OPTIONS };

static int apply_common_option(struct instance *instance, int which, const char *value)
{
    struct atl_program *program = &instance->program;
    if (which == RUN_DIR)
        program->run_dir = value;
    else if (which == STATE_DIR)
        program->state_dir = value;
    else if (which == NODE)
        program->node = value;
    else if (which == LOG_LEVEL && !atl_level_from_text(value, &instance->level)) {
        (void)fprintf(stderr,
                      "atoll-%s: --log-level: '%s' is not one of error, warning, notice, info, debug\n",
                      instance->spec->name, value);
        return EXIT_USAGE;
    } else if (which == HELP) {
        print_help(instance->spec);
        return 0;
    } else if (which == VERSION) {
        (void)printf("atoll-%s %s\n", instance->spec->name, atl_version());
        return 0;
    }
    return -1;
}

/* Returns an exit code, or -1 to continue. */
static int parse_options(struct instance *instance, int argc, char **argv)
{
    const struct atl_program_spec *spec = instance->spec;
    struct option options[OPTIONS_MAX + FIXED_OPTIONS + 1] = {
        [RUN_DIR] = {"run-dir", required_argument, NULL, RUN_DIR},
        [STATE_DIR] = {"state-dir", required_argument, NULL, STATE_DIR},
        [NODE] = {"node", required_argument, NULL, NODE},
        [LOG_LEVEL] = {"log-level", required_argument, NULL, LOG_LEVEL},
        [HELP] = {"help", no_argument, NULL, HELP},
        [VERSION] = {"version", no_argument, NULL, VERSION},
    };
    atl_assert(spec->option_count <= OPTIONS_MAX);
    for (size_t i = 0; i < spec->option_count; i++)
        options[FIXED_OPTIONS + i] = (struct option){.name = spec->options[i].name,
                                                     .has_arg = spec->options[i].value != NULL,
                                                     .val = (int)(FIXED_OPTIONS + i)};
    optind = 1;
    for (;;) {
        int found = getopt_long(argc, argv, "", options, NULL);
        if (found == -1)
            break;
        if (found == '?')
            return EXIT_USAGE; /* getopt has printed the error */
        if (found < FIXED_OPTIONS) {
            int rc = apply_common_option(instance, found, optarg);
            if (rc >= 0)
                return rc;
        } else if (spec->options[found - FIXED_OPTIONS].value != NULL) {
            *spec->options[found - FIXED_OPTIONS].ret_text = optarg;
        } else {
            *spec->options[found - FIXED_OPTIONS].ret_on = true;
        }
    }
    if (optind == argc)
        return -1;
    (void)fprintf(stderr, "atoll-%s: unexpected argument '%s'; see --help\n", spec->name, argv[optind]);
    return EXIT_USAGE;
}

/* --- the ready file --- */

static enum atl_code lock_ready(struct instance *instance, struct atl_error *err)
{
    const struct atl_program *program = &instance->program;
    instance->ready_path = atl_format("%s/%s.ready", program->run_dir, program->name);
    instance->ready_fd = open(instance->ready_path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    if (instance->ready_fd < 0)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot create '%s': %s", instance->ready_path,
                        strerror(errno));
    if (!atl_lock_try(instance->ready_fd, ATL_LOCK_EXCLUSIVE))
        return atl_fail(err, ATL_E_STATE, NULL, "atoll-%s is already running with --run-dir %s",
                        program->name, program->run_dir);
    if (ftruncate(instance->ready_fd, 0) != 0)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot empty '%s': %s", instance->ready_path,
                        strerror(errno));
    return ATL_OK;
}

static void announce_ready(struct instance *instance)
{
    char text[16];
    int length = snprintf(text, sizeof text, "%d\n", (int)getpid());
    if (pwrite(instance->ready_fd, text, (size_t)length, 0) != length)
        atl_log(ATL_WARNING, "ready-not-written", "cannot write %s: %s", instance->ready_path,
                strerror(errno));
    atl_notify("READY=1");
    atl_log(ATL_INFO, "service-ready", "%s %s is ready", instance->program.name, atl_version());
}

/* Runs twice per WatchdogSec, so that systemd detects a blocked loop. */
static void notify_systemd_watchdog(void *)
{
    atl_notify("WATCHDOG=1");
}

static void start_watchdog(struct instance *instance)
{
    const char *text = getenv("WATCHDOG_USEC");
    uint64_t timeout_us = 0;
    if (text != NULL && atl_uint_from_text(text, &timeout_us) && timeout_us > 0 &&
        timeout_us < INT64_MAX / ATL_US)
        instance->watchdog = atl_loop_heartbeat(instance->program.loop, (atl_ns)timeout_us * ATL_US / 2,
                                                notify_systemd_watchdog, NULL);
}

/* Emptied, not removed: the folder may belong to root, and a file removed here could be the next instance's.
 */
static void clear_ready_file(struct instance *instance)
{
    if (instance->ready_fd >= 0) {
        if (ftruncate(instance->ready_fd, 0) != 0)
            atl_log(ATL_WARNING, "ready-not-emptied", "cannot empty %s: %s", instance->ready_path,
                    strerror(errno));
        (void)close(instance->ready_fd);
    }
    free(instance->ready_path);
}

/* --- the run --- */

static enum atl_code run_service(struct instance *instance, struct atl_error *err)
{
    struct atl_program *program = &instance->program;
    enum atl_code code = lock_ready(instance, err);
    if (code != ATL_OK) {
        if (instance->ready_fd >= 0)
            (void)close(instance->ready_fd); /* the file belongs to the other instance: do not empty it */
        instance->ready_fd = -1;
        return code;
    }
    const struct atl_bus_options options = {.loop = program->loop,
                                            .service = program->name,
                                            .node = program->node,
                                            .run_dir = program->run_dir,
                                            .version = atl_version()};
    ATL_TRY(atl_bus_open(&options, &program->bus, err));
    program->directory = atl_directory_new();
    atl_bus_set_starting(program->bus, true);
    code = instance->spec->start(program, &instance->self, err);
    atl_bus_set_starting(program->bus, false);
    if (code == ATL_OK) {
        announce_ready(instance);
        start_watchdog(instance);
        atl_loop_run(program->loop);
        atl_timer_free(instance->watchdog);
        atl_notify("STOPPING=1");
        atl_log(ATL_INFO, "service-stopped", "%s is stopping", program->name);
    }
    if (instance->spec->stop != NULL)
        instance->spec->stop(instance->self);
    atl_bus_close(&program->bus);
    atl_directory_free(&program->directory);
    return code;
}

int atl_program_main(const struct atl_program_spec *spec, int argc, char **argv)
{
    atl_assert(spec->name != NULL && spec->start != NULL);
    if (atl_task_is_worker(argc, argv))
        return atl_standby_wait(argv, spec->standby_steps)
                   ? atl_task_main(argc, argv, spec->tasks, spec->task_count)
                   : 0;
    struct instance instance = {
        .spec = spec,
        .ready_fd = -1,
        .program = {.name = spec->name, .run_dir = "/run/atoll", .state_dir = "/var/lib/atoll"}};
    int rc = parse_options(&instance, argc, argv);
    if (rc >= 0)
        return rc;
    if (instance.program.node == NULL) {
        if (gethostname(instance.host, sizeof instance.host - 1) != 0)
            (void)atl_copy(instance.host, sizeof instance.host, "localhost");
        instance.host[strcspn(instance.host, ".")] = '\0';
        instance.program.node = instance.host;
    }
    ATL_FREE_AT_EXIT char *identifier = atl_format("atoll-%s", spec->name);
    atl_log_open(&(const struct atl_log_options){
        .identifier = identifier, .node = instance.program.node, .level = instance.level});
    instance.program.loop = atl_loop_new();
    atl_loop_handle_signals(instance.program.loop);
    struct atl_error err = {0};
    enum atl_code code = run_service(&instance, &err);
    if (code != ATL_OK)
        atl_log(ATL_ERROR, "service-failed", "%s cannot start: %s", spec->name, err.text);
    clear_ready_file(&instance);
    atl_loop_free(instance.program.loop);
    atl_log_close();
    return code == ATL_OK ? 0 : 1;
}
