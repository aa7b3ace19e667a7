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
#include "pure/cluster_options.h"
#include "pure/storage_map.h"

enum { SHUTDOWN_S = 180 };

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
    Atoll__Lxc__V1__MoveSpec move = pb_lxc_move_spec();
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

static void start_recovery(struct compute_ct_module *module, uint32_t vmid, const char *upid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char id[16];
    struct atl_error error = {0};
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, vmid, &arena);
    Atoll__Lxc__V1__MoveSpec move = pb_lxc_move_spec();
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    spec->move = &move;
    move.target = spec->node; /* placeholder: the notes name the target */
    move.cut_off = atl_arena_strdup(&arena, upid);
    atl_log(ATL_NOTICE, "clean-up", "the migration of container %s was interrupted, starting recovery", id);
    if (compute_task_begin_internal(module->compute, "vzmigrate", id, &spec->base, NULL, &error) != ATL_OK)
        atl_log(ATL_ERROR, "task-failed", "cannot recover the migration of container %s: %s", id, error.text);
}

/* True if the container is still locked by a migration, or its file has left this node. */
static bool needs_recovery(const struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    if (compute_ct_load_doc(module, vmid, &arena, &doc, NULL) != ATL_OK)
        return true;
    const char *lock = compute_ct_doc_lock(&doc);
    return compute_guest_lock_is(lock, "migrate");
}

void compute_ct_move_changed(struct compute_ct_module *module, const struct atl_task_info *info,
                             uint32_t vmid)
{
    /* The sweep finds tasks that end before the tree cache is ready. */
    if (module->swept && strcmp(info->parts.type, "vzmigrate") == 0 && !compute_task_succeeded(info) &&
        needs_recovery(module, vmid))
        start_recovery(module, vmid, info->upid);
}

/* Returns a note of a task, or "" if the task has no such note. */
static const char *read_note(const struct compute_ct_module *module, const struct atl_task_info *info,
                             const char *name, struct atl_arena *arena)
{
    return compute_read_optional_file(atl_arena_format(arena, "%s/tasks/compute-agent/%s/%s",
                                                       module->compute->options.state_dir, info->upid, name),
                                      arena);
}

/*
 * A move to another cluster begins only without a lock, and leaves the lock 'migrate' on purpose. So the lock
 * does not belong to an earlier migration, and a rollback of that would run the container in both clusters.
 */
static bool has_later_remote_move(const struct compute_ct_module *module, const struct atl_task_info *info,
                                  struct atl_arena *arena)
{
    const struct atl_upid_filter filter = {.type = "vzremote", .id = info->parts.id};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(module->compute->reader, &filter, arena, &infos, &count, &total);
    for (size_t i = 0; i < count; i++)
        if (infos[i].parts.start >= info->parts.start)
            return true;
    return false;
}

/* Recovers a locked container without an active migration, from the newest task that left notes. */
void compute_ct_move_sweep(struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char id[16];
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    if (!needs_recovery(module, vmid))
        return;

    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    const struct atl_upid_filter filter = {.type = "vzmigrate", .id = id};
    atl_task_list(module->compute->reader, &filter, &arena, &infos, &count, &total);
    for (size_t i = 0; i < count; i++)
        if (infos[i].state != ATL_TASK_STOPPED)
            return;

    for (size_t i = 0; i < count; i++)
        if (read_note(module, &infos[i], "move", &arena)[0] != '\0') {
            if (!has_later_remote_move(module, &infos[i], &arena))
                start_recovery(module, vmid, infos[i].upid);
            return;
        }
}

struct tasks {
    const struct compute_ct_module *module;
    struct atl_arena *arena;
    struct atl_task_info *infos;
    size_t count;
};

static bool has_notes(const struct tasks *tasks, const struct atl_task_info *info)
{
    return read_note(tasks->module, info, "move", tasks->arena)[0] != '\0';
}

/* True if another task has recovered this one, is recovering it, or will be recovered in its place. */
static bool has_successor(const struct tasks *tasks, const struct atl_task_info *info)
{
    for (size_t i = 0; i < tasks->count; i++) {
        const struct atl_task_info *other = &tasks->infos[i];
        const char *follows = read_note(tasks->module, other, "follows", tasks->arena);
        if (follows[0] != '\0') {
            if (strcmp(follows, info->upid) == 0 &&
                (other->state != ATL_TASK_STOPPED || compute_task_succeeded(other) ||
                 has_notes(tasks, other)))
                return true;
        } else if (compute_task_succeeded(other) && strcmp(other->parts.id, info->parts.id) == 0 &&
                   other->parts.start >= info->parts.start) {
            return true; /* a later migration succeeded */
        }
    }
    return false;
}

/* Recovers migrations whose worker died after the handover. */
void compute_ct_move_sweep_rest(struct compute_ct_module *module)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct tasks tasks = {.module = module, .arena = &arena};
    const struct atl_upid_filter filter = {.type = "vzmigrate"};
    size_t total = 0;
    atl_task_list(module->compute->reader, &filter, &arena, &tasks.infos, &tasks.count, &total);
    for (size_t i = 0; i < tasks.count; i++) {
        const struct atl_task_info *info = &tasks.infos[i];
        uint64_t vmid = compute_ct_number(info->parts.id);
        if (vmid != UINT64_MAX && info->outcome == ATL_OUTCOME_INTERRUPTED &&
            compute_guest_file(module->compute, &compute_ct_kind, (uint32_t)vmid) == NULL &&
            has_notes(&tasks, info) && !has_successor(&tasks, info))
            start_recovery(module, (uint32_t)vmid, info->upid);
    }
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
    Atoll__Lxc__V1__SurveyReply reply = pb_lxc_survey_reply();
    reply.missing_bridge = atl_arena_array(arena, char *, in->n_bridge + 1);
    for (size_t i = 0; i < in->n_bridge; i++)
        if (!has_bridge(in->bridge[i]))
            reply.missing_bridge[reply.n_missing_bridge++] = in->bridge[i];
    pb_lxc_survey_reply_set_running(&reply, compute_ct_refresh_guest(module, in->vmid) != NULL);
    reply.hypervisor = atl_arena_strdup(arena, module->driver->name);
    atl_request_reply(request, &reply.base);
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
    Atoll__Lxc__V1__WakeReply reply = pb_lxc_wake_reply();
    return atl_request_reply(request, &reply.base);
}

static void handle_look(struct compute_ct_module *module, struct atl_request *request,
                        const Atoll__Lxc__V1__LookRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_task_info info;
    Atoll__Lxc__V1__LookReply reply = pb_lxc_look_reply();
    reply.starting = is_starting(module, in->vmid);
    reply.running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    if (!reply.running && !reply.starting && compute_task_newest(module->compute, "vzstart", in->vmid, &info))
        reply.failure = atl_arena_strdup(arena, info.exit);
    atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(lxc_v1_Moving, struct compute_ct_module, .Survey = handle_survey, .Wake_try = handle_wake,
             .Look = handle_look);

void compute_ct_move_serve(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Moving, module);
}
