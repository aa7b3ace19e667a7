/* The VM module: samples of running guests, status, start at boot and clean-up. */
#include "vm/vm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/work.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "core/vm/disks.h"
#include "core/vm/domxml.h"
#include "core/vm/request.h"
#include "core/vm/update.h"
#include "io/log.h"
#include "node/figures.h"
#include "node/push.h"
#include "node/rpc_tasks.h"
#include "pure/base/array.h"
#include "vm/exits.h"
#include "vm/hardware/hardware.h"
#include "vm/hooks.h"
#include "vm/task.h"

struct compute_vm_hooks compute_vm_hooks;

const struct compute_vm_guest *compute_vm_guest_find(const struct compute_vm_module *qemu, uint32_t vmid)
{
    const size_t low = ATL_SEEK(at, qemu->vm_count, qemu->vms[at].sample.vmid < vmid);
    return low < qemu->vm_count && qemu->vms[low].sample.vmid == vmid ? &qemu->vms[low] : NULL;
}

struct compute_vm_guest *compute_vm_guest_edit(struct compute_vm_module *qemu, uint32_t vmid)
{
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    return vm != NULL ? &qemu->vms[vm - qemu->vms] : NULL;
}

enum compute_state compute_vm_state(const struct compute_vm_module *qemu, uint32_t vmid)
{
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    return vm != NULL ? vm->sample.state : COMPUTE_STOPPED;
}

enum atl_code compute_vm_load_config(const struct compute_vm_module *qemu, uint32_t vmid,
                                     struct atl_arena *arena, struct compute_file *ret_file,
                                     const struct atl_file **ret_text, struct atl_error *err)
{
    const struct atl_file *text = compute_guest_require_file(qemu->compute, &compute_vm_kind, vmid, err);
    if (text == NULL)
        return ATL_E_ABSENT;
    if (ret_text != NULL)
        *ret_text = text;
    return compute_file_read(text->bytes, text->size, arena, ret_file, err);
}

Atoll__Qemu__V1__File *compute_vm_find_settings(struct compute_file *file, const char *snapshot,
                                                bool complete, struct atl_error *err)
{
    const struct compute_snapshots snapshots = compute_file_snapshots(file);
    const struct atl_section *section =
        snapshot != NULL ? compute_snapshots_require(&snapshots, snapshot, complete, err) : file->sections;
    return section != NULL ? compute_section_settings(section, file->arena) : NULL;
}

/* --- samples --- */

/* Follows a stop without a task: runs the hook script, frees devices and volumes, applies pending changes. */
static void follow_up_stop(struct compute_vm_module *qemu, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    struct atl_error error = {0};
    size_t count = 0;
    if (qemu->compute->tasks == NULL ||
        compute_vm_load_config(qemu, vmid, &arena, &file, NULL, NULL) != ATL_OK ||
        file.main->state->lock != NULL ||
        access(compute_vm_note_path(qemu->compute->options.run_dir, vmid, "stopped", &arena), F_OK) == 0)
        return;
    const struct atl_task_info *tasks = compute_guest_active_tasks(qemu->compute, vmid, &arena, &count);
    for (size_t i = 0; i < count; i++)
        if (compute_list_has("qmstop,qmshutdown,qmreboot,qmdestroy", tasks[i].parts.type))
            return;
    if (file.main->config->hookscript == NULL && file.main->config->n_hostpci == 0 &&
        !compute_pending_any(&file)) {
        for (const char **volid = compute_file_volumes(&file, vmid); count == 0 && *volid != NULL; volid++)
            compute_guest_release_volume(qemu->compute, *volid);
        return;
    }
    const char *id = atl_arena_format(&arena, "%" PRIu32, vmid);
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, vmid, &arena);
    if (compute_task_begin_internal(qemu->compute, "qmstopped", id, &spec->base, NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "clean-up-failed", "cannot clean up after VM %s has stopped: %s", id,
                error.text);
}

