/* The worker's side of tasks: the process that runs one task. */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/bus/v1/oneshot.msg.h"
#include "bus/directory.h"
#include "io/current_task.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "task/preview.h"
#include "task/spool.h"
#include "task/undone.h"
#include "task/wait.h"

constexpr int LOCK_FD = 3;
constexpr int STOP_SECONDS = 10;
constexpr int SPEC_MAX = ATL_BUS_MESSAGE_MAX;
constexpr atl_ns PROGRESS_EVERY = 200 * ATL_MS;
constexpr atl_ns STOP_POLL_PERIOD = 100 * ATL_MS;
constexpr atl_ns NODE_RETRY_TIME = 3 * ATL_SECOND; /* how long calls to a silent node are retried */

struct atl_task {
    ProtobufCBinaryData spec; /* these two while its function runs */
    ProtobufCAllocator allocator;
    const char *dir;
    const char *service;
    const char *node;
    const char *run_dir;
    const char *state_dir;
    struct atl_task_info info;
    struct atl_preview *preview; /* the process has no folder then */
    unsigned int warnings;
    bool leaves_work;
    bool log_full;
    atl_ns progress_at;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_directory *directory; /* NULL until the bus is opened */
    /*
     * Set on first use, so that a worker without a loop or a bus need not link ZeroMQ. It then starts in a
     * third of the time.
     */
    void (*free_loop)(struct atl_loop *);
    void (*close_bus)(struct atl_bus **);
    void (*free_directory)(struct atl_directory **);
};

static atomic_bool stop_requested; /* global, because the SIGTERM handler sets it */

struct atl_task *atl_task_with_spec(struct atl_task *task, ProtobufCBinaryData spec)
{
    task->spec = spec;
    return task;
}

ProtobufCBinaryData atl_task_packed_spec(const struct atl_task *task)
{
    return task->spec;
}

ProtobufCAllocator *atl_task_allocator(struct atl_task *task)
{
    return &task->allocator;
}

struct atl_preview *atl_task_preview(struct atl_task *task)
{
    return task->preview;
}

const char *atl_task_upid(const struct atl_task *task)
{
    return task->info.upid;
}

const struct atl_upid *atl_task_parts(const struct atl_task *task)
{
    return &task->info.parts;
}

const char *atl_task_node(const struct atl_task *task)
{
    return task->node;
}

const char *atl_task_run_dir(const struct atl_task *task)
{
    return task->run_dir;
}

const char *atl_task_state_dir(const struct atl_task *task)
{
    return task->state_dir;
}

const atomic_bool *atl_task_cancel(const struct atl_task *)
{
    return &stop_requested;
}

bool atl_task_stopped(const struct atl_task *task)
{
    return atomic_load(atl_task_cancel(task));
}

struct atl_wait atl_task_wait(const struct atl_task *task, atl_ns timeout, atl_ns period)
{
    struct atl_wait wait = atl_wait_begin(timeout, period);
    wait.cancel = atl_task_cancel(task);
    return wait;
}

void atl_task_pause(const struct atl_task *task, atl_ns period)
{
    struct atl_wait wait = atl_task_wait(task, ATL_NO_TIMEOUT, period);
    (void)atl_wait_pause(&wait);
}

/* --- log and progress --- */

static void log_line(struct atl_task *task, const char *text)
{
    if (task->log_full || task->preview != NULL)
        return;
    task->log_full = !atl_spool_log(task->dir, text);
    if (task->log_full)
        atl_log(ATL_WARNING, "task-log-full", "the log of %s is full or not writable", task->info.upid);
}

ATL_PRINTF(3, 0)
static void log_lines(struct atl_task *task, const char *prefix, const char *format, va_list args)
{
    char text[ATL_TASK_LINE_MAX];
    size_t length = strlen(prefix);
    (void)atl_copy(text, sizeof text, prefix);
    (void)vsnprintf(text + length, sizeof text - length, format, args); /* truncates a long text */
    char *rest = text;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
        if (line[0] != '\0' || rest != NULL)
            log_line(task, line);
}

void atl_task_log(struct atl_task *task, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    log_lines(task, "", format, args);
    va_end(args);
}

void atl_task_warn(struct atl_task *task, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    log_lines(task, "WARN: ", format, args);
    va_end(args);
    task->warnings++;
}

