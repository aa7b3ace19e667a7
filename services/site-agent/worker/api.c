/* Calls this cluster over the bus, and a site through site-agent. */
#include "worker/api.h"

#include "atoll/site/v1/view.msg.h"
#include "client/bus.h"
#include "core/exchange.h"
#include "core/settings.h"
#include "pure/array.h"
#include "pure/text.h"
#include "task/wait.h"

static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};

void site_scratch_done(struct site_scratch *scratch)
{
    (void)json_object_put(scratch->answers);
    atl_arena_done(&scratch->arena);
    *scratch = (struct site_scratch){0};
}

json_object *site_scratch_keep(struct site_scratch *scratch, json_object *object)
{
    scratch->answers = scratch->answers ?: json_object_new_array();
    (void)json_object_array_add(scratch->answers, object);
    return object;
}

const char *site_number(struct site_scratch *scratch, int64_t number)
{
    return atl_arena_format(&scratch->arena, "%" PRId64, number);
}

struct site_api site_api_of(struct atl_oneshot *call, struct site_scratch *scratch, const char *site)
{
    return (struct site_api){.call = call,
                             .scratch = scratch,
                             .site = atl_text_is(site, SITE_LOCAL) ? NULL : site,
                             .person = atl_client_caller(call)};
}

enum atl_code site_api_require_admin(const struct site_api *api, struct atl_error *err)
{
    struct atl_arena *arena = &api->scratch->arena;
    struct atl_file users;
    struct atl_subject subject;
    ATL_TRY(atl_oneshot_read(api->call, "user.cfg", &users, err));
    atl_subject_assume(&subject, atl_acl_parse(users.bytes, users.size, arena, NULL), api->person, arena);
    const char *path = api->site != NULL ? atl_arena_format(arena, "/sites/%s", api->site) : "/";
    if (!atl_subject_administers(&subject, path))
        return atl_fail(err, ATL_E_DENIED, NULL, ATL_CODED("denied", "Permission check failed (%s, %s)"),
                        path, "Administrator");
    return ATL_OK;
}

/* --- calls --- */

/* method: "GET /nodes/{node}/status". Returns NULL if there is none. */
static const struct atl_rpc *find_route(const char *method)
{
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (const struct atl_rpc *rpc = (*service)->rpcs; rpc < (*service)->rpcs + (*service)->count; rpc++)
            if (atl_text_is(rpc->path, strchr(method, '/')) && atl_text_begins(method, verbs[rpc->verb]))
                return rpc;
    return NULL;
}

enum atl_code site_api_send(const struct site_api *api, const char *node, const struct atl_rpc *rpc,
                            const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                            struct atl_error *err)
{
    const struct atl_client client = {&atl_client_bus, api->call, &api->scratch->arena, NULL};
    return atl_client_send(&client, rpc, input, (struct atl_call_options){.node = node}, ret_output, err);
}

static enum atl_code call_here(const struct site_api *api, const struct site_request *request,
                               json_object **ret_data, struct atl_error *err)
{
    const struct atl_client client = {&atl_client_bus, api->call, &api->scratch->arena, NULL};
    const struct atl_rpc *rpc = request->rpc;
    struct atl_errors errors = {0};
    ProtobufCMessage *input = NULL;
    if (atl_params_decode(rpc->input, request->params, request->count, client.arena, &input, &errors) !=
        ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);

    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_client_call(&client, rpc, input, &output, err));
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    atl_json_encode(rpc->output, output, &json, NULL);
    *ret_data = json_tokener_parse(json.data);
    return ATL_OK;
}

static enum atl_code call_there(const struct site_api *api, const struct site_request *request,
                                json_object **ret_data, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(request->params, request->count, &form);
    Atoll__Site__V1__Call input = pb_site_call();
    pb_site_call_set_site(&input, api->site);
    pb_site_call_set_verb(&input, verbs[request->rpc->verb]);
    pb_site_call_set_method(&input, request->rpc->name);
    pb_site_call_set_form(&input, form.data, form.length);
    pb_site_call_set_person(&input, api->person);

    const ProtobufCMessage *output = NULL;
    const bool is_read = request->rpc->verb == ATL_GET;
    const enum atl_code code =
        site_api_send(api, NULL, is_read ? &atl_rpc_site_v1_View_Read : &atl_rpc_site_v1_View_Change,
                      &input.base, &output, err);
    if (code != ATL_OK)
        return code == ATL_E_UNKNOWN ? ATL_E_UNAVAILABLE : code; /* site-agent has restarted */
    return site_answer_data((const void *)output, ret_data, err);
}