static void publish_state(struct compute_vm_module *qemu, uint32_t vmid, enum compute_state state)
{
    char topic[64];
    char status[16];
    (void)snprintf(topic, sizeof topic, "guest/%" PRIu32 "/state", vmid);
    (void)atl_copy(status, sizeof status, compute_state_to_text(state));
    auto event = pb_qemu_guest_event();
    event.vmid = vmid;
    pb_qemu_guest_event_set_type(&event, "qemu");
    event.status = status;
    atl_bus_publish(qemu->compute->bus, topic, &event.base);
    compute_push_soon(qemu->compute->push);
    if (state == COMPUTE_STOPPED)
        follow_up_stop(qemu, vmid);
}

static double cpu_share(const struct compute_vm_guest *before, const struct compute_sample *now, atl_ns at)
{
    if (before == NULL || now->cpu_ns < before->sample.cpu_ns || now->vcpus == 0)
        return 0;
    atl_ns span = at - before->seen_at;
    if (span < 500 * ATL_MS)
        return before->cpu; /* the interval is too short to measure */
    double used = (double)(now->cpu_ns - before->sample.cpu_ns) / (double)span / now->vcpus;
    return used < 1 ? used : 1;
}

/* QEMU was busy with another job and gave no figures. Counters must not fall back to zero for that. */
static void reuse_counters(const struct compute_sample *before, struct compute_sample *now)
{
    struct compute_sample kept = *before;
    kept.state = now->state;
    if (now->cpu_ns > 0)
        kept.cpu_ns = now->cpu_ns;
    if (!compute_pause_is_io(&before->pause) || !compute_pause_is_io(&now->pause))
        kept.pause = now->pause;
    *now = kept;
}

/* before: the previous sample of the same process, or NULL. */
static void track_silence(const struct compute_vm_guest *before, bool answered, atl_ns at,
                          struct compute_vm_guest *vm)
{
    static const atl_ns silence_max = 10 * ATL_SECOND;
    bool continues = before != NULL && before->silent_since != 0 && before->sample.state == vm->sample.state;
    if (!answered)
        vm->silent_since = continues ? before->silent_since : at;
    vm->sample.unresponsive = !answered && at - vm->silent_since >= silence_max;
    if (vm->sample.unresponsive && continues && !before->sample.unresponsive)
        atl_log(ATL_WARNING, "guest-not-responding", "the QEMU process of VM %" PRIu32 " does not answer",
                vm->sample.vmid);
}

static void merge_sample(const struct compute_vm_guest *before, const struct compute_sample *now, atl_ns at,
                         struct compute_vm_guest *vm)
{
    bool same = before != NULL && before->sample.process.pid == now->process.pid;
    *vm = (struct compute_vm_guest){
        .sample = *now, .seen_at = at, .cpu = cpu_share(same ? before : NULL, now, at)};
    if (same) {
        vm->addresses = before->addresses;
        vm->addresses_due = before->addresses_due;
        vm->kept = before->kept;
    }
    if (same && now->memhost == 0 && before->sample.memhost > 0)
        reuse_counters(&before->sample, &vm->sample);
    track_silence(same ? before : NULL, now->memhost > 0, at, vm);
    if (same && at - before->seen_at < 500 * ATL_MS) {
        vm->seen_at = before->seen_at; /* the next sample measures over the whole span */
        vm->sample.cpu_ns = before->sample.cpu_ns;
    }
}

/* The samples borrow their devices until this copies them. */
static void copy_devices(struct compute_vm_module *qemu)
{
    size_t total = 0;
    for (size_t i = 0; i < qemu->vm_count; i++)
        total += qemu->vms[i].sample.device_count;
    struct compute_device *all = atl_alloc0((total + 1) * sizeof *all);
    struct compute_device *next = all;
    for (size_t i = 0; i < qemu->vm_count; i++) {
        struct compute_sample *sample = &qemu->vms[i].sample;
        if (sample->device_count > 0)
            sample->devices = memcpy(next, sample->devices, sample->device_count * sizeof *next);
        next += sample->device_count;
    }
    free(qemu->devices);
    qemu->devices = all;
}

static void log_io_error(const struct compute_vm_guest *before, const struct compute_sample *now)
{
    /* The disk is unknown in a sample that was taken while QEMU was busy or being resumed. */
    if (now->pause.target[0] == '\0' || (before != NULL && before->sample.pause.target[0] != '\0'))
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    atl_log(ATL_ERROR, "guest-paused",
            "QEMU paused VM %" PRIu32 ": %s. Fix the storage, then run: atoll vm resume %" PRIu32, now->vmid,
            compute_pause_reason(&now->pause, &arena), now->vmid);
}

