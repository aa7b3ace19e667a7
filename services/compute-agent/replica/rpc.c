/* The replication module of the agent: starts runs, and cleans up after killed workers and moved guests. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/qemu/v1/work.msg.h"
#include "atoll/replication/v1/replica.msg.h"
#include "atoll/replication/v1/replication.msg.h"
#include "bus/handlers.h"
#include "core/migration/nodes.h"
#include "ct/ct.h"
#include "ct/hooks.h"
#include "guest/repairs.h"
#include "io/log.h"
#include "io/random.h"
#include "migration/hooks.h"
#include "pure/config/cluster_options.h"
#include "replica/replica.h"
#include "task/spool.h"
#include "task/unlisted.h"
#include "tree/cache_text.h"
#include "vm/hooks.h"
#include "vm/vm.h"

constexpr int RUNNING_MAX = 16;
constexpr int LOG_MAX = 256 << 10;

static const atl_ns check_period = 2 * ATL_SECOND;

struct replicas {
    struct compute_agent *compute;
    struct atl_tasks *tasks;
    struct atl_timer *timer;
    bool swept;         /* the search for runs that were killed while the agent was down has run */
    uint32_t *captured; /* the guests that a killed worker may have left in a capture */
    size_t captured_count;
    uint32_t cases; /* counts the additions to that list */
};

static bool has_container(const struct replicas *replicas, uint32_t vmid)
{
    return compute_guest_file(replicas->compute, &compute_ct_kind, vmid) != NULL;
}

/* request may be NULL. */
static Atoll__Replication__V1__ReplicaWork *new_spec(const struct replicas *replicas,
                                                     struct atl_request *request, uint32_t vmid,
                                                     bool container, struct atl_arena *arena)
{
    auto spec = pb_replication_replica_work_new(arena);
    void *module =
        compute_module_state(replicas->compute, container ? &compute_ct_module : &compute_vm_module);
    const ProtobufCMessage *work = container ? &compute_ct_task_spec_new(module, vmid, arena)->base
                                             : &compute_vm_task_spec_new(module, request, vmid, arena)->base;
    spec->work.data = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(work));
    spec->work.len = protobuf_c_message_pack(work, spec->work.data);
    pb_replication_replica_work_set_container(spec, container);
    return spec;
}

static enum atl_code start_task(struct replicas *replicas, const char *type, const char *id,
                                const ProtobufCMessage *spec, struct atl_error *err)
{
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    atl_random_bytes_or_abort(request_id, sizeof request_id);
    const struct atl_task_start start = {
        .type = type, .id = id, .user = "root@pam", .spec = spec, .request_id = request_id};
    return atl_task_start(replicas->tasks, &start, upid, err);
}

/* --- runs --- */

static void add_log(Atoll__Replication__V1__RunStatus *reply, const char *dir, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    size_t capacity = 0;
    if (!atl_spool_read(dir, "log", LOG_MAX, &text) || text.length == 0)
        return;
    char *rest = atl_arena_strndup(arena, text.data, text.length);
    for (char *line; (line = strsep(&rest, "\n")) != NULL && rest != NULL;)
        pb_replication_run_status_add_log(reply, arena, &capacity, line);
}

static bool was_removal(const char *dir, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (!atl_spool_read(dir, "spec", LOG_MAX, &bytes))
        return false;
    const Atoll__Replication__V1__ReplicaWork *spec =
        (const void *)atl_unpack(&atl_msg_replication_v1_ReplicaWork, bytes.data, bytes.length, arena);
    return spec != NULL && spec->run != NULL && spec->run->remove != NULL;
}

static void reply_status(struct replicas *replicas, struct atl_request *request, const char *job)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_replication_run_status();
    struct atl_task_info info;
    struct atl_error error = {0};
    char dir[PATH_MAX];
    if (!atl_task_newest(replicas->tasks, "replicate", job, &info, dir)) {
        (void)atl_fail(&error, ATL_E_ABSENT, "job", "job '%s' has not run on this node", job);
        atl_request_fail(request, &error, NULL);
        return;
    }
    reply.running = info.state != ATL_TASK_STOPPED;
    reply.started = info.parts.start;
    if (!reply.running && !compute_task_succeeded(&info))
        reply.error = info.exit;
    pb_replication_run_status_set_postponed(&reply, info.reason == ATL_REASON_POSTPONED);
    pb_replication_run_status_set_removes(&reply, was_removal(dir, arena));
    add_log(&reply, dir, arena);
    (void)atl_request_reply(request, &reply.base);
}

