/* The methods that read a store's folder. atoll-backup-store does that, because a disk can hang. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/store/deletion.h"
#include "io/process.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "pure/codec/preview.h"
#include "pure/guest/bin.h"
#include "store/stores.h"

constexpr atl_ns USAGE_TIMEOUT = 15 * ATL_SECOND;
constexpr atl_ns PROVIDER_TIMEOUT = 25 * ATL_SECOND;
constexpr atl_ns SNAPSHOTS_TIMEOUT = 25 * ATL_SECOND;

constexpr int QUERIES_MAX = 16;

struct backup_query { /* lives as long as the request */
    struct backup_query *next;
    struct backup_stores *stores;
    struct atl_request *request;
    struct atl_process *process;
    Atoll__Datastore__V1__ListReply list; /* the stores to measure; empty for other queries */
    const Atoll__Datastore__V1__Job *job; /* the request is its preview; or NULL */
    bool asks_provider;
};

void backup_queries_done(struct backup_stores *stores)
{
    for (struct backup_query *query = stores->queries; query != NULL; query = query->next)
        atl_process_free(query->process);
    stores->queries = NULL;
}

static void reply_usage(struct backup_query *query, const Atoll__Datastore__V1__ListReply *usage,
                        const struct atl_error *error)
{
    const ProtobufCMessage *reply = &query->list.base;
    for (size_t i = 0; i < query->list.n_entry; i++) {
        if (usage != NULL && i < usage->n_entry)
            atl_message_merge(&atl_msg_datastore_v1_Store, &query->list.entry[i]->base,
                              &usage->entry[i]->base, atl_request_arena(query->request));
        else
            pb_datastore_store_set_error(query->list.entry[i], error->text);
    }
    if (atl_request_rpc(query->request)->output == &atl_msg_datastore_v1_Store)
        reply = &query->list.entry[0]->base;
    (void)atl_request_reply(query->request, reply);
}

static void reply_with_foresight(struct backup_query *query, const Atoll__Datastore__V1__Foresight *foresight)
{
    struct atl_error error = {};
    if (query->job->deletion != NULL && backup_deletion_judge(query->job->deletion, foresight->snapshots,
                                                              atl_clock_wall_seconds(), &error) != ATL_OK) {
        atl_request_fail(query->request, &error, NULL);
        return;
    }
    struct atl_preview preview = {.arena = atl_request_arena(query->request)};
    struct atl_preview_item item = {.code = "store-snapshot"};
    if (query->job->bin_days > 0 && foresight->is_almost_full) {
        item.cause = atl_bin_fate_to_cause(ATL_BIN_IS_TOO_FULL);
    } else if (query->job->bin_days > 0) {
        item.source = "bin";
        item.until = atl_bin_expiry(atl_clock_wall_seconds(), query->job->bin_days);
    }
    for (size_t i = 0; i < foresight->snapshots->n_entry; i++) {
        const Atoll__Datastore__V1__Snapshot *row = foresight->snapshots->entry[i];
        item.name = row->snapshot ?: "";
        item.size_bytes = row->size;
        item.time = row->time;
        if (query->job->deletion == NULL || backup_deletion_names(query->job->deletion, item.name))
            atl_preview_add_removed(&preview, item);
    }
    (void)atl_request_reply(query->request, &atl_preview_answer(&preview)->base);
}

static void finish_query(struct backup_query *query, const ProtobufCMessage *output,
                         const struct atl_error *error)
{
    if (query->list.n_entry > 0)
        reply_usage(query, (const void *)output, error);
    else if (output != NULL && query->job != NULL)
        reply_with_foresight(query, (const void *)output);
    else if (output != NULL)
        (void)atl_request_reply(query->request, output);
    else
        atl_request_fail(query->request, error, NULL);
}

static void on_query_end(const struct atl_process_end *end, void *user)
{
    struct backup_query *query = user;
    struct backup_query **link = &query->stores->queries;
    while (*link != query)
        link = &(*link)->next;
    *link = query->next;
    const struct atl_message *table =
        query->list.n_entry > 0 ? &atl_msg_datastore_v1_ListReply : atl_request_rpc(query->request)->output;
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    if (query->job != NULL)
        table = &atl_msg_datastore_v1_Foresight;
    if (end->exit_status == 0 && !end->truncated)
        output = atl_unpack(table, end->output, end->output_size, atl_request_arena(query->request));
    if (query->asks_provider && end->timed_out)
        (void)atl_fail(&error, ATL_E_IO, NULL, "the provider took too long to answer");
    else if (query->asks_provider)
        (void)atl_fail(&error, ATL_E_IO, NULL, "%.*s", (int)strcspn(end->errors, "\n"), end->errors);
    else if (end->timed_out || end->truncated)
        (void)atl_fail(&error, ATL_E_IO, NULL, "reading the store took too long, or gave too long a list");
    else
        (void)atl_fail(&error, ATL_E_IO, NULL, "cannot read the store: %.*s", (int)strcspn(end->errors, "\n"),
                       end->errors);
    finish_query(query, output, &error);
}

