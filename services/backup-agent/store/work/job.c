/* Turns the parameters of a job into those of an operation. */
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/loop.h"
#include "store/state.h"
#include "store/work/work.h"
#include "task/task.h"

constexpr int DAY_SECONDS = 86400;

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

static bool covers_store(const struct backup_verify *verify)
{
    const struct backup_scope *scope = &verify->scope;
    return verify->time == 0 && scope->ns[0] == '\0' && scope->max_depth == ATL_PBS_NAMESPACE_DEPTH_MAX &&
           scope->type == NULL && scope->id == NULL;
}

/* Each finding replaces the marker, so its time tells whether another task has found damage meanwhile. */
static enum atl_code verify_and_mark(const struct backup_work *work, struct backup_verify *verify,
                                     struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *marker =
        atl_format(BACKUP_DAMAGE_FILE, atl_task_state_dir(work->task), atl_task_parts(work->task)->id);
    struct atl_error why = {0};
    struct stat before = {0};
    struct stat after = {0};
    size_t damaged = 0;
    verify->ret_damaged = &damaged;
    (void)stat(marker, &before);
    const enum atl_code code = backup_verify(work, verify, err);
    verify->ret_damaged = NULL;
    if (damaged > 0 && atl_fs_replace(marker, "", 0, NULL, &why) != ATL_OK)
        backup_work_warn(work, "cannot record the damage: %s", why.text);
    if (code == ATL_OK && covers_store(verify) && stat(marker, &after) == 0 &&
        after.st_mtim.tv_sec == before.st_mtim.tv_sec && after.st_mtim.tv_nsec == before.st_mtim.tv_nsec)
        (void)unlink(marker);
    return code;
}

enum atl_code backup_verify_for_job(const struct backup_work *work,
                                    const Atoll__Datastore__V1__VerifyRequest *params, struct atl_error *err)
{
    struct backup_verify verify = {.scope = scope_of(params->scope),
                                   .time = params->backup_time,
                                   .skip_passed = params->ignore_verified};
    if (params->has_outdated_after)
        verify.passed_since = atl_clock_wall_seconds() - (int64_t)params->outdated_after * DAY_SECONDS + 1;
    return work->task != NULL ? verify_and_mark(work, &verify, err) : backup_verify(work, &verify, err);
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
