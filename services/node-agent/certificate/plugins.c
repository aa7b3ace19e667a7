/* The ACME plugins in priv/acme/plugins.cfg. */
#include <fnmatch.h>
#include <unistd.h>

#include "atoll/certificate/v1/certificate.msg.h"
#include "certificate/acme.h"
#include "core/sections.h"
#include "system/system.h"

#define BUILT_IN "standalone"

static const char nsupdate_schema[] =
    "{\"name\":\"DNS update (RFC 2136)\",\"fields\":{"
    "\"NSUPDATE_SERVER\":{\"type\":\"string\",\"description\":\"Primary name server\"},"
    "\"NSUPDATE_SERVER_PORT\":{\"type\":\"integer\",\"description\":\"Its port\",\"optional\":1},"
    "\"NSUPDATE_ZONE\":{\"type\":\"string\",\"description\":\"Zone\",\"optional\":1},"
    "\"NSUPDATE_KEY_NAME\":{\"type\":\"string\",\"description\":\"[ALGORITHM:]NAME of the key\"},"
    "\"NSUPDATE_KEY_SECRET\":{\"type\":\"string\",\"description\":\"The key, in base64\"}}}";

static const struct atl_message *const table = &atl_msg_certificate_v1_Plugin;

struct plugins {
    struct atl_file file;
    struct node_sections sections;
};

static enum atl_code read_plugins(struct atl_oneshot *call, struct plugins *plugins, struct atl_error *err)
{
    plugins->sections = (struct node_sections){.table = table, .id_field = "plugin"};
    ATL_TRY(atl_oneshot_read(call, "priv/acme/plugins.cfg", &plugins->file, err));
    ATL_TRY(node_parse_sections(&plugins->sections, plugins->file.bytes, call->arena, err));
    if (node_find_section(&plugins->sections, BUILT_IN) != NULL)
        return ATL_OK;
    Atoll__Certificate__V1__Plugin *plugin = pb_certificate_plugin_new(call->arena);
    plugin->plugin = plugin->type = atl_arena_strdup(call->arena, BUILT_IN);
    node_add_section(&plugins->sections, BUILT_IN, &plugin->base, call->arena);
    return ATL_OK;
}

static enum atl_code find_plugin(struct atl_oneshot *call, const char *id, struct plugins *plugins,
                                 Atoll__Certificate__V1__Plugin **ret_plugin, struct atl_error *err)
{
    ATL_TRY(read_plugins(call, plugins, err));
    Atoll__Certificate__V1__Plugin *plugin = node_find_section(&plugins->sections, id);
    if (plugin == NULL)
        return atl_fail(err, ATL_E_ABSENT, "id", "there is no ACME plugin '%s'", id);
    if (plugin->settings == NULL)
        plugin->settings = pb_certificate_plugin_settings_new(call->arena);
    *ret_plugin = plugin;
    return ATL_OK;
}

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
    const char *script = atl_arena_format(call->arena, NODE_DNS_SCRIPTS "/dns_%s.sh", settings->api);
    if (access(script, F_OK) != 0)
        atl_oneshot_warn(call,
                         atl_arena_format(call->arena,
                                          "node %s lacks %s; install it on each node that uses the plugin",
                                          call->node, script));
    return ATL_OK;
}

enum atl_code node_read_plugin(struct atl_oneshot *call, const char *id,
                               const Atoll__Certificate__V1__Plugin **ret_plugin, struct atl_error *err)
{
    struct plugins plugins;
    Atoll__Certificate__V1__Plugin *plugin = NULL;
    ATL_TRY(find_plugin(call, id, &plugins, &plugin, err));
    const struct atl_list nodes = atl_list_from_text(plugin->settings->nodes, call->arena);
    if (plugin->settings->disable || (nodes.count > 0 && !atl_list_has(&nodes, call->node)))
        return atl_fail(err, ATL_E_STATE, NULL, "the ACME plugin '%s' is disabled, or not meant for node %s",
                        id, call->node);
    *ret_plugin = plugin;
    return check_plugin(call, plugin, err);
}

static Atoll__Certificate__V1__Plugin *show_plugin(struct atl_oneshot *call, const struct plugins *plugins,
                                                   Atoll__Certificate__V1__Plugin *plugin)
{
    if (plugin->settings != NULL)
        plugin->settings->data = NULL;
    plugin->digest = node_digest(call, plugins->file.bytes);
    return plugin;
}

