/* The container module: running containers, their usage, start at boot and clean-up. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/store/v1/status.msg.h"
#include "bus/handlers.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "ct/creations.h"
#include "ct/ct.h"
#include "ct/file_calls.h"
#include "ct/hooks.h"
#include "ct/task.h"
#include "io/log.h"
#include "io/process.h"
#include "io/scheduler.h"
#include "node/push.h"
#include "node/rpc_tasks.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct compute_ct_hooks compute_ct_hooks;

/* --- running containers --- */

static size_t find_position(const struct compute_ct_module *module, uint32_t vmid)
{
    return ATL_SEEK(at, module->guest_count, module->guests[at]->vmid < vmid);
}

struct compute_ct_guest *compute_ct_find_guest(const struct compute_ct_module *module, uint32_t vmid)
{
    size_t at = find_position(module, vmid);
    return at < module->guest_count && module->guests[at]->vmid == vmid ? module->guests[at] : NULL;
}

static void free_guest(struct compute_ct_guest *guest)
{
    atl_watch_free(guest->watch);
    if (guest->monitor_fd >= 0)
        (void)close(guest->monitor_fd); /* a process descriptor */
    free(guest);
}

static void remove_guest(struct compute_ct_guest *guest)
{
    struct compute_ct_module *module = guest->module;
    size_t at = find_position(module, guest->vmid);
    module->guest_count--;
    memmove(&module->guests[at], &module->guests[at + 1],
            (module->guest_count - at) * sizeof(module->guests[0]));
    free_guest(guest);
}

static void insert_guest(struct compute_ct_module *module, struct compute_ct_guest *guest)
{
    size_t at = find_position(module, guest->vmid);
    if (module->guest_count == module->guest_capacity) {
        module->guest_capacity = module->guest_capacity * 2 + 16;
        module->guests = atl_realloc(module->guests, module->guest_capacity * sizeof(module->guests[0]));
    }
    memmove(&module->guests[at + 1], &module->guests[at],
            (module->guest_count - at) * sizeof(module->guests[0]));
    module->guests[at] = guest;
    module->guest_count++;
}

static void log_guest(const char *event, uint32_t vmid, const char *what)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    const struct atl_log_field fields[] = {{"ATOLL_VMID", id}};
    atl_log_event(ATL_NOTICE, event, fields, ATL_COUNT(fields), "container %s %s", id, what);
}

static void publish_state(const struct compute_ct_module *module, uint32_t vmid)
{
    char topic[32];
    (void)snprintf(topic, sizeof topic, "guest/%" PRIu32 "/state", vmid);
    atl_bus_publish(module->compute->bus, topic, NULL);
}

/* These tasks run the hook script themselves, or leave it out on purpose. */
static bool stops_container(const char *type)
{
    static const char *const types[] = {"vzstop",    "vzshutdown", "vzreboot",   "vzdestroy",
                                        "vzmigrate", "vzremote",   "vzrollback", "vzupdate"};
    return ATL_TEXTS_HAVE(types, ATL_COUNT(types), type);
}

/* An active task may still need the volumes, so the end of each task tries again. */
static void release_volumes(struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    size_t count = 0;
    if (compute_ct_find_guest(module, vmid) != NULL || compute_ct_is_preparing(module, vmid) ||
        compute_guest_has_active_task(module->compute, vmid) ||
        compute_ct_load_doc(module, vmid, &arena, &doc, NULL) != ATL_OK || compute_ct_doc_lock(&doc) != NULL)
        return;
    char *const *volumes = compute_ct_doc_volumes(&doc, &count);
    for (size_t i = 0; i < count; i++)
        if (compute_ct_volume_kind(volumes[i]) == COMPUTE_CT_VOLUME_EXISTING &&
            compute_ct_volume_owned(volumes[i], vmid))
            compute_guest_release_volume(module->compute, volumes[i]);
}

static bool needs_follow_up(const struct compute_ct_doc *doc)
{
    return compute_ct_doc_lock(doc) == NULL &&
           (doc->now->config->hookscript != NULL || compute_ct_doc_has_pending(doc));
}

