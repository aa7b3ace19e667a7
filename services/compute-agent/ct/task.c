/* Shared steps of container task workers: configuration, host information, volumes, start. */
#include "ct/task.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "compute.h"
#include "core/ct/effect.h"
#include "core/guest/ports.h"
#include "core/guest/restore.h"
#include "ct/ct.h"
#include "ct/hooks.h"
#include "drivers/guest_log.h"
#include "guest/hook.h"
#include "guest/task_volumes.h"
#include "io/loop.h"
#include "task/preview.h"

constexpr int MAP_FIRST = 100000;
constexpr int MAP_COUNT = 65536;

static bool is_task_stopped(void *user)
{
    const struct compute_ct_task *worker = user;
    return atl_task_stopped(worker->task);
}

enum atl_code compute_ct_task_init_unlocked(struct compute_ct_task *worker, struct atl_task *task,
                                            struct atl_error *err)
{
    *worker = (struct compute_ct_task){.task = task, .lock_fd = -1};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__lxc__v1__task_spec, &worker->spec, err));
    worker->vmid = worker->spec->vmid;
    worker->guest = (struct compute_guest_task){.task = task,
                                                .arena = &worker->arena,
                                                .kind = &compute_ct_kind,
                                                .node = worker->spec->node,
                                                .vmid = worker->spec->vmid,
                                                .keep = worker->spec->keep,
                                                .keep_count = worker->spec->n_keep};
    worker->driver = compute_ct_driver_find(worker->spec->driver);
    if (worker->driver == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "unknown driver '%s'", worker->spec->driver);
    return worker->driver->open(atl_task_run_dir(task), false, 0, &worker->host, err);
}

enum atl_code compute_ct_task_lock(struct compute_ct_task *worker, struct atl_error *err)
{
    if (atl_task_preview(worker->task) != NULL) /* it must disturb no task and no replication */
        return ATL_OK;
    ATL_TRY(compute_ct_hooks.interrupt_replica(worker, err));
    return compute_ct_lock(&worker->host, worker->vmid, is_task_stopped, worker, &worker->lock_fd, err);
}

enum atl_code compute_ct_task_init(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_ct_task_init_unlocked(worker, task, err));
    return compute_ct_task_lock(worker, err);
}

void compute_ct_task_done(struct compute_ct_task *worker)
{
    if (worker->lock_fd >= 0)
        (void)close(worker->lock_fd); /* releases the lock */
    if (worker->driver != NULL)
        worker->driver->close(&worker->host);
    atl_arena_done(&worker->arena);
}

void compute_ct_task_init_other(const struct compute_ct_task *worker, uint32_t vmid,
                                struct compute_ct_task *other)
{
    *other =
        (struct compute_ct_task){.task = worker->task, .spec = worker->spec, .vmid = vmid, .lock_fd = -1};
    other->guest = (struct compute_guest_task){.task = worker->task,
                                               .arena = &other->arena,
                                               .kind = &compute_ct_kind,
                                               .node = worker->spec->node,
                                               .vmid = vmid};
}

bool compute_ct_task_is_running(const struct compute_ct_task *worker, uint32_t vmid)
{
    struct compute_ct_run run;
    return worker->driver->running(&worker->host, vmid, &run);
}

uint64_t compute_ct_bandwidth_limit(double bwlimit)
{
    if (!(bwlimit > 0 && bwlimit < 1e15))
        return 0;
    return bwlimit < 1 ? 1 : (uint64_t)bwlimit;
}

enum atl_code compute_ct_read_config(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_guest_read_file(&worker->guest, err));
    ATL_TRY(compute_ct_doc_read(worker->guest.file.bytes, worker->guest.file.size, &worker->arena,
                                &worker->doc, err));
    if (compute_ct_doc_lock(&worker->doc) != NULL)
        worker->guest.waits_for_quorum = true;
    return ATL_OK;
}

enum atl_code compute_ct_write_config(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_ct_doc_write(&worker->doc, &text);
    return compute_guest_write_file(&worker->guest, &text, err);
}

/* --- host information --- */

void compute_ct_task_host_info(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *config,
                               struct compute_ct_host_info *ret_info)
{
    struct compute_ct_host *host = &worker->host;
    struct compute_ct_host_info host_info = {.vmid = worker->vmid,
                                             .cgroup_version = host->cgroup_version,
                                             .cgroup_base = host->cgroup_base,
                                             .run_dir = compute_ct_folder(host, worker->vmid, &worker->arena),
                                             .map_first = MAP_FIRST,
                                             .map_count = MAP_COUNT,
                                             .apparmor = host->apparmor ? "generated" : NULL,
                                             .swap_accounting = host->swap_accounting,
                                             .host_cpus = host->cpus};
    if (config->has_cores && config->cores < host->cpus) {
        uint32_t *chosen = atl_arena_array(&worker->arena, uint32_t, host->cpus);
        uint32_t *load = atl_arena_array(&worker->arena, uint32_t, host->cpus);
        worker->driver->cpu_load(host, worker->vmid, load);
        host_info.cpu_count = compute_ct_choose_cpus((uint32_t)config->cores, load, host->cpus, chosen);
        host_info.cpus = chosen;
    }
    *ret_info = host_info;
}

