/* Reads the progress and the errors of image tools. */
#include "tools/run.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "files/client.h"
#include "io/confine.h"
#include "io/fs.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "tool/tool.h"

constexpr int OUTPUT_MAX = 4096;

struct run_op {
    const struct storage_run *run;
    struct atl_error *err;
    enum atl_code code;
    size_t length;
    char output[OUTPUT_MAX];
};

/* Keeps the end of the messages, because the error is there. */
static bool on_messages(const uint8_t *bytes, size_t size, void *user)
{
    struct run_op *op = user;
    size_t taken = size < OUTPUT_MAX - 1 ? size : OUTPUT_MAX - 1;
    size_t kept = op->length < OUTPUT_MAX - 1 - taken ? op->length : OUTPUT_MAX - 1 - taken;
    memmove(op->output, op->output + op->length - kept, kept);
    memcpy(op->output + kept, bytes + size - taken, taken);
    op->length = kept + taken;
    op->output[op->length] = '\0';
    const char *mark = op->run->progress != NULL ? strrchr(op->output, '(') : NULL;
    unsigned int whole = 0;
    unsigned int part = 0;
    if (mark != NULL && sscanf(mark, "(%3u.%2u/100%%)", &whole, &part) == 2)
        atomic_store(op->run->progress, whole * 100 + part);
    return true;
}

static bool on_data(const uint8_t *bytes, size_t size, void *user)
{
    struct run_op *op = user;
    op->code = op->run->filter->consume(bytes, size, op->run->filter->user, op->err);
    return op->code == ATL_OK;
}

/* Returns the last line that is not a progress report. */
static const char *last_error_line(char *output)
{
    char *last = NULL;
    char *save = NULL;
    for (char *line = strtok_r(output, "\r\n", &save); line != NULL; line = strtok_r(NULL, "\r\n", &save)) {
        if (strstr(line, "/100%)") == NULL && line[strspn(line, " ")] != '\0')
            last = line;
    }
    return last;
}

static enum atl_code check_end(struct run_op *op, const struct atl_process_end *end, struct atl_error *err)
{
    const char *program = op->run->argv[0];
    if (end->cancelled || (op->run->cancel != NULL && atomic_load(op->run->cancel)))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "%s was stopped", program);
    if (end->timed_out)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "%s took too long and was stopped", program);
    if (end->exit_status == 0 || end->exit_status == op->run->good_status)
        return ATL_OK;
    if (atl_tool_is_missing(program, end->exit_status))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the program %s is not installed", program);

    const char *message = last_error_line(op->output);
    if (message != NULL && atl_text_begins(message, program) &&
        atl_text_begins(message + strlen(program), ": "))
        message += strlen(program) + 2;
    if (message != NULL && atl_foreign_says(message, ATL_LIBC_DISK_IS_FULL))
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s: %s", program, message);
    if (end->signal != 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s was killed by signal %d", program, end->signal);
    if (message == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "%s failed with status %d", program, end->exit_status);
    return atl_fail(err, ATL_E_IO, NULL, "%s: %s", program, message);
}

static void on_end(const struct atl_process_end *end, void *user)
{
    struct run_op *op = user;
    if (op->code == ATL_OK)
        op->code = check_end(op, end, op->err);
}

/* The program may open its descriptors again, but write only to those that are open for writing. */
static const char *const *confine(const struct storage_run *run, struct atl_arena *arena)
{
    size_t words = 0;
    while (run->argv[words] != NULL)
        words++;
    const char **argv = atl_arena_array(arena, const char *, 1 + 2 * (size_t)run->fd_count + words + 1);
    size_t count = 0;
    argv[count++] = atl_confine_program(arena);
    for (unsigned int i = 0; i < run->fd_count; i++) {
        const bool is_written =
            (i == 0 && run->writes_first) || (fcntl(run->fds[i], F_GETFL) & O_ACCMODE) != O_RDONLY;
        argv[count++] = is_written ? ATL_CONFINE_WRITE : ATL_CONFINE_READ;
        argv[count++] = atl_arena_format(arena, "/proc/self/fd/%u", 3 + i);
    }
    memcpy(argv + count, run->argv, words * sizeof *argv);
    return argv;
}

