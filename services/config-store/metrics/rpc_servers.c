/* /cluster/metrics/server: status.cfg and the tokens in priv/metricserver/. */
#include "atoll/metrics/v1/metrics.msg.h"
#include "bus/handlers.h"
#include "core/metrics/servers.h"
#include "metrics/metrics.h"
#include "tree/objects.h"

static bool add_state(const struct atl_query *query, const char *, void *message)
{
    const struct config_metrics *metrics = query->user;
    Atoll__Metrics__V1__ServersRow *row = message;
    row->has_disable = true;
    config_senders_report(metrics->senders, row);
    return true;
}

static void handle_server(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct config_metrics *metrics = user;
    const struct config_collection_server server = {.collection = &config_metric_servers,
                                                    .config = metrics->config};
    config_collection_answer(&server, request, input);
}

static void list_servers(struct config_metrics *metrics, struct atl_request *request,
                         const Atoll__Metrics__V1__ListServersRequest *in)
{
    struct atl_objects servers;
    (void)config_objects_load(config_store_tree(metrics->config->store), &config_metric_servers,
                              atl_request_arena(request), &servers, NULL); /* the answer reports a failure */
    for (size_t i = 0; i < servers.count; i++)
        if (config_servers_at(&servers, i) == NULL)
            atl_request_warn(request, "%s: ignoring the incomplete or unknown section in line %" PRIu32,
                             CONFIG_SERVERS_FILE, servers.items[i].line);

    const struct config_collection_server server = {.collection = &config_metric_servers,
                                                    .config = metrics->config,
                                                    .user = metrics,
                                                    .fill_row = add_state};
    config_collection_answer(&server, request, &in->base);
}

ATL_HANDLERS(metrics_v1_Servers, struct config_metrics, .ListServers = list_servers,
             .GetServer_any = handle_server, .CreateServer_any = handle_server,
             .UpdateServer_any = handle_server, .DeleteServer_any = handle_server);

void config_serve_metric_servers(struct config_metrics *metrics)
{
    ATL_SERVE(metrics->config->bus, metrics_v1_Servers, metrics);
}
