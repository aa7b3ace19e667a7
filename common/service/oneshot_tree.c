/* Calls other services, and reads and writes the tree, for a worker. */
#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "bus/directory.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"
#include "pure/codec/preview.h"
#include "service/oneshot.h"
#include "tree/txn_author.h"

constexpr atl_ns CALL_TIMEOUT = 15 * ATL_SECOND;

static enum atl_code open_bus(struct atl_oneshot *call, struct atl_error *err)
{
    if (call->bus != NULL)
        return ATL_OK;
    if (call->task != NULL && !call->has_own_user)
        return atl_task_bus(call->task, &call->bus, err);
    if (call->loop == NULL)
        call->loop = call->task != NULL ? atl_task_loop(call->task) : atl_loop_new();
    const struct atl_bus_options options = {.loop = call->loop,
                                            .service = call->service,
                                            .node = call->node,
                                            .run_dir = call->run_dir,
                                            .client_only = true};
    return atl_bus_open(&options, &call->bus, err);
}

enum atl_code atl_oneshot_bus(struct atl_oneshot *call, struct atl_bus **ret_bus, struct atl_error *err)
{
    ATL_TRY(open_bus(call, err));
    *ret_bus = call->bus;
    return ATL_OK;
}

enum atl_code atl_oneshot_call(struct atl_oneshot *call, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const void **ret_output, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    const struct atl_call_options options = {.deadline = CALL_TIMEOUT,
                                             .task = call->task != NULL ? atl_task_upid(call->task) : NULL};
    const struct atl_oneshot_passed passed = {.rpc = rpc, .input = input, .deadline = CALL_TIMEOUT};
    ATL_TRY(open_bus(call, err));
    if (call->has_own_user && rpc->service != &atl_svc_store_v1_Store)
        ATL_TRY(atl_oneshot_pass(call, &passed, call->arena, &output, err));
    else
        ATL_TRY(atl_bus_call_wait(call->bus, rpc, input, &options, call->arena, &output, err));
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

const struct atl_directory *atl_oneshot_directory(struct atl_oneshot *call)
{
    if (call->directory != NULL)
        return call->directory;
    call->directory = atl_directory_new();
    atl_directory_persist(call->directory,
                          atl_arena_format(call->arena, "%s/%s/directory", call->state_dir, call->service));
    return call->directory;
}

enum atl_code atl_oneshot_join_cluster(struct atl_oneshot *call, struct atl_error *err)
{
    if (call->has_joined)
        return ATL_OK;
    ATL_TRY(open_bus(call, err));
    (void)atl_oneshot_directory(call);
    call->has_joined = true;

    const struct atl_bus_cluster cluster = {
        .directory = call->directory,
        .key_file = atl_arena_format(call->arena, "%s/%s/bus.key", call->state_dir, call->service)};
    return atl_bus_join_cluster(call->bus, &cluster, err);
}

enum atl_code atl_oneshot_call_node(struct atl_oneshot *call, const char *node, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const void **ret_output,
                                    struct atl_error *err)
{
    const struct atl_task_call remote = {.rpc = rpc, .input = input, .deadline = CALL_TIMEOUT, .node = node};
    const struct atl_call_options options = {.deadline = 3 * ATL_SECOND, .node = node};
    const ProtobufCMessage *output = NULL;
    if (strcmp(node, call->node) == 0)
        return atl_oneshot_call(call, rpc, input, ret_output, err);
    if (call->task == NULL)
        ATL_TRY(atl_oneshot_join_cluster(call, err));
    if (call->task != NULL)
        ATL_TRY(atl_task_call_at(call->task, &remote, call->arena, &output, err));
    else
        ATL_TRY(atl_bus_call_wait(call->bus, rpc, input, &options, call->arena, &output, err));
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

enum atl_code atl_oneshot_read(struct atl_oneshot *call, const char *path, struct atl_file *ret_file,
                               struct atl_error *err)
{
    ATL_TRY(open_bus(call, err));
    enum atl_code code = atl_store_get_wait(call->bus, path, call->arena, ret_file, err);
    if (code != ATL_E_ABSENT)
        return code;
    *ret_file = (struct atl_file){.path = atl_arena_strdup(call->arena, path), .bytes = ""};
    return ATL_OK;
}

static struct atl_file copy_file(const Atoll__Store__V1__File *file, struct atl_arena *arena)
{
    char *bytes = atl_arena_alloc(arena, file->content.len + 1);
    if (file->content.len > 0)
        memcpy(bytes, file->content.data, file->content.len);
    return (struct atl_file){file->path, bytes, file->content.len, atl_revision_from_message(file->revision)};
}

enum atl_code atl_oneshot_list(struct atl_oneshot *call, const char *prefix, struct atl_file **ret_files,
                               size_t *ret_count, struct atl_error *err)
{
    auto request = pb_store_list_request();
    struct atl_file *files = NULL;
    size_t count = 0;
    size_t capacity = 0;
    pb_store_list_request_set_prefix(&request, &prefix, 1);
    for (bool has_more = true; has_more;) {
        const void *output = NULL;
        ATL_TRY(atl_oneshot_call(call, &atl_rpc_store_v1_Store_List, &request.base, &output, err));
        const Atoll__Store__V1__ListReply *reply = output;
        for (size_t i = 0; i < reply->n_file; i++) {
            ATL_APPEND(call->arena, files, count, &capacity, copy_file(reply->file[i], call->arena));
            request.after = reply->file[i]->path;
        }
        has_more = reply->more && reply->n_file > 0;
    }
    *ret_files = files;
    *ret_count = count;
    return ATL_OK;
}

bool atl_oneshot_is_absent(const struct atl_file *file)
{
    return atl_revision_equal(file->revision, (struct atl_revision){0});
}

static void require_unchanged(struct atl_txn *txn, const struct atl_file *file)
{
    if (atl_oneshot_is_absent(file))
        atl_txn_absent(txn, file->path);
    else
        atl_txn_compare(txn, file->path, file->revision);
}

void atl_oneshot_put(struct atl_txn *txn, const struct atl_file *file, const char *text)
{
    require_unchanged(txn, file);
    if (text != NULL)
        atl_txn_put(txn, file->path, text, strlen(text));
    else if (!atl_oneshot_is_absent(file))
        atl_txn_delete(txn, file->path);
}

enum atl_code atl_oneshot_commit(struct atl_oneshot *call, const struct atl_txn *txn, struct atl_error *err)
{
    atl_assert(call->rpc == NULL || !atl_rpc_is_preview(call->rpc));
    struct atl_revision revision;
    ATL_TRY(open_bus(call, err));
    const struct atl_txn_author author =
        call->request != NULL
            ? (struct atl_txn_author){.assertion = call->request->assertion, .action = call->request->action}
            : (struct atl_txn_author){};
    enum atl_code code = atl_txn_send_wait_as(call->bus, author, txn, CALL_TIMEOUT, &revision, err);
    call->lost_race = code == ATL_E_CONFLICT;
    return code;
}

enum atl_code atl_oneshot_write(struct atl_oneshot *call, const struct atl_file *file, const char *text,
                                struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_oneshot_put(&txn, file, text);
    return atl_oneshot_commit(call, &txn, err);
}

enum atl_code atl_oneshot_write_message(struct atl_oneshot *call, struct atl_file *file,
                                        const ProtobufCMessage *message, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    const ProtobufCBinaryData bytes = atl_pack(message, call->arena);
    if (bytes.len == file->size && memcmp(bytes.data, file->bytes, bytes.len) == 0)
        return ATL_OK;

    require_unchanged(&txn, file);
    atl_txn_put(&txn, file->path, bytes.data, bytes.len);
    ATL_TRY(open_bus(call, err));
    enum atl_code code = atl_txn_send_wait(call->bus, &txn, CALL_TIMEOUT, &file->revision, err);
    call->lost_race = code == ATL_E_CONFLICT;
    if (code != ATL_OK)
        return code;

    file->bytes = (const char *)bytes.data;
    file->size = bytes.len;
    return ATL_OK;
}