struct atl_process_options storage_run_options(const struct storage_run *run, struct atl_arena *arena)
{
    static const char *const env[] = {"LC_ALL=C", NULL};
    return (struct atl_process_options){.argv = run->keeps_capabilities ? run->argv : confine(run, arena),
                                        .env = env,
                                        .pass = run->fds,
                                        .pass_count = run->fd_count,
                                        .timeout = run->timeout,
                                        .cancel = run->cancel};
}

int storage_run_input(const ProtobufCMessage *message)
{
    ATL_CLOSE_AT_EXIT int fd = memfd_create("job", MFD_CLOEXEC);
    ATL_FREE_AT_EXIT uint8_t *packed = atl_alloc0(protobuf_c_message_get_packed_size(message) + 1);
    const size_t size = protobuf_c_message_pack(message, packed);
    if (fd < 0 || !atl_write_all(fd, packed, size) || lseek(fd, 0, SEEK_SET) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}

static Atoll__Storage__V1__FilesTool *describe_tool(const struct storage_run *run, struct atl_arena *arena)
{
    auto tool = pb_storage_files_tool_new(arena);
    size_t capacity = 0;
    for (const char *const *word = run->argv; *word != NULL; word++)
        pb_storage_files_tool_add_argv(tool, arena, &capacity, atl_pb_borrow(*word));
    pb_storage_files_tool_set_writes_first(tool, run->writes_first);
    pb_storage_files_tool_set_keeps_capabilities(tool, run->keeps_capabilities);
    pb_storage_files_tool_set_timeout(tool, run->timeout);
    return tool;
}

static enum atl_code run_in_helper(struct run_op *op, struct atl_arena *arena, struct atl_error *err)
{
    const struct storage_run *run = op->run;
    int output[2] = {-1, -1};
    int errors[2] = {-1, -1};
    ATL_CLOSE_AT_EXIT int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const bool has_pipes = nothing >= 0 && pipe2(output, O_CLOEXEC) == 0 && pipe2(errors, O_CLOEXEC) == 0;
    ATL_CLOSE_AT_EXIT int output_end = output[0];
    ATL_CLOSE_AT_EXIT int errors_end = errors[0];
    if (!has_pipes) {
        atl_close_ptr(&output[1]);
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a pipe: %s", strerror(errno));
    }
    int *fds = atl_arena_array(arena, int, 3 + run->fd_count);
    fds[0] = run->filter != NULL && run->filter->input > 0 ? run->filter->input : nothing;
    fds[1] = output[1];
    fds[2] = run->filter != NULL ? errors[1] : output[1];
    for (size_t i = 0; i < run->fd_count; i++)
        fds[3 + i] = run->fds[i];
    struct files_call call = files_call_of(FILES_RUN, fds, 3 + run->fd_count);
    call.request.tool = describe_tool(run, arena);
    call.cancel = run->cancel;
    call.user = op;
    call.pipes[0] = (struct files_pipe){output_end, output[1], run->filter != NULL ? on_data : on_messages};
    call.pipes[1] = (struct files_pipe){errors_end, errors[1], on_messages};
    ATL_TRY(files_ask_for_code(&call, err));
    const struct atl_process_end end = {.exit_status = call.reply.exit_status,
                                        .signal = call.reply.signal,
                                        .timed_out = call.reply.timed_out,
                                        .cancelled = call.reply.cancelled};
    on_end(&end, op);
    return ATL_OK;
}

static enum atl_code run_program(const struct storage_run *run, struct atl_error *err)
{
    struct run_op op = {.run = run, .err = err};
    struct atl_error cause = {0};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_process_options options = storage_run_options(run, &arena);
    options.stdin_fd = run->filter != NULL ? run->filter->input : 0;
    options.on_output = run->filter != NULL ? on_data : on_messages;
    options.on_errors = on_messages;
    options.merges_errors = run->filter == NULL;
    const enum atl_code code = files_need_helper() ? run_in_helper(&op, &arena, &cause)
                                                   : atl_process_wait(&options, on_end, &op, &cause);
    if (code != ATL_OK)
        return atl_fail_as(err, code == ATL_E_ABSENT ? ATL_E_UNAVAILABLE : code, NULL, cause.text,
                           cause.coding);
    return op.code;
}

enum atl_code storage_run(const struct storage_run *run, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_run own = *run;
    if (run->qemu_img != NULL)
        own.argv = atl_qemu_img(run->qemu_img, &arena).argv;
    return run_program(&own, err);
}