/* Starts the task for a container that has powered itself off, or that wants to reboot. */
static void follow_up_stop(struct compute_ct_module *module, uint32_t vmid, bool reboots)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    struct atl_error error = {0};
    size_t count = 0;
    if (compute_ct_load_doc(module, vmid, &arena, &doc, NULL) != ATL_OK ||
        (!reboots && !needs_follow_up(&doc)))
        return;
    const struct atl_task_info *tasks = compute_guest_active_tasks(module->compute, vmid, &arena, &count);
    for (size_t i = 0; i < count; i++)
        if (stops_container(tasks[i].parts.type))
            return;
    const char *id = atl_arena_format(&arena, "%" PRIu32, vmid);
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, vmid, &arena);
    spec->hookscript = doc.now->config->hookscript;
    pb_lxc_task_spec_set_restart(spec, reboots);
    if (compute_task_begin_internal(module->compute, "vzstopped", id, &spec->base, NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "clean-up-failed", "cannot follow up the stop of container %s: %s", id,
                error.text);
}

static void mark_stopped(struct compute_ct_guest *guest)
{
    struct compute_ct_module *module = guest->module;
    uint32_t vmid = guest->vmid;
    bool stopped_by_task = guest->stopped_by_task;
    remove_guest(guest);
    log_guest("guest-stopped", vmid, "stopped");
    if (module->compute->tasks != NULL && !stopped_by_task)
        follow_up_stop(module, vmid, compute_ct_wants_start(&module->host, vmid));
    if (module->compute->tasks != NULL) {
        release_volumes(module, vmid);
        compute_ct_watch_end(module, vmid);
    }
    publish_state(module, vmid);
    compute_push_soon(module->compute->push);
}

/* A container has stopped when its monitor exits. */
static void on_monitor_exit(void *user, unsigned int)
{
    struct compute_ct_guest *guest = user;
    struct compute_ct_module *module = guest->module;
    struct compute_ct_run run;
    uint32_t vmid = guest->vmid;
    if (!module->driver->running(&module->host, vmid, &run)) { /* it may have restarted already */
        mark_stopped(guest);
        return;
    }
    remove_guest(guest);
    (void)compute_ct_refresh_guest(module, vmid); /* watches the new monitor */
    compute_push_soon(module->compute->push);
}

struct compute_ct_guest *compute_ct_refresh_guest(struct compute_ct_module *module, uint32_t vmid)
{
    struct compute_ct_run run;
    struct compute_ct_guest *guest = compute_ct_find_guest(module, vmid);
    if (!module->driver->running(&module->host, vmid, &run)) {
        if (guest != NULL && guest->watch == NULL)
            mark_stopped(guest); /* otherwise its watch reports the exit */
        return NULL;
    }
    if (guest != NULL && guest->run.monitor == run.monitor && guest->run.monitor_start == run.monitor_start) {
        guest->run = run; /* it may have rebooted */
        return guest;
    }
    if (guest != NULL)
        remove_guest(guest);
    int fd = run.monitor > 0 ? (int)syscall(SYS_pidfd_open, run.monitor, 0) : -1;
    if (run.monitor > 0 && fd < 0)
        return NULL; /* it has just exited */
    guest = atl_new0(struct compute_ct_guest);
    guest->vmid = vmid;
    guest->run = run;
    guest->module = module;
    guest->monitor_fd = fd;
    insert_guest(module, guest);
    if (fd >= 0)
        guest->watch = atl_loop_fd(module->compute->loop, fd, ATL_READ, on_monitor_exit, guest);
    compute_ct_measure_space(guest);
    log_guest("guest-started", vmid, "is running");
    publish_state(module, vmid);
    return guest;
}

/* Containers keep running while the agent is down. */
static void find_running_containers(struct compute_ct_module *module)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    uint32_t *ids = NULL;
    size_t count = module->driver->list(&module->host, &arena, &ids);
    for (size_t i = 0; i < count; i++)
        (void)compute_ct_refresh_guest(module, ids[i]); /* NULL: stale run folder */
}

const char *compute_ct_state_text(const struct compute_ct_module *module, uint32_t vmid)
{
    return compute_ct_find_guest(module, vmid) != NULL ? "running" : "stopped";
}

