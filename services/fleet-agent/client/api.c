/* Calls methods, observes guests and follows tasks; see api.h. */
#include "client/api.h"

#include <stdlib.h>

#include "atoll/access/v1/audit.atl.h"
#include "pure/array.h"
#include "pure/audit.h"
#include "pure/text.h"
#include "task/wait.h"

static json_object *answers; /* of the innermost scope */

struct fleet_scope fleet_scope_enter(struct atl_oneshot *call)
{
    const struct fleet_scope scope = {call, call->arena, ATL_STEAL(answers)};
    call->arena = atl_new0(struct atl_arena);
    return scope;
}

void fleet_scope_leave(struct fleet_scope *scope)
{
    (void)json_object_put(answers);
    answers = scope->outer_answers;
    atl_arena_done(scope->call->arena);
    free(scope->call->arena);
    scope->call->arena = scope->outer_arena;
}

struct fleet_api fleet_api_of_owner(struct atl_oneshot *call, const Atoll__Fleet__V1__Fleet *settings)
{
    return (struct fleet_api){call, settings->policy->owner ?: "the owner of the fleet"};
}

const char *fleet_number(const struct atl_oneshot *call, int64_t number)
{
    return number != 0 ? atl_arena_format(call->arena, "%" PRId64, number) : NULL;
}

bool fleet_is_silence(enum atl_code code)
{
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_UNKNOWN;
}

/* --- calls --- */

/* The periodic questions to guest agents would crowd all else out of the audit log. */
static void record_change(const struct atl_client *client, const struct atl_rpc *rpc,
                          const struct atl_param *params, size_t count, enum atl_code code)
{
    ProtobufCMessage *input = NULL;
    if (rpc->verb == ATL_GET || strstr(rpc->path, "/agent/") != NULL ||
        atl_params_decode(rpc->input, params, count, client->arena, &input, NULL) != ATL_OK)
        return;
    const char *failure = code == ATL_E_DENIED ? "denied" : "failed";
    const struct atl_audited change = {.rpc = rpc,
                                       .input = input,
                                       .user = client->user ?: "root@pam",
                                       .address = "fleet",
                                       .result = code == ATL_OK ? "ok" : failure};
    (void)!atl_oneshot_call(client->call, &atl_rpc_access_v1_Audit_AddAuditEntry,
                            &atl_audit_entry(&change, client->arena)->base, NULL, NULL);
}

static enum atl_code send_lists(struct fleet_api api, const char *method,
                                const struct atl_param *const lists[2], json_object **ret_data,
                                struct atl_error *err)
{
    const struct atl_client client = {api.call, api.call->arena, api.user};
    const struct atl_rpc *rpc = atl_client_route(method);
    if (rpc == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "there is no method %s", method);

    struct atl_param *params = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < 2; i++)
        for (const struct atl_param *param = lists[i]; param != NULL && param->name != NULL; param++)
            if (param->value != NULL)
                ATL_APPEND(client.arena, params, count, &capacity, *param);

    json_object *data = NULL;
    const enum atl_code code = atl_client_request(&client, rpc, params, count, &data, err);
    record_change(&client, rpc, params, count, code);
    ATL_TRY(code);
    answers = answers ?: json_object_new_array();
    (void)json_object_array_add(answers, data);
    if (ret_data != NULL)
        *ret_data = data;
    return ATL_OK;
}

enum atl_code fleet_call(struct fleet_api api, const char *method, const struct atl_param *params,
                         json_object **ret_data, struct atl_error *err)
{
    return send_lists(api, method, (const struct atl_param *const[]){params, NULL}, ret_data, err);
}

enum atl_code fleet_guest_call(struct fleet_api api, const struct fleet_guest *guest, const char *method,
                               const struct atl_param *params, json_object **ret_data, struct atl_error *err)
{
    const int verb = (int)strcspn(method, " ");
    const char *route = atl_arena_format(api.call->arena, "%.*s /nodes/{node}/%s/{vmid}%s", verb, method,
                                         guest->is_container ? "lxc" : "qemu", method + verb + 1);
    const struct atl_param *const lists[] = {
        FLEET_PARAMS({"node", guest->node}, {"vmid", fleet_number(api.call, guest->vmid)}), params};
    return send_lists(api, route, lists, ret_data, err);
}

enum atl_code fleet_guest_run(struct fleet_api api, const struct fleet_guest *guest, const char *method,
                              const struct atl_param *params, struct atl_error *err)
{
    json_object *upid = NULL;
    ATL_TRY(fleet_guest_call(api, guest, method, params, &upid, err));
    return upid != NULL ? fleet_task_wait(api.call, json_object_get_string(upid), err) : ATL_OK;
}

/* --- guests --- */

