/* The figures of nodes, guests and storages, their names in each format, and the time frames of the history.
 */
#ifndef CONFIG_CORE_METRICS_TABLE_H
#define CONFIG_CORE_METRICS_TABLE_H

#include "pure/base/buf.h"

enum config_kind { CONFIG_KIND_NODE, CONFIG_KIND_GUEST, CONFIG_KIND_STORAGE, CONFIG_KINDS };

enum config_figure {
    /* These have fractions, and the history stores their average over a step. */
    CONFIG_CPU,
    CONFIG_MAXCPU,
    CONFIG_IOWAIT,
    CONFIG_LOAD1,
    CONFIG_LOAD5,
    CONFIG_LOAD15,
    CONFIG_CPU_SOME, /* the pressure figures are percentages */
    CONFIG_CPU_FULL,
    CONFIG_IO_SOME,
    CONFIG_IO_FULL,
    CONFIG_MEMORY_SOME,
    CONFIG_MEMORY_FULL,
    CONFIG_FRACTIONS,
    /* Whole numbers. */
    CONFIG_MEM = CONFIG_FRACTIONS,
    CONFIG_MAXMEM,
    CONFIG_MEMHOST,
    CONFIG_MEMAVAILABLE,
    CONFIG_SWAP,
    CONFIG_MAXSWAP,
    CONFIG_DISK,
    CONFIG_MAXDISK,
    CONFIG_UPTIME,
    /* Counters. */
    CONFIG_NETIN,
    CONFIG_NETOUT,
    CONFIG_DISKREAD,
    CONFIG_DISKWRITE,
    CONFIG_FIGURES,
};

#define CONFIG_UNKNOWN (-1.0)

struct config_metric {
    enum config_figure figure;
    const char *history;    /* name in rrddata; NULL: not stored */
    const char *exported;   /* name in /cluster/metrics/export; NULL: not listed */
    const char *group;      /* measurement of InfluxDB; the metrics of a group are adjacent */
    const char *sent;       /* name for InfluxDB and Graphite */
    const char *prometheus; /* name after "atoll_KIND_" */
    const char *help;
};

struct config_metrics_of_kind {
    const char *name; /* "node", "guest" or "storage" */
    const struct config_metric *metrics;
    size_t count;
};
extern const struct config_metrics_of_kind config_kinds[CONFIG_KINDS];

struct config_timeframe {
    const char *name;
    uint32_t steps; /* steps of the history in one row */
    uint32_t rows;
    bool nodes_only;
};
constexpr int CONFIG_TIMEFRAMES = 6;
extern const struct config_timeframe config_timeframes[CONFIG_TIMEFRAMES];

/* These return NULL for an unknown name. */
const struct config_timeframe *config_timeframe_find(const char *name);
const struct config_metric *config_metric_find(enum config_kind kind, const char *history_name);

bool config_figure_is_counter(enum config_figure figure);
/* False for CONFIG_UNKNOWN, and for all other values that are negative, too large or not a number. */
bool config_value_known(double value);
/* Appends a known value with up to six decimals and without an exponent. */
void config_value_write(struct atl_buf *out, double value);

#endif