/* --- usage --- */

static void read_usage(struct compute_ct_module *module, struct compute_ct_guest *guest, uint64_t nets)
{
    struct compute_ct_usage *use = &guest->use;
    uint32_t indexes[COMPUTE_CT_NETS];
    size_t count = 0;
    const atl_ns now = atl_loop_now(module->compute->loop);
    for (uint32_t i = 0; i < COMPUTE_CT_NETS; i++)
        if ((nets >> i & 1) != 0)
            indexes[count++] = i;
    module->driver->use(&module->host, guest->vmid, &guest->run, indexes, count, use);
    compute_ct_measure_space(guest);
    guest->read_at = now;
    if (guest->sampled_at == 0) {
        guest->cpu_ns = use->cpu_ns;
        guest->sampled_at = now;
    } else if (now - guest->sampled_at >= ATL_SECOND && use->cpu_ns >= guest->cpu_ns) {
        guest->cpu_cores = (double)(use->cpu_ns - guest->cpu_ns) / (double)(now - guest->sampled_at);
        guest->cpu_ns = use->cpu_ns;
        guest->sampled_at = now;
    }
}

void compute_ct_sample_usage(struct compute_ct_module *module, struct compute_ct_guest *guest, uint64_t nets,
                             atl_ns age_max, struct compute_ct_usage *ret_use)
{
    if (guest->read_at == 0 || atl_loop_now(module->compute->loop) - guest->read_at >= age_max)
        read_usage(module, guest, nets);
    *ret_use = guest->use;
    if (module->driver->space != NULL) {
        ret_use->disk_bytes = guest->space.used_bytes;
        ret_use->disk_total_bytes = guest->space.total_bytes;
    }
}

/* --- files --- */

enum atl_code compute_ct_load_doc(const struct compute_ct_module *module, uint32_t vmid,
                                  struct atl_arena *arena, struct compute_ct_doc *ret_doc,
                                  struct atl_error *err)
{
    const struct atl_file *file = compute_guest_require_file(module->compute, &compute_ct_kind, vmid, err);
    if (file == NULL)
        return ATL_E_ABSENT;
    return compute_ct_doc_read(file->bytes, file->size, arena, ret_doc, err);
}

struct compute_ct_host_info compute_ct_read_host_info(const struct compute_ct_module *module, uint32_t vmid,
                                                      struct atl_arena *arena)
{
    return (struct compute_ct_host_info){.vmid = vmid,
                                         .cgroup_version = module->host.cgroup_version,
                                         .cgroup_base = module->host.cgroup_base,
                                         .run_dir = compute_ct_folder(&module->host, vmid, arena),
                                         .map_first = 100000,
                                         .map_count = 65536,
                                         .apparmor = module->host.apparmor ? "generated" : NULL,
                                         .swap_accounting = module->host.swap_accounting,
                                         .host_cpus = module->host.cpus};
}

const char *compute_ct_mac_prefix(const struct compute_ct_module *module, struct atl_arena *arena)
{
    return compute_datacenter(module->compute, "mac_prefix", arena);
}

/* --- module --- */

/* Extracts the settings that lists show. */
static enum atl_code read_info(const struct atl_file *file, struct compute_guest_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_doc_read(file->bytes, file->size, &arena, &doc, NULL));
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    const char *lock = doc.now->state->lock;
    info->template_ = config->has_template_ && config->template_;
    info->cpus = config->has_cpulimit && config->cpulimit > 0 ? config->cpulimit
                 : config->has_cores                          ? (double)config->cores
                                                              : 0;
    info->maxmem = (uint64_t)compute_ct_memory_bytes(config);
    info->maxswap = (uint64_t)compute_ct_swap_bytes(config);
    info->maxdisk = config->rootfs != NULL ? compute_ct_size_bytes(config->rootfs->size) : 0;
    info->name = config->hostname != NULL ? atl_strdup(config->hostname) : NULL;
    info->display_name = config->display_name != NULL ? atl_strdup(config->display_name) : NULL;
    info->tags = config->tags != NULL ? atl_strdup(config->tags) : NULL;
    info->lock = lock != NULL ? atl_strdup(lock) : NULL;
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->index < COMPUTE_CT_NETS)
            info->nets |= UINT64_C(1) << config->net[i]->index;
    return ATL_OK;
}

