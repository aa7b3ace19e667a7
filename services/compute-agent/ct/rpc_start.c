/*
 * Prepares a container start in the agent. The agent already has a bus connection, so it makes all calls to
 * config-store and the storage-agent; the worker only starts the container. Errors are passed to the task,
 * where clients expect them.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/storage/v1/volume.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "core/ct/effect.h"
#include "core/ct/setup.h"
#include "core/guest/ports.h"
#include "core/guest/restore.h"
#include "ct/ct.h"
#include "guest/boot.h"
#include "guest/logs.h"
#include "io/log.h"
#include "pure/storage/replica_record.h"
#include "tree/txn.h"

struct compute_ct_start_op {
    struct compute_ct_module *module;
    struct atl_request *request; /* NULL: an internal start */
    struct atl_arena own;        /* arena of an internal start */
    struct atl_arena *arena;
    struct compute_ct_start_op *next; /* list of internal starts */
    Atoll__Lxc__V1__TaskSpec spec;
    Atoll__Lxc__V1__StartSpec start;
    struct compute_ct_doc doc;
    struct atl_error error; /* first error */
    unsigned int waiting;   /* calls in flight */
    bool debug;
};

static void free_start_op(struct compute_ct_start_op *start_op)
{
    struct compute_ct_start_op **link = &start_op->module->start_ops;
    while (*link != start_op)
        link = &(*link)->next;
    *link = start_op->next;
    atl_arena_done(&start_op->own);
    free(start_op);
}

void compute_ct_free_start_ops(struct compute_ct_module *module)
{
    while (module->start_ops != NULL)
        free_start_op(module->start_ops);
}

bool compute_ct_is_preparing(const struct compute_ct_module *module, uint32_t vmid)
{
    const struct compute_ct_start_op *start_op = module->start_ops;
    while (start_op != NULL && start_op->spec.vmid != vmid)
        start_op = start_op->next;
    return start_op != NULL;
}

static void start_task(struct compute_ct_start_op *start_op)
{
    struct compute_ct_module *module = start_op->module;
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, start_op->spec.vmid);
    if (start_op->error.code != ATL_OK) {
        start_op->spec.error = atl_arena_strdup(start_op->arena, start_op->error.text);
        start_op->spec.start = NULL;
    }
    if (start_op->request != NULL) {
        compute_task_reply(module->compute, start_op->request, "vzstart", id,
                           &start_op->spec.base); /* frees the arena */
        return;
    }
    struct atl_error error = {0};
    if (compute_task_begin_internal(module->compute, "vzstart", id, &start_op->spec.base, NULL, &error) !=
        ATL_OK)
        atl_log(ATL_ERROR, "task-failed", "cannot start container %s: %s", id, error.text);
    compute_boot_end_wait(module->compute->boot, start_op->spec.vmid);
    free_start_op(start_op);
}

static void finish_call(struct compute_ct_start_op *start_op)
{
    if (--start_op->waiting == 0)
        start_task(start_op);
}

/* --- volumes --- */

struct find_op {
    struct compute_ct_start_op *start_op;
    Atoll__Lxc__V1__Mount *mount;
};

static void on_volume_reply(const struct atl_reply *reply, void *user)
{
    struct find_op *find_op = user;
    struct compute_ct_start_op *start_op = find_op->start_op;
    const Atoll__Storage__V1__VolumeInfo *info = (const Atoll__Storage__V1__VolumeInfo *)reply->output;
    if (start_op->error.code != ATL_OK) {
        finish_call(start_op);
        return;
    }
    if (reply->code != ATL_OK) {
        start_op->error = reply->error;
    } else if (strcmp(info->format, "raw") != 0 && strcmp(info->format, "subvol") != 0) {
        (void)atl_fail(&start_op->error, ATL_E_STATE, NULL,
                       "%s: a volume of format '%s' cannot hold a container", find_op->mount->slot,
                       info->format);
    } else {
        find_op->mount->source = atl_arena_strdup(start_op->arena, info->path);
        find_op->mount->image = strcmp(info->format, "raw") == 0;
    }
    finish_call(start_op);
}

static void find_volume(struct compute_ct_start_op *start_op, const struct compute_ct_mount *mount)
{
    struct atl_arena *arena = start_op->arena;
    Atoll__Lxc__V1__Mount *entry = compute_ct_mount_build(mount, arena);
    start_op->start.mount[start_op->start.n_mount++] = entry;
    if (mount->bind)
        return;
    struct find_op *find_op = atl_arena_new(arena, struct find_op);
    *find_op = (struct find_op){.start_op = start_op, .mount = entry};
    auto request = pb_storage_path_request();
    request.volid = entry->source;
    const struct atl_call_options options = {
        .deadline = start_op->request != NULL ? atl_request_remaining(start_op->request) : 0};
    start_op->waiting++;
    (void)atl_bus_call(start_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Prepare, &request.base,
                       &options, on_volume_reply, find_op);
}