static void add_params(struct site_request *request, const struct atl_param *params, struct atl_arena *arena)
{
    size_t capacity = request->count;
    for (; params != NULL && params->name != NULL; params++)
        if (params->value != NULL)
            ATL_APPEND(arena, request->params, request->count, &capacity, *params);
}

static enum atl_code send_request(const struct site_api *api, const struct site_request *request,
                                  json_object **ret_data, struct atl_error *err)
{
    atl_assert(request->rpc != NULL);
    struct atl_wait wait = atl_wait_begin(request->rpc->verb == ATL_GET ? api->patience : 0, ATL_SECOND);
    wait.cancel = api->call->task != NULL ? atl_task_cancel(api->call->task) : NULL;
    json_object *data = NULL;
    enum atl_code code = ATL_OK;
    do
        code = (api->site != NULL ? call_there : call_here)(api, request, &data, err);
    while ((code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE) && atl_wait_pause(&wait));

    (void)site_scratch_keep(api->scratch, data);
    if (code == ATL_OK && ret_data != NULL)
        *ret_data = data;
    return code;
}

enum atl_code site_api_call(const struct site_api *api, const char *method, const struct atl_param *params,
                            json_object **ret_data, struct atl_error *err)
{
    struct site_request request = {.rpc = find_route(method)};
    add_params(&request, params, &api->scratch->arena);
    return send_request(api, &request, ret_data, err);
}

/* --- guests and nodes --- */

enum atl_code site_guest_call(const struct site_guest *guest, const char *method,
                              const struct atl_param *params, json_object **ret_data, struct atl_error *err)
{
    struct site_scratch *scratch = guest->api->scratch;
    if (guest->node == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "guest %" PRIu32 " does not exist at site '%s'", guest->vmid,
                        guest->api->site ?: SITE_LOCAL);
    const char *rest = strchr(method, ' ');
    const char *route = rest != NULL
                            ? atl_arena_format(&scratch->arena, "%.*s /nodes/{node}/%s/{vmid}%s",
                                               (int)(rest - method), method, guest->type, rest + 1)
                            : atl_arena_format(&scratch->arena, "POST /nodes/{node}/%s", guest->type);
    struct site_request request = {.rpc = find_route(route)};
    add_params(&request, SITE_PARAMS({"node", guest->node}, {"vmid", site_number(scratch, guest->vmid)}),
               &scratch->arena);
    add_params(&request, params, &scratch->arena);
    return send_request(guest->api, &request, ret_data, err);
}

enum atl_code site_api_index_guests(const struct site_api *api, json_object **ret_index,
                                    struct atl_error *err)
{
    json_object *guests = NULL;
    ATL_TRY(site_api_call(api, "GET /cluster/resources", SITE_PARAMS({"type", "vm"}), &guests, err));
    *ret_index = site_scratch_keep(api->scratch, atl_json_index(guests, "vmid"));
    return ATL_OK;
}

struct site_guest site_guest_find(const struct site_api *api, json_object *index, uint32_t vmid)
{
    json_object *entry = atl_json_get(index, site_number(api->scratch, vmid));
    return (struct site_guest){api, strcmp(atl_json_text(entry, "type"), "lxc") == 0 ? "lxc" : "qemu",
                               atl_json_trimmed(entry, "node", api->call->arena), vmid};
}

enum atl_code site_api_list_hosts(const struct site_api *api, struct site_hosts *ret_hosts,
                                  struct atl_error *err)
{
    json_object *nodes = NULL;
    struct site_hosts hosts = {0};
    ATL_TRY(site_api_call(api, "GET /nodes", NULL, &nodes, err));
    for (size_t i = 0; i < atl_json_length(nodes); i++) {
        json_object *node = atl_json_at(nodes, i);
        struct site_host host = {.node = atl_arena_strdup(api->call->arena, atl_json_text(node, "node"))};
        (void)__builtin_sub_overflow(atl_json_number(node, "maxmem"), atl_json_number(node, "mem"),
                                     &host.free_memory);
        if (strcmp(atl_json_text(node, "status"), "online") == 0 &&
            site_api_call(api, "GET /nodes/{node}/storage",
                          SITE_PARAMS({"node", host.node}, {"enabled", "1"}), &host.storages,
                          NULL) == ATL_OK &&
            site_api_call(api, "GET /nodes/{node}/network",
                          SITE_PARAMS({"node", host.node}, {"type", "any_bridge"}), &host.bridges,
                          NULL) == ATL_OK)
            ATL_PUSH(&api->scratch->arena, &hosts, host);
    }
    site_hosts_sort(&hosts);
    *ret_hosts = hosts;
    return ATL_OK;
}
