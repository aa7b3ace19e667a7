/* Writes the current figures in the formats of Prometheus, InfluxDB and Graphite. */
#ifndef CONFIG_CORE_METRICS_FORMATS_H
#define CONFIG_CORE_METRICS_FORMATS_H

#include "core/metrics/sample.h"

/* Appends the objects that the subject may audit. A NULL subject sees all. */
void config_prometheus_write(struct config_samples *samples, struct atl_subject *subject,
                             struct atl_buf *out);

/* Each object has these two metrics besides its figures. The second has the labels that describe it. */
extern const struct config_metric config_metric_up, config_metric_info;
constexpr int CONFIG_INFO_LABELS = 10;
struct config_label {
    const char *name;
    const char *value; /* NULL: the object has no such label */
};
void config_prometheus_describe(const struct config_sample *sample,
                                struct config_label ret_labels[CONFIG_INFO_LABELS]);
/* Returns a known figure in the unit of its name. */
double config_prometheus_value(const struct config_sample *sample, enum config_figure figure);

/* Appends a label to a list of labels, with its value escaped. A NULL value adds nothing. */
void config_prometheus_label(struct atl_buf *out, const char *name, const char *value);
/* Appends the lines of one metric, and frees their buffer. */
void config_prometheus_move(struct atl_buf *family, struct atl_buf *out);

/* These append the objects with known figures. time: seconds since 1970. */
void config_influx_write(struct config_samples *samples, int64_t time, struct atl_buf *out);
void config_graphite_write(struct config_samples *samples, const char *prefix, int64_t time,
                           struct atl_buf *out);

/*
 * Returns the size of the next packet: as many whole lines as fit into limit_bytes, or the first line if it
 * is longer.
 */
size_t config_lines_packet_size(const char *text, size_t size, size_t limit_bytes);

#endif