/* --- the configuration --- */

static void choose_cpus(const struct compute_ct_module *module, const Atoll__Lxc__V1__Config *config,
                        struct atl_arena *arena, struct compute_ct_host_info *host_info)
{
    if (!config->has_cores || config->cores >= module->host.cpus)
        return;
    uint32_t *chosen = atl_arena_array(arena, uint32_t, module->host.cpus);
    uint32_t *load = atl_arena_array(arena, uint32_t, module->host.cpus);
    module->driver->cpu_load(&module->host, host_info->vmid, load);
    host_info->cpu_count = compute_ct_choose_cpus((uint32_t)config->cores, load, module->host.cpus, chosen);
    host_info->cpus = chosen;
}

static void on_owner_reply(const struct atl_reply *reply, void *user)
{
    struct compute_ct_start_op *start_op = user;
    if (reply->code != ATL_OK)
        start_op->error = reply->error;
    finish_call(start_op);
}

/* Without a quorum the container may belong to another node by now. The read fails unless the quorum is back.
 */
static void check_owner(struct compute_ct_start_op *start_op)
{
    struct compute_agent *compute = start_op->module->compute;
    if (!atl_tree_cache_frozen(compute->tree_cache))
        return;
    auto request = pb_store_get_request();
    char path[COMPUTE_GUEST_PATH_MAX];
    compute_guest_path(&compute_ct_kind, compute->options.node, start_op->spec.vmid, path);
    request.path = path;
    pb_store_get_request_set_linearizable(&request, true);
    const struct atl_call_options options = {.deadline = 3 * ATL_SECOND};
    start_op->waiting++;
    (void)atl_bus_call(compute->bus, &atl_rpc_store_v1_Store_Get, &request.base, &options, on_owner_reply,
                       start_op);
}

/*
 * High availability and migrations move only the configuration. The worker then completes the replica. After
 * a failover, it also reports the loss and checks the pending volumes.
 */
static bool has_replica_here(const struct compute_agent *compute, uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, atl_replica_path(vmid, arena));
    const Atoll__Replication__V1__Record *record =
        file != NULL ? atl_replica_read(file->bytes, file->size, arena) : NULL;
    return record != NULL && (strcmp(record->owner, compute->options.node) != 0 || record->failover != NULL);
}

static void prepare_start(struct compute_ct_start_op *start_op)
{
    struct compute_ct_module *module = start_op->module;
    struct atl_arena *arena = start_op->arena;
    const Atoll__Lxc__V1__Config *config = start_op->doc.now->config;
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&start_op->doc, &raw);
    struct compute_ct_host_info host_info = compute_ct_read_host_info(module, start_op->spec.vmid, arena);
    struct compute_ct_plan plan;
    if (start_op->debug) /* only for this start: the file is not written again */
        start_op->doc.now->config->debug = true;
    start_op->waiting = 1; /* held until all calls are sent */
    start_op->spec.hookscript = config->hookscript;
    pb_lxc_task_spec_set_adopts(&start_op->spec,
                                has_replica_here(module->compute, start_op->spec.vmid, arena));
    start_op->spec.notice = compute_ct_without_effect(config, arena);
    while (start_op->spec.notice[start_op->spec.n_notice] != NULL)
        start_op->spec.n_notice++;
    choose_cpus(module, config, arena, &host_info);
    if (compute_ct_compile(config, raw, raw_count, &host_info, arena, &plan, &start_op->error) == ATL_OK) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        Atoll__Lxc__V1__StartSpec *start = &start_op->start;
        compute_ct_plan_text(&plan, &text);
        start_op->spec.has_config = start_op->spec.has_seccomp = true;
        start_op->spec.config.data = atl_arena_copy(arena, text.data, text.length);
        start_op->spec.config.len = text.length;
        start_op->spec.seccomp.len = strlen(plan.seccomp);
        start_op->spec.seccomp.data = atl_arena_copy(arena, plan.seccomp, start_op->spec.seccomp.len);
        compute_ct_start_fill(&module->host, start_op->spec.vmid, arena, start);
        start->log_folder =
            compute_guest_log_folder(module->compute, &compute_ct_kind, start_op->spec.vmid, arena);
        pb_lxc_start_spec_set_probation_s(start, compute_ct_choose_probation(module, start_op->spec.vmid));
        start->setup = compute_ct_setup_build(config, start_op->spec.vmid,
                                              compute_read_optional_file("/etc/resolv.conf", arena), arena);
        if (plan.mounts[0].ro || compute_ct_setup_is_empty(start->setup, arena))
            start->setup = NULL;
        start->map = compute_ct_map_build(config, raw, raw_count, &host_info, arena);
        compute_ct_start_add_plan(&plan, &host_info, start);
        start->ports = compute_ct_ports(config, start_op->spec.vmid, NULL, arena);
        start->mount = atl_arena_array(arena, Atoll__Lxc__V1__Mount *, plan.mount_count);
        for (size_t i = 0; i < plan.mount_count; i++)
            if (!start_op->spec.adopts)
                find_volume(start_op, &plan.mounts[i]);
        check_owner(start_op);
        start_op->spec.start = start;
    }
    finish_call(start_op);
}

