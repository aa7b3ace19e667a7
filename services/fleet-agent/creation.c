/* Creates the guest of a member, and gives it the settings of the fleet. */
#include "agent.h"
#include "atoll/bin/v1/bin.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/guest/v1/launch.msg.h"
#include "atoll/lxc/v1/launch.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/launch.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "io/crash.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

/* A container takes them plain, and a VM encoded. */
static const char *format_keys(const struct fleet_job *job, bool for_container)
{
    const char *given = job->settings->blueprint->sshkeys;
    if (given == NULL || for_container != (bool)job->member.record->is_container)
        return NULL;
    const char *keys = atl_url_unescape(atl_arena_strdup(job->call->arena, given));
    return for_container ? keys : atl_url_escape(keys, job->call->arena);
}

static Atoll__Guest__V1__FirstInterface *make_first_interface(const Atoll__Fleet__V1__Blueprint *blueprint,
                                                              struct atl_arena *arena)
{
    auto interface = pb_guest_first_interface_new(arena);
    if (blueprint->vlan != 0)
        pb_guest_first_interface_set_vlan(interface, blueprint->vlan);
    return interface;
}

static enum atl_code launch_container(const struct fleet_job *job, const char *notes, const char **ret_upid,
                                      struct atl_error *err)
{
    struct atl_arena *arena = job->call->arena;
    const Atoll__Fleet__V1__Record *record = job->member.record;
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    auto request = pb_lxc_launch_request();
    request.node = record->node;
    request.vmid = record->vmid;
    request.image = job->settings->image;
    request.pool = blueprint->pool;
    request.storage = blueprint->storage;
    request.bridge = blueprint->bridge;
    request.first_interface = make_first_interface(blueprint, arena);
    pb_lxc_launch_request_set_start(&request, false);
    if (blueprint->disk_size != 0)
        pb_lxc_launch_request_set_disk_size(&request, blueprint->disk_size);
    pb_lxc_launch_request_set_ssh_public_keys(&request, format_keys(job, true));

    request.config = pb_lxc_config_new(arena);
    request.config->hostname = record->name;
    pb_lxc_config_set_description(request.config, notes);
    if (blueprint->cores != 0)
        pb_lxc_config_set_cores(request.config, blueprint->cores);
    if (blueprint->memory != 0)
        pb_lxc_config_set_memory(request.config, blueprint->memory);
    return atl_client_start_task(fleet_client(job->owner), ATL_REQUEST(lxc_v1_Launcher_Launch, &request),
                                 ret_upid, err);
}

static enum atl_code launch_vm(const struct fleet_job *job, const char *notes, const char **ret_upid,
                               struct atl_error *err)
{
    struct atl_arena *arena = job->call->arena;
    const Atoll__Fleet__V1__Record *record = job->member.record;
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    auto request = pb_qemu_launch_request();
    request.node = record->node;
    request.vmid = record->vmid;
    request.image = job->settings->image;
    request.pool = blueprint->pool;
    request.storage = blueprint->storage;
    request.bridge = blueprint->bridge;
    request.first_interface = make_first_interface(blueprint, arena);
    pb_qemu_launch_request_set_start(&request, false);
    if (blueprint->disk_size != 0)
        pb_qemu_launch_request_set_disk_size(&request, blueprint->disk_size);

    request.config = pb_qemu_config_new(arena);
    request.config->name = record->name;
    pb_qemu_config_set_description(request.config, notes);
    if (blueprint->cores != 0)
        pb_qemu_config_set_cores(request.config, blueprint->cores);
    if (blueprint->memory != 0) {
        request.config->memory = pb_qemu_memory_new(arena);
        pb_qemu_memory_set_current(request.config->memory, blueprint->memory);
    }
    return atl_client_start_task(fleet_client(job->owner), ATL_REQUEST(qemu_v1_Launcher_Launch, &request),
                                 ret_upid, err);
}

static enum atl_code clone_source(const struct fleet_job *job, const char *notes, const char **ret_upid,
                                  struct atl_error *err)
{
    const Atoll__Fleet__V1__Record *record = job->member.record;
    const struct atl_guest_ref source = {record->source_node, record->source, record->is_container};
    const struct atl_guest_clone clone = {
        .vmid = record->vmid,
        .name = record->name,
        .description = notes,
        .pool = job->settings->blueprint->pool,
        .is_full = record->is_copy,
        .storage = record->is_copy ? job->settings->blueprint->storage : NULL,
        .target = record->needs_move || atl_text_is(record->node, source.node) ? NULL : record->node,
    };
    return atl_guest_clone(fleet_client(job->owner), source, clone, ret_upid, err);
}

static enum atl_code request_guest(const struct fleet_job *job, const char *notes, const char **ret_upid,
                                   struct atl_error *err)
{
    const Atoll__Fleet__V1__Record *record = job->member.record;
    if (record->bin_entry != NULL) {
        auto request = pb_bin_restore_request();
        request.entry = record->bin_entry;
        pb_bin_restore_request_set_newid(&request, record->vmid);
        return atl_client_start_task(fleet_client(job->owner), ATL_REQUEST(bin_v1_Bin_Restore, &request),
                                     ret_upid, err);
    }
    if (record->source != 0)
        return clone_source(job, notes, ret_upid, err);
    return (job->member.record->is_container ? launch_container : launch_vm)(job, notes, ret_upid, err);
}

