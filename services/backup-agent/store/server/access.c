/* The caller and its rights. backup-agent checks the credentials and returns the rights. */
#include <json-c/json.h>
#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "store/s3/s3.h"
#include "store/server/server.h"
#include "store/state.h"

static enum atl_code call_service(struct backup_connection *connection, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, const struct atl_call_options *call_options,
                                  struct backup_call *call, const ProtobufCMessage **ret_output)
{
    if (connection->loop == NULL)
        connection->loop = atl_loop_new();
    const struct atl_bus_options options = {.loop = connection->loop,
                                            .service = "backup-agent",
                                            .node = connection->node,
                                            .run_dir = connection->run_dir,
                                            .client_only = true};
    if (connection->bus == NULL)
        ATL_TRY(atl_bus_open(&options, &connection->bus, &call->error));
    atl_loop_step(connection->loop, 0); /* the loop's clock stood still since the last call */
    enum atl_code code = atl_bus_call_wait(connection->bus, rpc, input, call_options, &call->request.arena,
                                           ret_output, &call->error);
    return code == ATL_E_CANCELLED ? ATL_E_UNAVAILABLE : code;
}

enum atl_code backup_ask_agent(struct backup_connection *connection, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, struct backup_call *call,
                               const ProtobufCMessage **ret_output)
{
    return call_service(connection, rpc, input, &(const struct atl_call_options){0}, call, ret_output);
}

enum atl_code backup_access_call(const struct backup_access *access, const struct atl_rpc *rpc,
                                 const ProtobufCMessage *input, struct backup_call *call,
                                 const ProtobufCMessage **ret_output)
{
    const struct atl_call_options options = {.assertion = access->admission->assertion.data,
                                             .assertion_size = access->admission->assertion.len};
    return call_service(access->connection, rpc, input, &options, call, ret_output);
}

void backup_connection_close_bus(struct backup_connection *connection)
{
    if (connection->bus != NULL)
        atl_bus_close(&connection->bus);
    atl_loop_free(ATL_STEAL(connection->loop));
}

enum atl_code backup_rest_login(struct backup_connection *connection, struct backup_call *call)
{
    auto input = pb_datastore_ticket_request();
    input.pid = getpid();
    pb_datastore_ticket_request_set_username(&input, backup_param_need_text(&call->request, "username"));
    pb_datastore_ticket_request_set_password(&input, backup_param_need_text(&call->request, "password"));
    const ProtobufCMessage *output = NULL;
    ATL_TRY(backup_params_check(&call->request, &call->error));
    ATL_TRY(backup_ask_agent(connection, &atl_rpc_datastore_v1_StoreServer_IssueTicket, &input.base, call,
                             &output));
    const Atoll__Datastore__V1__Ticket *ticket = (const void *)output;
    struct json_object *data = json_object_new_object();
    backup_json_text(data, "username", ticket->username);
    backup_json_text(data, "ticket", ticket->ticket);
    backup_json_text(data, "CSRFPreventionToken", ticket->csrf);
    return backup_call_reply(call, data);
}

enum atl_code backup_access_admit(struct backup_access *access, struct backup_call *call)
{
    const struct backup_request *request = &call->request;
    if (request->token == NULL && request->ticket == NULL)
        return atl_fail(&call->error, ATL_E_UNAUTHENTICATED, NULL,
                        "authentication failed: the request has no API token and no ticket");
    auto input = pb_datastore_admit_request();
    input.pid = getpid();
    pb_datastore_admit_request_set_token(&input, request->token);
    pb_datastore_admit_request_set_ticket(&input, request->ticket);
    pb_datastore_admit_request_set_csrf(&input, request->csrf);
    pb_datastore_admit_request_set_write(&input, strcmp(request->method, "GET") != 0);
    const ProtobufCMessage *output = NULL;
    ATL_TRY(backup_ask_agent(access->connection, &atl_rpc_datastore_v1_StoreServer_Admit, &input.base, call,
                             &output));
    access->admission = (const void *)output;
    return ATL_OK;
}

enum atl_code backup_access_open(struct backup_access *access, const char *store, struct backup_call *call)
{
    for (size_t i = 0; i < access->admission->n_store; i++)
        if (strcmp(access->admission->store[i]->store->store, store) == 0)
            access->admitted = access->admission->store[i];
    if (access->admitted == NULL)
        return atl_fail(&call->error, ATL_E_DENIED, "store",
                        "the datastore '%s' does not exist, or '%s' has no permission on /datastore/%s",
                        store, access->admission->user, store);
    access->store.garbage_marker =
        atl_arena_format(&call->request.arena, BACKUP_GARBAGE_FILE, access->connection->state_dir, store);
    return backup_store_open(&access->store, access->admitted->store, access->connection->state_dir,
                             &call->error);
}

