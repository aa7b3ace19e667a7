/* The answer of /cluster/metrics/export, and the recent samples that it includes on request. */
#ifndef CONFIG_CORE_METRICS_EXPORT_H
#define CONFIG_CORE_METRICS_EXPORT_H

#include "atoll/metrics/v1/metrics.pb-c.h"
#include "core/metrics/sample.h"

constexpr int CONFIG_RECENT_MAX = 8192;
constexpr int CONFIG_RECENT_S = 1800;

/* A queue with the newest CONFIG_RECENT_MAX samples of the last CONFIG_RECENT_S. All zero is empty. */
struct config_recent {
    struct config_recent_sample *oldest;
    struct config_recent_sample *newest;
    size_t count;
};
void config_recent_add(struct config_recent *recent, const struct config_sample *sample, int64_t time);
/* Removes the samples of a guest. */
void config_recent_forget(struct config_recent *recent, uint32_t vmid);
void config_recent_done(struct config_recent *recent);

struct config_export {
    const struct config_status *status;
    const struct config_recent *recent;
    const char *local_node;
    int64_t now; /* seconds since 1970 */
};
/* The reply lives in the arena, and borrows texts until the next change of the status or the samples. */
Atoll__Metrics__V1__ExportReply *config_export_build(const struct config_export *source,
                                                     const Atoll__Metrics__V1__ExportRequest *request,
                                                     struct atl_arena *arena);

#endif
