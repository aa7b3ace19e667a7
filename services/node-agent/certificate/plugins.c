/* The ACME plugins in priv/acme/plugins.cfg. */
#include "atoll/certificate/v1/certificate.msg.h"
#include "certificate/acme.h"
#include "core/dns_api.h"
#include "core/text.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "system/system.h"

static const char nsupdate_schema[] =
    "{\"name\":\"DNS update (RFC 2136)\",\"fields\":{"
    "\"NSUPDATE_SERVER\":{\"type\":\"string\",\"description\":\"Primary name server\"},"
    "\"NSUPDATE_SERVER_PORT\":{\"type\":\"integer\",\"description\":\"Its port\",\"optional\":1},"
    "\"NSUPDATE_ZONE\":{\"type\":\"string\",\"description\":\"Zone\",\"optional\":1},"
    "\"NSUPDATE_KEY_NAME\":{\"type\":\"string\",\"description\":\"[ALGORITHM:]NAME of the key\"},"
    "\"NSUPDATE_KEY_SECRET\":{\"type\":\"string\",\"description\":\"The key, in base64\"}}}";

static enum atl_code check_plugin(struct atl_oneshot *call, const Atoll__Certificate__V1__Plugin *plugin,
                                  struct atl_error *err)
{
    const Atoll__Certificate__V1__PluginSettings *settings = plugin->settings;
    struct atl_list variables;
    char *update = NULL;
    if (strcmp(plugin->type, "dns") != 0)
        return settings->api == NULL && settings->data == NULL
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "api", "only a plugin of the type dns has api and data");
    if (settings->api == NULL)
        return atl_fail(err, ATL_E_INVALID, "api", "a plugin of the type dns needs an api");

    ATL_TRY(node_parse_variables(settings->data, call->arena, &variables, err));
    if (strcmp(settings->api, "nsupdate") == 0)
        return node_write_update(&variables, true, "", "", call->arena, &update, err);

    if (node_find_dns_script(call, settings->api).path == NULL)
        atl_oneshot_warn(call, node_name_missing_script(call->node, settings->api, call->arena));
    return ATL_OK;
}

static enum atl_code check_change(struct atl_objects *plugins, struct atl_change *change,
                                  struct atl_error *err)
{
    const Atoll__Certificate__V1__Plugin *plugin = change->after;
    const char *type = atl_message_text(change->table, change->input, "type", plugins->arena);
    if (type != NULL && strcmp(type, plugin->type) != 0)
        return atl_fail(err, ATL_E_INVALID, "type", "the plugin has the type %s, which cannot change",
                        plugin->type);
    return check_plugin(change->user, plugin, err);
}

static const struct atl_collection collection = {.path = "priv/acme/plugins.cfg",
                                                 .table = &atl_msg_certificate_v1_Plugin,
                                                 .noun = "ACME plugin",
                                                 .id_field = "plugin",
                                                 .id_parameter = "id",
                                                 .builtin = "standalone",
                                                 .check = check_change};

static enum atl_code read_plugins(struct atl_oneshot *call, struct atl_file *ret_file,
                                  struct atl_objects *ret_plugins, struct atl_error *err)
{
    *ret_plugins = (struct atl_objects){.collection = &collection, .arena = call->arena};
    ATL_TRY(atl_oneshot_read(call, collection.path, ret_file, err));
    return atl_objects_read(ret_plugins, ret_file->bytes, ret_file->size, err);
}

enum atl_code node_read_plugin(struct atl_oneshot *call, const char *id,
                               const Atoll__Certificate__V1__Plugin **ret_plugin, struct atl_error *err)
{
    struct atl_file file;
    struct atl_objects plugins;
    struct atl_section *section = NULL;
    ATL_TRY(read_plugins(call, &file, &plugins, err));
    ATL_TRY(atl_objects_require(&plugins, id, &section, err));

    const Atoll__Certificate__V1__Plugin *plugin = (const void *)section->message;
    const struct atl_list nodes = atl_list_from_text(plugin->settings->nodes, call->arena);
    if (plugin->settings->disable || (nodes.count > 0 && !atl_list_has(&nodes, call->node)))
        return atl_fail(err, ATL_E_STATE, NULL, "the ACME plugin '%s' is disabled, or not meant for node %s",
                        id, call->node);
    *ret_plugin = plugin;
    return check_plugin(call, plugin, err);
}