void fleet_guest_set_status(struct fleet_guest *guest, const char *status, const char *qmp_status,
                            const char *lock, const char *ha_state)
{
    const bool is_hibernated = atl_text_is(lock, "suspended");
    guest->is_running = atl_text_is(status, "running") || atl_text_is(status, "paused");
    guest->is_resting = is_hibernated || atl_text_is(qmp_status, "paused") ||
                        atl_text_is(qmp_status, "suspended") ||
                        (!guest->is_running && ha_state != NULL && !atl_text_is(ha_state, "stopped") &&
                         !atl_text_is(ha_state, "ignored"));
    /* "destroyed" is left by an interrupted deletion, which only another one ends. */
    guest->is_locked = lock != NULL && lock[0] != '\0' && !is_hibernated && strcmp(lock, "destroyed") != 0;
    if (!guest->is_running && !atl_text_is(status, "stopped"))
        guest->presence = FLEET_UNKNOWN;
}

/* Sets the node and the type of the guest. Errors: ATL_E_ABSENT no guest has the id. */
static enum atl_code locate_guest(struct fleet_api root, struct fleet_guest *guest)
{
    const char *id = fleet_number(root.call, guest->vmid);
    json_object *guests = NULL;
    if (id == NULL ||
        fleet_call(root, "GET /cluster/nextid", FLEET_PARAMS({"vmid", id}), NULL, NULL) == ATL_OK)
        return ATL_E_ABSENT;
    if (fleet_call(root, "GET /cluster/resources", FLEET_PARAMS({"type", "vm"}), &guests, NULL) != ATL_OK)
        return ATL_E_UNAVAILABLE;

    json_object *entry = atl_json_find(guests, "vmid", id);
    guest->node = atl_json_text(entry, "node");
    guest->is_container = strcmp(atl_json_text(entry, "type"), "lxc") == 0;
    return entry != NULL ? ATL_OK : ATL_E_UNAVAILABLE;
}

void fleet_guest_observe(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                         struct fleet_guest *guest, json_object **ret_config)
{
    const struct fleet_api root = {call, NULL};
    json_object *config = NULL;
    json_object *status = NULL;
    *guest = (struct fleet_guest){
        .vmid = record->vmid, .node = guest->node ?: record->node, .is_container = record->is_container};
    if (record->stage == FLEET_NEW ||
        fleet_guest_call(root, guest, "GET /config", NULL, &config, NULL) != ATL_OK) {
        const enum atl_code code = locate_guest(root, guest);
        guest->presence = code == ATL_E_ABSENT ? FLEET_ABSENT : FLEET_UNKNOWN;
        if (code != ATL_OK || fleet_guest_call(root, guest, "GET /config", NULL, &config, NULL) != ATL_OK)
            return;
    }
    if (fleet_guest_call(root, guest, "GET /status/current", NULL, &status, NULL) != ATL_OK)
        return;

    guest->presence =
        strstr(atl_json_text(config, "description"), record->mark) != NULL ? FLEET_PRESENT : FLEET_FOREIGN;
    guest->is_template = atl_json_number(config, "template") != 0;
    fleet_guest_set_status(guest, atl_json_text(status, "status"), atl_json_text(status, "qmpstatus"),
                           atl_json_text(config, "lock"), NULL);
    if (ret_config != NULL)
        *ret_config = config;
}

/* --- tasks --- */

enum atl_code fleet_task_read(struct atl_oneshot *call, const char *upid, json_object **ret_status,
                              struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    return fleet_call((struct fleet_api){call, NULL}, "GET /nodes/{node}/tasks/{upid}/status",
                      FLEET_PARAMS({"node", parts.node}, {"upid", upid}), ret_status, err);
}

enum atl_code fleet_task_wait(struct atl_oneshot *call, const char *upid, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(ATL_NO_TIMEOUT, 50 * ATL_MS);
    wait.cancel = call->task != NULL ? atl_task_cancel(call->task) : NULL;
    while (atl_wait_pause(&wait)) {
        FLEET_SCOPE(call);
        json_object *status = NULL;
        ATL_TRY(fleet_task_read(call, upid, &status, err));
        const char *result = atl_json_text(status, "exitstatus");
        if (strcmp(atl_json_text(status, "status"), "stopped") == 0)
            return atl_outcome_is_success(atl_outcome_from_text(result))
                       ? ATL_OK
                       : atl_fail(err, ATL_E_STATE, NULL, "%s", result);
        if (call->task != NULL && atl_json_text(status, "progress-text")[0] != '\0')
            atl_task_progress(call->task, atl_json_real(status, "progress"), "%s",
                              atl_json_text(status, "progress-text"));
        wait.period = wait.period < 400 * ATL_MS ? wait.period * 3 / 2 : wait.period;
    }
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}