double compute_ct_cpu_count(const struct compute_ct_module *module, const struct compute_guest_info *info)
{
    return info->cpus > 0 ? info->cpus : module->host.cpus;
}

/* The pushes after a change need not read the counters of all containers again. */
constexpr atl_ns PUSHED_AGE_MAX = 2 * ATL_SECOND;

static Atoll__Store__V1__Stalls *stalls_of(const struct compute_ct_usage *use, struct atl_arena *arena)
{
    auto stalls = pb_store_stalls_new(arena);
    pb_store_stalls_set_cpu_some(stalls, use->pressure_cpu_some);
    pb_store_stalls_set_cpu_full(stalls, use->pressure_cpu_full);
    pb_store_stalls_set_io_some(stalls, use->pressure_io_some);
    pb_store_stalls_set_io_full(stalls, use->pressure_io_full);
    pb_store_stalls_set_memory_some(stalls, use->pressure_memory_some);
    pb_store_stalls_set_memory_full(stalls, use->pressure_memory_full);
    return stalls;
}

static void refresh_addresses(const struct compute_ct_module *module, struct compute_ct_guest *guest,
                              uint64_t uptime_s)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Lxc__V1__GetInterfacesReply list = ATOLL__LXC__V1__GET_INTERFACES_REPLY__INIT;
    const atl_ns now = atl_loop_now(module->compute->loop);
    if (now < guest->addresses_due)
        return;
    guest->addresses = (struct compute_addresses){0};
    if (module->driver->interfaces(&guest->run, &arena, &list, NULL) != ATL_OK)
        list.n_entry = 0;
    for (size_t i = 0; i < list.n_entry; i++)
        for (size_t k = 0; k < list.entry[i]->n_ip_addresses; k++)
            compute_addresses_add(&guest->addresses, list.entry[i]->ip_addresses[k]->ip_address);
    guest->addresses_due = now + (atl_ns)compute_addresses_pause_s(&guest->addresses, uptime_s) * ATL_SECOND;
}

static Atoll__Store__V1__GuestStatus *guest_status(struct compute_ct_module *module,
                                                   const struct compute_guest_info *info,
                                                   struct atl_arena *arena)
{
    auto row = pb_store_guest_status_new(arena);
    row->vmid = info->vmid;
    pb_store_guest_status_set_type(row, "lxc");
    row->status = atl_arena_strdup(arena, compute_ct_state_text(module, info->vmid));
    double cores = compute_ct_cpu_count(module, info);
    pb_store_guest_status_set_maxcpu(row, cores);
    pb_store_guest_status_set_maxmem(row, info->maxmem);
    pb_store_guest_status_set_maxdisk(row, info->maxdisk);
    struct compute_ct_guest *guest = compute_ct_find_guest(module, info->vmid);
    if (guest == NULL)
        return row;
    struct compute_ct_usage use;
    compute_ct_sample_usage(module, guest, info->nets, PUSHED_AGE_MAX, &use);
    if (use.frozen)
        pb_store_guest_status_set_qmpstatus(row, "paused");
    pb_store_guest_status_set_cpu(row, cores > 0 ? guest->cpu_cores / cores : 0);
    pb_store_guest_status_set_mem(row, use.memory_bytes);
    pb_store_guest_status_set_disk(row, use.disk_bytes);
    pb_store_guest_status_set_diskread(row, use.read_bytes);
    pb_store_guest_status_set_diskwrite(row, use.written_bytes);
    pb_store_guest_status_set_netin(row, use.net_in_bytes);
    pb_store_guest_status_set_netout(row, use.net_out_bytes);
    pb_store_guest_status_set_uptime(row, use.uptime_s);
    if (use.started_s != 0)
        pb_store_guest_status_set_started(row, compute_boot_clock_to_wall_s(use.started_s));
    if (info->nets != 0)
        refresh_addresses(module, guest, use.uptime_s);
    if (guest->addresses.text[0] != '\0')
        pb_store_guest_status_copy_ip(row, arena, guest->addresses.text);
    if (module->host.cgroup_version == 2)
        row->stalls = stalls_of(&use, arena);
    if (use.disk_total_bytes > 0)
        row->maxdisk = use.disk_total_bytes;
    return row;
}

