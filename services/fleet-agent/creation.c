/* Creates the guest of a member, and gives it the settings of the fleet. */
#include "agent.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "io/crash.h"
#include "pure/text.h"
#include "pure/url.h"

/* A container takes them plain, and a VM encoded. */
static const char *format_keys(const struct fleet_job *job, bool for_container)
{
    const char *given = job->settings->blueprint->sshkeys;
    if (given == NULL || for_container != (bool)job->member.record->is_container)
        return NULL;
    const char *keys = atl_url_unescape(atl_arena_strdup(job->call->arena, given));
    return for_container ? keys : atl_url_escape(keys, job->call->arena);
}

static enum atl_code launch_image(const struct fleet_job *job, const char *notes, json_object **ret_upid,
                                  struct atl_error *err)
{
    const struct atl_oneshot *call = job->call;
    const Atoll__Fleet__V1__Record *record = job->member.record;
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    const struct atl_param params[] = {
        {"node", record->node},
        {"vmid", fleet_number(call, record->vmid)},
        {record->is_container ? "hostname" : "name", record->name},
        {"description", notes},
        {"image", job->settings->image},
        {"start", "0"},
        {"pool", blueprint->pool},
        {"storage", blueprint->storage},
        {"disk-size", fleet_number(call, blueprint->disk_size)},
        {"bridge", blueprint->bridge},
        {"vlan", fleet_number(call, blueprint->vlan)},
        {"cores", fleet_number(call, blueprint->cores)},
        {"memory", fleet_number(call, blueprint->memory)},
        {"ssh-public-keys", format_keys(job, true)},
        {NULL, NULL},
    };
    return fleet_call(
        job->owner, record->is_container ? "POST /nodes/{node}/launch/lxc" : "POST /nodes/{node}/launch/qemu",
        params, ret_upid, err);
}

static enum atl_code clone_source(const struct fleet_job *job, const char *notes, json_object **ret_upid,
                                  struct atl_error *err)
{
    const Atoll__Fleet__V1__Record *record = job->member.record;
    const struct fleet_guest source = {
        .vmid = record->source, .node = record->source_node, .is_container = record->is_container};
    const struct atl_param params[] = {
        {"newid", fleet_number(job->call, record->vmid)},
        {record->is_container ? "hostname" : "name", record->name},
        {"description", notes},
        {"pool", job->settings->blueprint->pool},
        {"full", record->is_copy ? "1" : NULL},
        {"storage", record->is_copy ? job->settings->blueprint->storage : NULL},
        {"target", record->needs_move || atl_text_is(record->node, source.node) ? NULL : record->node},
        {NULL, NULL},
    };
    return fleet_guest_call(job->owner, &source, "POST /clone", params, ret_upid, err);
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

    json_object *upid = NULL;
    const enum atl_code code =
        (job->member.record->source != 0 ? clone_source : launch_image)(job, notes, &upid, err);
    if (code != ATL_OK)
        return end_failed_creation(job, code, err);
    atl_crash_at(job->call->state_dir, "config-store/fleet-crash-at", "requested");
    pb_fleet_record_set_creation(job->member.record, json_object_get_string(upid));
    return fleet_job_save(job, err);
}

enum atl_code fleet_await_creation(struct fleet_job *job, struct atl_error *err)
{
    const enum atl_code code = fleet_task_wait(job->call, job->member.record->creation, err);
    return code == ATL_OK ? ATL_OK : end_failed_creation(job, code, err);
}

/* --- settings --- */

/* Returns the first interface on the fleet's network, or NULL if it needs no change. */
static const char *connect_interface(const struct fleet_job *job)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    struct atl_arena *arena = job->call->arena;
    if (job->settings->image != NULL || (blueprint->bridge == NULL && !blueprint->has_vlan))
        return NULL;

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char *rest =
        atl_json_trimmed(job->config, "net0", arena)
            ?: atl_arena_strdup(arena, job->member.guest.is_container ? "name=eth0,ip=dhcp" : "virtio");
    for (const char *part = NULL; (part = strsep(&rest, ",")) != NULL;)
        if (!atl_text_begins(part, "tag=") &&
            (blueprint->bridge == NULL || !atl_text_begins(part, "bridge=")))
            atl_buf_printf(&text, ",%s", part);
    if (blueprint->bridge != NULL)
        atl_buf_printf(&text, ",bridge=%s", blueprint->bridge);
    if (blueprint->has_vlan)
        atl_buf_printf(&text, ",tag=%" PRIu32, blueprint->vlan);
    return atl_arena_strdup(arena, text.data + 1);
}

enum atl_code fleet_configure_guest(struct fleet_job *job, struct atl_error *err)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = job->settings->blueprint;
    const bool is_base = job->member.record->is_base;
    struct atl_param params[] = {
        {"onboot", is_base || fleet_is_pool(job->settings) ? "0" : "1"},
        {"protection", "0"},
        {"cores", fleet_number(job->call, blueprint->cores)},
        {"memory", fleet_number(job->call, blueprint->memory)},
        {"tags", blueprint->tags},
        {"sshkeys", format_keys(job, false)},
        {"net0", connect_interface(job)},
        {NULL, NULL},
    };
    bool has_change = false;
    for (struct atl_param *param = params; param->name != NULL; param++) {
        if (atl_text_is(param->value, json_object_get_string(atl_json_get(job->config, param->name)) ?: "0"))
            param->value = NULL;
        has_change |= param->value != NULL;
    }

    if (has_change)
        ATL_TRY(fleet_guest_call(job->owner, &job->member.guest, "PUT /config", params, NULL, err));
    return job->kind->configure != NULL && !is_base ? job->kind->configure(job, err) : ATL_OK;
}