static enum atl_code handle_start(struct replicas *replicas, struct atl_request *request,
                                  const Atoll__Replication__V1__Run *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Replication__V1__Run run = *in;
    Atoll__Replication__V1__ReplicaWork *spec =
        new_spec(replicas, NULL, run.vmid, has_container(replicas, run.vmid), arena);
    struct atl_task_info info;
    char dir[PATH_MAX];
    spec->run = &run;
    spec->network = atl_cluster_replication_network(compute_datacenter_text(replicas->compute), arena);
    bool is_active =
        atl_task_newest(replicas->tasks, "replicate", run.job, &info, dir) && info.state != ATL_TASK_STOPPED;
    if (!is_active && start_task(replicas, "replicate", run.job, &spec->base, err) != ATL_OK)
        return err->code;
    reply_status(replicas, request, run.job);
    return ATL_OK;
}

static void handle_get(struct replicas *replicas, struct atl_request *request,
                       const Atoll__Replication__V1__GetRunRequest *in)
{
    reply_status(replicas, request, in->job);
}

static void handle_recover(struct replicas *replicas, struct atl_request *request,
                           const Atoll__Replication__V1__RecoverRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    uint32_t vmid = (uint32_t)strtoul(params->id, NULL, 10);
    const struct atl_file *file =
        atl_tree_cache_get(replicas->compute->tree_cache, atl_replica_path(vmid, arena));
    const Atoll__Replication__V1__Record *record =
        file != NULL ? atl_replica_read(file->bytes, file->size, arena) : NULL;
    Atoll__Replication__V1__ReplicaWork *spec =
        new_spec(replicas, request, vmid, record != NULL && record->container, arena);
    pb_replication_replica_work_set_start(spec, !params->has_start || params->start);
    pb_replication_replica_work_set_node_is_off(spec, params->node_is_off);
    compute_task_reply(replicas->compute, request, spec->container ? "vzrecover" : "qmrecover",
                       atl_arena_format(arena, "%" PRIu32, vmid), &spec->base);
}

/* --- the check of a new job --- */

static enum atl_code list_disks(const struct replicas *replicas, uint32_t vmid, struct atl_arena *arena,
                                struct compute_replica_disk **ret_disks, size_t *ret_count,
                                struct atl_error *err)
{
    struct compute_ct_doc doc;
    struct compute_file file;
    const bool container = has_container(replicas, vmid);
    const void *module =
        compute_module_state(replicas->compute, container ? &compute_ct_module : &compute_vm_module);
    if (container)
        ATL_TRY(compute_ct_load_doc(module, vmid, arena, &doc, err));
    else
        ATL_TRY(compute_vm_load_config(module, vmid, arena, &file, NULL, err));
    *ret_disks = container ? compute_replica_ct_disks(doc.now->config, arena, ret_count)
                           : compute_replica_disks(file.main->config, arena, ret_count);
    return ATL_OK;
}

static enum atl_code handle_check(struct replicas *replicas, struct atl_request *request,
                                  const Atoll__Replication__V1__CheckGuestRequest *in, struct atl_error *err)
{
    const uint32_t vmid = in->vmid;
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_replication_check_guest_reply();
    struct compute_replica_disk *disks = NULL;
    size_t count = 0;
    size_t storage_count = 0;
    bool has_local = false;
    struct atl_coded_text obstacle = {0};
    ATL_TRY(list_disks(replicas, vmid, arena, &disks, &count, err));
    const struct atl_file *file = atl_tree_cache_get(replicas->compute->tree_cache, "storage.cfg");
    const struct compute_move_storage_config *storages =
        compute_move_storage_configs(file != NULL ? atl_tree_cache_plain(file) : "", arena, &storage_count);
    for (size_t i = 0; obstacle.text == NULL && i < count; i++) {
        const char *storage = atl_arena_strndup(arena, disks[i].volid, strcspn(disks[i].volid, ":"));
        if (compute_move_shared(storages, storage_count, storage))
            continue;
        has_local = true;
        const struct compute_move_volume volume = {.volid = disks[i].volid, .storage = storage};
        disks[i].has_streams = compute_move_stream(storages, storage_count, &volume) != NULL;
        obstacle = compute_replica_obstacle(&disks[i], vmid, arena);
    }
    if (!has_local)
        obstacle = atl_coded_format(
            arena, ATL_CODED("no-local-disk", "it has no local disk that replication includes"));
    reply.obstacle = obstacle.text;
    atl_request_explain(request, obstacle.text, obstacle.coding);
    return atl_request_reply(request, &reply.base);
}

static enum atl_code handle_check_for_user(struct replicas *replicas, struct atl_request *request,
                                           const Atoll__Replication__V1__UserCheckRequest *in,
                                           struct atl_error *err)
{
    auto query = pb_replication_check_guest_request();
    query.vmid = in->vmid;
    return handle_check(replicas, request, &query, err);
}

