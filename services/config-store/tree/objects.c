/* Connects the objects of a section file to config-store's tree and to its edits. */
#include "tree/objects.h"

enum atl_code config_objects_load(const struct config_tree *tree, const struct atl_collection *collection,
                                  struct atl_arena *arena, struct atl_objects *ret_objects,
                                  struct atl_error *err)
{
    const struct config_file *file = config_tree_get(tree, collection->path);
    *ret_objects = (struct atl_objects){.collection = collection, .arena = arena};
    return atl_objects_read(ret_objects, file != NULL ? (const char *)file->bytes : "",
                            file != NULL ? file->size : 0, err);
}

struct atl_change config_change_of(struct atl_request *request, const ProtobufCMessage *input)
{
    return (struct atl_change){.verb = atl_request_rpc(request)->verb,
                               .table = atl_request_rpc(request)->input,
                               .input = input,
                               .request = request};
}

void config_edit_objects(struct config_edit *edit, const struct atl_objects *objects,
                         const struct atl_change *change)
{
    const struct atl_writes writes = atl_objects_list_writes(objects, change);
    for (const struct atl_write *write = writes.items; write < writes.items + writes.count; write++) {
        struct atl_buf text = {0};
        if (write->bytes == NULL) {
            config_edit_delete(edit, write->path);
            continue;
        }
        atl_buf_add(&text, write->bytes, write->size);
        config_edit_file(edit, write->path, &text);
    }
}

/* --- requests --- */

struct change_op { /* lives as long as the request */
    struct config_collection_server server;
    const ProtobufCMessage *input;
};

static enum atl_code make_change(struct config_edit *edit, const struct change_op *op, struct atl_error *err)
{
    struct atl_change change = config_change_of(edit->request, op->input);
    struct atl_objects objects;
    ATL_TRY(config_objects_load(config_store_ahead(edit->config->store), op->server.collection,
                                atl_request_arena(edit->request), &objects, err));
    ATL_TRY(atl_objects_change(&objects, &change, err));
    if (op->server.after != NULL)
        ATL_TRY(op->server.after(edit, &change, err));
    config_edit_objects(edit, &objects, &change);
    return ATL_OK;
}

static bool commit_change(struct config_edit *edit, const void *params)
{
    struct atl_error error;
    if (make_change(edit, params, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_finish(edit);
    return true;
}

static enum atl_code show_objects(const struct config_collection_server *server, struct atl_request *request,
                                  const ProtobufCMessage *input, struct atl_error *err)
{
    const struct atl_query query = {.rpc = atl_request_rpc(request),
                                    .input = input,
                                    .fill_row = server->fill_row,
                                    .request = request,
                                    .user = server->user};
    struct atl_objects objects;
    ProtobufCMessage *output = NULL;
    ATL_TRY(config_objects_load(config_store_tree(server->config->store), server->collection,
                                atl_request_arena(request), &objects, err));
    ATL_TRY(atl_objects_show(&objects, &query, &output, err));
    return atl_request_reply(request, output);
}

void config_collection_answer(const struct config_collection_server *server, struct atl_request *request,
                              const ProtobufCMessage *input)
{
    const struct change_op op = {*server, input};
    struct atl_error error;
    if (atl_request_rpc(request)->verb != ATL_GET)
        config_edit_run(server->config, request, commit_change,
                        atl_arena_copy(atl_request_arena(request), &op, sizeof op));
    else if (show_objects(server, request, input, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
}
