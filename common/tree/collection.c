/* Connects the objects of a section file to the tree cache, to transactions and to requests. */
#include "tree/collection.h"

#include "atoll/task/v1/common.msg.h"

const struct atl_file *atl_txn_depend(struct atl_txn *txn, const struct atl_tree_cache *cache,
                                      const char *path)
{
    const struct atl_file *file = atl_tree_cache_get(cache, path);
    if (file != NULL)
        atl_txn_compare(txn, path, file->revision);
    else
        atl_txn_absent(txn, path);
    return file;
}

void atl_txn_discard(struct atl_txn *txn, const struct atl_tree_cache *cache, const char *path)
{
    if (atl_tree_cache_get(cache, path) == NULL)
        return;
    atl_txn_exists(txn, path); /* an edit starts again if another request has removed it */
    atl_txn_delete(txn, path);
}

enum atl_code atl_collection_load(const struct atl_tree_cache *cache, const struct atl_collection *collection,
                                  struct atl_arena *arena, struct atl_objects *ret_objects,
                                  struct atl_error *err)
{
    const struct atl_file *file = atl_tree_cache_get(cache, collection->path);
    *ret_objects = (struct atl_objects){.collection = collection, .arena = arena};
    return atl_objects_read(ret_objects, file != NULL ? file->bytes : "", file != NULL ? file->size : 0, err);
}

void atl_collection_store(const struct atl_tree_cache *cache, const struct atl_objects *objects,
                          const struct atl_change *change, struct atl_txn *txn)
{
    const struct atl_writes writes = atl_objects_list_writes(objects, change);
    (void)atl_txn_depend(txn, cache, objects->collection->path);
    for (const struct atl_write *write = writes.items; write < writes.items + writes.count; write++) {
        if (write->bytes != NULL)
            atl_txn_put(txn, write->path, write->bytes, write->size);
        else
            atl_txn_discard(txn, cache, write->path);
    }
}

/* --- requests --- */

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *input,
                                 struct atl_txn *txn, void *user, struct atl_errors *errors,
                                 struct atl_error *err)
{
    const struct atl_collection_server *server = user;
    struct atl_change change = {.verb = atl_request_rpc(request)->verb,
                                .table = atl_request_rpc(request)->input,
                                .input = input,
                                .request = request,
                                .errors = errors,
                                .user = server->user};
    struct atl_objects objects;
    ATL_TRY(
        atl_collection_load(server->cache, server->collection, atl_request_arena(request), &objects, err));

    if (server->before != NULL)
        ATL_TRY(server->before(&objects, &change, txn, err));
    ATL_TRY(atl_objects_change(&objects, &change, err));
    if (server->after != NULL)
        ATL_TRY(server->after(&objects, &change, txn, err));

    atl_collection_store(server->cache, &objects, &change, txn);
    return ATL_OK;
}

static void add_warnings(struct atl_request *request, void *user)
{
    const struct atl_collection_server *server = user;
    if (server->warn != NULL)
        server->warn(request, server->user);
}

static enum atl_code show_objects(const struct atl_collection_server *server, struct atl_request *request,
                                  const ProtobufCMessage *input, struct atl_error *err)
{
    const struct atl_query query = {.rpc = atl_request_rpc(request),
                                    .input = input,
                                    .fill_row = server->fill_row,
                                    .request = request,
                                    .user = server->user};
    struct atl_objects objects;
    ProtobufCMessage *output = NULL;
    ATL_TRY(
        atl_collection_load(server->cache, server->collection, atl_request_arena(request), &objects, err));
    ATL_TRY(atl_objects_show(&objects, &query, &output, err));
    return atl_request_reply(request, output);
}

void atl_collection_answer(const struct atl_collection_server *server, struct atl_request *request,
                           const ProtobufCMessage *input)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_collection_server *copy = atl_arena_copy(arena, server, sizeof *server);
    struct atl_error error = {0};
    if (atl_request_rpc(request)->verb != ATL_GET) {
        atl_edit_begin(server->edits, &(const struct atl_edit){.request = request,
                                                               .input = input,
                                                               .output = &pb_task_nothing_new(arena)->base,
                                                               .make = make_change,
                                                               .warn = add_warnings,
                                                               .user = copy});
        return;
    }

    add_warnings(request, copy);
    if (show_objects(server, request, input, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
}