void atl_task_warn_undone(struct atl_task *task, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    log_lines(task, "WARN: ", format, args);
    va_end(args);
    task->warnings++;
    atl_task_mark_undone(task);
}

void atl_task_mark_undone(struct atl_task *task)
{
    task->leaves_work = true;
}

void atl_task_progress(struct atl_task *task, double done, const char *format, ...)
{
    atl_ns now = atl_clock_monotonic();
    va_list args;
    va_start(args, format);
    (void)vsnprintf(task->info.progress_text, sizeof task->info.progress_text, format, args);
    va_end(args);
    for (char *at = task->info.progress_text; *at != '\0'; at++)
        if ((unsigned char)*at < 0x20)
            *at = ' '; /* it is one line of the status */
    task->info.progress = done < 0 ? 0 : done > 1 ? 1 : done;
    if (task->preview != NULL ||
        (task->progress_at != 0 && now - task->progress_at < PROGRESS_EVERY && done < 1))
        return;
    task->progress_at = now;
    if (atl_spool_status_write(task->dir, &task->info, NULL) != ATL_OK)
        task->progress_at = 0; /* retry with the next update */
}

/* --- calls --- */

struct atl_loop *atl_task_loop(struct atl_task *task)
{
    if (task->loop == NULL)
        task->loop = atl_loop_new();
    task->free_loop = atl_loop_free;
    return task->loop;
}

/* Connects the bus to other nodes, using the agent's key and its saved directory. */
static enum atl_code join_cluster(struct atl_task *task, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *copy = atl_format("%s/%s/directory", task->state_dir, task->service);
    ATL_FREE_AT_EXIT char *key_file = atl_format("%s/%s/bus.key", task->state_dir, task->service);
    const struct atl_bus_cluster options = {.directory = atl_directory_new(), .key_file = key_file};
    task->directory = options.directory;
    task->free_directory = atl_directory_free;
    atl_directory_persist(task->directory, copy);
    if (atl_directory_node(task->directory, task->node) == NULL)
        return ATL_OK; /* alone */
    return atl_bus_join_cluster(task->bus, &options, err);
}

enum atl_code atl_task_bus(struct atl_task *task, struct atl_bus **ret_bus, struct atl_error *err)
{
    if (task->bus == NULL) {
        const struct atl_bus_options options = {.loop = atl_task_loop(task),
                                                .service = task->service,
                                                .node = task->node,
                                                .run_dir = task->run_dir,
                                                .client_only = true};
        enum atl_code code = atl_bus_open(&options, &task->bus, err);
        task->close_bus = atl_bus_close;
        if (code == ATL_OK)
            code = join_cluster(task, err);
        if (code != ATL_OK)
            return code;
    }
    *ret_bus = task->bus;
    return ATL_OK;
}

struct wait_op {
    struct atl_arena *arena;
    const struct atl_rpc *rpc;
    const ProtobufCMessage *output;
    struct atl_error *err;
    enum atl_code code;
    bool done;
    bool sent; /* it may have been executed */
};

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct wait_op *op = user;
    op->done = true;
    op->code = reply->code;
    op->sent = reply->sent;
    if (reply->code == ATL_OK) /* unpack again, into memory that outlives the callback */
        op->output = atl_unpack(op->rpc->output, reply->packed, reply->packed_size, op->arena);
    else if (op->err != NULL)
        *op->err = reply->error;
}

static enum atl_code call_once(struct atl_task *task, struct atl_bus *bus, const struct atl_task_call *params,
                               struct wait_op *op, struct atl_error *err)
{
    struct atl_call_options options = {
        .deadline = params->deadline, .node = params->node, .task = task->info.upid};
    struct atl_call *call = atl_bus_call(bus, params->rpc, params->input, &options, on_reply, op);
    while (!op->done && (params->to_the_end || !atl_task_stopped(task)))
        atl_loop_step(task->loop, STOP_POLL_PERIOD);
    if (op->done)
        return op->code;
    atl_call_cancel(call);
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}

