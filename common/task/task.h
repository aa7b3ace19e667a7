/*
 * A task is work that outlives a request. It runs in its own process, with a spool folder and a lock that
 * shows that it is alive. There are three roles:
 *   agent   starts tasks, waits for them, and adopts running tasks after its own restart
 *   worker  the agent's program, run with `--task FOLDER`; it creates a loop and a bus only on demand
 *   reader  lists, shows, follows and stops the tasks of all agents on the node, using their spools
 *
 * The spool folder STATE/tasks/SERVICE/UPID/ contains:
 *   spec    the packed input message (0600, because it may hold secrets)
 *   about   text: spool version, request id, and the tag of its action
 *   log     append-only lines; the last is "TASK OK", "TASK WARNINGS: n" or "TASK ERROR: ..."
 *   status  text, replaced atomically: state, pid, pstart, progress, end, outcome
 *   errors  one line "PARAMETER TEXT" for each parameter that the task has refused
 *   lock    locked while the worker is alive
 *
 * The spool keeps the newest 1,000 tasks for at most a week; older ones move to the history (history.h). The
 * pid in a UPID is derived from the request id, because a queued task has no worker yet when its UPID is
 * returned. The status holds the worker's real pid.
 */
#ifndef ATL_TASK_TASK_H
#define ATL_TASK_TASK_H

#include "bus/bus.h"
#include "io/loop.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"
#include "pure/base/upid.h"

constexpr int ATL_TASK_LOG_MAX =
    16 << 20; /* bytes per log; further lines are dropped, with a warning in the journal */
constexpr int ATL_TASK_LINE_MAX = 4096; /* bytes of a line */
constexpr int ATL_TASK_EXIT_MAX = 512;

enum atl_task_state { ATL_TASK_QUEUED, ATL_TASK_RUNNING, ATL_TASK_STOPPED };

struct atl_task_info {
    char upid[ATL_UPID_MAX];
    struct atl_upid parts;
    enum atl_task_state state;
    int64_t pid;     /* the worker's pid; 0: none yet */
    int64_t pstart;  /* its start in clock ticks since boot */
    int64_t ended;   /* seconds since 1970; 0: not finished */
    double progress; /* 0..1; negative: not reported */
    char progress_text[128];
    enum atl_outcome outcome;
    enum atl_reason reason;       /* of a failure */
    char exit[ATL_TASK_EXIT_MAX]; /* for users: "OK", "WARNINGS: 2" or the error message; "" before the end */
    char coding[ATL_CODING_MAX];  /* of the error message */
};

/* --- the agent
 * ---------------------------------------------------------------------------------------------- */

struct atl_tasks;
struct atl_worker;

/* Called from the loop when a task has started and when it has ended. info is borrowed. */
typedef void atl_task_change_fn(const struct atl_task_info *info, void *user);

/* Task types with slots and a queue of their own. They never wait for the tasks of another lane. */
struct atl_task_lane {
    const char *const *types; /* static, NULL-terminated */
    unsigned int running_max;
};

struct atl_tasks_options {
    struct atl_loop *loop;
    const char *service;
    const char *node;
    const char *run_dir;
    const char *state_dir;
    unsigned int running_max;      /* at one time, of the types that no lane names; 0: 8 */
    unsigned int queue_max;        /* waiting in each lane; 0: 256 */
    atl_task_change_fn *on_change; /* or NULL */
    void *user;
    /*
     * Returns the path of a separate worker program for this task type, for tasks that must start quickly.
     * Its main() must call atl_task_main(). If the callback or its result is NULL, this program is used.
     */
    const char *(*program)(const char *type, void *user);
    /* The agent's workers of the contract (pure/codec/workers.h), with their programs and lanes.
     * NULL-terminated, or NULL. */
    const struct atl_worker *const *workers;
    const char *launcher; /* borrowed; the path of atoll-worker-launch, if one of them has its own user */
    /* Types of tasks that must start on a full disk (spare.h); static, NULL-terminated, or NULL. Their
     * folders may be lost at a reboot, so no recovery may depend on their spec or notes. */
    const char *const *urgent_types;
    /* True for types that last as long as a user likes. They start at once and do not count for running_max,
     * so the caller must limit them. May be NULL. */
    bool (*is_session)(const char *type);
    const struct atl_task_lane *lanes; /* copied; may be NULL */
    size_t lane_count;                 /* at most 11, with those of the workers */
    /* A user other than root@pam gets a slot only while it holds fewer than are free, so that it leaves room
     * for others. queue_max then counts for each user. */
    bool shares_lanes;
    /* Types of tasks that start further tasks for their user, which then carry that user's name; static,
     * NULL-terminated, or NULL. */
    const char *const *delegating_types;
    /* Types of specifications whose secrets are erased when the task ends; static, NULL-terminated, or NULL.
     */
    const struct atl_message *const *secret_specs;
    /* Starts workers of this program ahead of their tasks. Its main() must call atl_standby_wait(). */
    bool has_standby;
};

