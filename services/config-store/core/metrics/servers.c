/* The metric servers in status.cfg, and the arguments of their senders. */
#include "core/metrics/servers.h"

#include <ctype.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "core/metrics/otlp.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

constexpr int MTU_DEFAULT = 1500;
constexpr int UDP_HEADERS_BYTES = 48;
constexpr int BODY_DEFAULT_BYTES = 25000000;
constexpr int OTLP_BODY_DEFAULT_BYTES = 10000000;
constexpr int OTLP_TIMEOUT_DEFAULT_S = 5;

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

bool config_server_is_otlp(const Atoll__Metrics__V1__Server *server)
{
    return strcmp(server->type, "opentelemetry") == 0;
}

/* Refuses the settings of the other types. */
static enum atl_code check_server(struct atl_objects *servers, struct atl_change *change,
                                  struct atl_error *err)
{
    static const char *const owners[][2] = {
        {"graphite", "path proto"},
        {"influxdb",
         "influxdbproto organization bucket api-path-prefix max-body-size verify-certificate token"},
        {"graphite influxdb", "mtu timeout"},
        {"opentelemetry", "otel-compression otel-headers otel-max-body-size otel-path otel-protocol "
                          "otel-resource-attributes otel-timeout otel-verify-ssl"},
    };
    const Atoll__Metrics__V1__Server *server = change->after;
    for (size_t i = 0; i < ATL_COUNT(owners); i++) {
        char *rest = atl_arena_strdup(servers->arena, strstr(owners[i][0], server->type) ? "" : owners[i][1]);
        for (const char *name = NULL; (name = atl_text_item(&rest, "")) != NULL;)
            if (atl_message_given(change->table, change->input, name))
                return atl_fail(err, ATL_E_INVALID, name, "a server of type '%s' has no setting '%s'",
                                server->type, name);
    }

    struct config_otlp_pairs pairs;
    const Atoll__Metrics__V1__OpenTelemetry *otlp = server->open_telemetry;
    ATL_TRY(config_otlp_read_headers(otlp->otel_headers, servers->arena, &pairs, err));
    return config_otlp_read_attributes(otlp->otel_resource_attributes, servers->arena, &pairs, err);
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

/* The arguments of atoll-send-metrics that depend on the type. */
struct route {
    const char *protocol;
    uint64_t limit_bytes;
    const char *path;
    bool verifies;
    const char *body;
};

static struct route choose_line_route(const Atoll__Metrics__V1__Server *server, struct atl_arena *arena)
{
    const Atoll__Metrics__V1__Settings *settings = server->settings;
    struct route route = {
        .protocol = (is_graphite(server->type) ? settings->proto : settings->influxdbproto) ?: "udp",
        .limit_bytes = settings->has_max_body_size ? settings->max_body_size : BODY_DEFAULT_BYTES,
        .path = write_path(settings, arena),
        .verifies = !settings->has_verify_certificate || settings->verify_certificate,
        .body = "lines"};
    if (strcmp(route.protocol, "udp") == 0)
        route.limit_bytes = (settings->has_mtu ? settings->mtu : MTU_DEFAULT) - UDP_HEADERS_BYTES;
    return route;
}

static struct route choose_otlp_route(const Atoll__Metrics__V1__OpenTelemetry *otlp, struct atl_arena *arena)
{
    const char *path = otlp->otel_path ?: "/v1/metrics";
    const uint64_t body_bytes =
        otlp->has_otel_max_body_size ? otlp->otel_max_body_size : OTLP_BODY_DEFAULT_BYTES;
    return (struct route){.protocol = otlp->otel_protocol ?: "https",
                          .limit_bytes = body_bytes - CONFIG_OTLP_FRAME_BYTES,
                          .path = atl_arena_format(arena, "/%s", path + strspn(path, "/")),
                          .verifies = !otlp->has_otel_verify_ssl || otlp->otel_verify_ssl,
                          .body = atl_text_is(otlp->otel_compression, "none") ? "otlp" : "otlp-gzip"};
}

uint32_t config_server_timeout_s(const Atoll__Metrics__V1__Server *server)
{
    if (config_server_is_otlp(server))
        return server->open_telemetry->otel_timeout ?: OTLP_TIMEOUT_DEFAULT_S;
    return server->settings->timeout ?: 1;
}

const char **config_server_arguments(const Atoll__Metrics__V1__Server *server, struct atl_arena *arena)
{
    const struct route route = config_server_is_otlp(server)
                                   ? choose_otlp_route(server->open_telemetry, arena)
                                   : choose_line_route(server, arena);
    const char *arguments[] = {
        NULL,
        route.protocol,
        server->server,
        atl_arena_format(arena, "%" PRIu32, server->port),
        atl_arena_format(arena, "%" PRIu32, config_server_timeout_s(server)),
        atl_arena_format(arena, "%" PRIu64, route.limit_bytes),
        route.path,
        route.verifies ? "verify" : "no-verify",
        route.body,
        NULL,
    };
    return atl_arena_copy(arena, arguments, sizeof arguments);
}
