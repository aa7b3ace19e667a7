/* Turns the parameters of a job into those of an operation. */
#include "io/loop.h"
#include "store/work/work.h"

enum { DAY_SECONDS = 86400 };

static struct backup_scope scope_of(const Atoll__Datastore__V1__Scope *given)
{
    struct backup_scope scope = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    if (given == NULL)
        return scope;
    scope.ns = given->ns ?: "";
    scope.max_depth = given->has_max_depth ? given->max_depth : scope.max_depth;
    scope.type = given->backup_type;
    scope.id = given->backup_id;
    return scope;
}

enum atl_code backup_verify_for_job(const struct backup_work *work,
                                    const Atoll__Datastore__V1__VerifyRequest *params, struct atl_error *err)
{
    struct backup_verify verify = {.scope = scope_of(params->scope),
                                   .time = params->backup_time,
                                   .skip_passed = params->ignore_verified};
    if (params->has_outdated_after)
        verify.passed_since = atl_clock_wall_seconds() - (int64_t)params->outdated_after * DAY_SECONDS + 1;
    return backup_verify(work, &verify, err);
}

enum atl_code backup_prune_for_job(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                                   struct atl_error *err)
{
    const struct backup_scope scope = scope_of(job->prune->scope);
    const char *text = job->prune->prune_backups;
    struct atl_retention retention;
    ATL_TRY(atl_retention_parse(text ?: job->store->settings->prune_backups, &retention, err));
    return backup_prune(work, &scope, &retention, job->prune->dry_run, err);
}

enum atl_code backup_move_for_job(const struct backup_work *work, const Atoll__Datastore__V1__Move *params,
                                  struct atl_error *err)
{
    const struct backup_move move = {.scope = scope_of(params->scope),
                                     .target_ns = params->target_ns,
                                     .merges = params->merge,
                                     .deletes_source = params->delete_source};
    return backup_move(work, &move, err);
}
