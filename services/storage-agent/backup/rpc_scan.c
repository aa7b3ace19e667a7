/* /nodes/{node}/scan/pbs: asks a backup server for its datastores. */
#include <json.h>

#include "atoll/storage/v1/scan.msg.h"
#include "backup/client.h"
#include "backup/server.h"

constexpr int CALL_MS = 10000;
constexpr int STORES_MAX = 1000;

static char *copy_text(struct json_object *row, const char *key, struct atl_arena *arena)
{
    struct json_object *value = json_object_object_get(row, key);
    return json_object_is_type(value, json_type_string)
               ? atl_arena_strdup(arena, json_object_get_string(value))
               : NULL;
}

static void list_stores(struct storage_job *job)
{
    const Atoll__Storage__V1__ScanPbsRequest *in = (const void *)job->input;
    const struct atl_pbs_repository repository = {.server = in->server,
                                                  .port = (uint16_t)in->port,
                                                  .datastore = "none", /* the client needs one */
                                                  .username = in->username,
                                                  .password = in->password,
                                                  .fingerprint = in->fingerprint,
                                                  .timeout_ms = CALL_MS};
    const struct atl_pbs_call call = {.method = "GET", .path = "admin/datastore"};
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct json_object *rows = NULL;
    struct atl_error cause = {0};
    job->code = atl_pbs_client_new(&repository, &client, &job->err);
    if (job->code != ATL_OK)
        return;
    /* The server's refusal must not look like a refusal of Atoll's user. */
    if (atl_pbs_client_call(client, &call, &rows, &cause) != ATL_OK)
        job->code = atl_fail(&job->err, ATL_E_STATE, NULL, "cannot use the backup server: %s", cause.text);
    auto reply = pb_storage_datastores_new(&job->arena);
    const size_t count = json_object_is_type(rows, json_type_array) ? json_object_array_length(rows) : 0;
    for (size_t i = 0, capacity = 0; i < count && i < STORES_MAX; i++) {
        auto store = pb_storage_datastore_new(&job->arena);
        store->store = copy_text(json_object_array_get_idx(rows, i), "store", &job->arena);
        store->comment = copy_text(json_object_array_get_idx(rows, i), "comment", &job->arena);
        if (store->store != NULL)
            pb_storage_datastores_add_entry(reply, &job->arena, &capacity, store);
    }
    (void)json_object_put(rows);
    job->output = &reply->base;
}

void storage_rpc_scan_pbs(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__ScanPbsRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->pool = job->agent->fetch_pool;
    storage_job_submit(job, list_stores);
}
