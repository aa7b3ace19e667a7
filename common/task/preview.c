/* Runs the preview of a task for a request; see preview.h. */
#include "task/preview.h"

#include "atoll/bus/v1/oneshot.atl.h"
#include "atoll/preview/v1/preview.atl.h"
#include "io/process.h"
#include "pure/codec/pack.h"

constexpr int PREVIEWS_MAX = 4; /* further requests wait, within the limits and deadlines of the bus */

struct preview_op { /* in the request's arena */
    struct atl_request *request;
    struct atl_loop *loop;
    const char *argv[ATL_TASK_ARGV_MAX];
    ProtobufCBinaryData spec;
    struct atl_process *process;
    struct atl_error error;
};

static unsigned int running_previews;

bool atl_request_is_preview(const struct atl_request *request)
{
    return atl_rpc_is_preview(atl_request_rpc(request));
}

static enum atl_code pass_preview_on(struct preview_op *op, const struct atl_process_end *end,
                                     struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Bus__V1__OneshotAnswer *answer =
        (const void *)atl_unpack(&atl_msg_bus_v1_OneshotAnswer, end->output, end->output_size, arena);
    if (end->exit_status != 0 || end->truncated || answer == NULL || !answer->has_code ||
        answer->code >= ATL_CODES)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the preview ended without a result: %.300s", end->errors);
    if (answer->code != ATL_OK)
        return atl_fail_as(err, (enum atl_code)answer->code, answer->field, answer->text ?: "",
                           answer->coding);

    const ProtobufCMessage *preview =
        atl_unpack(&atl_msg_preview_v1_Preview, answer->output.data, answer->output.len, arena);
    if (preview == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the preview gave an invalid answer");
    return atl_request_reply(op->request, preview);
}

static void on_preview_ended(const struct atl_process_end *end, void *user)
{
    struct preview_op *op = user;
    running_previews--;
    atl_request_on_cancel(op->request, NULL, NULL);
    if (pass_preview_on(op, end, &op->error) != ATL_OK)
        atl_request_fail(op->request, &op->error, NULL);
}

static void on_preview_cancelled(struct atl_request *request, void *user)
{
    struct preview_op *op = user;
    running_previews -= op->process != NULL;
    atl_process_free(op->process);
    (void)atl_fail(&op->error, ATL_E_CANCELLED, NULL, "the request was cancelled");
    atl_request_fail(request, &op->error, NULL);
}

static void start_preview(struct atl_request *request, bool is_cancelled, void *user)
{
    struct preview_op *op = user;
    const struct atl_process_options options = {.argv = op->argv,
                                                .input = (const char *)op->spec.data,
                                                .input_size = op->spec.len,
                                                .capture = ATL_PROCESS_CAPTURE_MAX};
    if (is_cancelled) {
        on_preview_cancelled(request, op);
    } else if (running_previews == PREVIEWS_MAX) {
        atl_request_hold(request, 20 * ATL_MS, start_preview, op);
    } else if (atl_process_start(op->loop, &options, on_preview_ended, op, &op->process, &op->error) !=
               ATL_OK) {
        op->error.code = ATL_E_IO; /* a missing program is no refusal */
        atl_request_fail(request, &op->error, NULL);
    } else {
        running_previews++;
        atl_request_on_cancel(request, on_preview_cancelled, op);
    }
}

void atl_task_reply_with_preview(struct atl_tasks *tasks, struct atl_request *request,
                                 const struct atl_task_start *start)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct preview_op *op = atl_arena_new(arena, struct preview_op);
    op->request = request;
    op->spec = atl_pack(start->spec, arena);
    op->loop =
        atl_tasks_preview_argv(tasks, atl_arena_format(arena, "%s" ATL_TASK_PREVIEW, start->type), op->argv);
    start_preview(request, false, op);
}
