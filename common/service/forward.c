/* Runs a program for each call of its methods, a limited number at once. */
#include "service/forward.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "atoll/bus/v1/oneshot.msg.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/codec/pack.h"
#include "service/periodic.h"
#include "tree/txn_author.h"

/* Users cannot take the last processes, which the services need. */
constexpr int RUNNING_MAX = 32;
constexpr int RUNNING_FOR_USERS_MAX = 24;
constexpr int CALLS_MAX = 288;
constexpr int CALLS_OF_USERS_MAX = 256;

struct call {
    TAILQ_ENTRY(call) link;
    struct atl_forwarder *forwarder;
    struct atl_arena arena;
    const struct atl_rpc *rpc;
    Atoll__Bus__V1__OneshotCall message;
    struct atl_process *process; /* NULL: the call waits */
    struct atl_request *request; /* NULL: the service itself calls, and `done` gets the result */
    atl_forwarder_fn *done;
    void *user;
};

struct atl_forwarder {
    struct atl_forwarder_options options;
    char *path;
    struct atl_periodic *periodic; /* may be NULL */
    TAILQ_HEAD(, call) calls;      /* the oldest first */
    size_t count;
    size_t running;
};

static bool is_of_user(const struct atl_request *request)
{
    return request != NULL && atl_request_principal(request)->user != NULL;
}

static void free_call(struct atl_forwarder *forwarder, struct call *call)
{
    TAILQ_REMOVE(&forwarder->calls, call, link);
    atl_assert(TAILQ_FIRST(&forwarder->calls) != call);
    forwarder->count--;
    atl_arena_done(&call->arena);
    free(call);
}

static void report_failure(const struct call *call, const struct atl_error *error)
{
    if (call->done != NULL)
        call->done(NULL, error, call->user);
    else
        atl_request_fail(call->request, error, NULL);
}

static enum atl_code fail_invalid_answer(const struct call *call, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INTERNAL, NULL, "%s gave an invalid answer",
                    call->forwarder->options.worker->program);
}

static enum atl_code start_task(struct call *call, const Atoll__Bus__V1__OneshotAnswer *answer,
                                struct atl_error *err)
{
    const struct atl_forwarder_options *options = &call->forwarder->options;
    struct atl_task_start start = {
        .type = answer->task_type, .id = answer->task_id ?: "", .spec = &call->message.base};
    call->message.has_assertion = false; /* the task stores this message on disk */
    call->message.has_task_data = answer->has_task_data;
    call->message.task_data = answer->task_data;

    ATL_TRY(options->start_task(call->request, &start, options->user, err));
    if (call->request == NULL)
        call->done(NULL, &(const struct atl_error){0}, call->user);
    return ATL_OK;
}

/* Passes the program's answer on, unless it returns an error. */
static enum atl_code use_answer(struct call *call, const Atoll__Bus__V1__OneshotAnswer *answer,
                                struct atl_error *err)
{
    for (size_t i = 0; call->request != NULL && i < answer->n_warning; i++)
        atl_request_warn(call->request, "%s", answer->warning[i]);
    if (answer->next_method != NULL)
        atl_periodic_hasten(call->forwarder->periodic, answer->next_method);

    if (answer->code != ATL_OK) {
        (void)atl_fail_as(err, (enum atl_code)answer->code, answer->field, answer->text, answer->coding);
        err->reason = atl_reason_from_number(answer->reason);
        return err->code;
    }
    if (answer->task_type != NULL)
        return start_task(call, answer, err);

    const ProtobufCMessage *output =
        atl_unpack(call->rpc->output, answer->output.data, answer->output.len, &call->arena);
    if (output == NULL)
        return fail_invalid_answer(call, err);
    if (call->request != NULL)
        (void)atl_request_reply(call->request, output);
    else
        call->done(output, &(const struct atl_error){0}, call->user);
    return ATL_OK;
}

static enum atl_code read_answer(struct call *call, const struct atl_process_end *end, struct atl_error *err)
{
    const char *program = call->forwarder->options.worker->program;
    if (end->timed_out)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "%s did not answer in time", program);

    const Atoll__Bus__V1__OneshotAnswer *answer =
        (const void *)atl_unpack(&atl_msg_bus_v1_OneshotAnswer, end->output, end->output_size, &call->arena);
    if (end->exit_status == 0 && !end->truncated && answer != NULL && answer->has_code &&
        answer->code < ATL_CODES)
        return use_answer(call, answer, err);
    atl_log(ATL_ERROR, "host-call-failed", "%s failed in %s: %s", program, call->rpc->name, end->errors);
    return atl_fail(err, ATL_E_INTERNAL, NULL, "%s failed; see the log of %s", program,
                    call->forwarder->options.worker->server);
}

static void start_waiting_calls(struct atl_forwarder *forwarder);

static void on_ended(const struct atl_process_end *end, void *user)
{
    struct call *call = user;
    struct atl_forwarder *forwarder = call->forwarder;
    struct atl_error error = {0};
    if (read_answer(call, end, &error) != ATL_OK)
        report_failure(call, &error);

    forwarder->running--;
    free_call(forwarder, call);
    start_waiting_calls(forwarder);
}

