/* status.cfg: the metric servers. Everything lives in the caller's arena. */
#ifndef CONFIG_CORE_METRICS_SERVERS_H
#define CONFIG_CORE_METRICS_SERVERS_H

#include "atoll/metrics/v1/metrics.pb-c.h"
#include "pure/config/collection.h"

#define CONFIG_SERVERS_FILE "status.cfg"
constexpr int CONFIG_SERVERS_MAX = 16;

extern const struct atl_collection config_metric_servers;

/* Returns NULL for a section that is incomplete or has an unknown type. */
const Atoll__Metrics__V1__Server *config_servers_at(const struct atl_objects *servers, size_t index);

bool config_server_is_otlp(const Atoll__Metrics__V1__Server *server);
uint32_t config_server_timeout_s(const Atoll__Metrics__V1__Server *server);

/* Returns the path of the server's token in the tree. */
char *config_server_token_path(const char *id, struct atl_arena *arena);
/* Returns the arguments of atoll-send-metrics, NULL-terminated. The caller sets the first, the program. */
const char **config_server_arguments(const Atoll__Metrics__V1__Server *server, struct atl_arena *arena);

#endif