static enum atl_code list_plugins(struct atl_oneshot *call,
                                  const Atoll__Certificate__V1__ListPluginsRequest *in, struct atl_error *err)
{
    struct plugins plugins;
    ATL_TRY(read_plugins(call, &plugins, err));
    Atoll__Certificate__V1__PluginList *list = pb_certificate_plugin_list_new(call->arena);
    for (size_t i = 0; i < plugins.sections.count; i++) {
        Atoll__Certificate__V1__Plugin *plugin =
            show_plugin(call, &plugins, (void *)plugins.sections.items[i].message);
        if (in->type == NULL || strcmp(in->type, plugin->type) == 0)
            pb_certificate_plugin_list_add_entry(list, call->arena, NULL, plugin);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_plugin(struct atl_oneshot *call, const Atoll__Certificate__V1__PluginRequest *in,
                                struct atl_error *err)
{
    struct plugins plugins;
    Atoll__Certificate__V1__Plugin *plugin = NULL;
    ATL_TRY(find_plugin(call, in->id, &plugins, &plugin, err));
    call->output = &show_plugin(call, &plugins, plugin)->base;
    return ATL_OK;
}

static enum atl_code save(struct atl_oneshot *call, const struct plugins *plugins, struct atl_error *err)
{
    return atl_oneshot_write(call, &plugins->file, node_format_sections(&plugins->sections, call->arena),
                             err);
}

static enum atl_code add_plugin(struct atl_oneshot *call, const Atoll__Certificate__V1__AddPluginRequest *in,
                                struct atl_error *err)
{
    struct plugins plugins;
    ATL_TRY(read_plugins(call, &plugins, err));
    if (node_find_section(&plugins.sections, in->id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "id", "the ACME plugin '%s' already exists", in->id);
    Atoll__Certificate__V1__Plugin *plugin = pb_certificate_plugin_new(call->arena);
    plugin->plugin = in->id;
    plugin->type = in->type;
    plugin->settings = in->settings ?: pb_certificate_plugin_settings_new(call->arena);
    ATL_TRY(check_plugin(call, plugin, err));
    node_add_section(&plugins.sections, in->id, &plugin->base, call->arena);
    return save(call, &plugins, err);
}

static enum atl_code set_plugin(struct atl_oneshot *call, const Atoll__Certificate__V1__SetPluginRequest *in,
                                struct atl_error *err)
{
    const struct atl_message *settings = &atl_msg_certificate_v1_PluginSettings;
    struct plugins plugins;
    Atoll__Certificate__V1__Plugin *plugin = NULL;
    ATL_TRY(find_plugin(call, in->id, &plugins, &plugin, err));
    ATL_TRY(node_check_digest(plugins.file.bytes, in->digest, err));
    ATL_TRY(node_delete_settings(table, &plugin->base, settings, in->delete_, err));
    if (in->settings != NULL)
        atl_message_merge(settings, &plugin->settings->base, &in->settings->base, call->arena);
    ATL_TRY(check_plugin(call, plugin, err));
    return save(call, &plugins, err);
}

static enum atl_code check_unused(struct atl_oneshot *call, const char *id, struct atl_error *err)
{
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, "nodes/*/config", &files, &count, err));
    for (size_t i = 0; i < count; i++) {
        const char *node = files[i].path + strlen("nodes/");
        Atoll__Node__V1__NodeConfig *config = NULL;
        node = atl_arena_strndup(call->arena, node, strcspn(node, "/"));
        ATL_TRY(node_read_config(call, node, &config, err));
        for (size_t k = 0; k < config->n_acmedomain; k++) {
            const Atoll__Node__V1__AcmeDomain *domain = config->acmedomain[k]->value;
            if (domain != NULL && domain->plugin != NULL && strcmp(domain->plugin, id) == 0)
                return atl_fail(err, ATL_E_STATE, "id", "node %s uses the plugin for %s", node,
                                domain->domain);
        }
    }
    return ATL_OK;
}

static enum atl_code remove_plugin(struct atl_oneshot *call, const Atoll__Certificate__V1__PluginRequest *in,
                                   struct atl_error *err)
{
    struct plugins plugins;
    Atoll__Certificate__V1__Plugin *plugin = NULL;
    if (strcmp(in->id, BUILT_IN) == 0)
        return atl_fail(err, ATL_E_INVALID, "id",
                        "the plugin " BUILT_IN " is built in; you can only disable it");
    ATL_TRY(find_plugin(call, in->id, &plugins, &plugin, err));
    ATL_TRY(check_unused(call, in->id, err));
    node_remove_section(&plugins.sections, in->id);
    return save(call, &plugins, err);
}

static void add_challenge(struct atl_oneshot *call, Atoll__Certificate__V1__ChallengeList *list,
                          const char *id, const char *name, const char *schema)
{
    Atoll__Certificate__V1__Challenge *row = pb_certificate_challenge_new(call->arena);
    row->id = atl_arena_strdup(call->arena, id);
    row->name = atl_arena_strdup(call->arena, name);
    row->type = atl_arena_strdup(call->arena, "dns");
    row->schema = atl_arena_strdup(call->arena, schema);
    pb_certificate_challenge_list_add_entry(list, call->arena, NULL, row);
}

static enum atl_code list_challenges(struct atl_oneshot *call,
                                     const Atoll__Certificate__V1__ClusterRequest *in, struct atl_error *err)
{
    (void)in;
    (void)err;
    Atoll__Certificate__V1__ChallengeList *list = pb_certificate_challenge_list_new(call->arena);
    const struct atl_list scripts = node_list_folder(call, NODE_DNS_SCRIPTS);
    add_challenge(call, list, "nsupdate", "DNS update (RFC 2136)", nsupdate_schema);
    for (size_t i = 0; i < scripts.count; i++) {
        if (fnmatch("dns_?*.sh", scripts.items[i], 0) != 0)
            continue;
        const char *id = atl_arena_strndup(call->arena, scripts.items[i] + strlen("dns_"),
                                           strlen(scripts.items[i]) - strlen("dns_.sh"));
        if (strcmp(id, "nsupdate") != 0)
            add_challenge(call, list, id, id, "{}");
    }
    call->output = &list->base;
    return ATL_OK;
}

ATL_ONESHOT(certificate_v1_Acme_ListPlugins) = {.answer = list_plugins};
ATL_ONESHOT(certificate_v1_Acme_GetPlugin) = {.answer = get_plugin};
ATL_ONESHOT(certificate_v1_Acme_AddPlugin) = {.answer = add_plugin};
ATL_ONESHOT(certificate_v1_Acme_SetPlugin) = {.answer = set_plugin};
ATL_ONESHOT(certificate_v1_Acme_RemovePlugin) = {.answer = remove_plugin};
ATL_ONESHOT(certificate_v1_Acme_ListChallenges) = {.answer = list_challenges};
