/* The wait for a task, against a scripted node. This file supplies the clock and the own task. */
#include "atl_test.h"

#include "atoll/task/v1/task.msg.h"
#include "client/client.h"
#include "task/wait.h"

#define UPID "UPID:n2:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:"

struct world {
    atl_ns now;
    atl_ns ends;        /* the task */
    const char *result; /* its exit status */
    atl_ns silent_from;
    atl_ns silent_until;
    enum atl_code refusal; /* of the parameter `wait` */
    enum atl_code silence; /* ATL_OK: ATL_E_UNAVAILABLE */
    enum atl_code stop_result;
    bool is_stopped; /* the own task */
    int requests;
    int stops;
    int warnings;
    int answers;
    double progress;
};
static struct world world;
#define OWN_TASK ((struct atl_task *)(void *)&world)

atl_ns atl_clock_monotonic(void)
{
    return world.now;
}

bool atl_wait_sleep(atl_ns time, const atomic_bool *)
{
    world.now += time;
    return true;
}

bool atl_task_stopped(const struct atl_task *)
{
    return world.is_stopped;
}

void atl_task_progress(struct atl_task *, double done, const char *, ...)
{
    world.progress = done;
}

void atl_task_warn(struct atl_task *, const char *, ...)
{
    world.warnings++;
}

static enum atl_code call_node(const struct atl_client *client, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    if (rpc == &atl_rpc_task_v1_Tasks_Stop) {
        world.stops++;
        return world.stop_result;
    }
    const Atoll__Task__V1__GetStatusRequest *request = (const void *)input;
    assert_string_equal(request->node, "n2");
    world.requests++;
    if (world.now >= world.silent_from && world.now < world.silent_until)
        return atl_fail(err, world.silence ?: ATL_E_UNAVAILABLE, NULL, "silent");
    if (request->has_wait && world.refusal != ATL_OK)
        return atl_fail(err, world.refusal, "wait", "unknown");

    world.now += request->wait * ATL_SECOND;
    auto reply = pb_task_get_status_reply_new(client->arena);
    pb_task_get_status_reply_set_status(reply, world.now >= world.ends ? "stopped" : "running");
    pb_task_get_status_reply_set_exitstatus(reply, world.now >= world.ends ? world.result : NULL);
    pb_task_get_status_reply_set_progress(reply, 0.5);
    pb_task_get_status_reply_set_progress_text(reply, "half");
    *ret_output = &reply->base;
    return ATL_OK;
}

static enum atl_code wait_for_task(struct atl_client_wait options, struct atl_error *err)
{
    static const struct atl_transport transport = {.call = call_node};
    return atl_client_wait_task(&(const struct atl_client){.transport = &transport}, UPID, options, err);
}

static void the_node_holds_each_request(void **)
{
    world = (struct world){.ends = 5 * ATL_SECOND, .result = "WARNINGS: 2"};
    assert_int_equal(wait_for_task((struct atl_client_wait){.own_task = OWN_TASK}, NULL), ATL_OK);
    assert_int_equal(world.requests, 5);
    assert_true(world.progress > 0);
}

static void a_failure_or_a_missing_result_is_an_error(void **)
{
    struct atl_error error = {0};
    world = (struct world){.result = "no space"};
    assert_int_equal(wait_for_task((struct atl_client_wait){0}, &error), ATL_E_STATE);
    assert_string_equal(error.text, "no space");
    world = (struct world){0};
    assert_int_equal(wait_for_task((struct atl_client_wait){0}, NULL), ATL_E_STATE);
}

static void a_node_that_refuses_to_wait_is_polled(void **)
{
    const enum atl_code refusals[] = {ATL_E_UNIMPLEMENTED, ATL_E_INVALID, ATL_E_STATE /* over HTTPS */};
    for (size_t i = 0; i < ATL_COUNT(refusals); i++) {
        world = (struct world){.ends = 10 * ATL_MINUTE, .result = "OK", .refusal = refusals[i]};
        assert_int_equal(wait_for_task((struct atl_client_wait){0}, NULL), ATL_OK);
        assert_in_range(world.requests, 600, 700); /* once a second, after a faster start */
    }
}

