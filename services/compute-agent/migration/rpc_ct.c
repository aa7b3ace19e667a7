/*
 * Container migration in the agent: the Migrate method, the methods that the source worker calls on the
 * target (proto/atoll/lxc/v1/migrate.proto), and the start of recovery after a killed worker.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/lxc/v1/migrate.msg.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "core/migration/vm.h"
#include "ct/ct.h"
#include "guest/ha.h"
#include "io/log.h"
#include "migration/module.h"
#include "pure/config/cluster_options.h"
#include "pure/storage/storage_map.h"

constexpr int SHUTDOWN_S = 180;

static const struct atl_directory *directory_of(const struct compute_ct_module *module)
{
    return module->compute->program->directory;
}

/* --- the source --- */

static enum atl_code check_storage_permissions(struct compute_ct_module *module, struct atl_request *request,
                                               const char *map, struct atl_error *err)
{
    static const char *const allocate_space[] = {"Datastore.AllocateSpace", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    const char **storages = atl_storage_map_targets(map, arena);
    for (size_t i = 0; storages[i] != NULL; i++)
        ATL_TRY(atl_authorizer_require(module->compute->authorizer, atl_request_principal(request),
                                       atl_arena_format(arena, "/storage/%s", storages[i]), allocate_space,
                                       err));
    return ATL_OK;
}

static enum atl_code check_migrate(struct compute_ct_module *module, struct atl_request *request,
                                   const Atoll__Lxc__V1__MigrateRequest *in, struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    if (strcmp(in->target, module->compute->options.node) == 0)
        return atl_fail(err, ATL_E_INVALID, "target",
                        ATL_CODED("ct-there", "the container is already on node '%s'"), in->target);
    if (atl_directory_node(directory_of(module), in->target) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "target", ATL_CODED("no-such-node", "no such cluster node '%s'"),
                        in->target);

    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&doc), err));
    bool running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    if (running && !(in->has_restart && in->restart))
        return atl_fail(err, ATL_E_STATE, in->has_online && in->online ? "online" : "restart",
                        ATL_CODED("ct-migrate-running",
                                  "CT %" PRIu32 " is running; add --restart 1 to migrate it with a restart"),
                        in->vmid);
    return check_storage_permissions(module, request, in->target_storage, err);
}