void compute_vm_store_samples(const struct compute_sample *samples, size_t count, void *user)
{
    struct compute_vm_module *qemu = user;
    atl_ns now = atl_clock_monotonic();
    struct compute_vm_guest *next = atl_alloc0((count + 1) * sizeof *next);
    struct compute_vm_guest *old = qemu->vms;
    size_t old_count = qemu->vm_count;
    for (size_t i = 0; i < count; i++) {
        const struct compute_vm_guest *before = compute_vm_guest_find(qemu, samples[i].vmid);
        merge_sample(before, &samples[i], now, &next[i]);
        log_io_error(before, &next[i].sample);
    }
    qemu->vms = next;
    qemu->vm_count = count;
    copy_devices(qemu);
    size_t a = 0;
    size_t b = 0;
    while (a < old_count || b < count) { /* both lists are sorted: one pass finds all differences */
        uint32_t left = a < old_count ? old[a].sample.vmid : UINT32_MAX;
        uint32_t right = b < count ? next[b].sample.vmid : UINT32_MAX;
        if (left < right)
            publish_state(qemu, left, COMPUTE_STOPPED);
        else if (left > right || old[a].sample.state != next[b].sample.state)
            publish_state(qemu, right, next[b].sample.state);
        a += left <= right;
        b += right <= left;
    }
    free(old);
    if (!qemu->known)
        compute_push_soon(qemu->compute->push);
    qemu->known = true;
}

static void on_link(bool up, const char *reason, void *user)
{
    struct compute_vm_module *qemu = user;
    if (up != qemu->up && up)
        atl_log(ATL_NOTICE, "engine-up", "connected to the hypervisor (%s)", qemu->driver->name);
    if (up != qemu->up && !up)
        atl_log(ATL_WARNING, "engine-down", "no connection to the hypervisor, retrying: %s", reason);
    else if (!up && !qemu->known)
        atl_log(ATL_DEBUG, "engine-down", "%s", reason);
    qemu->up = up;
}

/* --- the status view --- */

static uint64_t disk_size(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Drive *drive = compute_main_disk(config, arena);
    uint64_t bytes = 0;
    if (drive == NULL || drive->size == NULL ||
        compute_size_parse(drive->size, "size", &bytes, NULL) != ATL_OK)
        return 0;
    return bytes;
}

static void status_running(const struct compute_vm_guest *vm, struct atl_arena *arena,
                           Atoll__Store__V1__GuestStatus *guest)
{
    const struct compute_sample *sample = &vm->sample;
    pb_store_guest_status_set_cpu(guest, vm->cpu);
    pb_store_guest_status_set_mem(guest, sample->mem > 0 ? sample->mem : sample->memhost);
    guest->has_memhost = sample->memhost > 0;
    guest->memhost = sample->memhost;
    guest->stalls = compute_stalls_to_message(&sample->stalls, arena);
    pb_store_guest_status_set_diskread(guest, sample->diskread);
    pb_store_guest_status_set_diskwrite(guest, sample->diskwrite);
    pb_store_guest_status_set_netin(guest, sample->netin);
    pb_store_guest_status_set_netout(guest, sample->netout);
    pb_store_guest_status_set_uptime(guest, compute_sample_uptime_s(sample, atl_clock_boot() / ATL_MS));
    if (sample->process.started_ms != 0)
        pb_store_guest_status_set_started(guest,
                                          compute_boot_clock_to_wall_s(sample->process.started_ms / 1000));
    if (vm->addresses.text[0] != '\0')
        pb_store_guest_status_copy_ip(guest, arena, vm->addresses.text);
    if (sample->state == COMPUTE_PAUSED || sample->unresponsive)
        guest->qmpstatus = atl_arena_strdup(arena, compute_sample_qmpstatus(sample));
    if (sample->state == COMPUTE_PAUSED)
        guest->pause_reason = compute_pause_reason(&sample->pause, arena);
}

