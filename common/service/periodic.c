/* Calls the methods that have a period in the contract; see periodic.h. */
#include "service/periodic.h"

#include <stdlib.h>
#include <string.h>

#include "io/log.h"
#include "io/scheduler.h"
#include "pure/codec/codec.h"

constexpr int PASS_PERIOD_S = 60;

struct periodic_method {
    struct atl_periodic *periodic;
    const struct atl_work *work;
    int64_t due_at; /* seconds since 1970 */
    bool is_asked;  /* since its last start */
    bool is_running;
};

struct atl_periodic {
    struct atl_forwarder *forwarder;
    const struct atl_forwarder_options *options;
    struct atl_scheduler *passes;
    size_t count;
    struct periodic_method methods[];
};

static void on_periodic_end(const ProtobufCMessage *, const struct atl_error *error, void *user)
{
    struct periodic_method *method = user;
    method->is_running = false;
    if (error->code != ATL_OK)
        atl_log(ATL_WARNING, "host-call-failed", "%s: %s", (*method->work->rpc)->name, error->text);
    if (method->is_asked)
        atl_scheduler_wake(method->periodic->passes, ATL_MS);
}

static void call_periodic(struct periodic_method *method)
{
    const struct atl_forwarder_options *options = method->periodic->options;
    const struct atl_rpc *rpc = *method->work->rpc;
    method->is_asked = false;
    if (options->allows_work != NULL && !options->allows_work(method->work, options->user))
        return;

    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_errors errors = {0};
    ProtobufCMessage *input = NULL;
    const struct atl_param node = {.name = "node", .value = options->node};
    if (atl_params_decode(rpc->input, &node, atl_message_field(rpc->input, "node") != NULL, &arena, &input,
                          &errors) != ATL_OK) {
        atl_log(ATL_ERROR, "host-call-failed", "%s: %s", rpc->name, errors.items[0].text);
        return;
    }
    method->is_running = true;
    atl_forwarder_call(method->periodic->forwarder, rpc, input, on_periodic_end, method);
}

static int64_t call_due_methods(int64_t now, void *user)
{
    struct atl_periodic *periodic = user;
    int64_t next = INT64_MAX;
    for (struct periodic_method *method = periodic->methods; method < periodic->methods + periodic->count;
         method++) {
        const bool is_due = atl_work_is_due(method->work, method->due_at, now);
        if (is_due)
            method->due_at = now + method->work->period_s;
        if ((is_due || method->is_asked) && !method->is_running)
            call_periodic(method);
        next = method->due_at < next ? method->due_at : next;
    }
    return next;
}

void atl_periodic_hasten(struct atl_periodic *periodic, const char *name)
{
    for (size_t i = 0; periodic != NULL && i < periodic->count; i++) {
        if (strcmp((*periodic->methods[i].work->rpc)->name, name) != 0)
            continue;
        periodic->methods[i].is_asked = true;
        atl_scheduler_wake(periodic->passes, ATL_MS);
    }
}

struct atl_periodic *atl_periodic_new(struct atl_forwarder *forwarder,
                                      const struct atl_forwarder_options *options)
{
    const struct atl_worker *worker = options->worker;
    struct atl_periodic *periodic =
        atl_alloc0(sizeof *periodic + worker->work_count * sizeof periodic->methods[0]);
    periodic->forwarder = forwarder;
    periodic->options = options;
    for (const struct atl_work *work = worker->works; work < worker->works + worker->work_count; work++)
        if (work->period_s != 0)
            periodic->methods[periodic->count++] = (struct periodic_method){
                .periodic = periodic, .work = work, .due_at = atl_clock_wall_seconds() + work->delay_s};
    if (periodic->count == 0) {
        free(periodic);
        return NULL;
    }

    periodic->passes = atl_scheduler_new(options->loop, PASS_PERIOD_S, call_due_methods, periodic);
    atl_scheduler_wake(periodic->passes, ATL_MS);
    return periodic;
}

void atl_periodic_free(struct atl_periodic **periodic)
{
    if (*periodic == NULL)
        return;
    atl_scheduler_free(&(*periodic)->passes);
    free(ATL_STEAL(*periodic));
}
