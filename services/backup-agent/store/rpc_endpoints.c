/* The methods for S3 endpoints. */
#include "atoll/datastore/v1/s3.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "bus/handlers.h"
#include "store/stores.h"

constexpr int ENDPOINTS_MAX = 64;

static enum atl_code list_endpoints(struct backup_stores *stores, struct atl_request *request,
                                    const Atoll__Datastore__V1__NodeRequest *, struct atl_error *err)
{
    auto reply = pb_datastore_endpoints_reply();
    if (stores->file_error.code != ATL_OK)
        return atl_fail_from(err, &stores->file_error, "%s", stores->file_error.text);
    for (size_t i = 0; i < stores->file->n_accounts; i++)
        pb_datastore_endpoints_reply_add_entry(&reply, atl_request_arena(request), NULL,
                                               stores->file->accounts[i]->endpoint);
    return atl_request_reply(request, &reply.base);
}

static enum atl_code get_endpoint(struct backup_stores *stores, struct atl_request *request,
                                  const Atoll__Datastore__V1__EndpointRequest *in, struct atl_error *err)
{
    ATL_TRY(backup_s3_need_account(stores->file, in->id, "id", err));
    return atl_request_reply(request, &backup_s3_find_account(stores->file, in->id)->endpoint->base);
}

static enum atl_code save_endpoints(struct backup_stores *stores, struct atl_request *request,
                                    const Atoll__Datastore__V1__StoresFile *draft)
{
    backup_stores_answer(stores, request, draft, &(struct atl_error){0});
    return ATL_OK;
}

static enum atl_code create_endpoint(struct backup_stores *stores, struct atl_request *request,
                                     const Atoll__Datastore__V1__CreateEndpointRequest *in,
                                     struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    auto account = pb_datastore_account_new(arena);
    if (backup_s3_find_account(draft, in->id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "id", "S3 endpoint '%s' already exists", in->id);
    if (draft->n_accounts >= ENDPOINTS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a node has at most %d S3 endpoints", ENDPOINTS_MAX);
    account->secret = in->secret_key;
    account->endpoint = pb_datastore_endpoint_new(arena);
    account->endpoint->id = in->id;
    account->endpoint->endpoint = in->endpoint;
    account->endpoint->access_key = in->access_key;
    account->endpoint->settings = in->settings ?: pb_datastore_endpoint_settings_new(arena);
    ATL_TRY(backup_s3_check_endpoint(account->endpoint, err));
    pb_datastore_stores_file_add_accounts(draft, arena, NULL, account);
    return save_endpoints(stores, request, draft);
}

static enum atl_code update_endpoint(struct backup_stores *stores, struct atl_request *request,
                                     const Atoll__Datastore__V1__UpdateEndpointRequest *in,
                                     struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    ATL_TRY(backup_s3_need_account(draft, in->id, "id", err));
    Atoll__Datastore__V1__Account *account = backup_s3_find_account(draft, in->id);
    Atoll__Datastore__V1__Endpoint *endpoint = account->endpoint;
    account->secret = in->secret_key ?: account->secret;
    endpoint->endpoint = in->endpoint ?: endpoint->endpoint;
    endpoint->access_key = in->access_key ?: endpoint->access_key;
    ATL_TRY(backup_change_settings(&atl_msg_datastore_v1_EndpointSettings, &endpoint->settings->base,
                                   (const void *)in->settings, in->delete_, arena, err));
    ATL_TRY(backup_s3_check_endpoint(endpoint, err));
    return save_endpoints(stores, request, draft);
}

static enum atl_code delete_endpoint(struct backup_stores *stores, struct atl_request *request,
                                     const Atoll__Datastore__V1__EndpointRequest *in, struct atl_error *err)
{
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, atl_request_arena(request));
    const Atoll__Datastore__V1__Account *account = backup_s3_find_account(draft, in->id);
    size_t kept = 0;
    ATL_TRY(backup_s3_need_account(draft, in->id, "id", err));
    ATL_TRY(backup_s3_check_unused_endpoint(draft, in->id, err));
    for (size_t i = 0; i < draft->n_accounts; i++)
        if (draft->accounts[i] != account)
            draft->accounts[kept++] = draft->accounts[i];
    draft->n_accounts = kept;
    return save_endpoints(stores, request, draft);
}

static enum atl_code list_buckets(struct backup_stores *stores, struct atl_request *request,
                                  const Atoll__Datastore__V1__EndpointRequest *in, struct atl_error *err)
{
    ATL_TRY(backup_s3_need_account(stores->file, in->id, "id", err));
    backup_query_provider(stores, request, in->id, NULL, NULL);
    return ATL_OK;
}

static enum atl_code check_endpoint(struct backup_stores *stores, struct atl_request *request,
                                    const Atoll__Datastore__V1__CheckRequest *in, struct atl_error *err)
{
    ATL_TRY(backup_s3_need_account(stores->file, in->id, "id", err));
    backup_query_provider(stores, request, in->id, in->bucket, in->store_prefix ?: "atoll-check");
    return ATL_OK;
}

ATL_HANDLERS(datastore_v1_Endpoints, struct backup_stores, .ListEndpoints_try = list_endpoints,
             .GetEndpoint_try = get_endpoint, .CreateEndpoint_try = create_endpoint,
             .UpdateEndpoint_try = update_endpoint, .DeleteEndpoint_try = delete_endpoint,
             .ListBuckets_try = list_buckets, .CheckEndpoint_try = check_endpoint);

void backup_serve_endpoints(struct backup_stores *stores)
{
    ATL_SERVE(stores->agent->bus, datastore_v1_Endpoints, stores);
}
