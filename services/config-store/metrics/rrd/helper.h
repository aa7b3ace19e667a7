/* The commands of atoll-rrd. They work in the current folder, which has one file NAME.rrd for each object. */
#ifndef CONFIG_METRICS_RRD_HELPER_H
#define CONFIG_METRICS_RRD_HELPER_H

#include "core/metrics/history.h"

struct config_rrd_clock {
    int64_t step_s;
    int64_t time_s;
};

struct config_rrd_query {
    struct config_rrd_clock clock;
    const char *file;
    enum config_kind kind;
    const struct config_timeframe *timeframe;
    const char *function; /* "AVERAGE" or "MAX" */
    char *const *figures; /* of a graph; NULL-terminated */
};

/*
 * Stores a batch, which it modifies, and removes the files of objects that no longer exist. A failure of one
 * file does not stop the others. Errors: ATL_E_IO; ATL_E_LIMIT too little space for a new file.
 */
enum atl_code config_rrd_write(char *batch, struct config_rrd_clock clock, struct atl_error *err);
/* Appends all rows of the time frame. They have no values if the file is missing. Errors: ATL_E_IO. */
enum atl_code config_rrd_read(const struct config_rrd_query *query, struct atl_buf *out,
                              struct atl_error *err);
/* Appends a PNG image. Errors: ATL_E_INVALID, ATL_E_IO. */
enum atl_code config_rrd_graph(const struct config_rrd_query *query, struct atl_buf *out,
                               struct atl_error *err);

#endif