enum atl_code atl_task_call_at(struct atl_task *task, const struct atl_task_call *params,
                               struct atl_arena *arena, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(task, &bus, err));
    struct wait_op op;
    atl_ns retry_until =
        atl_clock_monotonic() + params->patience + (params->node != NULL ? NODE_RETRY_TIME : 0);
    enum atl_code code = ATL_OK;
    for (;;) { /* the bus is new, and connecting to a busy node may take longer than one call waits */
        op = (struct wait_op){.arena = arena, .rpc = params->rpc, .err = err};
        code = call_once(task, bus, params, &op, err);
        if (code != ATL_E_UNAVAILABLE || op.sent || atl_clock_monotonic() >= retry_until)
            break;
        atl_loop_step(task->loop, STOP_POLL_PERIOD);
    }
    if (code == ATL_OK && op.output == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "invalid reply to %s", params->rpc->name);
    if (code == ATL_OK)
        *ret_output = op.output;
    return code;
}

enum atl_code atl_task_call(struct atl_task *task, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                            atl_ns deadline, struct atl_arena *arena, const ProtobufCMessage **ret_output,
                            struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = input, .deadline = deadline};
    return atl_task_call_at(task, &call, arena, ret_output, err);
}

/* --- notes --- */

constexpr int NOTE_MAX = 1 << 20;

void atl_task_refuse_parameter(struct atl_task *task, const char *name, const char *text)
{
    ATL_FREE_AT_EXIT char *line = atl_format("%s %s", name, text);
    if (task->preview == NULL)
        (void)atl_spool_append(task->dir, "errors", line); /* on a full disk, the task's error must do */
}

enum atl_code atl_task_write_note(struct atl_task *task, const char *name, const char *text,
                                  struct atl_error *err)
{
    return task->preview != NULL ? ATL_OK : atl_spool_write(task->dir, name, text, strlen(text), 0600, err);
}

const char *atl_task_read_note(const struct atl_task *task, const char *upid, const char *name,
                               struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/tasks/%s/%s", task->state_dir, task->service, upid);
    if (strchr(upid, '/') != NULL || !atl_spool_read(dir, name, NOTE_MAX, &text) || text.length == 0)
        return "";
    return atl_arena_strndup(arena, text.data, text.length);
}

/* --- the process --- */

static void on_term(int)
{
    if (!stop_requested)
        (void)alarm(STOP_SECONDS); /* SIGALRM terminates a worker that ignores the flag */
    stop_requested = true;
}

static void set_signals(void)
{
    struct sigaction action = {.sa_handler = on_term};
    int rc = sigaction(SIGTERM, &action, NULL);
    atl_assert(rc == 0);
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for SIGPIPE */
}

bool atl_task_is_worker(int argc, char **argv)
{
    return argc > 2 && strcmp(argv[1], "--task") == 0;
}

static bool parse_arguments(struct atl_task *task, int argc, char **argv)
{
    static const struct option options[] = {
        {"task", required_argument, NULL, 't'},      {"service", required_argument, NULL, 's'},
        {"node", required_argument, NULL, 'n'},      {"run-dir", required_argument, NULL, 'r'},
        {"state-dir", required_argument, NULL, 'd'}, {0}};
    optind = 1;
    for (int found = getopt_long(argc, argv, "", options, NULL); found != -1;
         found = getopt_long(argc, argv, "", options, NULL)) {
        if (found == 't')
            task->dir = optarg;
        else if (found == 's')
            task->service = optarg;
        else if (found == 'n')
            task->node = optarg;
        else if (found == 'r')
            task->run_dir = optarg;
        else if (found == 'd')
            task->state_dir = optarg;
        else
            return false;
    }
    return task->dir != NULL && task->service != NULL && task->node != NULL && task->run_dir != NULL &&
           task->state_dir != NULL;
}

static const struct atl_task_type *find_type(const struct atl_task_type *types, size_t count,
                                             const char *name)
{
    return ATL_FIND(types, count, type, name) ?: ATL_FIND(types, count, type, "*");
}

static enum atl_code run_task(struct atl_task *task, const struct atl_task_type *types, size_t count,
                              struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf spec = {0};
    const struct atl_task_type *type = find_type(types, count, task->info.parts.type);
    if (type == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "%s has no task '%s'", task->service,
                        task->info.parts.type);
    if (!atl_spool_read(task->dir, "spec", SPEC_MAX, &spec))
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the task's parameters: %s", strerror(errno));

    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    task->spec = (ProtobufCBinaryData){.len = spec.length, .data = (uint8_t *)spec.data};
    task->allocator = atl_arena_allocator(&arena);
    return type->fn(task, err);
}