static void on_pending_applied(const struct atl_txn_result *result, void *user)
{
    struct compute_ct_start_op *start_op = user;
    if (result->code != ATL_OK) {
        start_op->error = result->error;
        start_op->waiting = 1;
        finish_call(start_op);
        return;
    }
    prepare_start(start_op);
}

/* Writes pending changes to the file, then prepares the start. */
static void apply_pending(struct compute_ct_start_op *start_op, const struct atl_file *file)
{
    if (compute_ct_refresh_guest(start_op->module, start_op->spec.vmid) != NULL ||
        has_replica_here(start_op->module->compute, start_op->spec.vmid, start_op->arena) ||
        !compute_ct_doc_apply_pending(&start_op->doc)) {
        prepare_start(start_op);
        return;
    }
    ATL_TXN_AT_EXIT struct atl_txn txn;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_ct_doc_write(&start_op->doc, &text);
    atl_txn_init(&txn);
    atl_txn_compare(&txn, file->path, file->revision);
    atl_txn_put(&txn, file->path, text.data, text.length);
    atl_txn_send(start_op->module->compute->bus, &txn, 0, on_pending_applied, start_op);
}

static void init_spec(struct compute_ct_start_op *start_op, uint32_t vmid)
{
    start_op->spec = pb_lxc_task_spec();
    start_op->start = pb_lxc_start_spec();
    start_op->spec.vmid = vmid;
    start_op->spec.node = atl_arena_strdup(start_op->arena, start_op->module->compute->options.node);
    start_op->spec.driver = atl_arena_strdup(start_op->arena, start_op->module->driver->name);
}

void compute_ct_prepare_start(struct compute_ct_module *module, struct atl_request *request,
                              const struct compute_ct_doc *doc, uint32_t vmid, bool debug)
{
    struct compute_ct_start_op *start_op =
        atl_arena_new(atl_request_arena(request), struct compute_ct_start_op);
    start_op->module = module;
    start_op->request = request;
    start_op->arena = atl_request_arena(request);
    start_op->doc = *doc;
    start_op->debug = debug;
    init_spec(start_op, vmid);
    if (doc->now->config->has_template_ && doc->now->config->template_)
        (void)atl_fail(&start_op->error, ATL_E_STATE, NULL,
                       ATL_CODED("ct-template-start", "you can't start a CT if it's a template"));
    if (start_op->error.code != ATL_OK ||
        compute_restore_check_finished(&compute_ct_kind, doc->now->state->unfinished_restore,
                                       &start_op->error) != ATL_OK ||
        compute_ct_check_volumes_idle(module, vmid, &start_op->error) != ATL_OK) {
        start_task(start_op);
        return;
    }
    const struct atl_file *file = compute_guest_file(module->compute, &compute_ct_kind, vmid);
    atl_assert(file != NULL); /* the document was just read from it */
    apply_pending(start_op, file);
}

void compute_ct_prepare_internal_start(struct compute_ct_module *module, uint32_t vmid)
{
    struct atl_error error = {0};
    const struct atl_file *file = compute_guest_file(module->compute, &compute_ct_kind, vmid);
    struct compute_ct_start_op *start_op = atl_new0(struct compute_ct_start_op);
    start_op->module = module;
    start_op->arena = &start_op->own;
    start_op->next = module->start_ops;
    module->start_ops = start_op;
    if (compute_ct_load_doc(module, vmid, start_op->arena, &start_op->doc, &error) != ATL_OK) {
        atl_log(ATL_WARNING, "boot-skipped", "container %" PRIu32 " is not started: %s", vmid, error.text);
        free_start_op(start_op);
        return;
    }
    init_spec(start_op, vmid);
    apply_pending(start_op, file);
}