static Atoll__Store__V1__GuestStatus *status_new(struct atl_arena *arena, uint32_t vmid,
                                                 enum compute_state state)
{
    auto guest = pb_store_guest_status_new(arena);
    guest->vmid = vmid;
    guest->type = atl_arena_strdup(arena, "qemu");
    /* Clients of the list know "running" and "stopped" only; a paused guest runs. */
    guest->status = atl_arena_strdup(arena, state == COMPUTE_STOPPED ? "stopped" : "running");
    return guest;
}

/* Extracts the settings that lists show. */
static enum atl_code read_info(const struct atl_file *file, struct compute_guest_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file data;
    ATL_TRY(compute_file_read(file->bytes, file->size, &arena, &data, NULL));
    const Atoll__Qemu__V1__Config *config = data.main->config;
    info->template_ = config->has_template_ && config->template_;
    info->serial = config->n_serial > 0;
    info->cpus = compute_vcpus_now(config);
    info->maxmem = compute_memory_mib(config) << 20;
    info->minmem = compute_balloon_minimum_mib(config) << 20;
    info->shares = compute_balloon_shares(config);
    info->has_usb = config->n_usb > 0;
    info->maxdisk = disk_size(config, &arena);
    info->name = config->name != NULL ? atl_strdup(config->name) : NULL;
    info->display_name = config->display_name != NULL ? atl_strdup(config->display_name) : NULL;
    info->tags = config->tags != NULL ? atl_strdup(config->tags) : NULL;
    info->lock = data.main->state->lock != NULL ? atl_strdup(data.main->state->lock) : NULL;
    return ATL_OK;
}

static void report_states(void *self, compute_state_fn *fn, void *user)
{
    const struct compute_vm_module *qemu = self;
    for (size_t i = 0; i < compute_guest_info_count(qemu->infos); i++) {
        uint32_t vmid = compute_guest_info_at(qemu->infos, i)->vmid;
        const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
        fn(compute_vm_kind.ha_type, vmid, qemu->known, vm != NULL && vm->sample.state != COMPUTE_STOPPED,
           user);
    }
}

static void module_status(void *self, struct compute_status *out)
{
    const struct compute_vm_module *qemu = self;
    size_t count = compute_guest_info_count(qemu->infos);
    out->guests = atl_arena_array(out->arena, Atoll__Store__V1__GuestStatus *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct compute_guest_info *info = compute_guest_info_at(qemu->infos, i);
        const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, info->vmid);
        Atoll__Store__V1__GuestStatus *guest =
            status_new(out->arena, info->vmid, vm != NULL ? vm->sample.state : COMPUTE_STOPPED);
        if (!qemu->known)
            guest->status = atl_arena_strdup(out->arena, "unknown");
        pb_store_guest_status_set_maxcpu(guest, info->cpus);
        pb_store_guest_status_set_maxmem(guest, info->maxmem);
        pb_store_guest_status_set_maxdisk(guest, info->maxdisk);
        if (vm != NULL)
            status_running(vm, out->arena, guest);
        out->guests[out->guest_count++] = guest;
    }
}

/* --- start with the node --- */

struct boot_walk {
    const struct compute_vm_module *qemu;
    struct compute_boot_guest *guests;
    size_t capacity;
    size_t count;
    struct atl_arena arena;
};

static void boot_file(const char *path, const struct atl_file *file, void *user)
{
    struct boot_walk *walk = user;
    struct compute_file config;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0 || walk->count == walk->capacity ||
        compute_file_read(file->bytes, file->size, &walk->arena, &config, NULL) != ATL_OK)
        return;
    const Atoll__Qemu__V1__Config *main = config.main->config;
    if (!main->has_onboot || !main->onboot || (main->has_template_ && main->template_))
        return;
    struct compute_boot_guest *guest = &walk->guests[walk->count++];
    *guest = (struct compute_boot_guest){.vmid = vmid,
                                         .running = compute_vm_state(walk->qemu, vmid) != COMPUTE_STOPPED};
    (void)atl_copy(guest->startup, sizeof guest->startup, main->startup ?: "");
}

