/* Reads and changes status.cfg. */
#include "core/metrics/servers.h"

#include <ctype.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "pure/lines.h"
#include "pure/url.h"

enum { MTU_DEFAULT = 1500, UDP_HEADERS_BYTES = 48, BODY_DEFAULT_BYTES = 25000000 };

static Atoll__Metrics__V1__Server *server_at(const struct config_servers *servers, size_t index)
{
    return (Atoll__Metrics__V1__Server *)servers->sections[index].message;
}

enum atl_code config_servers_read(const char *text, size_t size, struct atl_arena *arena,
                                  struct config_servers *ret_servers, struct atl_error *err)
{
    struct config_servers servers = {.arena = arena};
    if (atl_sections_decode(&atl_msg_metrics_v1_Server, "type", "id", text, size, arena, &servers.sections,
                            &servers.count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read %s; correct or remove the file",
                        CONFIG_SERVERS_FILE);
    *ret_servers = servers;
    return ATL_OK;
}

void config_servers_write(const struct config_servers *servers, struct atl_buf *out)
{
    atl_sections_encode(&atl_msg_metrics_v1_Server, "type", "id", servers->sections, servers->count, out);
}

Atoll__Metrics__V1__Server *config_servers_at(const struct config_servers *servers, size_t index)
{
    Atoll__Metrics__V1__Server *server = server_at(servers, index);
    if (server == NULL || server->id == NULL || server->type == NULL || server->server == NULL ||
        !server->has_port || atl_validate(&atl_msg_metrics_v1_Server, &server->base, NULL) != ATL_OK)
        return NULL;
    if (server->settings == NULL)
        server->settings = pb_metrics_settings_new(servers->arena);
    return server;
}

/* Returns the count if there is no such section. */
static size_t index_of(const struct config_servers *servers, const char *id)
{
    for (size_t i = 0; i < servers->count; i++) {
        const Atoll__Metrics__V1__Server *server = server_at(servers, i);
        if (server != NULL && server->id != NULL && strcmp(server->id, id) == 0)
            return i;
    }
    return servers->count;
}

static enum atl_code fail_absent(const char *id, struct atl_error *err)
{
    (void)atl_fail(err, ATL_E_ABSENT, NULL, "metric server '%s' does not exist", id);
    return ATL_E_ABSENT;
}

enum atl_code config_servers_find(const struct config_servers *servers, const char *id,
                                  Atoll__Metrics__V1__Server **ret_server, struct atl_error *err)
{
    size_t index = index_of(servers, id);
    Atoll__Metrics__V1__Server *server = index < servers->count ? config_servers_at(servers, index) : NULL;
    if (server == NULL)
        return fail_absent(id, err);
    *ret_server = server;
    return ATL_OK;
}

static bool is_graphite(const char *type)
{
    return strcmp(type, "graphite") == 0;
}

static enum atl_code check_settings(const char *type, const struct atl_message *table,
                                    const ProtobufCMessage *request, struct atl_error *err)
{
    static const char *const graphite[] = {"path", "proto", NULL};
    static const char *const influx[] = {"influxdbproto", "organization",       "bucket", "api-path-prefix",
                                         "max-body-size", "verify-certificate", "token",  NULL};
    for (const char *const *name = is_graphite(type) ? influx : graphite; *name != NULL; name++)
        if (atl_message_given(table, request, *name))
            return atl_fail(err, ATL_E_INVALID, *name, "a server of type '%s' has no setting '%s'", type,
                            *name);
    return ATL_OK;
}

enum atl_code config_servers_create(struct config_servers *servers,
                                    const Atoll__Metrics__V1__CreateServerRequest *request,
                                    struct atl_error *err)
{
    if (strcmp(request->type, "opentelemetry") == 0)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "type",
                        "servers of type 'opentelemetry' are not implemented");
    if (index_of(servers, request->id) < servers->count)
        return atl_fail(err, ATL_E_EXISTS, NULL, "metric server '%s' already exists", request->id);
    if (servers->count >= CONFIG_SERVERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "there are already %d metric servers; remove one first",
                        CONFIG_SERVERS_MAX);
    ATL_TRY(check_settings(request->type, &atl_msg_metrics_v1_CreateServerRequest, &request->base, err));
    Atoll__Metrics__V1__Server *server = pb_metrics_server_new(servers->arena);
    server->id = request->id;
    server->type = request->type;
    server->server = request->server;
    server->settings = request->settings;
    pb_metrics_server_set_port(server, request->port);
    struct atl_section *sections = atl_arena_array(servers->arena, struct atl_section, servers->count + 1);
    for (size_t i = 0; i < servers->count; i++)
        sections[i] = servers->sections[i];
    sections[servers->count++] = (struct atl_section){.name = request->id, .message = &server->base};
    servers->sections = sections;
    return ATL_OK;
}

