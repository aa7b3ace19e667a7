/*
 * Runs child processes with a clean environment in a new session. The loop watches them and limits their time
 * and output. They are spawned, never forked, because libzmq, libvirt and OpenSSL do not survive a fork.
 *
 * A child has only the descriptors 0, 1, 2 and the passed ones, and default signal handling. It leads its own
 * process group, so that it can be killed together with its children.
 */
#ifndef ATL_IO_PROCESS_H
#define ATL_IO_PROCESS_H

#include <stdatomic.h>
#include <sys/types.h>

#include "io/loop.h"
#include "pure/base/error.h"

struct atl_process;

constexpr int ATL_PROCESS_CAPTURE_MAX = 16 << 20;

struct atl_process_end {
    int exit_status;    /* 0..255, or -1 when a signal ended it */
    int signal;         /* that signal, or 0 */
    bool timed_out;     /* killed because of the timeout */
    bool cancelled;     /* killed because of `cancel`, or because a consumer returned false */
    bool truncated;     /* it wrote more than `capture` */
    const char *output; /* stdout, terminated; for the callback only */
    size_t output_size;
    const char *errors; /* stderr, terminated */
    size_t errors_size;
};

typedef void atl_process_fn(const struct atl_process_end *end, void *user);

/* Gets output as it arrives. Returns false to kill the process. */
typedef bool atl_process_data_fn(const uint8_t *bytes, size_t size, void *user);

struct atl_process_options {
    /* NULL-terminated; argv[0] is a path, or a name looked up in the system's folders. */
    const char *const *argv;
    /* Adds to or replaces PATH and LC_ALL=C.UTF-8; NULL-terminated, or NULL. Ours is not inherited. */
    const char *const *env;
    const char *dir;   /* working folder; NULL: / */
    const char *input; /* written to stdin, copied; NULL: /dev/null */
    size_t input_size;
    size_t capture;  /* >0: keep up to so many bytes of stdout and of stderr; 0: both go to our stderr */
    const int *pass; /* descriptors the child gets as 3, 4, ... */
    size_t pass_count;
    int stdin_fd;  /* >0: the child's stdin; 0: see `input` */
    int stdout_fd; /* >0: the child's stdout; 0: see `capture` */
    int stderr_fd;
    atl_ns timeout;            /* then the group gets SIGTERM and two seconds later SIGKILL; 0: none */
    const atomic_bool *cancel; /* checked every 50 ms; then the group gets SIGKILL; may be NULL */
    atl_process_data_fn
        *on_output; /* gets stdout instead of `capture`, with the `user` of the end callback */
    atl_process_data_fn *on_errors; /* the same for stderr */
    bool merges_errors;             /* stderr goes where stdout goes */
};

/*
 * Starts the process. The loop calls fn once, after the child has exited and its output is read. When the
 * child exits, the rest of its group is killed.
 * Errors: ATL_E_ABSENT no such program; ATL_E_IO.
 */
enum atl_code atl_process_start(struct atl_loop *loop, const struct atl_process_options *options,
                                atl_process_fn *fn, void *user, struct atl_process **ret_process,
                                struct atl_error *err);
pid_t atl_process_pid(const struct atl_process *process);
/* Replaces the callback and the `user` of atl_process_start(). */
void atl_process_set_callback(struct atl_process *process, atl_process_fn *fn, void *user);
void atl_process_signal(struct atl_process *process, int signal); /* to the whole group */
/*
 * Kills the process group and frees the object without a callback. Do not call it after the callback. Accepts
 * NULL.
 */
void atl_process_free(struct atl_process *process);

/* Frees the object without a callback and lets the process continue. Accepts NULL. */
void atl_process_detach(struct atl_process **process);

/* Like atl_process_start(), but blocks until fn has been called. For workers, threads and tools. */
enum atl_code atl_process_wait(const struct atl_process_options *options, atl_process_fn *fn, void *user,
                               struct atl_error *err);

/*
 * For workers and tools: runs the process and waits. Appends its output to the buffers, which may be NULL.
 * Errors: as above; ATL_E_DEADLINE; ATL_E_CANCELLED; ATL_E_STATE it failed (the text includes the last line
 * of its stderr).
 */
struct atl_buf;
enum atl_code atl_process_run(const struct atl_process_options *options, struct atl_buf *output,
                              struct atl_buf *errors, struct atl_error *err);

/*
 * Returns the start time of a process in clock ticks since boot, which detects a reused pid. Returns 0 if
 * there is no such process.
 */
uint64_t atl_process_started(pid_t pid);

/* Returns the path of a program in the folder of this one. */
struct atl_arena;
const char *atl_process_sibling(const char *name, struct atl_arena *arena);
char *atl_process_sibling_dup(const char *name); /* the caller frees it */

#endif