static void start_query(struct backup_query *query, const char *const *argv, atl_ns timeout)
{
    struct backup_stores *stores = query->stores;
    struct atl_process_options options = {.argv = argv, .capture = 12 << 20, .timeout = timeout};
    if (query->job != NULL) {
        uint8_t *bytes = atl_arena_array(atl_request_arena(query->request), uint8_t,
                                         protobuf_c_message_get_packed_size(&query->job->base));
        options.input_size = protobuf_c_message_pack(&query->job->base, bytes);
        options.input = (const char *)bytes;
    }
    struct atl_error error = {0};
    size_t count = 0;
    for (const struct backup_query *other = stores->queries; other != NULL; other = other->next)
        count++;
    if (count >= QUERIES_MAX)
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "too many requests wait for the disks of the stores");
    if (error.code != ATL_OK || atl_process_start(stores->agent->loop, &options, on_query_end, query,
                                                  &query->process, &error) != ATL_OK) {
        finish_query(query, NULL, &error);
        return;
    }
    query->next = stores->queries;
    stores->queries = query;
}

static struct backup_query *new_query(struct backup_stores *stores, struct atl_request *request)
{
    struct backup_query *query = atl_arena_new(atl_request_arena(request), struct backup_query);
    *query = (struct backup_query){.stores = stores, .request = request, .list = pb_datastore_list_reply()};
    return query;
}

void backup_query_provider(struct backup_stores *stores, struct atl_request *request, const char *endpoint,
                           const char *bucket, const char *prefix)
{
    const char *const argv[] = {
        stores->program, "provider", stores->agent->program->state_dir, endpoint, bucket, prefix, NULL};
    struct backup_query *query = new_query(stores, request);
    query->asks_provider = true;
    start_query(query, argv, PROVIDER_TIMEOUT);
}

void backup_query_removal(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__Job *job)
{
    struct backup_query *query = new_query(stores, request);
    query->job = atl_repack(&job->base, &atl_msg_datastore_v1_Job, atl_request_arena(request));
    start_query(query, (const char *const[]){stores->program, "foresee", NULL}, SNAPSHOTS_TIMEOUT);
}

/* `only` NULL: all stores that the user may see. */
static void describe_stores(struct backup_stores *stores, struct atl_request *request, const char *only)
{
    static const char *const privileges[] = {"Datastore.Audit", "Datastore.Allocate", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    struct backup_query *query = new_query(stores, request);
    const Atoll__Datastore__V1__Server *server = backup_listener_describe(stores, arena);
    backup_schedule_refresh(stores);
    const Atoll__Datastore__V1__StoresFile *file = backup_stores_draft(stores, arena);
    const char **argv = atl_arena_array(arena, const char *, file->n_stores + 3);
    argv[0] = stores->program;
    argv[1] = "usage";
    for (size_t i = 0; i < file->n_stores; i++) {
        Atoll__Datastore__V1__Store *store = file->stores[i];
        if (only != NULL ? strcmp(only, store->store) != 0
                         : atl_authorizer_require(stores->agent->authorizer, atl_request_principal(request),
                                                  atl_arena_format(arena, "/datastore/%s", store->store),
                                                  privileges, NULL) != ATL_OK)
            continue;
        pb_datastore_settings_set_verify_schedule(store->settings, backup_verify_schedule(store));
        store->fingerprint = server->fingerprint;
        store->error = server->error;
        if (access(
                atl_arena_format(arena, BACKUP_DAMAGE_FILE, stores->agent->program->state_dir, store->store),
                F_OK) == 0)
            pb_datastore_store_set_damaged(store, true);
        pb_datastore_store_set_port(store, server->listen->port);
        argv[2 + query->list.n_entry] = store->path;
        pb_datastore_list_reply_add_entry(&query->list, arena, NULL, store);
    }
    if (stores->file_error.code != ATL_OK)
        atl_request_fail(request, &stores->file_error, NULL);
    else if (query->list.n_entry == 0)
        (void)atl_request_reply(request, &query->list.base);
    else
        start_query(query, argv, USAGE_TIMEOUT);
}

void backup_handle_list_stores(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__NodeRequest *)
{
    describe_stores(stores, request, NULL);
}

void backup_handle_get_store(struct backup_stores *stores, struct atl_request *request,
                             const Atoll__Datastore__V1__StoreRequest *params)
{
    if (backup_stores_need(stores->file, request, params->store) != NULL)
        describe_stores(stores, request, params->store);
}

void backup_handle_list_snapshots(struct backup_stores *stores, struct atl_request *request,
                                  const Atoll__Datastore__V1__StoreRequest *params)
{
    const Atoll__Datastore__V1__Store *store = backup_stores_need(stores->file, request, params->store);
    if (store != NULL)
        start_query(new_query(stores, request),
                    (const char *const[]){stores->program, "snapshots", store->path, NULL},
                    SNAPSHOTS_TIMEOUT);
}
