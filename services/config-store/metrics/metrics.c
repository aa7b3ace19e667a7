/* Opens the parts of metrics, and drives them with one timer. */
#include "metrics/metrics.h"

#include <stdlib.h>
#include <string.h>

#include "io/process.h"

constexpr int TICKS_PER_STEP = 6;

static void on_tick(void *user)
{
    struct config_metrics *metrics = user;
    int64_t now_s = atl_clock_wall_seconds();
    config_recorder_tick(metrics->recorder, now_s);
    config_senders_tick(metrics->senders, now_s);
}

struct config_metrics *config_metrics_new(struct config_service *config, int64_t step_s)
{
    struct config_metrics *metrics = atl_new0(struct config_metrics);
    metrics->config = config;
    metrics->step_s = step_s;
    metrics->folder = atl_format("%s/history", config->program->state_dir);
    metrics->rrd_program = atl_process_sibling_dup("atoll-rrd");
    metrics->recorder = config_recorder_new(metrics);
    metrics->readers = config_readers_new(metrics);
    metrics->senders = config_senders_new(config);
    atl_ns period = step_s >= TICKS_PER_STEP ? step_s * ATL_SECOND / TICKS_PER_STEP : ATL_SECOND;
    metrics->timer = atl_loop_timer(config->loop, period, period, on_tick, metrics);
    config_serve_metrics(metrics);
    config_serve_metric_servers(metrics);
    return metrics;
}

void config_metrics_free(struct config_metrics **pointer)
{
    struct config_metrics *metrics = ATL_STEAL(*pointer);
    if (metrics == NULL)
        return;
    atl_timer_free(metrics->timer);
    config_metrics_fail_scrapes(metrics);
    config_senders_free(&metrics->senders);
    config_readers_free(&metrics->readers);
    config_recorder_free(&metrics->recorder);
    config_recent_done(&metrics->recent);
    free(metrics->rrd_program);
    free(metrics->folder);
    free(metrics);
}

void config_metrics_forget_guest(struct config_metrics *metrics, uint32_t vmid, const char *identity)
{
    if (metrics == NULL)
        return;
    config_recent_forget(&metrics->recent, vmid);
    config_recorder_forget_guest(metrics->recorder, vmid, identity);
}

bool config_metrics_helper_failed(const struct atl_process_end *end, struct atl_error *ret_error)
{
    if (end->timed_out)
        (void)atl_fail(ret_error, ATL_E_DEADLINE, NULL, "got timeout");
    else if (end->exit_status != 0 && end->errors_size > 0)
        (void)atl_fail(ret_error, ATL_E_IO, NULL, "%.*s", (int)strcspn(end->errors, "\n"), end->errors);
    else if (end->exit_status != 0 || end->truncated)
        (void)atl_fail(ret_error, ATL_E_IO, NULL, "the helper program failed (status %d, signal %d)",
                       end->exit_status, end->signal);
    else
        return false;
    return true;
}