static void record_result(struct atl_task *task, enum atl_code code, const struct atl_error *err)
{
    char count[16];
    if (code != ATL_OK) {
        task->info.reason = err->reason;
        (void)atl_copy(task->info.coding, sizeof task->info.coding, err->coding);
        atl_spool_finish(task->dir, &task->info, ATL_OUTCOME_FAILED,
                         err->text[0] != '\0' ? err->text : atl_code_to_text(code));
    } else if (task->warnings > 0) {
        (void)snprintf(count, sizeof count, "%u", task->warnings);
        atl_spool_finish(task->dir, &task->info, ATL_OUTCOME_WARNINGS, task->leaves_work ? count : "");
    } else {
        atl_spool_finish(task->dir, &task->info, ATL_OUTCOME_OK, "");
    }
}

static void close_calls(struct atl_task *task)
{
    if (task->bus != NULL)
        task->close_bus(&task->bus);
    if (task->directory != NULL)
        task->free_directory(&task->directory);
    if (task->loop != NULL)
        task->free_loop(task->loop);
}

/* Reads the specification from the standard input, and writes the answer to the standard output. */
static int run_preview(struct atl_task *task, const struct atl_task_type *type)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf spec = {0};
    struct atl_preview preview = {.arena = &arena};
    struct atl_error error = {0};
    if (!atl_fs_read_fd(STDIN_FILENO, SPEC_MAX, &spec))
        return 1;
    task->preview = &preview;
    task->spec = (ProtobufCBinaryData){.len = spec.length, .data = (uint8_t *)spec.data};
    task->allocator = atl_arena_allocator(&arena);
    const enum atl_code code = type != NULL ? type->fn(task, &error)
                                            : atl_fail(&error, ATL_E_UNIMPLEMENTED, "preview",
                                                       "a request with these parameters has no preview");
    task->preview = NULL;
    close_calls(task);

    auto answer = pb_bus_oneshot_answer();
    pb_bus_oneshot_answer_set_code(&answer, code);
    answer.field = error.field;
    answer.text = error.text;
    answer.coding = error.coding;
    answer.has_output = true;
    answer.output = atl_pack(&atl_preview_answer(&preview)->base, &arena);
    const ProtobufCBinaryData packed = atl_pack(&answer.base, &arena);
    return atl_write_all(STDOUT_FILENO, packed.data, packed.len) ? 0 : 1;
}

int atl_task_main(int argc, char **argv, const struct atl_task_type *types, size_t count)
{
    struct atl_task task = {0};
    struct atl_error err = {0};
    const bool is_complete = parse_arguments(&task, argc, argv);
    if (is_complete && atl_text_ends(task.dir, ATL_TASK_PREVIEW)) /* a folder ends with a colon */
        return run_preview(&task, ATL_FIND(types, count, type, task.dir));
    if (!is_complete || fcntl(LOCK_FD, F_SETFD, FD_CLOEXEC) != 0) {
        (void)fprintf(stderr, "--task is internal: only the agent may use it to start a worker\n");
        return 2;
    }
    ATL_FREE_AT_EXIT char *identifier = atl_format("atoll-%s", task.service);
    atl_log_open(&(const struct atl_log_options){.identifier = identifier, .node = task.node});
    (void)atl_copy(task.info.upid, sizeof task.info.upid, atl_spool_name(task.dir));
    enum atl_code code = atl_upid_from_text(task.info.upid, &task.info.parts, &err);
    atl_current_task_set(task.info.upid);
    atl_spool_adopt_action(task.dir);
    set_signals();
    task.info.state = ATL_TASK_RUNNING;
    task.info.pid = getpid();
    task.info.pstart = (int64_t)atl_process_started(getpid());
    task.info.progress = -1;
    if (code == ATL_OK)
        code = atl_spool_status_write(task.dir, &task.info, &err);
    if (atl_spool_has(task.dir, "stop")) /* the pid is written, so we either see the file or get the signal */
        (void)raise(SIGTERM);
    if (code == ATL_OK)
        code = run_task(&task, types, count, &err);
    (void)alarm(0);                   /* it ended in time */
    record_result(&task, code, &err); /* first, because the threads of the bus take milliseconds to end */
    close_calls(&task);
    atl_log_close();
    return 0;
}
