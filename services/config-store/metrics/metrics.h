/*
 * Metrics. A timer samples the status view, which covers the whole cluster, so every node has the history of
 * every guest. Helper programs do all work that can block: atoll-rrd and atoll-send-metrics.
 */
#ifndef CONFIG_METRICS_METRICS_H
#define CONFIG_METRICS_METRICS_H

#include "atoll/metrics/v1/metrics.atl.h"
#include "config.h"
#include "core/metrics/export.h"
#include "io/process.h"

constexpr int CONFIG_HISTORY_STEP_S = 60;

struct config_metrics {
    struct config_service *config;
    int64_t step_s;
    char *folder; /* of the history files */
    char *rrd_program;
    struct atl_timer *timer;
    struct config_recent recent;
    struct config_recorder *recorder;
    struct config_readers *readers;
    struct config_senders *senders;
    struct config_scrape_op *scrapes; /* the requests for /metrics that wait for other nodes */
};

/* Starts sampling and serves the methods. step_s: seconds between two rows of the shortest time frame. */
struct config_metrics *config_metrics_new(struct config_service *config, int64_t step_s);
void config_metrics_free(struct config_metrics **metrics);
/* Sets the history of a deleted guest aside, for as long as the bin has the guest. metrics and identity may
 * be NULL. */
void config_metrics_forget_guest(struct config_metrics *metrics, uint32_t vmid, const char *identity);
/* Describes why a helper failed. Returns false if it succeeded. */
bool config_metrics_helper_failed(const struct atl_process_end *end, struct atl_error *ret_error);

/* The recorder writes the history. */
struct config_recorder *config_recorder_new(struct config_metrics *metrics);
void config_recorder_free(struct config_recorder **recorder);
void config_recorder_tick(struct config_recorder *recorder, int64_t now_s);
void config_recorder_forget_guest(struct config_recorder *recorder, uint32_t vmid, const char *identity);

/* The readers answer rrd and rrddata. */
struct config_readers *config_readers_new(struct config_metrics *metrics);
void config_readers_free(struct config_readers **readers);

/* The senders push the figures of this node to the metric servers. */
struct config_senders *config_senders_new(struct config_service *config);
void config_senders_free(struct config_senders **senders);
void config_senders_tick(struct config_senders *senders, int64_t now_s);
/* Adds the result of the last attempt to a server's row. */
void config_senders_report(const struct config_senders *senders, Atoll__Metrics__V1__ServersRow *row);

void config_metrics_handle_prometheus(struct config_metrics *metrics, struct atl_request *request,
                                      const Atoll__Metrics__V1__GetPrometheusRequest *in);
void config_metrics_fail_scrapes(struct config_metrics *metrics);

void config_serve_metrics(struct config_metrics *metrics);
void config_serve_metric_servers(struct config_metrics *metrics);

#endif
