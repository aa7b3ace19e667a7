/* The series of Prometheus that alarms need: quorum, HA, backups, replication and services. */
#ifndef CONFIG_CORE_METRICS_HEALTH_H
#define CONFIG_CORE_METRICS_HEALTH_H

#include "core/tree/tree.h"
#include "core/view/status.h"

struct config_service_state {
    const char *node;
    const char *service;
    bool running;
};

/* All pointers are borrowed for the call. */
struct config_health {
    const struct config_status *status;
    const struct config_tree *tree;
    const char *node; /* only the series of this node, beside those of the cluster; NULL: all */
    int64_t now_s;    /* seconds since 1970 */
    bool quorate;     /* true on a standalone node */
    size_t member_count;
    bool has_witness;
    bool witness_votes;
    bool store_alarm;
    const struct config_service_state *services;
    size_t service_count;
};

/* Appends the series that the subject may audit. A NULL subject sees all. */
void config_health_write(const struct config_health *health, struct atl_subject *subject,
                         struct atl_buf *out);

#endif