static void report_states(void *self, compute_state_fn *fn, void *user)
{
    const struct compute_ct_module *module = self;
    for (size_t i = 0; i < compute_guest_info_count(module->infos); i++) {
        uint32_t vmid = compute_guest_info_at(module->infos, i)->vmid;
        fn(compute_ct_kind.ha_type, vmid, true, compute_ct_find_guest(module, vmid) != NULL, user);
    }
}

static void module_status(void *self, struct compute_status *status)
{
    struct compute_ct_module *module = self;
    size_t count = compute_guest_info_count(module->infos);
    status->guests = atl_arena_array(status->arena, Atoll__Store__V1__GuestStatus *, count + 1);
    for (size_t i = 0; i < count; i++)
        status->guests[status->guest_count++] =
            guest_status(module, compute_guest_info_at(module->infos, i), status->arena);
}

struct boot_walk {
    struct compute_ct_module *module;
    struct compute_boot_guest *boot;
    size_t capacity;
    size_t count;
};

static void add_boot_guest(const char *path, const struct atl_file *file, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct boot_walk *boot_walk = user;
    struct compute_ct_doc doc;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0 || boot_walk->count >= boot_walk->capacity ||
        compute_ct_doc_read(file->bytes, file->size, &arena, &doc, NULL) != ATL_OK)
        return;
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    if (!config->has_onboot || !config->onboot || (config->has_template_ && config->template_) ||
        compute_ct_doc_lock(&doc) != NULL)
        return;
    struct compute_boot_guest *guest = &boot_walk->boot[boot_walk->count++];
    *guest = (struct compute_boot_guest){.vmid = vmid,
                                         .running = compute_ct_find_guest(boot_walk->module, vmid) != NULL};
    (void)atl_copy(guest->startup, sizeof guest->startup, config->startup ?: "");
}

static size_t module_boot_guests(void *self, struct compute_boot_guest *guests, size_t capacity,
                                 bool *ret_known)
{
    char prefix[COMPUTE_GUEST_PATH_MAX];
    struct boot_walk boot_walk = {.module = self, .boot = guests, .capacity = capacity};
    compute_guest_folder(&compute_ct_kind, boot_walk.module->compute->options.node, prefix);
    atl_tree_cache_each(boot_walk.module->compute->tree_cache, prefix, add_boot_guest, &boot_walk);
    *ret_known = true; /* module_open() found the running containers */
    return boot_walk.count;
}

static void module_boot_start(void *self, uint32_t vmid)
{
    compute_ct_prepare_internal_start(self, vmid);
}

static bool module_boot_is_preparing(const void *self, uint32_t vmid)
{
    return compute_ct_is_preparing(self, vmid);
}

/* A small separate program runs the start task, because it loads faster than the agent. */
static const char *module_program(const char *type, void *self)
{
    struct compute_ct_module *module = self;
    return module->driver->start_program != NULL && strcmp(type, "vzstart") == 0 ? module->start_program
                                                                                 : NULL;
}

/* --- leftovers of creations --- */

static const ProtobufCMessage *build_cleanup_spec(const struct compute_leftover *leftover,
                                                  struct atl_arena *arena, void *user)
{
    const Atoll__Lxc__V1__TaskSpec *old = (const Atoll__Lxc__V1__TaskSpec *)leftover->spec;
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(user, leftover->vmid, arena);
    if (old != NULL) {
        spec->keep = old->keep;
        spec->n_keep = old->n_keep;
    }
    pb_lxc_task_spec_set_abandoned(spec, true);
    pb_lxc_task_spec_set_unbegun(spec, old == NULL ||
                                           !compute_cleanup_is_reservation(leftover->file, old->reserved));
    return &spec->base;
}

