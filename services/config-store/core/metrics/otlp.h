/* Writes the current figures for OpenTelemetry, in the JSON encoding of OTLP. */
#ifndef CONFIG_CORE_METRICS_OTLP_H
#define CONFIG_CORE_METRICS_OTLP_H

#include "core/metrics/formats.h"

/* A request has this many bytes more than its lines. */
constexpr int CONFIG_OTLP_FRAME_BYTES = 21;

struct config_otlp_pairs {
    struct config_label *items;
    size_t count;
    size_t capacity;
};

/*
 * These two read a JSON object in base64, which may be NULL. Numbers and booleans become texts.
 * Errors: ATL_E_INVALID; the message shows no value.
 */
enum atl_code config_otlp_read_attributes(const char *base64, struct atl_arena *arena,
                                          struct config_otlp_pairs *ret_pairs, struct atl_error *err);
enum atl_code config_otlp_read_headers(const char *base64, struct atl_arena *arena,
                                       struct config_otlp_pairs *ret_pairs, struct atl_error *err);

/* Appends one line for each object of a node. time: seconds since 1970. */
void config_otlp_write(struct config_samples *samples, const struct config_otlp_pairs *attributes,
                       int64_t time, struct atl_buf *out);
/* Appends the body of a request with these lines. */
void config_otlp_frame(const char *lines, size_t size, struct atl_buf *out);
/* Reads the answer to such a request. Returns 0 unless it reports a partial success. */
uint32_t config_otlp_count_rejected(const char *answer, size_t size);

#endif