void compute_ct_rpc_migrate(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_ct_module *module = user;
    const Atoll__Lxc__V1__MigrateRequest *in = (const Atoll__Lxc__V1__MigrateRequest *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error error = {0};
    const struct compute_ha_request params = {
        .kind = &compute_ct_kind, .vmid = in->vmid, .verb = "migrate", .target = in->target};
    if (compute_ha_forward(module->compute, request, &params))
        return;
    if (check_migrate(module, request, in, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, arena);
    auto move = pb_lxc_move_spec();
    pb_lxc_task_spec_set_timeout_s(spec, in->has_timeout ? in->timeout : SHUTDOWN_S);
    spec->move = &move;
    move.target = in->target;
    move.storages = in->target_storage;
    move.network = atl_cluster_migration_network(compute_datacenter_text(module->compute), arena);
    move.limit_kib_s = compute_move_limit(in->has_bwlimit, in->has_bwlimit ? (uint64_t)in->bwlimit : 0, 0,
                                          compute_datacenter_text(module->compute)) /
                       1024;
    move.has_limit_kib_s = move.limit_kib_s > 0;
    pb_lxc_move_spec_set_restart(&move, in->has_restart && in->restart);
    compute_ct_start_task(module, request, "vzmigrate", spec);
}

/* --- recovery --- */

/* Returns a note of a task, or "" if the task has no such note. */
static const char *read_note(const struct compute_survey *survey, const struct atl_task_info *task,
                             const char *name)
{
    return compute_read_optional_file(atl_arena_format(survey->arena, "%s/tasks/compute-agent/%s/%s",
                                                       survey->compute->options.state_dir, task->upid, name),
                                      survey->arena);
}

/*
 * Returns the newest migration or recovery that has left notes, unless a later task has settled the guest. A
 * move to another cluster counts as such a task: it begins only without a lock, and leaves the lock 'migrate'
 * on purpose. A rollback of the earlier migration would run the container in both clusters.
 */
static const struct atl_task_info *find_last_move(const struct compute_survey *survey)
{
    const struct atl_task_info *end = survey->tasks + survey->task_count;
    const struct atl_task_info *last = NULL;
    for (const struct atl_task_info *task = survey->tasks; task < end; task++)
        if (strcmp(task->parts.type, "vzmigrate") == 0 &&
            (last == NULL || compute_task_is_newer(task, last)) &&
            (task->state != ATL_TASK_STOPPED || compute_task_succeeded(task) ||
             read_note(survey, task, "move")[0] != '\0'))
            last = task;
    for (const struct atl_task_info *task = survey->tasks; last != NULL && task < end; task++)
        if (strcmp(task->parts.type, "vzremote") == 0 && task->parts.start >= last->parts.start)
            return NULL;
    return last;
}

/* Recovers a container that a failed migration has left locked, or whose worker died after the handover. */
static enum compute_finding find_ct_migration(void *self, const struct compute_survey *survey,
                                              struct compute_repair *ret_repair)
{
    const bool is_locked = survey->kind == &compute_ct_kind && compute_guest_lock_is(survey->lock, "migrate");
    const struct atl_task_info *task = is_locked || survey->kind == NULL ? find_last_move(survey) : NULL;
    if (task == NULL || compute_task_succeeded(task))
        return COMPUTE_FOUND_NOTHING;
    if (task->state != ATL_TASK_STOPPED)
        return COMPUTE_FOUND_LIVING;
    if (task->outcome != ATL_OUTCOME_INTERRUPTED && (!is_locked || compute_survey_has_moved_on(survey, task)))
        return COMPUTE_FOUND_NOTHING;
    if (task->outcome != ATL_OUTCOME_INTERRUPTED && survey->rested < ATL_SECOND)
        return COMPUTE_FOUND_LIVING; /* the cache may not have the task's last write yet */

    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(self, survey->vmid, survey->arena);
    spec->move = pb_lxc_move_spec_new(survey->arena);
    spec->move->target = spec->node; /* placeholder: the notes name the target */
    spec->move->cut_off = atl_arena_strdup(survey->arena, task->upid);
    *ret_repair = (struct compute_repair){
        .operation = "vzmigrate", .origin = task->upid, .type = "vzmigrate", .spec = &spec->base};
    return COMPUTE_FOUND_UNFINISHED;
}

/* --- the target --- */

static bool has_bridge(const char *name)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/sys/class/net/%.15s", name);
    return strlen(name) <= 15 && name[0] != '.' && strchr(name, '/') == NULL && access(path, F_OK) == 0;
}

static void handle_survey(struct compute_ct_module *module, struct atl_request *request,
                          const Atoll__Lxc__V1__SurveyRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_lxc_survey_reply();
    reply.missing_bridge = atl_arena_array(arena, char *, in->n_bridge + 1);
    for (size_t i = 0; i < in->n_bridge; i++)
        if (!has_bridge(in->bridge[i]))
            reply.missing_bridge[reply.n_missing_bridge++] = in->bridge[i];
    pb_lxc_survey_reply_set_running(&reply, compute_ct_refresh_guest(module, in->vmid) != NULL);
    reply.hypervisor = atl_arena_strdup(arena, module->driver->name);
    (void)atl_request_reply(request, &reply.base);
}

static bool is_starting(const struct compute_ct_module *module, uint32_t vmid)
{
    struct atl_task_info info;
    return compute_ct_is_preparing(module, vmid) ||
           (compute_task_newest(module->compute, "vzstart", vmid, &info) && info.state != ATL_TASK_STOPPED);
}

static enum atl_code handle_wake(struct compute_ct_module *module, struct atl_request *request,
                                 const Atoll__Lxc__V1__WakeRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    if (compute_ct_refresh_guest(module, in->vmid) == NULL && !is_starting(module, in->vmid))
        compute_ct_prepare_internal_start(module, in->vmid);
    auto reply = pb_lxc_wake_reply();
    return atl_request_reply(request, &reply.base);
}

static void handle_look(struct compute_ct_module *module, struct atl_request *request,
                        const Atoll__Lxc__V1__LookRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_task_info info;
    auto reply = pb_lxc_look_reply();
    reply.starting = is_starting(module, in->vmid);
    reply.running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    if (!reply.running && !reply.starting && compute_task_newest(module->compute, "vzstart", in->vmid, &info))
        reply.failure = atl_arena_strdup(arena, info.exit);
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(lxc_v1_Moving, struct compute_ct_module, .Survey = handle_survey, .Wake_try = handle_wake,
             .Look = handle_look);

void compute_ct_move_serve(struct compute_ct_module *module)
{
    compute_repairs_add_finder(module->compute, COMPUTE_FINDER_CT_MIGRATION, find_ct_migration, module);
    ATL_SERVE(module->compute->bus, lxc_v1_Moving, module);
}