/* Clients compare the variables with their own. Only a user who may replace them gets here. */
static bool add_variables(const struct atl_query *query, const char *id, void *row)
{
    const struct atl_objects *plugins = query->user;
    const Atoll__Certificate__V1__Plugin *plugin = atl_objects_get(plugins, id);
    if (plugin->settings->data != NULL)
        pb_certificate_plugin_row_set_data(row, node_decode_text(plugin->settings->data, plugins->arena));
    return true;
}

static enum atl_code show_plugins(struct atl_oneshot *call, const void *input, struct atl_error *err)
{
    struct atl_file file;
    struct atl_objects plugins;
    ProtobufCMessage *output = NULL;
    const struct atl_query query = {
        .rpc = call->rpc, .input = input, .fill_row = add_variables, .user = &plugins};
    ATL_TRY(read_plugins(call, &file, &plugins, err));

    const enum atl_code code = atl_objects_show(&plugins, &query, &output, err);
    if (code == ATL_E_ABSENT) /* Ansible looks for "not defined" */
        return atl_fail(err, code, "id", "ACME plugin '%s' is not defined",
                        atl_message_text(call->rpc->input, input, "id", call->arena));
    call->output = output;
    return code;
}

static enum atl_code change_plugin(struct atl_oneshot *call, const void *input, struct atl_error *err)
{
    struct atl_change change = {
        .verb = call->rpc->verb, .table = call->rpc->input, .input = input, .user = call};
    struct atl_file file;
    struct atl_objects plugins;
    ATL_TRY(read_plugins(call, &file, &plugins, err));
    ATL_TRY(atl_objects_change(&plugins, &change, err));
    return atl_oneshot_write(call, &file, atl_objects_list_writes(&plugins, NULL).items[0].bytes, err);
}

static void add_challenge(struct atl_oneshot *call, Atoll__Certificate__V1__ChallengeList *list,
                          const char *id, const char *name, const char *schema)
{
    auto row = pb_certificate_challenge_new(call->arena);
    row->id = atl_arena_strdup(call->arena, id);
    row->name = atl_arena_strdup(call->arena, name);
    row->type = atl_arena_strdup(call->arena, "dns");
    row->schema = atl_arena_strdup(call->arena, schema);
    pb_certificate_challenge_list_add_entry(list, call->arena, NULL, row);
}

static enum atl_code list_challenges(struct atl_oneshot *call, const Atoll__Certificate__V1__ClusterRequest *,
                                     struct atl_error *)
{
    auto list = pb_certificate_challenge_list_new(call->arena);
    const struct atl_list apis = node_list_dns_apis(call);
    add_challenge(call, list, "nsupdate", "DNS update (RFC 2136)", nsupdate_schema);
    for (size_t i = 0; i < apis.count; i++) {
        const char *id = apis.items[i];
        const char *path = node_find_dns_script(call, id).path;
        if (path == NULL || strcmp(id, "nsupdate") == 0)
            continue;
        const struct node_dns_api api =
            node_describe_dns_api(id, node_read_optional(call, path), call->arena);
        add_challenge(call, list, id, api.name, api.schema);
    }
    call->output = &list->base;
    return ATL_OK;
}

ATL_ONESHOT(certificate_v1_Acme_ListPlugins) = {.answer_any = show_plugins};
ATL_ONESHOT(certificate_v1_Acme_GetPlugin) = {.answer_any = show_plugins};
ATL_ONESHOT(certificate_v1_Acme_AddPlugin) = {.answer_any = change_plugin};
ATL_ONESHOT(certificate_v1_Acme_SetPlugin) = {.answer_any = change_plugin};
ATL_ONESHOT(certificate_v1_Acme_RemovePlugin) = {.answer_any = change_plugin};
ATL_ONESHOT(certificate_v1_Acme_ListChallenges) = {.answer = list_challenges};
