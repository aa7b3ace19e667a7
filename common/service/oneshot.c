/* Reads one call from standard input and writes its answer, or does the work of a task. */
#include "service/oneshot.h"

#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "atoll/bus/v1/oneshot.msg.h"
#include "bus/directory.h"
#include "io/fs.h"
#include "io/wait.h"
#include "pure/codec/pack.h"

constexpr int RACES_MAX = 20;

static const struct atl_oneshot_program *this_program; /* the functions of tasks get no user data */

static atl_oneshot_fn *find_method(const char *name, const struct atl_rpc **ret_rpc)
{
    for (size_t i = 0; i < this_program->service_count; i++) {
        const struct atl_service *service = this_program->services[i].service;
        for (*ret_rpc = service->rpcs; *ret_rpc < service->rpcs + service->count; ++*ret_rpc)
            if (strcmp((*ret_rpc)->name, name) == 0)
                return this_program->services[i].dispatch;
    }
    return NULL;
}

/* Decodes the call, validates its parameters again, and runs its handler. */
static enum atl_code dispatch(struct atl_oneshot *call, const void *bytes, size_t size, struct atl_error *err)
{
    call->request = (const void *)atl_unpack(&atl_msg_bus_v1_OneshotCall, bytes, size, call->arena);
    atl_oneshot_fn *fn = call->request != NULL ? find_method(call->request->method, &call->rpc) : NULL;
    const ProtobufCMessage *input = fn != NULL ? atl_unpack(call->rpc->input, call->request->input.data,
                                                            call->request->input.len, call->arena)
                                               : NULL;
    struct atl_errors errors = {0};
    if (input == NULL || atl_validate(call->rpc->input, input, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s does not understand the call; restart %s",
                        this_program->worker->program, this_program->worker->server);

    call->has_own_user = this_program->worker->has_own_user;
    call->service = call->has_own_user ? this_program->worker->name : this_program->worker->server;
    call->node = call->request->node;
    call->run_dir = call->request->run_dir;
    call->state_dir = call->request->state_dir;
    call->lost_race = false;
    return fn(call, input, err);
}

static enum atl_code run_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_oneshot call = {.arena = &arena, .task = task};
    const enum atl_code code =
        dispatch(&call, atl_task_packed_spec(task).data, atl_task_packed_spec(task).len, err);
    if (call.has_own_user)
        atl_bus_close(&call.bus);
    atl_directory_free(&call.directory);
    return code;
}

static enum atl_code answer_call(struct atl_oneshot *call, const struct atl_buf *bytes, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(RACES_MAX, 50 * ATL_MS);
    enum atl_code code = ATL_OK;
    do
        code = dispatch(call, bytes->data, bytes->length, err);
    while (code != ATL_OK && call->lost_race && atl_wait_pause(&wait));
    return code;
}

static void add_results(const struct atl_oneshot *call, Atoll__Bus__V1__OneshotAnswer *answer)
{
    answer->has_output = call->output != NULL;
    if (call->output != NULL)
        answer->output = atl_pack(call->output, call->arena);
    if (call->skips_task)
        return;

    pb_bus_oneshot_answer_set_task_type(answer, atl_worker_task_type(this_program->worker, call->rpc));
    pb_bus_oneshot_answer_set_task_id(answer, call->task_id);
    answer->has_task_data = call->task_data != NULL;
    if (call->task_data != NULL)
        answer->task_data = atl_pack(call->task_data, call->arena);
}

static bool write_answer(struct atl_oneshot *call, enum atl_code code, const struct atl_error *error)
{
    Atoll__Bus__V1__OneshotAnswer *answer = &call->answer;
    pb_bus_oneshot_answer_set_code(answer, code);
    pb_bus_oneshot_answer_set_reason(answer, error->reason);
    pb_bus_oneshot_answer_set_field(answer, error->field);
    pb_bus_oneshot_answer_set_text(answer, error->text);
    pb_bus_oneshot_answer_set_coding(answer, error->coding);
    pb_bus_oneshot_answer_set_next_method(answer, call->next_method != NULL ? call->next_method->name : NULL);
    if (code == ATL_OK)
        add_results(call, answer);

    const ProtobufCBinaryData bytes = atl_pack(&answer->base, call->arena);
    return atl_write_all(STDOUT_FILENO, bytes.data, bytes.len);
}

void atl_oneshot_warn(struct atl_oneshot *call, const char *text)
{
    if (call->task != NULL)
        atl_task_warn(call->task, "%s", text);
    else
        pb_bus_oneshot_answer_add_warning(&call->answer, call->arena, NULL,
                                          atl_arena_strdup(call->arena, text));
}

int atl_oneshot_main(const struct atl_oneshot_program *program, int argc, char **argv)
{
    this_program = program;
    /* Other processes of the worker's user must not read the assertion or the answers of this one. */
    if (program->worker->has_own_user)
        (void)prctl(PR_SET_DUMPABLE, 0);
    if (atl_task_is_worker(argc, argv))
        return atl_task_main(argc, argv, &(const struct atl_task_type){"*", run_task}, 1);

    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (argc != 1 || isatty(STDIN_FILENO) || !atl_fs_read_fd(STDIN_FILENO, ATL_BUS_MESSAGE_MAX, &bytes)) {
        (void)fprintf(stderr, "%s is internal: %s runs it\n", program->worker->program,
                      program->worker->server);
        return 2;
    }

    struct atl_oneshot call = {.arena = &arena, .answer = pb_bus_oneshot_answer()};
    struct atl_error error = {0};
    const bool is_written = write_answer(&call, answer_call(&call, &bytes, &error), &error);

    if (call.loop != NULL) {
        atl_bus_close(&call.bus);
        atl_loop_free(call.loop);
    }
    atl_directory_free(&call.directory);
    return is_written ? 0 : 1;
}