/* --- repairs --- */

static size_t find_captured(const struct replicas *replicas, uint32_t vmid)
{
    size_t at = 0;
    while (at < replicas->captured_count && replicas->captured[at] != vmid)
        at++;
    return at;
}

static void add_captured(struct replicas *replicas, uint32_t vmid)
{
    if (find_captured(replicas, vmid) == replicas->captured_count) {
        replicas->captured =
            atl_realloc(replicas->captured, (replicas->captured_count + 1) * sizeof(uint32_t));
        replicas->captured[replicas->captured_count++] = vmid;
    }
    replicas->cases++;
    compute_repairs_watch(replicas->compute, vmid);
}

/* Notes a guest that a killed worker may have left paused or frozen, or with copy jobs. Migrations capture
 * disks too. */
static void on_listed_task_changed(void *self, const struct atl_task_info *info)
{
    struct replicas *replicas = self;
    const uint32_t vmid = compute_task_guest(info);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const bool captures =
        strcmp(info->parts.type, "replicate") == 0 ||
        (compute_list_has("qmigrate,vzmigrate", info->parts.type) &&
         atl_tree_cache_get(replicas->compute->tree_cache, atl_replica_path(vmid, &arena)) != NULL);
    if (replicas->swept && captures && info->outcome == ATL_OUTCOME_INTERRUPTED)
        add_captured(replicas, vmid);
}

static bool is_here(const struct replicas *replicas, uint32_t vmid)
{
    return compute_guest_file(replicas->compute, &compute_vm_kind, vmid) != NULL ||
           has_container(replicas, vmid);
}

static void on_task_changed(const struct atl_task_info *info, void *user)
{
    struct replicas *replicas = user;
    const size_t at = find_captured(replicas, compute_task_guest(info));
    if (info->state != ATL_TASK_STOPPED)
        return;
    if (at < replicas->captured_count && strcmp(info->parts.type, "replicaclean") == 0 &&
        (compute_task_succeeded(info) || !is_here(replicas, replicas->captured[at])))
        replicas->captured[at] = replicas->captured[--replicas->captured_count];
    on_listed_task_changed(replicas, info);
    compute_repairs_task_ended(replicas->compute, info);
}

static enum compute_finding plan_task(struct replicas *replicas, const struct compute_survey *survey,
                                      const char *type, uint64_t origin, struct compute_repair *ret_repair)
{
    *ret_repair = (struct compute_repair){
        .operation = type,
        .origin = atl_arena_format(survey->arena, "case %" PRIu64, origin),
        .type = type,
        .spec = &new_spec(replicas, NULL, survey->vmid, has_container(replicas, survey->vmid), survey->arena)
                     ->base,
        .spool = replicas->tasks};
    return COMPUTE_FOUND_UNFINISHED;
}

static enum compute_finding find_capture(void *self, const struct compute_survey *survey,
                                         struct compute_repair *ret_repair)
{
    struct replicas *replicas = self;
    return find_captured(replicas, survey->vmid) < replicas->captured_count
               ? plan_task(replicas, survey, "replicaclean", replicas->cases, ret_repair)
               : COMPUTE_FOUND_NOTHING;
}

static void sweep_guest(const char *path, const struct atl_file *, void *user)
{
    struct replicas *replicas = user;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (compute_replica_is_capturing(replicas->compute->options.run_dir, vmid))
        add_captured(replicas, vmid);
}

/* Returns whether the guest is here and its record names another owner. High availability moves only the
 * file. */
static bool needs_adoption(const struct replicas *replicas, uint32_t vmid, const struct atl_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (file == NULL || !is_here(replicas, vmid) || atl_tree_cache_frozen(replicas->compute->tree_cache))
        return false;
    const Atoll__Replication__V1__Record *record = atl_replica_read(file->bytes, file->size, &arena);
    return record != NULL && strcmp(record->owner, replicas->compute->options.node) != 0;
}

static void watch_guest(const char *path, const struct atl_file *file, void *user)
{
    struct replicas *replicas = user;
    const uint32_t vmid = (uint32_t)strtoul(path + strlen(ATL_REPLICA_RECORDS), NULL, 10);
    if (needs_adoption(replicas, vmid, file))
        compute_repairs_watch(replicas->compute, vmid);
}

static enum compute_finding find_adoption(void *self, const struct compute_survey *survey,
                                          struct compute_repair *ret_repair)
{
    const struct atl_file *file =
        atl_tree_cache_get(survey->compute->tree_cache, atl_replica_path(survey->vmid, survey->arena));
    if (!needs_adoption(self, survey->vmid, file))
        return COMPUTE_FOUND_NOTHING;
    if (survey->has_active_task) /* a start or a migration adopts the replica itself */
        return COMPUTE_FOUND_LIVING;
    return plan_task(self, survey, "replicaadopt", file->revision.number, ret_repair);
}

