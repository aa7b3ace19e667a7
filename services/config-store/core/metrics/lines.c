/* The line protocols of InfluxDB and Graphite, with the names that existing dashboards use. */
#include <ctype.h>
#include <string.h>

#include "core/metrics/formats.h"

static const char *object_of(const struct config_sample *sample)
{
    if (sample->kind == CONFIG_KIND_GUEST)
        return sample->row->type;
    return sample->kind == CONFIG_KIND_NODE ? "nodes" : "storages";
}

/* The protocol has no empty tags, and no reliable escape for a backslash or a line end. */
static void write_tag(struct atl_buf *out, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    atl_buf_printf(out, ",%s=", name);
    for (const uint8_t *at = (const uint8_t *)value; *at != '\0'; at++) {
        if (*at == ' ' || *at == ',' || *at == '=')
            atl_buf_char(out, '\\');
        atl_buf_char(out, (char)(*at >= ' ' && *at <= '~' && *at != '\\' ? *at : '_'));
    }
}

static void write_tags(const struct config_sample *sample, struct atl_buf *out)
{
    const Atoll__Cluster__V1__ResourcesRow *row = sample->row;
    write_tag(out, "object", object_of(sample));
    if (sample->kind == CONFIG_KIND_NODE) {
        write_tag(out, "host", row->node);
        return;
    }
    if (sample->kind == CONFIG_KIND_GUEST)
        atl_buf_printf(out, ",vmid=%" PRIu32, row->vmid);
    write_tag(out, "nodename", row->node);
    write_tag(out, "host", sample->kind == CONFIG_KIND_GUEST ? row->name : row->storage);
    write_tag(out, "type", row->plugintype);
}

/* A text field. Tags and states need no escapes, so any character that would need one is replaced. */
static void write_text_field(struct atl_buf *out, const char *name, const char *value)
{
    atl_buf_printf(out, ",%s=\"", name);
    for (const uint8_t *at = (const uint8_t *)(value ?: ""); *at != '\0'; at++)
        atl_buf_char(out, (char)(*at >= ' ' && *at <= '~' && *at != '\\' && *at != '"' ? *at : '_'));
    atl_buf_char(out, '"');
}

/* These are fields and not tags, so that a series continues when they change. */
static void write_guest_state(const Atoll__Cluster__V1__ResourcesRow *row, struct atl_buf *out)
{
    write_text_field(out, "status", row->status);
    atl_buf_text(out, row->template_ ? ",template=1" : ",template=0");
    write_text_field(out, "tags", row->tags);
}

static void write_measurements(const struct config_sample *sample, const char *line_end, struct atl_buf *out)
{
    const struct config_metrics_of_kind *table = &config_kinds[sample->kind];
    const char *group = NULL;
    for (size_t i = 0; i < table->count; i++) {
        const struct config_metric *metric = &table->metrics[i];
        if (!config_value_known(sample->value[metric->figure]))
            continue;
        bool starts_line = group == NULL || strcmp(group, metric->group) != 0;
        if (starts_line) {
            atl_buf_text(out, group != NULL ? line_end : "");
            group = metric->group;
            atl_buf_text(out, group);
            write_tags(sample, out);
        }
        atl_buf_char(out, starts_line ? ' ' : ',');
        atl_buf_text(out, metric->sent);
        atl_buf_char(out, '=');
        config_value_write(out, sample->value[metric->figure]);
    }
    if (group == NULL)
        return;
    if (sample->kind == CONFIG_KIND_GUEST)
        write_guest_state(sample->row, out);
    atl_buf_text(out, line_end);
}

void config_influx_write(struct config_samples *samples, int64_t time, struct atl_buf *out)
{
    ATL_FREE_AT_EXIT char *line_end = atl_format(" %" PRId64 "000000000\n", time);
    struct config_sample sample;
    while (config_samples_next(samples, &sample))
        write_measurements(&sample, line_end, out);
}

/* A dot would start a new level of the name. */
static void write_part(struct atl_buf *out, const char *text)
{
    atl_buf_char(out, '.');
    for (const uint8_t *at = (const uint8_t *)text; *at != '\0'; at++)
        atl_buf_char(out, (char)(isalnum(*at) || *at == '-' ? *at : '_'));
}

static void write_path(const struct config_sample *sample, const char *prefix, struct atl_buf *out)
{
    atl_buf_text(out, prefix);
    write_part(out, object_of(sample));
    if (sample->kind == CONFIG_KIND_GUEST)
        atl_buf_printf(out, ".%" PRIu32, sample->row->vmid);
    else
        write_part(out, sample->row->node);
    if (sample->kind == CONFIG_KIND_STORAGE)
        write_part(out, sample->row->storage);
}

void config_graphite_write(struct config_samples *samples, const char *prefix, int64_t time,
                           struct atl_buf *out)
{
    ATL_FREE_AT_EXIT char *line_end = atl_format(" %" PRId64 "\n", time);
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    struct config_sample sample;
    while (config_samples_next(samples, &sample)) {
        const struct config_metrics_of_kind *table = &config_kinds[sample.kind];
        atl_buf_reset(&path);
        write_path(&sample, prefix, &path);
        for (size_t i = 0; i < table->count; i++) {
            const struct config_metric *metric = &table->metrics[i];
            if (!config_value_known(sample.value[metric->figure]))
                continue;
            atl_buf_add(out, path.data, path.length);
            if (strcmp(metric->group, "system") != 0)
                write_part(out, metric->group);
            atl_buf_char(out, '.');
            atl_buf_text(out, metric->sent);
            atl_buf_char(out, ' ');
            config_value_write(out, sample.value[metric->figure]);
            atl_buf_text(out, line_end);
        }
    }
}

size_t config_lines_packet_size(const char *text, size_t size, size_t limit_bytes)
{
    if (size <= limit_bytes)
        return size;
    const char *end = memrchr(text, '\n', limit_bytes);
    if (end == NULL)
        end = memchr(text, '\n', size);
    return end != NULL ? (size_t)(end - text) + 1 : size;
}