struct atl_task_start {
    const char *type; /* "qmstart" */
    const char *id;   /* "100", or "" */
    const char *user; /* "root@pam" */
    const ProtobufCMessage *spec;
    const uint8_t *request_id; /* ATL_REQUEST_ID_SIZE bytes; the same id returns the same UPID */
    const char *action;        /* the tag that its calls carry (pure/base/action.h), or NULL */
};

/*
 * Opens or creates the spool. Adopts running tasks, marks dead ones as interrupted, and requeues waiting
 * ones. Errors: ATL_E_IO.
 */
enum atl_code atl_tasks_open(const struct atl_tasks_options *options, struct atl_tasks **ret_tasks,
                             struct atl_error *err);
void atl_tasks_close(struct atl_tasks **tasks); /* workers keep running */
/* True if the type is one of `delegating_types`. */
bool atl_tasks_is_delegating(const struct atl_tasks *tasks, const char *type);

/* Starts a task or queues it. ret_upid is terminated.
 * Errors: ATL_E_UNAVAILABLE the queue is full; ATL_E_INVALID a part does not fit a UPID; ATL_E_IO. */
enum atl_code atl_task_start(struct atl_tasks *tasks, const struct atl_task_start *start,
                             char ret_upid[ATL_UPID_MAX], struct atl_error *err);

/* Has the request with this id started a task already? */
bool atl_task_known(const struct atl_tasks *tasks, const uint8_t *request_id);

/* Is one of our tasks queued or running? */
bool atl_task_alive(const struct atl_tasks *tasks, const char *upid);

/* --- the worker
 * --------------------------------------------------------------------------------------------- */

struct atl_task;

/*
 * Runs the task. ATL_OK gives the status "OK", also after atl_task_warn(); undone.h has the
 * exception. Otherwise err->text becomes the status. The function may block, spawn (io/process.h) and
 * use any library. SIGTERM only sets a flag, but the process is terminated ten seconds later.
 */
typedef enum atl_code atl_task_fn(struct atl_task *task, struct atl_error *err);

struct atl_task_type {
    const char *type; /* "*": all other types */
    atl_task_fn *fn;
};

/* True if this process is a worker. main() must then return atl_task_main() before doing anything else. */
bool atl_task_is_worker(int argc, char **argv);
int atl_task_main(int argc, char **argv, const struct atl_task_type *types, size_t count);

/*
 * Unpacks the task's specification, which then lives as long as the task. `message` is the prefix of the
 * type's functions, so the compiler checks the pointer. Errors: ATL_E_INTERNAL.
 *
 *     ATL_TRY(ATL_TASK_SPEC(task, atoll__qemu__v1__work, &worker->spec, err));
 */
#define ATL_TASK_SPEC(task, message, ret_spec, err)                                                          \
    ((*(ret_spec) = message##__unpack(atl_task_allocator(task), atl_task_packed_spec(task).len,              \
                                      atl_task_packed_spec(task).data)) != NULL                              \
         ? ATL_OK                                                                                            \
         : ((void)atl_fail(err, ATL_E_INTERNAL, NULL, "cannot read the task specification"),                 \
            ATL_E_INTERNAL))
/* Replaces the specification with one that is nested in it. The bytes are borrowed. Returns the task. */
struct atl_task *atl_task_with_spec(struct atl_task *task, ProtobufCBinaryData spec);
ProtobufCBinaryData atl_task_packed_spec(const struct atl_task *task);
ProtobufCAllocator *atl_task_allocator(struct atl_task *task);

