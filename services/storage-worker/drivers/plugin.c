/* Runs a storage plugin, and passes on its progress and its reply. */
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/worker.atl.h"
#include "drivers/driver.h"
#include "io/process.h"
#include "pure/codec/codec.h"

#define SYSTEM_PLUGINS "/usr/lib/atoll/storage-plugins"

struct plugin_op {
    struct worker_call *call;
    struct atl_buf line;
    bool has_replied;
    int exit_status;
    char last_error[256]; /* the end of its standard error */
};

/* Returns false for a line that is not a reply. */
static bool handle_line(struct plugin_op *op)
{
    ProtobufCMessage *message = NULL;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct atl_message *table = &atl_msg_storage_v1_WorkerReply;
    if (atl_json_decode(table, op->line.data, op->line.length, &scratch, &message, NULL) != ATL_OK)
        return false;
    const Atoll__Storage__V1__WorkerReply *reply = (const void *)message;
    if (reply->has_progress) {
        worker_progress(reply->progress);
        return true;
    }
    op->has_replied =
        atl_json_decode(table, op->line.data, op->line.length, op->call->arena, &message, NULL) == ATL_OK;
    op->call->out = (void *)message;
    return true;
}

static bool on_output(const uint8_t *bytes, size_t size, void *user)
{
    struct plugin_op *op = user;
    for (size_t i = 0; i < size && !op->has_replied; i++) {
        atl_buf_char(&op->line, (char)bytes[i]);
        if (bytes[i] != '\n')
            continue;
        if (!handle_line(op))
            return false;
        atl_buf_reset(&op->line);
    }
    return op->line.length < ATL_PROCESS_CAPTURE_MAX;
}

static bool on_errors(const uint8_t *bytes, size_t size, void *user)
{
    struct plugin_op *op = user;
    while (size > 0 && bytes[size - 1] == '\n')
        size--;
    const uint8_t *end = memrchr(bytes, '\n', size);
    const size_t start = end != NULL ? (size_t)(end + 1 - bytes) : 0;
    const size_t length = size - start < sizeof op->last_error ? size - start : sizeof op->last_error - 1;
    if (length == 0)
        return true;
    memcpy(op->last_error, bytes + start, length);
    op->last_error[length] = '\0';
    return true;
}

static void on_end(const struct atl_process_end *end, void *user)
{
    struct plugin_op *op = user;
    op->exit_status = end->exit_status;
    if (!op->has_replied && !end->cancelled && op->line.length > 0) /* the last line has no end */
        (void)handle_line(op);
}

enum atl_code worker_call_plugin(struct worker_call *call, struct atl_error *err)
{
    const char *name = call->settings->program;
    if (worker_require(name, "program", err) != ATL_OK)
        return ATL_E_INVALID;
    const char *path = atl_arena_format(call->arena, "%s/plugins/%s", call->state_dir, name);
    if (access(path, X_OK) != 0)
        path = atl_arena_format(call->arena, SYSTEM_PLUGINS "/%s", name);
    if (access(path, X_OK) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "this node lacks the plugin %s", path);
    ATL_BUF_AT_EXIT struct atl_buf request = {0};
    pb_storage_worker_request_set_credential(call->in, call->credential);
    atl_json_encode(&atl_msg_storage_v1_WorkerRequest, &call->in->base, &request, NULL);
    atl_buf_char(&request, '\n');
    const char *const argv[] = {path, NULL};
    const char *const env[] = {atl_arena_format(call->arena, "ATOLL_RUN_DIR=%s/plugins", call->run_dir),
                               NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .env = env,
                                                .pass = &call->lock,
                                                .pass_count = call->lock > 0,
                                                .input = request.data,
                                                .input_size = request.length,
                                                .on_output = on_output,
                                                .on_errors = on_errors};
    struct plugin_op op = {.call = call};
    const enum atl_code code = atl_process_wait(&options, on_end, &op, err);
    atl_buf_done(&op.line);
    if (code != ATL_OK)
        return ATL_E_IO;
    if (op.has_replied)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the plugin %s gave no valid reply (exit status %d)%s%s", name,
                    op.exit_status, op.last_error[0] != '\0' ? ": " : "", op.last_error);
}
