/* The progress of a task that moves bytes; see volume_tasks.h. */
#include "content/volume_tasks.h"

constexpr atl_ns LOG_PERIOD = 3 * ATL_SECOND;

enum atl_code storage_meter_report(struct storage_meter *meter, uint64_t done_bytes, struct atl_error *err)
{
    const atl_ns now = atl_clock_monotonic();
    const bool has_total = meter->total_bytes > 0 && done_bytes <= meter->total_bytes;
    if (has_total)
        atl_task_progress(meter->task, (double)done_bytes / (double)meter->total_bytes, "copying");
    if (meter->logged_at == 0)
        meter->logged_at = now;
    if (now - meter->logged_at >= LOG_PERIOD) {
        meter->logged_at = now;
        if (has_total)
            atl_task_log(meter->task, "transferred %" PRIu64 " of %" PRIu64 " MiB", done_bytes >> 20,
                         meter->total_bytes >> 20);
        else
            atl_task_log(meter->task, "transferred %" PRIu64 " MiB", done_bytes >> 20);
    }
    return atl_task_stopped(meter->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "stopped") : ATL_OK;
}