static size_t boot_guests(void *self, struct compute_boot_guest *guests, size_t capacity, bool *ret_known)
{
    struct compute_vm_module *qemu = self;
    struct boot_walk walk = {.qemu = qemu, .guests = guests, .capacity = capacity};
    char prefix[COMPUTE_GUEST_PATH_MAX];
    *ret_known = qemu->known && qemu->accel != NULL && compute_vm_hooks.moves_are_idle(qemu);
    if (!*ret_known)
        return 0;
    compute_guest_folder(&compute_vm_kind, qemu->compute->options.node, prefix);
    atl_tree_cache_each(qemu->compute->tree_cache, prefix, boot_file, &walk);
    atl_arena_done(&walk.arena);
    return walk.count;
}

static void boot_start(void *self, uint32_t vmid)
{
    struct compute_vm_module *qemu = self;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, vmid, &arena);
    struct atl_error error = {0};
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    enum atl_code code = compute_task_begin_internal(qemu->compute, "qmstart", id, &spec->base, NULL, &error);
    if (code != ATL_OK)
        atl_log(ATL_ERROR, "boot-start-failed", "cannot start VM %s at boot: %s", id, error.text);
}

/* --- module --- */

/* A live import replaces its reservation, but keeps the lock. A later reservation of the id has no `meta`. */
static bool is_file_of_task(const struct atl_file *file, const Atoll__Qemu__V1__Work *task,
                            struct atl_arena *arena)
{
    struct compute_file parsed;
    if (compute_cleanup_is_reservation(file, task->reserved))
        return true;
    return task->imports_live && compute_file_read(file->bytes, file->size, arena, &parsed, NULL) == ATL_OK &&
           parsed.main->state->meta != NULL;
}

static const ProtobufCMessage *build_cleanup_spec(const struct compute_leftover *leftover,
                                                  struct atl_arena *arena, void *user)
{
    const Atoll__Qemu__V1__Work *old = (const Atoll__Qemu__V1__Work *)leftover->spec;
    /* A creation without new volumes has no keep list, so its clean-up must not remove any volume. */
    bool may_have_volumes =
        old != NULL && is_file_of_task(leftover->file, old, arena) &&
        (old->incoming != NULL || old->tunnel != NULL || compute_has_new_volumes(old->config));
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(user, NULL, leftover->vmid, arena);
    if (may_have_volumes)
        *spec = *old;
    spec->config = NULL;
    spec->upid = atl_arena_strdup(arena, may_have_volumes ? leftover->upid : "");
    return &spec->base;
}

static const Atoll__Bus__V1__Revision *reserved_at(const ProtobufCMessage *spec)
{
    return ((const Atoll__Qemu__V1__Work *)spec)->reserved;
}

static enum compute_finding find_failed_creation(void *self, const struct compute_survey *survey,
                                                 struct compute_repair *ret_repair)
{
    static const struct compute_creations creations = {.kind = &compute_vm_kind,
                                                       .spec_type = &atl_msg_qemu_v1_Work,
                                                       .reserved_at = reserved_at,
                                                       .build_spec = build_cleanup_spec};
    return compute_cleanup_find(&creations, self, survey, ret_repair);
}

static void on_batch(void *user)
{
    struct compute_vm_module *qemu = user;
    compute_hardware_on_batch(qemu->hardware);
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    const struct compute_driver *driver = compute_driver_find(compute->options.driver);
    if (driver == NULL)
        return atl_fail(err, ATL_E_INVALID, "driver", "unknown driver '%s'; use libvirt",
                        compute->options.driver);
    struct compute_vm_module *qemu = atl_new0(struct compute_vm_module);
    *ret_self = qemu;
    qemu->compute = compute;
    qemu->driver = driver;
    char prefix[COMPUTE_GUEST_PATH_MAX];
    compute_guest_folder(&compute_vm_kind, compute->options.node, prefix);
    qemu->infos = compute_guest_info_open(compute->tree_cache, prefix, read_info);
    compute_vm_accel_open(qemu);
    compute_repairs_follow(compute, &compute_vm_kind, qemu->infos);
    compute_repairs_add_finder(compute, COMPUTE_FINDER_VM_CREATION, find_failed_creation, qemu);
    atl_tree_cache_on_batch(compute->tree_cache, on_batch, qemu);
    const struct compute_hypervisor_options options = {.loop = compute->loop,
                                                       .driver = driver,
                                                       .open = {.uri = compute->options.libvirt_uri,
                                                                .state_dir = compute->options.state_dir,
                                                                .fake_guests = compute->options.fake_guests,
                                                                .fake_first = compute->options.fake_first},
                                                       .on_sample = compute_vm_store_samples,
                                                       .on_link = on_link,
                                                       .user = qemu};
    qemu->hypervisor = compute_hypervisor_open(&options);
    qemu->unplugs = compute_vm_unplugs_open(qemu, prefix);
    qemu->addresses = compute_vm_addresses_open(qemu);
    qemu->hardware = compute_hardware_open(compute, qemu->hypervisor);
    qemu->memory = compute_vm_memory_open(qemu);
    qemu->usb = compute_vm_usb_open(qemu);
    compute_vm_rpc_serve(qemu);
    return ATL_OK;
}