static void sweep_file(const char *path, const struct atl_file *, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_module *module = user;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0)
        return;
    if (compute_ct_find_guest(module, vmid) == NULL && compute_ct_wants_start(&module->host, vmid))
        follow_up_stop(module, vmid, true);
    if (compute_ct_read_end(compute_ct_folder(&module->host, vmid, &arena), &(struct compute_ct_end){0}))
        compute_ct_watch_end(module, vmid);
}

/* Follows up the stops that happened while the agent was down, once the tree cache and the spool are ready.
 */
static void on_batch(void *user)
{
    struct compute_ct_module *module = user;
    char prefix[COMPUTE_GUEST_PATH_MAX];
    if (module->has_followed_up || module->compute->tasks == NULL ||
        !atl_tree_cache_ready(module->compute->tree_cache))
        return;
    module->has_followed_up = true;
    compute_guest_folder(&compute_ct_kind, module->compute->options.node, prefix);
    atl_tree_cache_each(module->compute->tree_cache, prefix, sweep_file, module);
}

/* Reads the state of the container that an ended task has worked on. */
static void note_task_end(struct compute_ct_module *module, const struct atl_task_info *info, uint32_t vmid)
{
    struct compute_ct_guest *guest = compute_ct_find_guest(module, vmid);
    if (guest != NULL) /* the agent may learn of the task's end before the monitor's exit */
        guest->stopped_by_task = stops_container(info->parts.type);
    guest = compute_ct_refresh_guest(module, vmid);
    if (guest == NULL)
        return;
    guest->stopped_by_task = false;
    guest->read_at = 0;
    compute_ct_measure_space(guest);
}

static bool is_container_task(const struct compute_ct_module *module, const struct atl_task_info *info)
{
    if (strcmp(info->parts.type, "resize") == 0) /* VMs have this type too */
        return compute_guest_file(module->compute, &compute_ct_kind, compute_task_guest(info)) != NULL;
    return atl_text_begins(info->parts.type, "vz") || strcmp(info->parts.type, "move_volume") == 0;
}

static void module_task_changed(void *self, const struct atl_task_info *info)
{
    struct compute_ct_module *module = self;
    const uint32_t vmid = compute_task_guest(info);
    if (info->state != ATL_TASK_STOPPED || vmid == 0 || !is_container_task(module, info))
        return;
    const uint32_t reserved = compute_ct_reserved_id(module->compute, info);
    note_task_end(module, info, reserved ?: vmid);
    if (module->has_followed_up && compute_ct_find_guest(module, vmid) == NULL)
        compute_ct_watch_end(module, vmid);
    compute_ct_refill_spare_key(module);
    if (reserved != 0)
        release_volumes(module, reserved);
    else
        compute_ct_volumes_changed(module, info);
    if (reserved != vmid)
        release_volumes(module, vmid);
    compute_push_soon(module->compute->push);
}

static const Atoll__Bus__V1__Revision *reserved_at(const ProtobufCMessage *spec)
{
    return ((const Atoll__Lxc__V1__TaskSpec *)spec)->reserved;
}

static enum compute_finding find_failed_creation(void *self, const struct compute_survey *survey,
                                                 struct compute_repair *ret_repair)
{
    static const struct compute_creations creations = {.kind = &compute_ct_kind,
                                                       .spec_type = &atl_msg_lxc_v1_TaskSpec,
                                                       .find_creation = compute_ct_find_creation,
                                                       .reserved_at = reserved_at,
                                                       .build_spec = build_cleanup_spec};
    return compute_cleanup_find(&creations, self, survey, ret_repair);
}

static void migrate(struct compute_ct_module *module, struct atl_request *request,
                    const Atoll__Lxc__V1__MigrateRequest *in)
{
    compute_ct_hooks.migrate(request, &in->base, module);
}

static void migrate_precondition(struct compute_ct_module *module, struct atl_request *request,
                                 const Atoll__Lxc__V1__MigratePreconditionRequest *in)
{
    compute_ct_hooks.migrate_precondition(request, &in->base, module);
}