static enum atl_code start_process(struct call *call, struct atl_error *err)
{
    struct atl_forwarder *forwarder = call->forwarder;
    if (call->request != NULL && atl_request_remaining(call->request) <= 0)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "%s is busy; try again",
                        forwarder->options.worker->program);

    const ProtobufCBinaryData input = atl_pack(&call->message.base, &call->arena);
    const char *const argv[] = {forwarder->options.launcher, forwarder->path, NULL};
    const struct atl_process_options options = {.argv =
                                                    forwarder->options.worker->has_own_user ? argv : argv + 1,
                                                .input = (const char *)input.data,
                                                .input_size = input.len,
                                                .capture = ATL_PROCESS_CAPTURE_MAX,
                                                .timeout = call->rpc->deadline_ms * ATL_MS};
    ATL_TRY(atl_process_start(forwarder->options.loop, &options, on_ended, call, &call->process, err));
    forwarder->running++;
    return ATL_OK;
}

static struct call *find_startable_call(const struct atl_forwarder *forwarder)
{
    for (struct call *call = TAILQ_FIRST(&forwarder->calls); call != NULL; call = TAILQ_NEXT(call, link))
        if (call->process == NULL &&
            forwarder->running < (is_of_user(call->request) ? RUNNING_FOR_USERS_MAX : RUNNING_MAX))
            return call;
    return NULL;
}

static void start_waiting_calls(struct atl_forwarder *forwarder)
{
    for (struct call *call = NULL; (call = find_startable_call(forwarder)) != NULL;) {
        struct atl_error error = {0};
        if (start_process(call, &error) == ATL_OK)
            continue;
        const struct call failed = *call; /* its callback may add another call */
        free_call(forwarder, call);
        report_failure(&failed, &error);
    }
}

static void add_call(const struct call *wanted, const ProtobufCMessage *input)
{
    struct atl_forwarder *forwarder = wanted->forwarder;
    const struct atl_forwarder_options *options = &forwarder->options;
    if (forwarder->count >= (is_of_user(wanted->request) ? CALLS_OF_USERS_MAX : CALLS_MAX)) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "%s has too many requests; try again",
                       options->worker->program);
        report_failure(wanted, &error);
        return;
    }

    struct call *call = atl_new0(struct call);
    *call = *wanted;
    call->message = pb_bus_oneshot_call();
    call->message.input = atl_pack(input, &call->arena);
    pb_bus_oneshot_call_set_method(&call->message, call->rpc->name);
    pb_bus_oneshot_call_set_node(&call->message, options->node);
    pb_bus_oneshot_call_set_run_dir(&call->message, options->run_dir);
    pb_bus_oneshot_call_set_state_dir(&call->message, options->state_dir);
    const struct atl_txn_author author = atl_txn_author_of(call->request);
    pb_bus_oneshot_call_set_action(&call->message, author.action);
    call->message.assertion = author.assertion;
    call->message.has_assertion = call->message.assertion.len > 0;
    if (options->grant != NULL)
        options->grant(call->request, &call->message, options->user);

    TAILQ_INSERT_TAIL(&forwarder->calls, call, link);
    forwarder->count++;
    start_waiting_calls(forwarder);
}

static void on_request(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    add_call(&(const struct call){.forwarder = user, .rpc = atl_request_rpc(request), .request = request},
             input);
}

void atl_forwarder_call(struct atl_forwarder *forwarder, const struct atl_rpc *rpc,
                        const ProtobufCMessage *input, atl_forwarder_fn *done, void *user)
{
    add_call(&(const struct call){.forwarder = forwarder, .rpc = rpc, .done = done, .user = user}, input);
}

bool atl_forwarder_runs_for(const struct atl_forwarder *forwarder, const uint8_t *assertion, size_t size)
{
    for (const struct call *call = TAILQ_FIRST(&forwarder->calls); call != NULL;
         call = TAILQ_NEXT(call, link))
        if (call->process != NULL && size > 0 && call->message.assertion.len == size &&
            atl_equal_secret(call->message.assertion.data, assertion, size))
            return true;
    return false;
}

struct atl_forwarder *atl_forwarder_new(const struct atl_forwarder_options *options)
{
    struct atl_forwarder *forwarder = atl_new0(struct atl_forwarder);
    forwarder->options = *options;
    forwarder->path = atl_process_sibling_dup(options->worker->program);
    TAILQ_INIT(&forwarder->calls);

    for (const struct atl_service *const *service = options->worker->services; *service != NULL; service++)
        atl_bus_serve_all(options->bus, *service, on_request, forwarder);
    forwarder->periodic = atl_periodic_new(forwarder, &forwarder->options);
    return forwarder;
}

void atl_forwarder_free(struct atl_forwarder **forwarder)
{
    if (*forwarder == NULL)
        return;
    for (struct call *call = TAILQ_FIRST(&(*forwarder)->calls), *next = NULL; call != NULL; call = next) {
        next = TAILQ_NEXT(call, link);
        atl_process_free(call->process);
        free_call(*forwarder, call);
    }
    atl_periodic_free(&(*forwarder)->periodic);
    free((*forwarder)->path);
    free(ATL_STEAL(*forwarder));
}