/* It is no failure of the fleet if another client has taken the id. */
static enum atl_code end_failed_creation(struct fleet_job *job, enum atl_code code, struct atl_error *err)
{
    if (fleet_is_silence(code) || code == ATL_E_CANCELLED)
        return code;
    job->member.record->requested = 0;
    job->member.record->creation = NULL;
    ATL_TRY(fleet_job_save(job, NULL));
    fleet_guest_observe(job->call, job->member.record, &job->member.guest, NULL);
    if (job->member.guest.presence != FLEET_FOREIGN || job->member.guest.is_locked)
        return code;
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "another guest has taken the id %" PRIu32,
                    job->member.record->vmid);
}

enum atl_code fleet_create_guest(struct fleet_job *job, struct atl_error *err)
{
    const char *notes = atl_arena_format(
        job->call->arena, "Keep this line, or fleet %s no longer manages guest %" PRIu32 ": %s",
        job->settings->fleet, job->member.record->vmid, job->member.record->mark);
    job->member.record->requested = atl_clock_wall_seconds();
    ATL_TRY(fleet_job_save(job, err));

    const char *upid = NULL;
    const enum atl_code code = request_guest(job, notes, &upid, err);
    if (code != ATL_OK)
        return end_failed_creation(job, code, err);
    atl_crash_at(job->call->run_dir, "fleet-agent/crash-at", "requested");
    pb_fleet_record_set_creation(job->member.record, upid);
    return fleet_job_save(job, err);
}

enum atl_code fleet_await_creation(struct fleet_job *job, struct atl_error *err)
{
    const enum atl_code code = fleet_task_wait(job->call, job->member.record->creation, err);
    return code == ATL_OK ? ATL_OK : end_failed_creation(job, code, err);
}

/* --- settings --- */

static bool is_connected(const Atoll__Fleet__V1__Blueprint *blueprint, const char *bridge, int64_t tag)
{
    return (blueprint->bridge == NULL || atl_text_is(bridge, blueprint->bridge)) && tag == blueprint->vlan;
}

/* These two return the first interface on the fleet's network, or NULL if it needs no change. */
static const Atoll__Lxc__V1__Net *connect_container(const struct fleet_job *job)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    const Atoll__Lxc__V1__Net *old = job->config.settings.ct_net0;
    if (old != NULL && is_connected(blueprint, old->bridge, old->tag))
        return NULL;
    auto net = pb_lxc_net_new(job->call->arena);
    pb_lxc_net_set_name(net, "eth0");
    pb_lxc_net_set_ip(net, "dhcp");
    if (old != NULL)
        *net = *old;
    net->bridge = blueprint->bridge ?: net->bridge;
    net->has_tag = blueprint->has_vlan;
    net->tag = blueprint->vlan;
    return net;
}

static const Atoll__Qemu__V1__Net *connect_vm(const struct fleet_job *job)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    const Atoll__Qemu__V1__Net *old = job->config.settings.vm_net0;
    if (old != NULL && is_connected(blueprint, old->bridge, old->tag))
        return NULL;
    auto net = pb_qemu_net_new(job->call->arena);
    pb_qemu_net_set_model(net, "virtio");
    if (old != NULL)
        *net = *old;
    net->bridge = blueprint->bridge ?: net->bridge;
    net->has_tag = blueprint->has_vlan;
    net->tag = blueprint->vlan;
    return net;
}

/* Returns the settings that the guest lacks. */
static struct atl_guest_settings choose_settings(const struct fleet_job *job)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    const struct atl_guest_settings *old = &job->config.settings;
    const bool onboot = !job->member.record->is_base && !fleet_is_pool(job->settings);
    const char *keys = format_keys(job, false);
    struct atl_guest_settings settings = {
        .has_onboot = old->onboot != onboot,
        .onboot = onboot,
        .has_protection = old->protection,
        .protection = false,
        .cores = old->cores != blueprint->cores ? blueprint->cores : 0,
        .memory_mib = old->memory_mib != blueprint->memory ? blueprint->memory : 0,
        .tags = atl_text_is(blueprint->tags, old->tags ?: "") ? NULL : blueprint->tags,
        .vm_sshkeys = atl_text_is(keys, old->vm_sshkeys ?: "") ? NULL : keys,
    };
    if (job->settings->image != NULL || (blueprint->bridge == NULL && !blueprint->has_vlan))
        return settings;
    if (job->member.guest.is_container)
        settings.ct_net0 = connect_container(job);
    else
        settings.vm_net0 = connect_vm(job);
    return settings;
}

enum atl_code fleet_configure_guest(struct fleet_job *job, struct atl_error *err)
{
    const struct atl_guest_settings change = choose_settings(job);
    if (change.has_onboot || change.has_protection || change.cores != 0 || change.memory_mib != 0 ||
        change.tags != NULL || change.vm_sshkeys != NULL || change.ct_net0 != NULL || change.vm_net0 != NULL)
        ATL_TRY(atl_guest_configure(fleet_client(job->owner), fleet_guest_ref(&job->member.guest), change,
                                    NULL, err));
    return job->kind->configure != NULL && !job->member.record->is_base ? job->kind->configure(job, err)
                                                                        : ATL_OK;
}
