/* Calls other services, and reads and writes the tree, with the identity of compute-agent. */
#include "atoll/cluster/v1/options.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "program/host.h"
#include "pure/array.h"
#include "pure/digest.h"

#define CALL_TIMEOUT (15 * ATL_SECOND)

static enum atl_code open_bus(struct node_agent *host, struct atl_error *err)
{
    if (host->bus != NULL)
        return ATL_OK;
    if (host->task != NULL)
        return atl_task_bus(host->task, &host->bus, err);
    if (host->loop == NULL)
        host->loop = atl_loop_new();
    const struct atl_bus_options options = {.loop = host->loop,
                                            .service = "compute-agent",
                                            .node = host->node,
                                            .run_dir = host->run_dir,
                                            .client_only = true};
    return atl_bus_open(&options, &host->bus, err);
}

enum atl_code node_call(struct node_agent *host, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                        const void **ret_output, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    const struct atl_call_options options = {.deadline = CALL_TIMEOUT,
                                             .task = host->task != NULL ? atl_task_upid(host->task) : NULL};
    ATL_TRY(open_bus(host, err));
    ATL_TRY(atl_bus_call_wait(host->bus, rpc, input, &options, host->arena, &output, err));
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

static enum atl_code join_cluster(struct node_agent *host, struct atl_error *err)
{
    if (host->directory != NULL)
        return ATL_OK;
    ATL_TRY(open_bus(host, err));
    host->directory = atl_directory_new();
    atl_directory_persist(host->directory,
                          atl_arena_format(host->arena, "%s/compute-agent/directory", host->state_dir));
    const struct atl_bus_cluster cluster = {
        .directory = host->directory,
        .key_file = atl_arena_format(host->arena, "%s/compute-agent/bus.key", host->state_dir)};
    return atl_bus_join_cluster(host->bus, &cluster, err);
}

enum atl_code node_call_node(struct node_agent *host, const char *node, const struct atl_rpc *rpc,
                             const ProtobufCMessage *input, const void **ret_output, struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = input, .deadline = CALL_TIMEOUT, .node = node};
    const struct atl_call_options options = {.deadline = 3 * ATL_SECOND, .node = node};
    const ProtobufCMessage *output = NULL;
    if (strcmp(node, host->node) == 0)
        return node_call(host, rpc, input, ret_output, err);
    if (host->task == NULL)
        ATL_TRY(join_cluster(host, err));
    if (host->task != NULL)
        ATL_TRY(atl_task_call_at(host->task, &call, host->arena, &output, err));
    else
        ATL_TRY(atl_bus_call_wait(host->bus, rpc, input, &options, host->arena, &output, err));
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

enum atl_code node_tree_read(struct node_agent *host, const char *path, struct atl_file *ret_file,
                             struct atl_error *err)
{
    ATL_TRY(open_bus(host, err));
    enum atl_code code = atl_store_get_wait(host->bus, path, host->arena, ret_file, err);
    if (code != ATL_E_ABSENT)
        return code;
    *ret_file = (struct atl_file){.path = atl_arena_strdup(host->arena, path), .bytes = ""};
    return ATL_OK;
}

static struct atl_file copy_file(const Atoll__Store__V1__File *file, struct atl_arena *arena)
{
    char *bytes = atl_arena_alloc(arena, file->content.len + 1);
    if (file->content.len > 0)
        memcpy(bytes, file->content.data, file->content.len);
    return (struct atl_file){file->path, bytes, file->content.len, atl_revision_from_message(file->revision)};
}

enum atl_code node_tree_list(struct node_agent *host, const char *prefix, struct atl_file **ret_files,
                             size_t *ret_count, struct atl_error *err)
{
    Atoll__Store__V1__ListRequest request = pb_store_list_request();
    struct atl_file *files = NULL;
    size_t count = 0;
    size_t capacity = 0;
    pb_store_list_request_set_prefix(&request, &prefix, 1);
    for (bool has_more = true; has_more;) {
        const void *output = NULL;
        ATL_TRY(node_call(host, &atl_rpc_store_v1_Store_List, &request.base, &output, err));
        const Atoll__Store__V1__ListReply *reply = output;
        for (size_t i = 0; i < reply->n_file; i++) {
            ATL_APPEND(host->arena, files, count, &capacity, copy_file(reply->file[i], host->arena));
            request.after = reply->file[i]->path;
        }
        has_more = reply->more && reply->n_file > 0;
    }
    *ret_files = files;
    *ret_count = count;
    return ATL_OK;
}

static bool is_absent(const struct atl_file *file)
{
    return atl_revision_equal(file->revision, (struct atl_revision){0});
}

static void require_unchanged(struct atl_txn *txn, const struct atl_file *file)
{
    if (is_absent(file))
        atl_txn_absent(txn, file->path);
    else
        atl_txn_compare(txn, file->path, file->revision);
}

void node_tree_put(struct atl_txn *txn, const struct atl_file *file, const char *text)
{
    require_unchanged(txn, file);
    if (text != NULL)
        atl_txn_put(txn, file->path, text, strlen(text));
    else if (!is_absent(file))
        atl_txn_delete(txn, file->path);
}

enum atl_code node_tree_commit(struct node_agent *host, const struct atl_txn *txn, struct atl_error *err)
{
    struct atl_revision revision;
    ATL_TRY(open_bus(host, err));
    enum atl_code code = atl_txn_send_wait(host->bus, txn, CALL_TIMEOUT, &revision, err);
    host->lost_race = code == ATL_E_CONFLICT;
    return code;
}

enum atl_code node_tree_write(struct node_agent *host, const struct atl_file *file, const char *text,
                              struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    node_tree_put(&txn, file, text);
    return node_tree_commit(host, &txn, err);
}

enum atl_code node_tree_write_message(struct node_agent *host, struct atl_file *file,
                                      const ProtobufCMessage *message, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    uint8_t *bytes = atl_arena_alloc(host->arena, protobuf_c_message_get_packed_size(message) + 1);
    size_t size = protobuf_c_message_pack(message, bytes);
    if (size == file->size && memcmp(bytes, file->bytes, size) == 0)
        return ATL_OK;
    require_unchanged(&txn, file);
    atl_txn_put(&txn, file->path, bytes, size);
    ATL_TRY(open_bus(host, err));
    enum atl_code code = atl_txn_send_wait(host->bus, &txn, CALL_TIMEOUT, &file->revision, err);
    host->lost_race = code == ATL_E_CONFLICT;
    if (code != ATL_OK)
        return code;
    file->bytes = (const char *)bytes;
    file->size = size;
    return ATL_OK;
}

const Atoll__Cluster__V1__Datacenter *node_read_datacenter(struct node_agent *host)
{
    struct atl_error error = {0};
    struct atl_file file;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (node_tree_read(host, "datacenter.cfg", &file, &error) != ATL_OK ||
        atl_guest_decode(&atl_msg_cluster_v1_Datacenter, file.bytes, file.size, host->arena, &sections,
                         &count, NULL) != ATL_OK)
        return pb_cluster_datacenter_new(host->arena);
    return (const void *)sections[0].message;
}

char *node_digest(struct node_agent *host, const char *text)
{
    char *digest = atl_arena_alloc(host->arena, ATL_DIGEST_SIZE);
    atl_digest(text, strlen(text), digest);
    return digest;
}

enum atl_code node_check_digest(const char *text, const char *expected, struct atl_error *err)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text, strlen(text), digest);
    return atl_digest_check(digest, expected, err);
}