const char *atl_task_upid(const struct atl_task *task);
const struct atl_upid *atl_task_parts(const struct atl_task *task);
const char *atl_task_node(const struct atl_task *task);
const char *atl_task_run_dir(const struct atl_task *task);
const char *atl_task_state_dir(const struct atl_task *task);
ATL_PRINTF(2, 3) void atl_task_log(struct atl_task *task, const char *format, ...);
ATL_PRINTF(2, 3)
void atl_task_warn(struct atl_task *task, const char *format, ...); /* "WARN: ..." in the log */
/* Records that a parameter is at fault, for a request that waits for the task. */
void atl_task_refuse_parameter(struct atl_task *task, const char *name, const char *text);
/* done: 0..1. Written at most five times a second, however often it is called. */
ATL_PRINTF(3, 4) void atl_task_progress(struct atl_task *task, double done, const char *format, ...);
bool atl_task_stopped(const struct atl_task *task); /* after SIGTERM: clean up and return ATL_E_CANCELLED */
/*
 * The worker's loop, and a client-only bus that calls with the agent's identity. Both are created on first
 * use and freed with the task.
 */
struct atl_loop *atl_task_loop(struct atl_task *task);
enum atl_code atl_task_bus(struct atl_task *task, struct atl_bus **ret_bus, struct atl_error *err);
/* Like atl_bus_call_wait(), with the task's UPID. Fails with ATL_E_CANCELLED if the task is stopped. */
enum atl_code atl_task_call(struct atl_task *task, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                            atl_ns deadline, struct atl_arena *arena, const ProtobufCMessage **ret_output,
                            struct atl_error *err);

/* A call with more options. The task reaches other nodes with its agent's key. */
struct atl_task_call {
    const struct atl_rpc *rpc;
    const ProtobufCMessage *input;
    atl_ns deadline;
    const char *node; /* NULL: this node */
    bool to_the_end;  /* continue even if the task is stopped; for clean-up calls */
    atl_ns patience;  /* how long to wait for a service that is down; 0: as the bus does */
};
enum atl_code atl_task_call_at(struct atl_task *task, const struct atl_task_call *call,
                               struct atl_arena *arena, const ProtobufCMessage **ret_output,
                               struct atl_error *err);

/*
 * Atomically stores a small text in the task's folder, for the clean-up after a killed worker.
 * Errors: ATL_E_IO.
 */
enum atl_code atl_task_write_note(struct atl_task *task, const char *name, const char *text,
                                  struct atl_error *err);
/* Returns a note of another task of this agent, in the arena, or "" if there is none. */
const char *atl_task_read_note(const struct atl_task *task, const char *upid, const char *name,
                               struct atl_arena *arena);

/* --- the reader
 * --------------------------------------------------------------------------------------------- */

struct atl_task_reader; /* caches finished tasks, so that listing is cheap */

struct atl_task_reader *atl_task_reader_new(const char *state_dir);
void atl_task_reader_free(struct atl_task_reader *reader);

/*
 * Lists tasks, newest first. ret_total counts all matches, ignoring start and limit. Blocks while it reads
 * the spool folders and one small file per unfinished task.
 */
void atl_task_list(struct atl_task_reader *reader, const struct atl_upid_filter *filter,
                   struct atl_arena *arena, struct atl_task_info **ret_infos, size_t *ret_count,
                   size_t *ret_total);

/* Errors: ATL_E_INVALID no UPID; ATL_E_ABSENT "no such task". */
enum atl_code atl_task_status(struct atl_task_reader *reader, const char *upid,
                              struct atl_task_info *ret_info, struct atl_error *err);

/* Returns the folder of a task, which the caller frees; NULL if the task is in no spool. */
char *atl_task_folder(const struct atl_task_reader *reader, const char *upid);

/* Adds the parameters that a task has refused. */
void atl_task_read_errors(struct atl_task_reader *reader, const char *upid, struct atl_errors *errors);

/* A range of log lines. start and limit are inputs; the other fields are outputs, in the arena. */
struct atl_task_log_part {
    size_t start; /* first line, from 0 */
    size_t limit; /* lines at most; 0: all */
    const char *const *lines;
    size_t count;
    size_t total; /* current number of lines */
};
enum atl_code atl_task_read_log(struct atl_task_reader *reader, const char *upid, struct atl_arena *arena,
                                struct atl_task_log_part *part, struct atl_error *err);

/*
 * Sends SIGTERM to the worker and its group, after checking that the pid was not reused. Stopping a finished
 * task succeeds. A queued task never starts.
 */
enum atl_code atl_task_stop(struct atl_task_reader *reader, const char *upid, struct atl_error *err);

#endif
