/* The service Remains. */
#include "atoll/storage/v1/remains.msg.h"
#include "bus/handlers.h"
#include "pure/guest/former_guest.h"
#include "remains/remains.h"

/* --- DescribeId --- */

struct search_op {                /* in the request's arena */
    struct storage_search search; /* must be the first member */
    struct atl_request *request;
    bool ignores_jobs;
    const char *guest; /* may be NULL */
};

static struct atl_list list_former_guests(const struct search_op *op, const struct atl_retired *record)
{
    const struct storage_search *search = &op->search;
    const struct atl_file *file =
        atl_tree_cache_get(search->agent->tree_cache, atl_retired_path(search->vmid, search->arena));
    const struct atl_retired present = atl_retired_read(file != NULL ? file->bytes : NULL, search->arena);
    if (op->guest == NULL)
        return present.guests;
    const struct atl_pool *pool = atl_acl_pool_of(atl_authorizer_acl(search->agent->authorizer), false,
                                                  atl_arena_format(search->arena, "%" PRIu32, search->vmid));
    struct atl_former_guest guest = atl_former_guest_read(op->guest, search->arena);
    guest.pool = pool != NULL ? pool->id : NULL;
    guest.owners = atl_list_to_text(&record->owners, search->arena);
    guest.time = record->time;
    return atl_former_guests_add(&present, guest, search->arena);
}

/* If a storage has not answered, the id stays reserved until it does. */
static void on_searched(struct storage_search *search)
{
    const struct search_op *op = (const void *)search;
    auto reply = pb_storage_describe_id_reply();
    if (op->ignores_jobs)
        search->backup_jobs.count = 0;
    const struct storage_remains remains = storage_search_result(search, search->vmid);
    struct atl_retired fresh = {.time = atl_clock_wall_seconds(), .storages = search->unread};
    for (size_t i = 0; i < search->disabled.count; i++)
        atl_list_add(&fresh.storages, search->disabled.items[i], search->arena);
    const struct atl_retired *needed = storage_remains_record(&remains, &fresh, fresh.time, search->arena);
    if (needed != NULL) {
        struct atl_retired record = *needed;
        record.owners =
            atl_retired_owners(atl_authorizer_acl(search->agent->authorizer), search->vmid, search->arena);
        record.guests = list_former_guests(op, &record);
        reply.record = atl_retired_write(&record, search->arena);
    }
    (void)atl_request_reply(op->request, &reply.base);
}

static void handle_describe(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Storage__V1__FindRemainsRequest *params)
{
    struct search_op *op = atl_arena_new(atl_request_arena(request), struct search_op);
    *op = (struct search_op){.search = {.agent = agent,
                                        .arena = atl_request_arena(request),
                                        .vmid = params->vmid,
                                        .deadline = STORAGE_SEARCH_WAIT,
                                        .done = on_searched},
                             .request = request,
                             .ignores_jobs = params->ignores_jobs,
                             .guest = params->guest};
    storage_search_begin(&op->search);
}

/* --- SearchIds --- */

static void on_ids_found(struct storage_search *search)
{
    const struct search_op *op = (const void *)search;
    auto reply = pb_storage_list_ids_reply();
    size_t capacity = 0;
    if (search->own_error.code != ATL_OK) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "cannot search the storages for the id: %s",
                       search->own_error.text);
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    for (size_t i = 0; i < search->count; i++)
        pb_storage_list_ids_reply_add_remnant(&reply, search->arena, &capacity, &search->remnants[i]);
    (void)atl_request_reply(op->request, &reply.base);
}

static void handle_search(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__FindRemainsRequest *params)
{
    struct search_op *op = atl_arena_new(atl_request_arena(request), struct search_op);
    *op = (struct search_op){
        .search = {.agent = agent,
                   .arena = atl_request_arena(request),
                   .vmid = params->vmid,
                   .deadline = params->wait_ms != 0 ? params->wait_ms * ATL_MS : STORAGE_SEARCH_WAIT,
                   .done = on_ids_found},
        .request = request};
    if (params->vmid != 0 && storage_id_has_guest(agent, params->vmid))
        on_ids_found(&op->search);
    else
        storage_search_begin(&op->search);
}

ATL_HANDLERS(storage_v1_Remains, struct storage_agent, .ListIds = storage_rpc_list_ids,
             .DescribeId = handle_describe, .SearchIds = handle_search);

void storage_serve_remains(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Remains, agent);
}