/* --- volumes and the start --- */

enum atl_code compute_ct_task_mount(struct compute_ct_task *worker, const struct compute_ct_mount *mount,
                                    Atoll__Lxc__V1__Mount **ret_mount, struct atl_error *err)
{
    Atoll__Lxc__V1__Mount *entry = compute_ct_mount_build(mount, &worker->arena);
    if (mount->bind || compute_guest_assumes(&worker->guest, mount->slot)) {
        *ret_mount = entry;
        return ATL_OK;
    }
    auto request = pb_storage_path_request();
    request.volid = atl_arena_strdup(&worker->arena, mount->volume);
    if (!compute_ct_task_is_running(worker, worker->vmid))
        pb_storage_path_request_set_holder_pid(&request, (uint32_t)getpid());
    pb_storage_path_request_set_only_reads(&request, worker->only_reads);
    const ProtobufCMessage *output = NULL;
    const struct atl_task_call call = {.rpc = worker->guest.check != NULL
                                                  ? &atl_rpc_storage_v1_Volumes_Path
                                                  : &atl_rpc_storage_v1_Volumes_Prepare,
                                       .input = &request.base,
                                       .to_the_end = worker->to_the_end};
    ATL_TRY(atl_task_call_at(worker->task, &call, &worker->arena, &output, err));
    atl_assert(output != NULL); /* guaranteed on success */
    const Atoll__Storage__V1__VolumeInfo *info = (const Atoll__Storage__V1__VolumeInfo *)output;
    if (strcmp(info->format, "raw") != 0 && strcmp(info->format, "subvol") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: a volume of format '%s' cannot hold a container",
                        mount->slot, info->format);
    entry->source = info->path;
    entry->image = strcmp(info->format, "raw") == 0;
    if (info->is_full && request.has_holder_pid) /* a running container has mounted it for writing */
        pb_lxc_mount_set_ro(entry, true);
    for (size_t i = 0; i < worker->loop_count; i++)
        if (strcmp(worker->loops[i].image, info->path) == 0)
            entry->source = worker->loops[i].device;
    *ret_mount = entry;
    return ATL_OK;
}

/* Takes the mount points that this node lacks out of the pending changes. Returns them, or NULL. */
static Atoll__Lxc__V1__File *hold_back_volumes(struct compute_ct_task *worker)
{
    const struct atl_message *table = &atl_msg_lxc_v1_Config;
    Atoll__Lxc__V1__File *held = NULL;
    struct atl_param *params = NULL;
    size_t count = 0;
    if (worker->doc.pending == NULL || worker->doc.pending->config == NULL)
        return NULL;
    Atoll__Lxc__V1__Config *pending = worker->doc.pending->config;
    atl_params_encode(table, &pending->base, &worker->arena, &params, &count);
    for (size_t i = 0; i < count; i++) {
        ProtobufCMessage *one = NULL;
        if (!compute_guest_lacks_volume(&worker->guest, params[i].value) ||
            atl_params_decode(table, &params[i], 1, &worker->arena, &one,
                              atl_arena_new(&worker->arena, struct atl_errors)) != ATL_OK)
            continue;
        if (held == NULL) {
            held = pb_lxc_file_new(&worker->arena);
            held->config = pb_lxc_config_new(&worker->arena);
        }
        atl_message_merge(table, &held->config->base, one, &worker->arena);
        compute_guest_notice(&worker->guest, "%s stays pending, because this node lacks its volume",
                             params[i].name);
        (void)atl_message_clear(table, &pending->base, params[i].name);
    }
    return held;
}

static enum atl_code apply_pending(struct compute_ct_task *worker, struct atl_error *err)
{
    Atoll__Lxc__V1__File *held = hold_back_volumes(worker);
    if (!compute_ct_doc_apply_pending(&worker->doc))
        return ATL_OK;
    worker->doc.pending = held;
    if (worker->guest.check != NULL)
        return ATL_OK;
    atl_task_log(worker->task, "applying the pending changes");
    return compute_ct_write_config(worker, err);
}

void compute_ct_settle_pending(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    enum atl_code code = compute_ct_read_config(worker, &error);
    if (code == ATL_OK && compute_ct_doc_lock(&worker->doc) == NULL)
        code = apply_pending(worker, &error);
    if (code != ATL_OK)
        atl_task_log(worker->task, "pending changes wait for the next start: %s", error.text);
}

