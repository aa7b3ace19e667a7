/* The task that follows a change of the host's network. The change does not depend on it. */
#include "apply/client.h"
#include "atoll/network/v1/root.msg.h"
#include "host/host.h"

constexpr atl_ns APPLY_TIMEOUT =
    40 * 60 * ATL_SECOND; /* more than the sum of the limits in atoll-network-apply */
constexpr atl_ns DECIDE_TIMEOUT = 5 * ATL_SECOND;

struct follower {
    struct atl_task *task;
    struct atl_error error;
    bool done;
};

static void on_log(const char *line, void *user)
{
    const struct follower *follower = user;
    atl_task_log(follower->task, "%s", line);
}

static void on_done(const struct atl_error *error, const ProtobufCMessage *, void *user)
{
    struct follower *follower = user;
    follower->error = *error;
    follower->done = true;
}

static bool has_ended(void *user)
{
    const struct follower *follower = user;
    return follower->done || atl_task_stopped(follower->task);
}

static enum atl_code ask_for_rollback(struct atl_task *task, struct atl_error *err)
{
    auto decision = pb_network_decide_change();
    auto root = pb_network_root_request();
    pb_network_decide_change_set_order(&decision, "rollback");
    root.decide_change = &decision;
    const struct sdn_apply_options options = {
        .run_dir = atl_task_run_dir(task), .request = &root, .timeout = DECIDE_TIMEOUT};
    if (sdn_apply_wait(&options, NULL, NULL, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped; the node rolls the change back");
    return atl_fail(err, ATL_E_CANCELLED, NULL,
                    "the task was stopped, but not the change; see `atoll network status`");
}

enum atl_code sdn_host_task_apply(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Network__V1__RootRequest *request = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__network__v1__root_request, &request, err));
    struct follower follower = {.task = task};
    const struct sdn_apply_options options = {.run_dir = atl_task_run_dir(task),
                                              .request = request,
                                              .timeout = APPLY_TIMEOUT,
                                              .on_log = on_log,
                                              .user = &follower};
    const Atoll__Network__V1__ApplyChange *change = options.request->apply_change;
    for (size_t i = 0; change != NULL && i < change->n_note; i++)
        atl_task_log(task, "%s", change->note[i]);
    struct sdn_apply_op *op = sdn_apply_start(atl_task_loop(task), &options, on_done);
    (void)atl_loop_wait_for(atl_task_loop(task), has_ended, &follower, ATL_NO_TIMEOUT);
    if (!follower.done) {
        sdn_apply_cancel(op);
        return ask_for_rollback(task, err);
    }
    if (follower.error.code == ATL_OK)
        return ATL_OK;
    return atl_fail_as(err, follower.error.code, follower.error.field, follower.error.text,
                       follower.error.coding);
}
