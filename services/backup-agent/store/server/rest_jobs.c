/* The REST calls that start a task: garbage collection, verification, moves and syncs. */
#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/store/sync_request.h"
#include "store/server/server.h"

/* A task works in all namespaces that it visits, and its log names their snapshots. */
static enum atl_code need_admin_below(const struct backup_access *access, const char *ns,
                                      unsigned int max_depth, struct backup_call *call)
{
    ATL_TRY(backup_access_need(access, ns, BACKUP_RIGHT_ADMIN, call));
    if (max_depth > 0 && !backup_rights_hold_below(access->admitted, ns, BACKUP_RIGHT_ADMIN))
        ATL_TRY(atl_fail(&call->error, ATL_E_DENIED, "max-depth",
                         "permission check failed for a namespace below; use max-depth=0"));
    return ATL_OK;
}

enum atl_code backup_rest_start_gc(struct backup_access *access, struct backup_call *call)
{
    auto job = pb_datastore_start_job_request();
    ATL_TRY(backup_access_need(access, "", BACKUP_RIGHT_ADMIN, call));
    return backup_access_start_job(access, &job, call);
}

enum atl_code backup_rest_start_verify(struct backup_access *access, struct backup_call *call)
{
    struct backup_request *request = &call->request;
    auto job = pb_datastore_start_job_request();
    auto scope = pb_datastore_scope();
    auto verify = pb_datastore_verify_request();
    job.verify = &verify;
    verify.scope = &scope;
    pb_datastore_scope_set_ns(&scope, backup_param_namespace(request, "ns"));
    pb_datastore_scope_set_backup_type(&scope, backup_param_text(request, "backup-type", NULL));
    pb_datastore_scope_set_backup_id(&scope, backup_param_text(request, "backup-id", NULL));
    unsigned int depth = backup_param_depth(request);
    uint64_t days = backup_param_number(request, "outdated-after", UINT32_MAX);
    uint64_t time = backup_param_number(request, "backup-time", 0);
    pb_datastore_scope_set_max_depth(&scope, scope.backup_id != NULL ? 0 : depth);
    pb_datastore_verify_request_set_ignore_verified(&verify,
                                                    backup_param_flag(request, "ignore-verified", true));
    if (days < UINT32_MAX)
        pb_datastore_verify_request_set_outdated_after(&verify, (uint32_t)days);
    if (time != 0)
        pb_datastore_verify_request_set_backup_time(&verify, (int64_t)time);
    ATL_TRY(backup_params_check(request, &call->error));
    ATL_TRY(need_admin_below(access, scope.ns, scope.max_depth, call));
    return backup_access_start_job(access, &job, call);
}

static enum atl_code start_move(struct backup_access *access, Atoll__Datastore__V1__Move *move,
                                struct backup_call *call)
{
    auto job = pb_datastore_start_job_request();
    const Atoll__Datastore__V1__Scope *scope = move->scope;
    const char *inside = backup_namespace_below(move->target_ns, scope->ns);
    job.move = move;
    ATL_TRY(need_admin_below(access, scope->ns, scope->max_depth, call));
    ATL_TRY(need_admin_below(access, move->target_ns, scope->max_depth, call));
    if (inside != NULL && (inside[0] == '\0' || scope->backup_id == NULL))
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "target-ns", "target-ns must lie outside the source"));
    ATL_TRY(backup_namespace_need(&access->store, scope->backup_id != NULL ? move->target_ns : scope->ns,
                                  &call->error));
    return backup_access_start_job(access, &job, call);
}

enum atl_code backup_rest_move_group(struct backup_access *access, struct backup_call *call)
{
    auto scope = pb_datastore_scope();
    auto move = pb_datastore_move();
    struct backup_ref group;
    move.scope = &scope;
    pb_datastore_move_set_target_ns(&move, backup_param_namespace(&call->request, "target-ns"));
    pb_datastore_move_set_merge(&move, backup_param_flag(&call->request, "merge-group", true));
    ATL_TRY(backup_access_find(access, call, false, BACKUP_RIGHT_ADMIN, &group));
    pb_datastore_scope_set_ns(&scope, group.ns);
    pb_datastore_scope_set_max_depth(&scope, 0);
    pb_datastore_scope_set_backup_type(&scope, group.snapshot.type);
    pb_datastore_scope_set_backup_id(&scope, group.snapshot.id);
    return start_move(access, &move, call);
}

enum atl_code backup_rest_move_namespace(struct backup_access *access, struct backup_call *call)
{
    struct backup_request *request = &call->request;
    auto scope = pb_datastore_scope();
    auto move = pb_datastore_move();
    move.scope = &scope;
    (void)backup_param_need_text(request, "target-ns");
    pb_datastore_scope_set_ns(&scope, backup_param_namespace(request, "ns"));
    pb_datastore_scope_set_max_depth(&scope, backup_param_depth(request));
    pb_datastore_move_set_target_ns(&move, backup_param_namespace(request, "target-ns"));
    pb_datastore_move_set_merge(&move, backup_param_flag(request, "merge-groups", true));
    pb_datastore_move_set_delete_source(&move, backup_param_flag(request, "delete-source", true));
    ATL_TRY(backup_params_check(request, &call->error));
    if (scope.ns[0] == '\0')
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "ns", "the root namespace cannot be moved"));
    return start_move(access, &move, call);
}

/* The agent checks the permission on the remote. */
enum atl_code backup_rest_sync(struct backup_access *access, const char *direction, struct backup_call *call)
{
    auto job = pb_datastore_start_job_request();
    pb_datastore_start_job_request_set_remote_store(&job,
                                                    backup_param_need_text(&call->request, "remote-store"));
    ATL_TRY(backup_sync_from_request(&call->request, direction, &job.sync, &call->error));
    ATL_TRY(backup_access_open(access, job.sync->store, call));
    ATL_TRY(need_admin_below(access, job.sync->settings->ns, job.sync->settings->max_depth, call));
    return backup_access_start_job(access, &job, call);
}
