/* The Directory service: stores the keys of this node's services in its record, and lists all records. */
#include <string.h>

#include "atoll/store/v1/directory.msg.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "config.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "tree/retry.h"

constexpr int TRIES_MAX = 5;

struct announce_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__AnnounceRequest *input;
    struct config_retry retry; /* two services may announce at the same time */
};

static void answer_announce(struct atl_request *request, bool unchanged)
{
    auto reply = pb_store_announce_reply();
    pb_store_announce_reply_set_unchanged(&reply, unchanged);
    (void)atl_request_reply(request, &reply.base);
}

static void on_written(const struct config_store_result *result, void *user)
{
    struct announce_op *announce_op = user;
    if (result->code == ATL_OK)
        answer_announce(announce_op->request, false);
    else
        atl_request_fail(announce_op->request, &result->error, NULL);
}

/* Returns the service's entry, adding it if necessary. Returns NULL if the record is full. */
static Atoll__Store__V1__ServiceKey *find_or_add_key(Atoll__Store__V1__DirectoryNode *record,
                                                     const char *service, struct atl_arena *arena)
{
    for (size_t i = 0; i < record->n_key; i++)
        if (strcmp(record->key[i]->service, service) == 0)
            return record->key[i];
    if (record->n_key >= ATL_DIRECTORY_KEYS)
        return NULL;
    Atoll__Store__V1__ServiceKey **lines =
        atl_arena_array(arena, Atoll__Store__V1__ServiceKey *, record->n_key + 1);
    for (size_t i = 0; i < record->n_key; i++)
        lines[i] = record->key[i];
    auto line = pb_store_service_key_new(arena);
    line->service = atl_arena_strdup(arena, service);
    lines[record->n_key++] = line;
    record->key = lines;
    return line;
}

static Atoll__Store__V1__DirectoryNode *read_record(const struct config_file *file, struct atl_arena *arena)
{
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    return file != NULL ? atoll__store__v1__directory_node__unpack(&allocator, file->size, file->bytes)
                        : NULL;
}

static bool is_announced(const Atoll__Store__V1__DirectoryNode *record,
                         const Atoll__Store__V1__ServiceKey *line,
                         const Atoll__Store__V1__AnnounceRequest *input)
{
    return line->public_key.len == input->public_key.len &&
           memcmp(line->public_key.data, input->public_key.data, input->public_key.len) == 0 &&
           (!input->has_protocol_minor ||
            (record->has_protocol_minor && record->protocol_minor == input->protocol_minor));
}

static void write_record(struct announce_op *announce_op, const char *path,
                         const Atoll__Store__V1__DirectoryNode *record, uint64_t number)
{
    struct atl_arena *arena = atl_request_arena(announce_op->request);
    size_t size = atoll__store__v1__directory_node__get_packed_size(record);
    uint8_t *bytes = atl_arena_alloc(arena, size);
    (void)atoll__store__v1__directory_node__pack(record, bytes); /* returns the size */
    const struct config_compare compare = {.kind = CONFIG_AT_REVISION,
                                           .path = path,
                                           .epoch = config_store_revision(announce_op->config->store).epoch,
                                           .number = number};
    const struct config_op op = {.kind = CONFIG_PUT, .path = path, .bytes = bytes, .size = size};
    const struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1};
    config_retry_submit(&announce_op->retry, &txn);
}

static bool attempt_announce(void *user)
{
    struct announce_op *announce_op = user;
    struct atl_request *request = announce_op->request;
    struct config_service *config = announce_op->config;
    struct atl_arena *arena = atl_request_arena(request);
    const char *path = atl_arena_format(arena, ATL_DIRECTORY_PREFIX "%s", config->program->node);
    const struct config_file *file = config_tree_get(config_store_ahead(config->store), path);
    Atoll__Store__V1__DirectoryNode *record = read_record(file, arena);
    if (record == NULL) {
        config_refuse(request, ATL_E_STATE, NULL, "node '%s' is not in a cluster", config->program->node);
        return false;
    }
    const Atoll__Store__V1__AnnounceRequest *input = announce_op->input;
    Atoll__Store__V1__ServiceKey *line =
        find_or_add_key(record, atl_request_principal(request)->service, arena);
    if (line == NULL) {
        config_refuse(request, ATL_E_LIMIT, NULL, "the record of node '%s' is full", config->program->node);
        return false;
    }
    if (is_announced(record, line, input)) {
        answer_announce(request, true);
        return false;
    }
    line->public_key = input->public_key;
    if (input->has_protocol_minor) {
        pb_store_directory_node_set_protocol_minor(record, input->protocol_minor);
    }
    write_record(announce_op, path, record, file->number);
    return true;
}

static enum atl_code handle_announce(struct config_service *config, struct atl_request *request,
                                     const Atoll__Store__V1__AnnounceRequest *input, struct atl_error *err)
{
    if (atl_request_principal(request)->node != NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "a service must announce its key on its own node");
    if (input->public_key.len != ATL_BUS_KEY_SIZE)
        return atl_fail(err, ATL_E_INVALID, "public_key", "a key must have %d bytes", ATL_BUS_KEY_SIZE);
    struct announce_op *announce_op = atl_arena_new(atl_request_arena(request), struct announce_op);
    *announce_op = (struct announce_op){.config = config, .request = request, .input = input};
    announce_op->retry = (struct config_retry){.store = config->store,
                                               .request = request,
                                               .attempt = attempt_announce,
                                               .done = on_written,
                                               .tries_max = TRIES_MAX,
                                               .is_idempotent = true,
                                               .user = announce_op};
    config_retry_run(&announce_op->retry);
    return ATL_OK;
}

static void add_record(Atoll__Store__V1__LookReply *reply, const struct config_file *file,
                       struct atl_arena *arena)
{
    auto record = pb_store_look_reply_record_new(arena);
    record->node = atl_arena_strdup(arena, file->path + strlen(ATL_DIRECTORY_PREFIX));
    record->content.data = atl_arena_copy(arena, file->bytes, file->size);
    record->content.len = file->size;
    reply->record[reply->n_record++] = record;
}

/* The gateway of an associate may query any node. */
static bool is_associate(const struct config_service *config, const char *node)
{
    const struct atl_directory_node *record =
        node != NULL ? atl_directory_node(config->program->directory, node) : NULL;
    return record != NULL && record->associate;
}

static enum atl_code handle_look(struct config_service *config, struct atl_request *request,
                                 const Atoll__Store__V1__LookRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct config_tree *tree = config_store_tree(config->store);
    const char *own = atl_arena_format(arena, ATL_DIRECTORY_PREFIX "%s", config->program->node);
    const char *from = atl_request_principal(request)->node;
    if ((from != NULL && !is_associate(config, from)) || config_tree_get(tree, own) == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "node '%s' is not in a cluster", config->program->node);
    auto reply = pb_store_look_reply();
    reply.record = atl_arena_array(arena, Atoll__Store__V1__LookReply__Record *, ATL_DIRECTORY_NODES);
    for (size_t at = config_tree_seek(tree, ATL_DIRECTORY_PREFIX);
         at < tree->count && reply.n_record < ATL_DIRECTORY_NODES &&
         atl_text_begins(tree->files[at]->path, ATL_DIRECTORY_PREFIX);
         at++)
        add_record(&reply, tree->files[at], arena);
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(store_v1_Directory, struct config_service, .Announce_try = handle_announce,
             .Look_try = handle_look);

void config_serve_directory(struct config_service *config)
{
    ATL_SERVE(config->bus, store_v1_Directory, config);
}
