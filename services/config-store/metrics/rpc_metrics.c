/* The current figures and the cluster log, answered from memory. */
#include "atoll/metrics/v1/metrics.msg.h"
#include "bus/handlers.h"
#include "core/metrics/cluster_log.h"
#include "metrics/metrics.h"
#include "view/view.h"

constexpr int LOG_DEFAULT = 50;

static void handle_export(struct config_metrics *metrics, struct atl_request *request,
                          const Atoll__Metrics__V1__ExportRequest *in)
{
    const struct config_export source = {.status = config_view_status(metrics->config->view),
                                         .recent = &metrics->recent,
                                         .local_node = metrics->config->program->node,
                                         .now = atl_clock_wall_seconds()};
    (void)atl_request_reply(request, &config_export_build(&source, in, atl_request_arena(request))->base);
}

static void handle_log(struct config_metrics *metrics, struct atl_request *request,
                       const Atoll__Metrics__V1__GetLogRequest *params)
{
    struct atl_subject subject;
    if (!config_get_subject(metrics->config, request, &subject))
        return;
    const char *self = subject.token ?: subject.user;
    bool all = atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Syslog"), 0);
    const Atoll__Metrics__V1__GetLogReply *reply = config_cluster_log_build(
        config_view_status(metrics->config->view), all ? NULL : self,
        params->has_max ? (size_t)params->max : LOG_DEFAULT, atl_request_arena(request));
    (void)atl_request_reply(request, &reply->base);
}

ATL_HANDLERS(metrics_v1_Metrics, struct config_metrics, .Export = handle_export,
             .GetPrometheus = config_metrics_handle_prometheus, .GetLog = handle_log);

void config_serve_metrics(struct config_metrics *metrics)
{
    ATL_SERVE(metrics->config->bus, metrics_v1_Metrics, metrics);
}