static void the_patience_counts_from_the_last_answer(void **)
{
    const struct {
        atl_ns patience;
        enum atl_code code;
    } cases[] = {{0, ATL_E_UNAVAILABLE}, {9 * ATL_SECOND, ATL_E_UNAVAILABLE}, {11 * ATL_SECOND, ATL_OK}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        world = (struct world){.ends = ATL_MINUTE,
                               .result = "OK",
                               .silent_from = 20 * ATL_SECOND,
                               .silent_until = 30 * ATL_SECOND};
        assert_int_equal(wait_for_task((struct atl_client_wait){.patience = cases[i].patience}, NULL),
                         cases[i].code);
    }
}

static void a_stop_reaches_the_other_task_only_on_request(void **)
{
    const struct atl_client_wait passing = {.own_task = OWN_TASK, .passes_stop = true};
    world = (struct world){.is_stopped = true};
    assert_int_equal(wait_for_task((struct atl_client_wait){.own_task = OWN_TASK}, NULL), ATL_E_CANCELLED);
    assert_int_equal(world.stops, 0);
    assert_int_equal(wait_for_task(passing, NULL), ATL_E_CANCELLED);
    assert_true(world.stops == 1 && world.warnings == 0);
    world.stop_result = ATL_E_DENIED;
    assert_int_equal(wait_for_task(passing, NULL), ATL_E_CANCELLED);
    assert_int_equal(world.warnings, 1);
}

static void other_errors_count_as_silence_only_on_request(void **)
{
    const struct {
        struct atl_client_wait options;
        enum atl_code code;
    } cases[] = {{{.patience = ATL_MINUTE}, ATL_E_DENIED},
                 {{.patience = ATL_SECOND, .tolerates_errors = true}, ATL_E_UNAVAILABLE},
                 {{.patience = ATL_MINUTE, .tolerates_errors = true}, ATL_OK}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        world = (struct world){.result = "OK", .silent_until = 10 * ATL_SECOND, .silence = ATL_E_DENIED};
        assert_int_equal(wait_for_task(cases[i].options, NULL), cases[i].code);
    }
}

static enum atl_code fail_after_two_seconds(void *, struct atl_error *err)
{
    return world.now < 2 * ATL_SECOND ? ATL_OK : atl_fail(err, ATL_E_CONFLICT, NULL, "lost");
}

static void count_answer(void *, const struct atl_client *)
{
    world.answers++;
}

static void a_failed_check_is_a_stop_that_may_be_awaited(void **)
{
    const struct world start = {.ends = 5 * ATL_SECOND, .result = "interrupted"};
    struct atl_client_wait options = {.go_on = fail_after_two_seconds, .on_status = count_answer};
    world = start;
    assert_int_equal(wait_for_task(options, NULL), ATL_E_CONFLICT);
    assert_true(world.answers == 2 && world.stops == 0);

    options.passes_stop = options.awaits_stop = true;
    world = start;
    assert_int_equal(wait_for_task(options, NULL), ATL_E_STATE);
    assert_true(world.answers == 5 && world.stops == 1);
    world = start;
    world.stop_result = ATL_E_UNAVAILABLE;
    assert_int_equal(wait_for_task(options, NULL), ATL_E_STATE);
    assert_int_equal(world.stops, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_node_holds_each_request),
        cmocka_unit_test(a_failure_or_a_missing_result_is_an_error),
        cmocka_unit_test(a_node_that_refuses_to_wait_is_polled),
        cmocka_unit_test(the_patience_counts_from_the_last_answer),
        cmocka_unit_test(a_stop_reaches_the_other_task_only_on_request),
        cmocka_unit_test(other_errors_count_as_silence_only_on_request),
        cmocka_unit_test(a_failed_check_is_a_stop_that_may_be_awaited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