enum atl_code backup_access_need_folder(const struct backup_access *access, struct backup_call *call)
{
    if (!backup_is_in_bucket(access->admitted->store))
        return ATL_OK;
    return atl_fail(
        &call->error, ATL_E_STATE, NULL,
        "backup store '%s' lies in a bucket; only its sync jobs and 'atoll datastore prune' change it",
        access->admitted->store->store);
}

enum atl_code backup_access_need(const struct backup_access *access, const char *ns, unsigned int any,
                                 struct backup_call *call)
{
    if ((backup_rights_on(access->admitted, ns) & any) != 0)
        return ATL_OK;
    const char *privilege =
        (any & BACKUP_RIGHT_WRITE) != 0 ? "Datastore.AllocateSpace" : "Datastore.Allocate";
    return atl_fail(&call->error, ATL_E_DENIED, NULL, "permission check failed (/datastore/%s%s%s, %s)",
                    access->admitted->store->store, ns[0] != '\0' ? "/" : "", ns,
                    (any & BACKUP_RIGHT_LIST) != 0 ? "Datastore.Audit" : privilege);
}

bool backup_access_allows(const struct backup_access *access, const struct backup_ref *group,
                          enum backup_right right)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    unsigned int rights = backup_rights_on(access->admitted, group->ns);
    return (rights & right) != 0 ||
           ((rights & BACKUP_RIGHT_WRITE) != 0 &&
            atl_upid_owned_by(backup_group_read(&access->store, group, "owner", &arena),
                              access->admission->user));
}

bool backup_access_sees_task(const struct backup_access *access, const struct atl_upid *task)
{
    return atl_text_begins(task->type, BACKUP_TASK_PREFIX) &&
           (access->admission->audits_node || atl_upid_owned_by(task->user, access->admission->user));
}

enum atl_code backup_call_read_ref(struct backup_call *call, bool with_time, struct backup_ref *ret_ref)
{
    struct backup_request *request = &call->request;
    ret_ref->ns = backup_param_namespace(request, "ns");
    const char *type = backup_param_need_text(request, "backup-type");
    const char *id = backup_param_need_text(request, "backup-id");
    int64_t time = with_time ? (int64_t)backup_param_need_number(request, "backup-time") : 1;
    ATL_TRY(backup_params_check(request, &call->error));
    return atl_pbs_snapshot_init(&ret_ref->snapshot, type, id, time, &call->error);
}

enum atl_code backup_access_find(const struct backup_access *access, struct backup_call *call, bool with_time,
                                 enum backup_right right, struct backup_ref *ret_ref)
{
    ATL_TRY(backup_call_read_ref(call, with_time, ret_ref));
    ATL_TRY(backup_access_need(access, ret_ref->ns, right | BACKUP_RIGHT_WRITE, call));
    ATL_FREE_AT_EXIT char *group = backup_group_path(ret_ref, NULL);
    ATL_FREE_AT_EXIT char *snapshot = backup_snapshot_path(ret_ref, NULL);
    bool has_group = backup_path_exists(access->store.fd, group);
    if (has_group && !backup_access_allows(access, ret_ref, right))
        return atl_fail(&call->error, ATL_E_DENIED, NULL, "the group '%s' belongs to another user", group);
    if (with_time && !backup_path_exists(access->store.fd, snapshot))
        return atl_fail(&call->error, ATL_E_ABSENT, NULL,
                        ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"), snapshot);
    return has_group ? ATL_OK
                     : atl_fail(&call->error, ATL_E_ABSENT, NULL,
                                ATL_CODED("group-absent", "group '%s' does not exist"), group);
}

enum atl_code backup_access_start_job(const struct backup_access *access,
                                      Atoll__Datastore__V1__StartJobRequest *job, struct backup_call *call)
{
    job->store = access->admitted->store->store;
    job->user = access->admission->user;
    if (job->verify != NULL) {
        pb_datastore_verify_request_set_node(job->verify, access->connection->node);
        job->verify->store = job->store;
    }
    if (job->sync != NULL)
        job->sync->owner = job->user;
    const ProtobufCMessage *output = NULL;
    ATL_TRY(backup_ask_agent(access->connection, &atl_rpc_datastore_v1_StoreServer_StartJob, &job->base, call,
                             &output));
    return backup_call_reply(call, json_object_new_string(((const Atoll__Task__V1__TaskRef *)output)->upid));
}