void compute_ct_task_notices(struct compute_ct_task *worker)
{
    for (char **text = compute_ct_without_effect(worker->doc.now->config, &worker->arena); *text != NULL;
         text++)
        compute_guest_notice(&worker->guest, "%s", *text);
}

char *compute_ct_task_log_folder(struct compute_ct_task *worker)
{
    return compute_log_folder(atl_task_state_dir(worker->task), worker->vmid, worker->guest.file.bytes,
                              worker->guest.file.size, &worker->arena);
}

static enum atl_code start_container(struct compute_ct_task *worker, struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    struct compute_ct_host_info host_info;
    struct compute_ct_plan plan;
    compute_ct_task_host_info(worker, config, &host_info);
    ATL_TRY(compute_ct_compile(config, raw, raw_count, &host_info, &worker->arena, &plan, err));
    auto spec = pb_lxc_start_spec();
    spec.mount = atl_arena_array(&worker->arena, Atoll__Lxc__V1__Mount *, plan.mount_count);
    for (size_t i = 0; i < plan.mount_count; i++) {
        ATL_TRY(compute_guest_pass_setting(
            &worker->guest, plan.mounts[i].slot,
            compute_ct_task_mount(worker, &plan.mounts[i], &spec.mount[spec.n_mount], err), err));
        spec.n_mount++;
    }
    const char *resolv = compute_read_optional_file("/etc/resolv.conf", &worker->arena);
    if (!plan.mounts[0].ro)
        spec.setup = compute_ct_setup_build(config, worker->vmid, resolv, &worker->arena);
    spec.map = compute_ct_map_build(config, raw, raw_count, &host_info, &worker->arena);
    compute_ct_start_add_plan(&plan, &host_info, &spec);
    spec.ports = compute_ct_ports(config, worker->vmid, NULL, &worker->arena);
    if (worker->guest.check != NULL)
        return compute_ct_check_host(worker, &plan, &spec, err);
    spec.log_folder = compute_ct_task_log_folder(worker);
    pb_lxc_start_spec_set_probation_s(&spec,
                                      worker->spec->start != NULL ? worker->spec->start->probation_s : 0);
    char *cursor = compute_log_end(spec.log_folder, &worker->arena);
    const enum atl_code code = worker->driver->start(&worker->host, worker->vmid, &plan, &spec, err);
    if (code != ATL_OK && plan.process != NULL)
        compute_log_show(worker->task, spec.log_folder, cursor);
    return code;
}

static void copy_debug_log(struct compute_ct_task *worker)
{
    const char *folder = compute_ct_folder(&worker->host, worker->vmid, &worker->arena);
    char *rest =
        compute_read_optional_file(atl_arena_format(&worker->arena, "%s/log", folder), &worker->arena);
    while (rest != NULL && *rest != '\0')
        atl_task_log(worker->task, "%s", strsep(&rest, "\n"));
}

static void copy_port_warnings(struct compute_ct_task *worker)
{
    const char *folder = compute_ct_folder(&worker->host, worker->vmid, &worker->arena);
    char *rest = compute_read_optional_file(
        atl_arena_format(&worker->arena, "%s/" COMPUTE_CT_PORTS_WARNINGS, folder), &worker->arena);
    while (rest != NULL && *rest != '\0')
        atl_task_warn(worker->task, "%s", strsep(&rest, "\n"));
}

enum atl_code compute_ct_start_guest(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(
        compute_restore_check_finished(&compute_ct_kind, worker->doc.now->state->unfinished_restore, err));
    ATL_TRY(apply_pending(worker, err));
    Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    if (worker->spec->start != NULL && worker->spec->start->debug)
        config->debug = true; /* only for this start: the file is not written again */
    compute_ct_task_notices(worker);
    ATL_TRY(compute_guest_pass(
        &worker->guest, compute_guest_run_hook(&worker->guest, config->hookscript, COMPUTE_PRE_START, err),
        err));
    enum atl_code code = start_container(worker, err);
    if (worker->guest.check != NULL)
        return code;
    if (config->debug)
        copy_debug_log(worker);
    if (code == ATL_OK)
        copy_port_warnings(worker);
    return code == ATL_OK
               ? compute_guest_run_hook(&worker->guest, config->hookscript, COMPUTE_POST_START, err)
               : code;
}

enum atl_code compute_ct_stop_guest(struct compute_ct_task *worker, const char *hookscript,
                                    struct atl_error *err)
{
    ATL_TRY(compute_guest_run_hook(&worker->guest, hookscript, COMPUTE_PRE_STOP, err));
    ATL_TRY(worker->driver->stop(&worker->host, worker->vmid, err));
    return compute_guest_run_hook(&worker->guest, hookscript, COMPUTE_POST_STOP, err);
}
