/* OTLP in JSON. The metrics have the names and the labels that Prometheus gets. */
#include "core/metrics/otlp.h"

#include <ctype.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/codec/json_write.h"
#include "pure/formats/base64.h"
#include "pure/formats/json_read.h"
#include "pure/formats/utf8.h"

/* --- settings --- */

static enum atl_code read_pairs(const char *base64, const char *field, struct atl_arena *arena,
                                struct config_otlp_pairs *ret_pairs, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct config_otlp_pairs pairs = {0};
    const bool is_text = atl_base64_decode(base64 != NULL && base64[0] != '\0' ? base64 : "e30=", &text) &&
                         text.length > 0 && atl_utf8_valid(text.data, text.length);
    ATL_JSON_AT_EXIT json_object *object = is_text ? atl_json_parse(text.data, text.length) : NULL;
    if (object == NULL)
        return atl_fail(err, ATL_E_INVALID, field, "the value must be a JSON object in base64");

    json_object_object_foreach(object, name, value)
    {
        if (name[0] == '\0' || value == NULL || json_object_is_type(value, json_type_object) ||
            json_object_is_type(value, json_type_array))
            return atl_fail(err, ATL_E_INVALID, field, "each member needs a name, and a text as its value");
        const struct config_label pair = {atl_arena_strdup(arena, name),
                                          atl_arena_strdup(arena, json_object_get_string(value))};
        ATL_PUSH(arena, &pairs, pair);
    }
    *ret_pairs = pairs;
    return ATL_OK;
}

enum atl_code config_otlp_read_attributes(const char *base64, struct atl_arena *arena,
                                          struct config_otlp_pairs *ret_pairs, struct atl_error *err)
{
    return read_pairs(base64, "otel-resource-attributes", arena, ret_pairs, err);
}

static bool is_header(const struct config_label *pair)
{
    for (const uint8_t *at = (const uint8_t *)pair->name; *at != '\0'; at++)
        if (!isalnum(*at) && strchr("-_.", *at) == NULL)
            return false;
    for (const uint8_t *at = (const uint8_t *)pair->value; *at != '\0'; at++)
        if (iscntrl(*at))
            return false;
    return true;
}

enum atl_code config_otlp_read_headers(const char *base64, struct atl_arena *arena,
                                       struct config_otlp_pairs *ret_pairs, struct atl_error *err)
{
    struct config_otlp_pairs pairs = {0};
    ATL_TRY(read_pairs(base64, "otel-headers", arena, &pairs, err));
    for (size_t i = 0; i < pairs.count; i++)
        if (!is_header(&pairs.items[i]))
            return atl_fail(err, ATL_E_INVALID, "otel-headers",
                            "header %zu needs a name of letters, digits and '-', and a value of one line",
                            i + 1);
    *ret_pairs = pairs;
    return ATL_OK;
}

/* --- figures --- */

struct writer {
    struct atl_buf *out;
    const struct config_sample *sample;
    int64_t time;
    struct atl_buf attributes; /* of the next data point */
};

static void add_attributes(struct atl_buf *list, const struct config_label *labels, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (labels[i].value != NULL)
            atl_json_add(list, "{'key':'%s','value':{'stringValue':'%s'}},", labels[i].name, labels[i].value);
}

/* Replaces the comma after the last item. */
static void end_list(struct atl_buf *out)
{
    atl_assert(out->length > 0 && out->data[out->length - 1] == ',');
    out->data[out->length - 1] = ']';
}

static void write_metric(const struct writer *writer, const struct config_metric *metric, double value)
{
    struct atl_buf *out = writer->out;
    const int64_t started_s = writer->sample->figures != NULL ? writer->sample->figures->started_s : 0;
    const bool is_counter = config_figure_is_counter(metric->figure);
    atl_json_add(out, "{'name':'atoll_%s_%s','description':'%s',", config_kinds[writer->sample->kind].name,
                 metric->prometheus, metric->help);
    if (is_counter) /* 2 means cumulative */
        atl_json_add(out, "'sum':{'isMonotonic':true,'aggregationTemporality':2,");
    else
        atl_json_add(out, "'gauge':{");

    atl_json_add(out, "'dataPoints':[{'timeUnixNano':'%" PRId64 "000000000',", writer->time);
    if (is_counter && started_s > 0 && started_s <= writer->time) /* a new value means a reset */
        atl_json_add(out, "'startTimeUnixNano':'%" PRId64 "000000000',", started_s);
    atl_json_add(out, "'asDouble':");
    config_value_write(out, value);
    atl_json_add(out, ",'attributes':[%s", writer->attributes.data);
    end_list(out);
    atl_buf_text(out, "}]}},");
}

static void write_sample(struct writer *writer)
{
    const struct config_sample *sample = writer->sample;
    const struct config_metrics_of_kind *table = &config_kinds[sample->kind];
    struct config_label labels[CONFIG_INFO_LABELS];
    atl_buf_reset(&writer->attributes);
    add_attributes(&writer->attributes, &(const struct config_label){"id", sample->row->id ?: ""}, 1);
    write_metric(writer, &config_metric_up, sample->up ? 1 : 0);
    for (size_t i = 0; i < table->count; i++)
        if (config_value_known(sample->value[table->metrics[i].figure]))
            write_metric(writer, &table->metrics[i],
                         config_prometheus_value(sample, table->metrics[i].figure));

    config_prometheus_describe(sample, labels);
    add_attributes(&writer->attributes, labels, ATL_COUNT(labels));
    write_metric(writer, &config_metric_info, 1);
    end_list(writer->out);
}

/* A name may occur only once, so the user's attributes replace the usual ones. */
static void write_resource(const char *node, const struct config_otlp_pairs *attributes, struct atl_buf *out)
{
    const struct config_label usual[] = {
        {"service.name", "atoll"}, {"service.instance.id", node}, {"host.name", node}};
    atl_json_add(out, "{'resource':{'attributes':[");
    for (size_t i = 0; i < ATL_COUNT(usual); i++)
        if (ATL_FIND(attributes->items, attributes->count, name, usual[i].name) == NULL)
            add_attributes(out, &usual[i], 1);
    add_attributes(out, attributes->items, attributes->count);
    end_list(out);
    atl_json_add(out, "},'scopeMetrics':[{'scope':{'name':'atoll'},'metrics':[");
}

void config_otlp_write(struct config_samples *samples, const struct config_otlp_pairs *attributes,
                       int64_t time, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf resource = {0};
    struct config_sample sample;
    struct writer writer = {.out = out, .sample = &sample, .time = time};
    write_resource(samples->node, attributes, &resource);
    while (config_samples_next(samples, &sample)) {
        atl_buf_add(out, resource.data, resource.length);
        write_sample(&writer);
        atl_buf_text(out, "}]}\n");
    }
    atl_buf_done(&writer.attributes);
}

void config_otlp_frame(const char *lines, size_t size, struct atl_buf *out)
{
    atl_json_add(out, "{'resourceMetrics':[");
    const size_t start = out->length;
    atl_buf_add(out, lines, size > 0 ? size - 1 : 0);
    for (char *at = out->data + start; (at = strchr(at, '\n')) != NULL;)
        *at = ',';
    atl_buf_text(out, "]}");
}

uint32_t config_otlp_count_rejected(const char *answer, size_t size)
{
    ATL_JSON_AT_EXIT json_object *root = size > 0 ? atl_json_parse(answer, size) : NULL;
    const int64_t count = atl_json_number(atl_json_get(root, "partialSuccess"), "rejectedDataPoints");
    return count > 0 && count <= UINT32_MAX ? (uint32_t)count : 0;
}
