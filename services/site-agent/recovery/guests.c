/* The lock, the tasks and the HA resource of a guest at either site. */
#include "atoll/ha/v1/ha.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "pure/base/text.h"
#include "recovery/run.h"
#include "task/wait.h"

enum atl_code site_guest_list_tasks(const struct site_guest *guest, const char *source, const char *type,
                                    const Atoll__Task__V1__ListReply **ret_tasks, struct atl_error *err)
{
    auto request = pb_task_list_request();
    pb_task_list_request_set_node(&request, guest->node);
    pb_task_list_request_set_vmid(&request, guest->vmid);
    pb_task_list_request_set_source(&request, source);
    pb_task_list_request_set_typefilter(&request, type);
    return ATL_CALL(site_guest_client(guest), task_v1_Tasks_List, &request, ret_tasks, err);
}

enum atl_code site_guest_find_task(const struct site_guest *guest, const char **ret_upid,
                                   struct atl_error *err)
{
    const Atoll__Task__V1__ListReply *tasks = NULL;
    ATL_TRY(site_guest_list_tasks(guest, "active", NULL, &tasks, err));
    *ret_upid = NULL;
    for (size_t i = 0; i < tasks->n_entry; i++) {
        const char *type = tasks->entry[i]->type ?: "";
        if (atl_text_begins(type, "qm") || atl_text_begins(type, "vz")) /* a console ends with its guest */
            *ret_upid = tasks->entry[i]->upid;
    }
    return ATL_OK;
}

enum atl_code site_guest_wait_idle(const struct site_guest *guest, struct atl_error *err)
{
    struct atl_task *task = guest->api->call->task;
    for (; task != NULL && guest->node != NULL; atl_task_pause(task, ATL_SECOND)) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        struct site_api api = *guest->api;
        const char *upid = NULL;
        api.scratch = &scratch;
        /* The next step reports a node that does not answer. */
        if (site_guest_find_task(
                &(const struct site_guest){&api, guest->type, guest->node, guest->vmid, NULL}, &upid, NULL) !=
                ATL_OK ||
            upid == NULL)
            break;
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        atl_task_progress(task, 0, "waiting for a task of guest %" PRIu32, guest->vmid);
    }
    return ATL_OK;
}

/* Atoll would take the lock migrate for an interrupted migration, but Proxmox VE has no better one. */
static const char *standby_lock(const struct site_run *run, const struct site_guest *guest)
{
    return guest->api->site == NULL || run->site_is_atoll ? "standby" : "migrate";
}

static bool is_held(const struct site_run *run, const struct site_guest *guest,
                    const struct atl_guest_config *config)
{
    return atl_text_is(config->lock, standby_lock(run, guest)) &&
           site_list_has(config->settings.tags, run->standby_tag);
}

enum atl_code site_guest_hold(struct site_run *run, const struct site_guest *guest, struct atl_error *err)
{
    struct atl_guest_config config;
    ATL_TRY(atl_guest_read_config(SITE_GUEST(guest), &config, err));
    if (is_held(run, guest, &config))
        return ATL_OK;
    const struct atl_guest_settings change = {
        .tags = site_tags_change(config.settings.tags ?: "", run->standby_tag, true, &run->scratch),
        .new_lock = standby_lock(run, guest)};
    return atl_guest_configure(SITE_GUEST(guest), change, "onboot,protection", err);
}

enum atl_code site_guest_unlock(struct site_run *run, const struct site_guest *guest, const char **ret_tags,
                                struct atl_error *err)
{
    struct atl_guest_config config;
    ATL_TRY(atl_guest_read_config(SITE_GUEST(guest), &config, err));
    const bool is_locked = config.lock != NULL && config.lock[0] != '\0';
    if (is_locked && !is_held(run, guest, &config))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "it is locked (%s) on node %s", config.lock, guest->node);
    if (is_locked)
        ATL_TRY(atl_guest_configure(SITE_GUEST(guest), (struct atl_guest_settings){.vm_skips_lock = true},
                                    "lock", err));
    if (ret_tags != NULL)
        *ret_tags = config.settings.tags ?: "";
    return ATL_OK;
}

static const char *resource_id(const struct site_guest *guest)
{
    return atl_arena_format(guest->api->scratch, "%s:%" PRIu32, site_guest_is_vm(guest) ? "vm" : "ct",
                            guest->vmid);
}

enum atl_code site_guest_read_ha(const struct site_guest *guest, const char **ret_state,
                                 struct atl_error *err)
{
    const Atoll__Ha__V1__ListResourcesReply *resources = NULL;
    const char *id = resource_id(guest);
    ATL_TRY(ATL_CALL(site_client(guest->api), ha_v1_Ha_ListResources,
                     pb_ha_list_resources_request_new(guest->api->scratch), &resources, err));
    const Atoll__Ha__V1__ResourceRow *resource = SITE_FIND_ROW(resources, sid, id);
    if (resource == NULL)
        *ret_state = "";
    else
        *ret_state = resource->state != NULL && resource->state[0] != '\0' ? resource->state : "started";
    return ATL_OK;
}

enum atl_code site_guest_set_ha(const struct site_guest *guest, const char *state, struct atl_error *err)
{
    const char *present = "";
    ATL_TRY(site_guest_read_ha(guest, &present, err));
    if (strcmp(present[0] != '\0' ? present : "ignored", state) == 0)
        return ATL_OK;
    if (present[0] == '\0') {
        auto request = pb_ha_add_resource_request();
        pb_ha_add_resource_request_set_sid(&request, resource_id(guest));
        pb_ha_add_resource_request_set_state(&request, state);
        return ATL_CALL(site_client(guest->api), ha_v1_Ha_AddResource, &request, NULL, err);
    }
    auto request = pb_ha_set_resource_request();
    pb_ha_set_resource_request_set_sid(&request, resource_id(guest));
    pb_ha_set_resource_request_set_state(&request, state);
    return ATL_CALL(site_client(guest->api), ha_v1_Ha_SetResource, &request, NULL, err);
}

enum atl_code site_guest_read_file(const struct site_guest *guest, struct atl_file *ret_file,
                                   struct atl_error *err)
{
    const char *path = atl_arena_format(guest->api->scratch, "nodes/%s/%s/%" PRIu32 ".conf", guest->node,
                                        site_guest_is_vm(guest) ? "qemu-server" : "lxc", guest->vmid);
    return atl_oneshot_read(guest->api->call, path, ret_file, err);
}
