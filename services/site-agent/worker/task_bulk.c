/* Starts or stops many guests of several sites, a few at a time. */
#include <stdlib.h>

#include "atoll/access/v1/access.msg.h"
#include "core/settings.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "worker/api.h"

constexpr int GUESTS_MAX = 1000;
constexpr int AT_ONCE = 8;

struct bulk_site {
    struct site_api api;
    struct atl_map guests;
    struct atl_error error; /* of the list */
};

struct bulk_slot {
    const char *name; /* NULL: free */
    const struct site_api *api;
    const char *upid;
};

struct bulk {
    struct atl_oneshot *call;
    enum atl_guest_action action;
    struct atl_arena lasting, passing;
    struct atl_map sites;
    size_t ended, failed;
};

static enum atl_code check_bulk(struct atl_oneshot *call, const Atoll__Site__V1__BulkRequest *in,
                                struct atl_error *err)
{
    if (in->n_guests > GUESTS_MAX)
        return atl_fail(err, ATL_E_INVALID, "guests", "give at most %d guests", GUESTS_MAX);
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct atl_list sites = {0};
    for (size_t i = 0; i < in->n_guests; i++)
        atl_list_add(&sites, atl_arena_strndup(call->arena, in->guests[i], strcspn(in->guests[i], "/")),
                     call->arena);

    /* The worker acts as root in this cluster. site-agent answers the other question without the site. */
    auto request = pb_access_get_permissions_request();
    pb_access_get_permissions_request_set_path(&request, "/");
    for (size_t i = 0; i < sites.count; i++) {
        const struct site_api api = site_api_of(call, &scratch, sites.items[i]);
        const enum atl_code code =
            api.site == NULL
                ? ATL_OK
                : ATL_CALL(site_client(&api), access_v1_Access_GetPermissions, &request, NULL, err);
        if (api.site == NULL || code == ATL_E_ABSENT)
            ATL_TRY(site_api_require_admin(&api, err));
        ATL_TRY(code);
    }
    call->task_id = in->action;
    return ATL_OK;
}

static const struct bulk_site *open_site(struct bulk *bulk, const char *name)
{
    struct bulk_site *site = atl_map_get(&bulk->sites, name);
    if (site != NULL)
        return site;
    site = atl_arena_new(bulk->call->arena, struct bulk_site);
    site->api = site_api_of(bulk->call, &bulk->lasting, name);
    site->error.code = site_api_index_guests(&site->api, &site->guests, &site->error);
    site->api.scratch = &bulk->passing;
    site->api.patience = 15 * ATL_SECOND;
    atl_map_put(&bulk->sites, name, site, bulk->call->arena);
    return site;
}

/* Leaves the slot without a task if the guest has the wanted state. */
static enum atl_code begin_action(struct bulk *bulk, struct bulk_slot *slot, struct atl_error *err)
{
    struct atl_arena *arena = bulk->call->arena;
    const struct bulk_site *site =
        open_site(bulk, atl_arena_strndup(arena, slot->name, strcspn(slot->name, "/")));
    if (site->error.code != ATL_OK)
        return atl_fail_from(err, &site->error, "%s", site->error.text);

    const char *upid = NULL;
    bool runs = false;
    const struct site_guest guest =
        site_guest_find(&site->api, &site->guests, (uint32_t)strtoul(atl_path_name(slot->name), NULL, 10));
    ATL_TRY(site_guest_runs(&guest, &runs, err));
    if (runs == (bulk->action == ATL_GUEST_START))
        return ATL_OK;
    ATL_TRY(atl_guest_act(SITE_GUEST(&guest), bulk->action, &upid, err));
    slot->api = &site->api;
    slot->upid = atl_arena_strdup(arena, upid ?: "");
    return ATL_OK;
}

static void advance_slot(struct bulk *bulk, struct bulk_slot *slot)
{
    struct atl_error error = {0};
    struct site_progress progress = {0};
    const enum atl_code code = slot->upid == NULL ? begin_action(bulk, slot, &error)
                                                  : site_task_poll(slot->api, slot->upid, &progress, &error);
    if (code == ATL_OK && slot->upid != NULL && !progress.has_ended)
        return;

    const char *success = slot->upid != NULL ? "OK" : "OK, nothing to do";
    atl_task_log(bulk->call->task, "%s: %s", slot->name, code == ATL_OK ? success : error.text);
    bulk->ended++;
    bulk->failed += code != ATL_OK;
    *slot = (struct bulk_slot){0};
}

static const struct bulk_action {
    const char *name;
    enum atl_guest_action action;
} bulk_actions[] = {{"start", ATL_GUEST_START},     {"shutdown", ATL_GUEST_SHUT_DOWN},
                    {"stop", ATL_GUEST_STOP},       {"reboot", ATL_GUEST_REBOOT},
                    {"suspend", ATL_GUEST_SUSPEND}, {"resume", ATL_GUEST_RESUME}};

static enum atl_code run_bulk(struct atl_oneshot *call, const Atoll__Site__V1__BulkRequest *in,
                              struct atl_error *err)
{
    const struct bulk_action *action = ATL_FIND(bulk_actions, ATL_COUNT(bulk_actions), name, in->action);
    if (action == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "action", "'%s' is not implemented", in->action);
    struct bulk bulk = {.call = call, .action = action->action};
    struct bulk_slot slots[AT_ONCE] = {0};
    for (size_t next = 0; bulk.ended < in->n_guests && !atl_task_stopped(call->task);
         atl_task_pause(call->task, SITE_POLL_PERIOD)) {
        for (struct bulk_slot *slot = slots; slot < slots + AT_ONCE; slot++) {
            if (slot->name == NULL && next < in->n_guests)
                slot->name = in->guests[next++];
            if (slot->name != NULL)
                advance_slot(&bulk, slot);
        }
        atl_arena_done(&bulk.passing);
        atl_task_progress(call->task, (double)bulk.ended / (double)in->n_guests, "%zu of %zu guests",
                          bulk.ended, in->n_guests);
    }

    atl_arena_done(&bulk.lasting);
    if (bulk.ended < in->n_guests)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return bulk.failed == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "%zu of %zu guests have failed", bulk.failed, in->n_guests);
}

ATL_ONESHOT(site_v1_Sites_Bulk) = {.answer = check_bulk, .work = run_bulk};
