/*
 * The base of every service's main.c: options, log, loop, signals, bus, readiness and task workers.
 *
 *     int main(int argc, char **argv)
 *     {
 *         return atl_program_main(&(const struct atl_program_spec){
 *             .name = "sdn-agent", .summary = "node networks", .start = start, .stop = stop}, argc, argv);
 *     }
 *
 * The launcher drops privileges before it starts the program. When `start` returns, the program notifies
 * systemd (NOTIFY_SOCKET) and writes its pid to RUN/SERVICE.ready. It locks that file while it runs, which
 * prevents a second instance.
 */
#ifndef ATL_SERVICE_SERVICE_H
#define ATL_SERVICE_SERVICE_H

#include "bus/bus.h"
#include "io/loop.h"
#include "task/standby.h"
#include "task/task.h"

/* One more option of the program: --name VALUE, or --name alone when value is NULL. */
struct atl_program_option {
    const char *name;
    const char *value; /* placeholder in --help ("ADDRESS:PORT"); NULL: a switch */
    const char *help;
    const char **ret_text; /* receives the value; initialise it with the default */
    bool *ret_on;          /* set to true for a switch */
};

struct atl_program {
    const char *name;      /* "compute-agent" */
    const char *node;      /* --node; default: the host's name up to its first dot */
    const char *run_dir;   /* --run-dir; default /run/atoll */
    const char *state_dir; /* --state-dir; default /var/lib/atoll */
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_directory *directory; /* the cluster's nodes; filled by service/cluster.h */
};

struct atl_program_spec {
    const char *name;
    const char *summary; /* first line of --help */
    const struct atl_program_option *options;
    size_t option_count;
    const struct atl_task_type *tasks; /* task types for `--task`, or NULL */
    size_t task_count;
    atl_standby_step_fn *const *standby_steps; /* see atl_standby_wait() */
    /* Creates the service's modules. Slow initialisation continues in the loop. */
    enum atl_code (*start)(struct atl_program *program, void **ret_self, struct atl_error *err);
    void (*stop)(void *self); /* frees them; the bus is still open; also called with NULL */
};

/* Runs the whole program; returns its exit code: 0 after SIGTERM or SIGINT, 1 when it could not start, 2 for
 * wrong options. */
int atl_program_main(const struct atl_program_spec *spec, int argc, char **argv);

/* The version of Atoll, as MAJOR.MINOR.PATCH. */
const char *atl_version(void);

/* Sends a state to systemd ("READY=1", "STOPPING=1", "STATUS=..."). Does nothing without NOTIFY_SOCKET. */
void atl_notify(const char *state);

#endif
