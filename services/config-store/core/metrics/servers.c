/* The metric servers in status.cfg, and the arguments of their senders. */
#include "core/metrics/servers.h"

#include <ctype.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "pure/lines.h"
#include "pure/url.h"

enum { MTU_DEFAULT = 1500, UDP_HEADERS_BYTES = 48, BODY_DEFAULT_BYTES = 25000000 };

static bool is_complete(const struct atl_section *section)
{
    const Atoll__Metrics__V1__Server *server = (const void *)section->message;
    return server->server != NULL && server->has_port &&
           atl_validate(&atl_msg_metrics_v1_Server, &server->base, NULL) == ATL_OK;
}

const Atoll__Metrics__V1__Server *config_servers_at(const struct atl_objects *servers, size_t index)
{
    return is_complete(&servers->items[index]) ? (const void *)servers->items[index].message : NULL;
}

static bool is_graphite(const char *type)
{
    return strcmp(type, "graphite") == 0;
}

/* Refuses the settings of the other type. */
static enum atl_code check_server(struct atl_objects *servers, struct atl_change *change,
                                  struct atl_error *err)
{
    (void)servers;
    static const char *const graphite[] = {"path", "proto", NULL};
    static const char *const influx[] = {"influxdbproto", "organization",       "bucket", "api-path-prefix",
                                         "max-body-size", "verify-certificate", "token",  NULL};
    const char *type = ((const Atoll__Metrics__V1__Server *)change->after)->type;
    if (strcmp(type, "opentelemetry") == 0)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "type",
                        "servers of type 'opentelemetry' are not implemented");

    for (const char *const *name = is_graphite(type) ? influx : graphite; *name != NULL; name++)
        if (atl_message_given(change->table, change->input, *name))
            return atl_fail(err, ATL_E_INVALID, *name, "a server of type '%s' has no setting '%s'", type,
                            *name);
    return ATL_OK;
}

const struct atl_collection config_metric_servers = {
    .path = CONFIG_SERVERS_FILE,
    .table = &atl_msg_metrics_v1_Server,
    .noun = "metric server",
    .required = "server port",
    .count_max = CONFIG_SERVERS_MAX,
    .secret = {.parameter = "token", .path = config_server_token_path},
    .is_usable = is_complete,
    .check = check_server};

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