static void on_timer(void *user)
{
    struct replicas *replicas = user;
    const struct compute_agent *compute = replicas->compute;
    char folder[COMPUTE_GUEST_PATH_MAX];
    if (!atl_tree_cache_ready(compute->tree_cache))
        return;
    for (int i = 0; !replicas->swept && i < 2; i++) {
        compute_guest_folder(i == 0 ? &compute_vm_kind : &compute_ct_kind, compute->options.node, folder);
        atl_tree_cache_each(compute->tree_cache, folder, sweep_guest, replicas);
    }
    replicas->swept = true;
    atl_tree_cache_each(compute->tree_cache, ATL_REPLICA_RECORDS, watch_guest, replicas);
}

/* --- the module --- */

ATL_HANDLERS(replication_v1_ReplicaRuns, struct replicas, .Start_try = handle_start, .Get = handle_get,
             .Check_try = handle_check, .CheckForUser_try = handle_check_for_user);

ATL_HANDLERS(replication_v1_Recovery, struct replicas, .Recover = handle_recover);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct replicas *replicas = atl_new0(struct replicas);
    const struct atl_tasks_options options = {.loop = compute->loop,
                                              .service = "compute-agent",
                                              .node = compute->options.node,
                                              .run_dir = compute->options.run_dir,
                                              .state_dir = compute->options.state_dir,
                                              .running_max = RUNNING_MAX,
                                              .on_change = on_task_changed,
                                              .user = replicas};
    ATL_FREE_AT_EXIT char *own = atl_format("%s/compute-agent", compute->options.state_dir);
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/replication", own);
    replicas->compute = compute;
    (void)mkdir(own, 0700); /* it normally exists */
    struct atl_error error = {0};
    *ret_self = replicas;
    if (atl_tasks_open_unlisted(&options, dir, &replicas->tasks, &error) != ATL_OK) {
        /* The agent must start on a full disk too. */
        atl_log(ATL_ERROR, "task-failed", "replication is unavailable: %s", error.text);
        return ATL_OK;
    }
    replicas->timer = atl_loop_timer(compute->loop, check_period, check_period, on_timer, replicas);
    compute_repairs_add_finder(compute, COMPUTE_FINDER_CAPTURE, find_capture, replicas);
    compute_repairs_add_finder(compute, COMPUTE_FINDER_ADOPTION, find_adoption, replicas);
    ATL_SERVE(compute->bus, replication_v1_ReplicaRuns, replicas);
    ATL_SERVE(compute->bus, replication_v1_Recovery, replicas);
    return ATL_OK;
}

static void module_close(void *self)
{
    struct replicas *replicas = self;
    atl_timer_free(replicas->timer);
    atl_tasks_close(&replicas->tasks);
    free(replicas->captured);
    free(replicas);
}

static const struct atl_task_type tasks[] = {{"replicate", compute_replica_task_run},
                                             {"replicaclean", compute_replica_task_clean},
                                             {"replicaadopt", compute_replica_task_adopt},
                                             {"qmrecover", compute_replica_task_recover},
                                             {"vzrecover", compute_replica_task_recover}};

static void attach_module(void)
{
    compute_vm_hooks.interrupt_replica = compute_replica_interrupt;
    compute_vm_hooks.adopt_replica = compute_replica_adopt;
    compute_vm_hooks.check_replica_readable = compute_replica_check_readable;
    compute_ct_hooks.interrupt_replica = compute_replica_interrupt_ct;
    compute_ct_hooks.adopt_replica = compute_replica_adopt_ct;
    compute_move_hooks.suspend_runs = compute_replica_suspend_runs;
    compute_move_hooks.plan_ct_move = compute_replica_plan_ct_move;
    compute_move_hooks.update_for_ct_move = compute_replica_update_for_ct_move;
    compute_move_hooks.finish_ct_move = compute_replica_finish_ct_move;
    compute_move_hooks.plan_move = compute_replica_plan_move;
    compute_move_hooks.prepare_move = compute_replica_prepare_move;
    compute_move_hooks.finish_move = compute_replica_finish_move;
    compute_move_hooks.track_arrival = compute_replica_track_arrival;
}

const struct compute_module compute_replica_module = {.name = "replica",
                                                      .attach = attach_module,
                                                      .open = module_open,
                                                      .close = module_close,
                                                      .tasks = tasks,
                                                      .task_count = ATL_COUNT(tasks),
                                                      .task_changed = on_listed_task_changed};
