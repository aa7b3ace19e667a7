/* Methods that show and change the sources of the catalogue. */
#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "images/download.h"
#include "tree/cache_text.h"
#include "tree/collection.h"

static enum atl_code read_sources(struct storage_agent *agent, struct atl_request *request,
                                  struct storage_sources *ret_sources, struct atl_error *err)
{
    if (!atl_tree_cache_ready(agent->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the storage-agent is waiting for config-store, try again");
    return storage_read_sources(agent, atl_request_arena(request), ret_sources, err);
}

/* Only a user who may change the sources sees their passwords. */
static enum atl_code read_for_caller(struct storage_agent *agent, struct atl_request *request,
                                     struct storage_sources *ret_sources, struct atl_error *err)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    ATL_TRY(read_sources(agent, request, ret_sources, err));
    if (atl_authorizer_require(agent->authorizer, atl_request_principal(request), "/", modify, NULL) ==
        ATL_OK)
        return ATL_OK;
    for (size_t i = 0; i < ret_sources->count; i++)
        storage_source_mask(ret_sources->rows[i]->settings, atl_request_arena(request));
    return ATL_OK;
}

static enum atl_code handle_list(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Image__V1__ListSourcesRequest *, struct atl_error *err)
{
    auto reply = pb_image_list_sources_reply();
    struct storage_sources sources = {0};
    ATL_TRY(read_for_caller(agent, request, &sources, err));
    reply.entry = sources.rows;
    reply.n_entry = sources.count;
    atl_tree_cache_warn(atl_tree_cache_get(agent->tree_cache, STORAGE_SOURCES_FILE), request);
    return atl_request_reply(request, &reply.base);
}

static enum atl_code handle_get(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Image__V1__SourceRequest *in, struct atl_error *err)
{
    const char *id = in->id;
    struct storage_sources sources = {0};
    const bool is_read = read_for_caller(agent, request, &sources, err) == ATL_OK;
    const Atoll__Image__V1__SourceRow *row = is_read ? storage_sources_find(&sources, id) : NULL;
    if (row != NULL)
        return atl_request_reply(request, &row->base);
    if (is_read)
        (void)atl_fail(err, ATL_E_ABSENT, "id", "source '%s' does not exist", id);
    return err->code;
}

static enum atl_code build_transaction(struct atl_request *request, const ProtobufCMessage *input,
                                       struct atl_txn *txn, void *user, struct atl_errors *,
                                       struct atl_error *err)
{
    struct storage_agent *agent = user;
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct atl_change change = {.verb = rpc->verb, .table = rpc->input, .input = input};
    struct storage_source_files files = {0};
    struct storage_sources sources = {0};
    ATL_TRY(read_sources(agent, request, &sources, err));
    ATL_TRY(storage_sources_change(&sources, &change, &files, err));

    (void)atl_txn_depend(txn, agent->tree_cache, STORAGE_SOURCES_FILE);
    atl_txn_put(txn, STORAGE_SOURCES_FILE, files.sources.data, files.sources.length);
    const struct atl_file *passwords = atl_tree_cache_get(agent->tree_cache, STORAGE_SOURCE_PASSWORDS);
    if (passwords != NULL) /* a new password alone does not change images.cfg */
        atl_txn_compare(txn, STORAGE_SOURCE_PASSWORDS, passwords->revision);
    if (files.passwords.length > 0)
        atl_txn_put(txn, STORAGE_SOURCE_PASSWORDS, files.passwords.data, files.passwords.length);
    else if (passwords != NULL)
        atl_txn_delete(txn, STORAGE_SOURCE_PASSWORDS);
    atl_buf_done(&files.sources);
    atl_buf_done(&files.passwords);
    return ATL_OK;
}

static void handle_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct atl_edit edit = {.request = request,
                                  .input = input,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = build_transaction,
                                  .user = user};
    atl_edit_begin(((struct storage_agent *)user)->edits, &edit);
}

ATL_HANDLERS(image_v1_Sources, struct storage_agent, .ListSources_try = handle_list,
             .GetSource_try = handle_get, .CreateSource_any = handle_change,
             .UpdateSource_any = handle_change, .DeleteSource_any = handle_change);

void storage_serve_sources(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, image_v1_Sources, agent);
}
