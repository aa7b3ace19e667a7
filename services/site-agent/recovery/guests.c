/* The lock, the tasks and the HA resource of a guest at either site. */
#include "pure/text.h"
#include "recovery/run.h"
#include "task/wait.h"

bool site_guest_is_vm(const struct site_guest *guest)
{
    return strcmp(guest->type, "qemu") == 0;
}

enum atl_code site_guest_runs(const struct site_guest *guest, bool *ret_runs, struct atl_error *err)
{
    json_object *status = NULL;
    ATL_TRY(site_guest_call(guest, "GET /status/current", NULL, &status, err));
    *ret_runs = strcmp(atl_json_text(status, "status"), "stopped") != 0;
    return ATL_OK;
}

enum atl_code site_guest_find_task(const struct site_guest *guest, json_object **ret_upid,
                                   struct atl_error *err)
{
    json_object *tasks = NULL;
    ATL_TRY(site_api_call(guest->api, "GET /nodes/{node}/tasks",
                          SITE_PARAMS({"node", guest->node},
                                      {"vmid", site_number(guest->api->scratch, guest->vmid)},
                                      {"source", "active"}),
                          &tasks, err));
    *ret_upid = NULL;
    for (size_t i = 0; i < atl_json_length(tasks); i++) {
        const char *type = atl_json_text(atl_json_at(tasks, i), "type");
        if (atl_text_begins(type, "qm") || atl_text_begins(type, "vz")) /* a console ends with its guest */
            *ret_upid = atl_json_get(atl_json_at(tasks, i), "upid");
    }
    return ATL_OK;
}

enum atl_code site_guest_wait_idle(const struct site_guest *guest, struct atl_error *err)
{
    struct atl_task *task = guest->api->call->task;
    for (; guest->node != NULL; atl_task_pause(task, ATL_SECOND)) {
        SITE_SCRATCH_AT_EXIT struct site_scratch scratch = {0};
        struct site_api api = *guest->api;
        json_object *upid = NULL;
        api.scratch = &scratch;
        /* The next step reports a node that does not answer. */
        if (site_guest_find_task(&(const struct site_guest){&api, guest->type, guest->node, guest->vmid},
                                 &upid, NULL) != ATL_OK ||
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

static bool is_held(const struct site_run *run, const struct site_guest *guest, json_object *settings)
{
    return strcmp(atl_json_text(settings, "lock"), standby_lock(run, guest)) == 0 &&
           site_list_has(atl_json_text(settings, "tags"), run->standby_tag);
}

enum atl_code site_guest_hold(struct site_run *run, const struct site_guest *guest, struct atl_error *err)
{
    json_object *settings = NULL;
    ATL_TRY(site_guest_call(guest, "GET /config", NULL, &settings, err));
    if (is_held(run, guest, settings))
        return ATL_OK;
    const char *tags =
        site_tags_change(atl_json_text(settings, "tags"), run->standby_tag, true, &run->scratch.arena);
    return site_guest_call(
        guest, "PUT /config",
        SITE_PARAMS({"lock", standby_lock(run, guest)}, {"tags", tags}, {"delete", "onboot,protection"}),
        NULL, err);
}

enum atl_code site_guest_unlock(struct site_run *run, const struct site_guest *guest,
                                json_object **ret_settings, struct atl_error *err)
{
    ATL_TRY(site_guest_call(guest, "GET /config", NULL, ret_settings, err));
    const char *lock = atl_json_text(*ret_settings, "lock");
    if (lock[0] == '\0')
        return ATL_OK;
    if (!is_held(run, guest, *ret_settings))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "it is locked (%s) on node %s", lock, guest->node);
    return site_guest_call(
        guest, "PUT /config",
        SITE_PARAMS({"delete", "lock"}, {"skiplock", site_guest_is_vm(guest) ? "1" : NULL}), NULL, err);
}

static const char *resource_id(const struct site_guest *guest)
{
    return atl_arena_format(&guest->api->scratch->arena, "%s:%" PRIu32, site_guest_is_vm(guest) ? "vm" : "ct",
                            guest->vmid);
}

enum atl_code site_guest_read_ha(const struct site_guest *guest, const char **ret_state,
                                 struct atl_error *err)
{
    json_object *resources = NULL;
    ATL_TRY(site_api_call(guest->api, "GET /cluster/ha/resources", NULL, &resources, err));
    json_object *resource = atl_json_find(resources, "sid", resource_id(guest));
    *ret_state =
        resource != NULL ? atl_json_trimmed(resource, "state", &guest->api->scratch->arena) ?: "started" : "";
    return ATL_OK;
}

enum atl_code site_guest_set_ha(const struct site_guest *guest, const char *state, struct atl_error *err)
{
    const char *present = "";
    ATL_TRY(site_guest_read_ha(guest, &present, err));
    if (strcmp(present[0] != '\0' ? present : "ignored", state) == 0)
        return ATL_OK;
    return site_api_call(
        guest->api, present[0] != '\0' ? "PUT /cluster/ha/resources/{sid}" : "POST /cluster/ha/resources",
        SITE_PARAMS({"sid", resource_id(guest)}, {"state", state}), NULL, err);
}