ATL_HANDLERS(lxc_v1_Lxc, struct compute_ct_module, .List_try = compute_ct_rpc_list,
             .Create = compute_ct_rpc_create, .Delete_try = compute_ct_rpc_delete,
             .GetConfig_try = compute_ct_rpc_get_config, .UpdateConfig = compute_ct_rpc_update_config,
             .GetPending = compute_ct_rpc_get_pending, .GetStatus = compute_ct_rpc_get_status,
             .Start = compute_ct_rpc_start, .Stop = compute_ct_rpc_stop, .Shutdown = compute_ct_rpc_shutdown,
             .Reboot = compute_ct_rpc_reboot, .Suspend = compute_ct_rpc_suspend,
             .Resume = compute_ct_rpc_resume, .Resize_try = compute_ct_rpc_resize, .Migrate = migrate,
             .MigratePrecondition = migrate_precondition, .GetInterfaces_try = compute_ct_rpc_get_interfaces,
             .CheckStart_try = compute_ct_rpc_check_start, .CreatePreview = compute_ct_rpc_create,
             .DeletePreview_try = compute_ct_rpc_delete, .StopPreview = compute_ct_rpc_stop,
             .ShutdownPreview = compute_ct_rpc_shutdown, .UpdateConfigPreview = compute_ct_rpc_update_config);

static void serve_methods(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Lxc, module);
    compute_ct_serve_sockets(module);
    compute_ct_serve_applications(module);
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    char prefix[COMPUTE_GUEST_PATH_MAX];
    const struct compute_ct_driver *driver = compute_ct_driver_find(compute->options.lxc_driver);
    if (driver == NULL)
        return atl_fail(err, ATL_E_INVALID, "lxc-driver", "unknown driver '%s'; use lxc",
                        compute->options.lxc_driver);
    struct compute_ct_module *module = atl_new0(struct compute_ct_module);
    module->compute = compute;
    module->driver = driver;
    enum atl_code code =
        driver->open(compute->options.run_dir, true, compute->options.fake_containers, &module->host, err);
    if (code != ATL_OK) {
        driver->close(&module->host);
        free(module);
        return code;
    }
    if (driver->start_program != NULL)
        (void)snprintf(module->start_program, sizeof module->start_program, "%s/%s", module->host.helper_dir,
                       driver->start_program);
    compute_guest_folder(&compute_ct_kind, compute->options.node, prefix);
    module->infos = compute_guest_info_open(compute->tree_cache, prefix, read_info);
    compute_repairs_follow(compute, &compute_ct_kind, module->infos);
    compute_ct_file_calls_open(module);
    find_running_containers(module);
    compute_repairs_add_finder(compute, COMPUTE_FINDER_CT_CREATION, find_failed_creation, module);
    atl_tree_cache_on_batch(compute->tree_cache, on_batch, module);
    serve_methods(module);
    compute_ct_volumes_serve(module);
    *ret_self = module;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct compute_ct_module *module = self;
    compute_ct_file_calls_close(module);
    atl_process_free(module->key_generator);
    compute_ct_free_start_ops(module);
    compute_ct_free_ends(module);
    atl_scheduler_free(&module->updates);
    compute_ct_volumes_close(module);
    for (size_t i = 0; i < module->guest_count; i++)
        free_guest(module->guests[i]);
    free(module->guests);
    compute_guest_info_close(&module->infos);
    module->driver->close(&module->host);
    free(module);
}

static bool module_show_result(void *self, struct atl_request *request, const ProtobufCMessage *input,
                               const struct atl_task_info *info)
{
    struct compute_ct_module *module = self;
    if (!compute_task_is_of(info, "vzstart,vzstop,vzshutdown"))
        return false;
    note_task_end(module, info, compute_task_guest(info));
    compute_task_answer_status(module->compute, request, input);
    return true;
}

const struct compute_module compute_ct_module = {
    .name = "lxc",
    .open = module_open,
    .close = module_close,
    .status = module_status,
    .each_state = report_states,
    .boot_guests = module_boot_guests,
    .boot_start = module_boot_start,
    .boot_is_preparing = module_boot_is_preparing,
    .tasks = compute_ct_tasks,
    .task_count = COMPUTE_CT_TASKS,
    .task_changed = module_task_changed,
    .show_result = module_show_result,
    .program = module_program,
};
