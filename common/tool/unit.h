/* Controls services through systemd, or through runit on a node without it. */
#ifndef ATL_TOOL_UNIT_H
#define ATL_TOOL_UNIT_H

#include "io/wait.h"
#include "tool/tool.h"

enum atl_unit_action {
    ATL_UNIT_START,
    ATL_UNIT_STOP,
    ATL_UNIT_RESTART,
    ATL_UNIT_RELOAD_OR_RESTART, /* the bus knows only the actions up to here */
    ATL_UNIT_ENABLE_AND_START,
    ATL_UNIT_DISABLE,
    ATL_UNIT_DISABLE_AND_STOP,
    ATL_UNIT_DISABLE_RUNTIME, /* removes the links in /run */
    ATL_UNIT_RESET_FAILED,
    ATL_UNIT_READ_FILES, /* this and the next two take no unit */
    ATL_UNIT_REBOOT,
    ATL_UNIT_POWER_OFF,
};

/* Has systemd booted this machine? */
bool atl_unit_has_systemd(void);

/* `units` ends with NULL, and may be NULL. systemctl waits for the result. */
struct atl_tool atl_unit_control(enum atl_unit_action action, const char *const *units,
                                 struct atl_arena *arena);
#define ATL_UNIT_CONTROL(arena, action, ...) atl_unit_control(action, ATL_ARGS(__VA_ARGS__), arena)
/* systemctl only queues the job. `unit` may be NULL. */
struct atl_tool atl_unit_queue(enum atl_unit_action action, const char *unit, struct atl_arena *arena);

/* A transient unit runs a command outside the sandbox of the caller's unit. */
struct atl_transient_unit {
    const char *name;     /* NULL: systemd chooses it */
    const char *variable; /* NAME=VALUE for the command; may be NULL */
    bool has_terminal;    /* otherwise the command gets the caller's descriptors */
};
/* Returns the words that run the command in the unit and wait for its end. */
const char *const *atl_unit_wrap(const struct atl_transient_unit *unit, const char *const *argv,
                                 struct atl_arena *arena);

enum atl_runit_action {
    ATL_RUNIT_START,
    ATL_RUNIT_STOP,
    ATL_RUNIT_RESTART,
    ATL_RUNIT_UP,             /* does not wait */
    ATL_RUNIT_FORCE_STOP,     /* kills the service after wait_s, and then fails */
    ATL_RUNIT_FORCE_SHUTDOWN, /* the same, and its runsv ends too */
};
/* sv waits for at most wait_s seconds; 0 leaves its default. */
struct atl_tool atl_runit_control(enum atl_runit_action action, const char *folder, unsigned int wait_s,
                                  struct atl_arena *arena);

/* --- systemd's bus; these need the library atl_unit_bus --- */

/* A state that systemd does not tell is NULL. */
struct atl_unit_states {
    char *active; /* such as "active" */
    char *detail; /* such as "running" */
    char *file;   /* such as "enabled" or "not-found" */
};
/* `name` has no ".service", here and below. */
struct atl_unit_states atl_unit_read_states(const char *name, struct atl_arena *arena);

/* Runs the job and waits for its result. Errors: ATL_E_STATE, ATL_E_DEADLINE, ATL_E_IO. */
enum atl_code atl_unit_run_job(enum atl_unit_action action, const char *name, const struct atl_wait *wait,
                               struct atl_error *err);

#endif