static enum atl_code delete_settings(Atoll__Metrics__V1__Server *server,
                                     const Atoll__Metrics__V1__UpdateServerRequest *request,
                                     struct atl_arena *arena, struct atl_error *err)
{
    char *list = atl_arena_strdup(arena, request->delete_ ?: "");
    for (const char *name = atl_text_item(&list, ",;"); name != NULL; name = atl_text_item(&list, ",;")) {
        if (strcmp(name, "token") != 0 && atl_message_field(&atl_msg_metrics_v1_Settings, name) == NULL)
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' is not an optional setting", name);
        if (atl_message_given(&atl_msg_metrics_v1_UpdateServerRequest, &request->base, name))
            return atl_fail(err, ATL_E_INVALID, "delete", "cannot set and delete '%s' at once", name);
        (void)atl_message_clear(&atl_msg_metrics_v1_Settings, &server->settings->base, name);
    }
    return ATL_OK;
}

enum atl_code config_servers_update(struct config_servers *servers,
                                    const Atoll__Metrics__V1__UpdateServerRequest *request,
                                    struct atl_error *err)
{
    Atoll__Metrics__V1__Server *server = NULL;
    ATL_TRY(config_servers_find(servers, request->id, &server, err));
    ATL_TRY(check_settings(server->type, &atl_msg_metrics_v1_UpdateServerRequest, &request->base, err));
    ATL_TRY(delete_settings(server, request, servers->arena, err));
    if (request->server != NULL)
        server->server = request->server;
    if (request->has_port)
        server->port = request->port;
    if (request->settings != NULL)
        atl_message_merge(&atl_msg_metrics_v1_Settings, &server->settings->base, &request->settings->base,
                          servers->arena);
    return ATL_OK;
}

enum atl_code config_servers_delete(struct config_servers *servers, const char *id, struct atl_error *err)
{
    size_t index = index_of(servers, id);
    if (index == servers->count)
        return fail_absent(id, err);
    servers->count--;
    memmove(&servers->sections[index], &servers->sections[index + 1],
            (servers->count - index) * sizeof servers->sections[0]);
    return ATL_OK;
}

char *config_server_token_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/metricserver/%s.pw", id);
}

/* The default is the one that existing dashboards and configurations rely on. */
static void write_query_value(struct atl_buf *out, const char *text)
{
    atl_url_add_escaped(out, text ?: "proxmox", ATL_URL_UNRESERVED);
}

static char *write_path(const Atoll__Metrics__V1__Settings *settings, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    char *rest = atl_arena_strdup(arena, settings->api_path_prefix ?: "");
    for (const char *part = atl_text_item(&rest, "/"); part != NULL; part = atl_text_item(&rest, "/"))
        atl_buf_printf(&path, "/%s", part);
    atl_buf_text(&path, "/api/v2/write?org=");
    write_query_value(&path, settings->organization);
    atl_buf_text(&path, "&bucket=");
    write_query_value(&path, settings->bucket);
    return atl_arena_strdup(arena, path.data);
}

const char **config_server_arguments(const Atoll__Metrics__V1__Server *server, struct atl_arena *arena)
{
    const Atoll__Metrics__V1__Settings *settings = server->settings;
    const char *protocol = is_graphite(server->type) ? settings->proto : settings->influxdbproto;
    uint64_t limit_bytes = settings->has_max_body_size ? settings->max_body_size : BODY_DEFAULT_BYTES;
    if (protocol == NULL)
        protocol = "udp";
    if (strcmp(protocol, "udp") == 0)
        limit_bytes = (settings->has_mtu ? settings->mtu : MTU_DEFAULT) - UDP_HEADERS_BYTES;
    const char *arguments[] = {
        NULL,
        protocol,
        server->server,
        atl_arena_format(arena, "%" PRIu32, server->port),
        atl_arena_format(arena, "%" PRIu32, settings->timeout > 0 ? settings->timeout : 1),
        atl_arena_format(arena, "%" PRIu64, limit_bytes),
        write_path(settings, arena),
        settings->has_verify_certificate && !settings->verify_certificate ? "no-verify" : "verify",
        NULL,
    };
    return atl_arena_copy(arena, arguments, sizeof arguments);
}