static void module_close(void *self)
{
    struct compute_vm_module *qemu = self;
    if (qemu == NULL)
        return;
    compute_vm_accel_close(qemu);
    compute_hypervisor_close(&qemu->hypervisor);
    compute_vm_unplugs_close(&qemu->unplugs);
    compute_vm_addresses_close(&qemu->addresses);
    compute_vm_memory_close(&qemu->memory);
    compute_vm_usb_close(&qemu->usb);
    compute_hardware_close(&qemu->hardware);
    compute_vm_waits_free(qemu);
    compute_vm_exits_free(qemu);
    compute_guest_info_close(&qemu->infos);
    free(qemu->vms);
    free(qemu->devices);
    free(qemu);
}

static void task_changed(void *self, const struct atl_task_info *info)
{
    struct compute_vm_module *qemu = self;
    if (compute_list_has("qmstart,qmstop,qmshutdown,qmreboot,qmsuspend,qmresume", info->parts.type)) {
        qemu->powered_vmid = (uint32_t)strtoul(info->parts.id, NULL, 10);
        qemu->powered_until =
            atl_clock_monotonic() + (info->state == ATL_TASK_STOPPED ? 2 : 600) * ATL_SECOND;
    }
    if (info->state != ATL_TASK_STOPPED)
        return;
    if (strcmp(info->parts.type, "qmshutdown") == 0 && info->outcome == ATL_OUTCOME_WARNINGS)
        atl_log(ATL_WARNING, "guest-forced-off", "VM %s did not shut down and was powered off by force (%s)",
                info->parts.id, info->upid);
    compute_vm_wait_ended(qemu, info);
}

static const struct atl_task_type task_types[] = {
    {"qmstopped", compute_vm_task_stopped},
    {"qmstart", compute_vm_task_start},
    {"qmstop", compute_vm_task_stop},
    {"qmshutdown", compute_vm_task_shutdown},
    {"qmreboot", compute_vm_task_reboot},
    {"qmreset", compute_vm_task_reset},
    {"qmpause", compute_vm_task_suspend},
    {"qmresume", compute_vm_task_resume},
    {"qmcreate", compute_vm_task_create},
    {"qmconfig", compute_vm_task_config},
    {"qmdestroy", compute_vm_task_destroy},
    {"qmdestroy-preview", compute_vm_preview_destroy},
    {"qmconfig-preview", compute_vm_preview_config},
    {"qmcheck", compute_vm_task_check},
    {"qmusb", compute_vm_task_usb},
    {"qmefikeys", compute_vm_task_efi_keys},
};

static void on_result_read(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    compute_task_answer_status(((struct compute_vm_module *)user)->compute, request, input);
}

static bool show_result(void *self, struct atl_request *request, const ProtobufCMessage *input,
                        const struct atl_task_info *info)
{
    if (!compute_task_is_of(info, "qmstart,qmstop,qmshutdown,qmsuspend"))
        return false;
    compute_vm_refresh_state(self, request, input, (uint32_t)strtoul(info->parts.id, NULL, 10),
                             on_result_read);
    return true;
}

const struct compute_module compute_vm_module = {
    .name = "qemu",
    .open = module_open,
    .close = module_close,
    .status = module_status,
    .each_state = report_states,
    .boot_guests = boot_guests,
    .boot_start = boot_start,
    .tasks = task_types,
    .task_count = ATL_COUNT(task_types),
    .task_changed = task_changed,
    .show_result = show_result,
};
