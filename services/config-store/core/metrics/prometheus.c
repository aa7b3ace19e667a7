/* The text format of Prometheus. */
#include <string.h>

#include "core/metrics/formats.h"

const struct config_metric config_metric_up = {.prometheus = "up",
                                               .help = "1 if online, running or available."};
const struct config_metric config_metric_info = {.prometheus = "info", .help = "Names and state, as labels."};

/* The format requires all lines of a metric to be adjacent, so each metric collects them in a buffer. */
struct families {
    struct atl_buf info;
    struct atl_buf up;
    struct atl_buf figures[CONFIG_FIGURES];
};

void config_prometheus_label(struct atl_buf *out, const char *name, const char *value)
{
    if (value == NULL)
        return;
    if (out->length > 0)
        atl_buf_char(out, ',');
    atl_buf_text(out, name);
    atl_buf_text(out, "=\"");
    for (const uint8_t *at = (const uint8_t *)value; *at != '\0'; at++) {
        if (*at == '\\' || *at == '"' || *at == '\n')
            atl_buf_char(out, '\\');
        if (*at == '\n')
            atl_buf_char(out, 'n');
        else /* valid names and tags are ASCII, and one byte of invalid UTF-8 would fail the whole scrape */
            atl_buf_char(out, (char)(*at >= ' ' && *at <= '~' ? *at : '?'));
    }
    atl_buf_char(out, '"');
}

static void write_line(struct atl_buf *out, const char *kind, const struct config_metric *metric,
                       const struct atl_buf *labels, double value)
{
    const char *name = metric->prometheus;
    if (out->length == 0)
        atl_buf_printf(out, "# HELP atoll_%s_%s %s\n# TYPE atoll_%s_%s %s\n", kind, name, metric->help, kind,
                       name, config_figure_is_counter(metric->figure) ? "counter" : "gauge");
    atl_buf_text(out, "atoll_");
    atl_buf_text(out, kind);
    atl_buf_char(out, '_');
    atl_buf_text(out, name);
    atl_buf_char(out, '{');
    atl_buf_add(out, labels->data, labels->length);
    atl_buf_text(out, "} ");
    config_value_write(out, value);
    atl_buf_char(out, '\n');
}

void config_prometheus_describe(const struct config_sample *sample,
                                struct config_label ret_labels[CONFIG_INFO_LABELS])
{
    const Atoll__Cluster__V1__ResourcesRow *row = sample->row;
    const struct config_label labels[CONFIG_INFO_LABELS] = {
        {"node", row->node},
        {"name", row->name},
        {"storage", row->storage},
        {"type", sample->kind == CONFIG_KIND_STORAGE ? row->plugintype : row->type},
        {"status", row->status},
        {"pool", row->pool},
        {"tags", row->tags},
        {"lock", row->lock},
        {"hastate", row->hastate},
        {"template", row->has_template_ && row->template_ ? "1" : NULL},
    };
    memcpy(ret_labels, labels, sizeof labels);
}

double config_prometheus_value(const struct config_sample *sample, enum config_figure figure)
{
    const bool is_percent = figure >= CONFIG_CPU_SOME && figure <= CONFIG_MEMORY_FULL;
    return sample->value[figure] / (is_percent ? 100 : 1);
}

static void add_sample(struct families *families, const struct config_sample *sample, struct atl_buf *labels)
{
    const struct config_metrics_of_kind *table = &config_kinds[sample->kind];
    struct config_label described[CONFIG_INFO_LABELS];
    atl_buf_reset(labels);
    config_prometheus_label(labels, "id", sample->row->id);
    write_line(&families->up, table->name, &config_metric_up, labels, sample->up ? 1 : 0);
    for (size_t i = 0; i < table->count; i++) {
        enum config_figure figure = table->metrics[i].figure;
        if (config_value_known(sample->value[figure]))
            write_line(&families->figures[figure], table->name, &table->metrics[i], labels,
                       config_prometheus_value(sample, figure));
    }

    config_prometheus_describe(sample, described);
    for (size_t i = 0; i < ATL_COUNT(described); i++)
        config_prometheus_label(labels, described[i].name, described[i].value);
    write_line(&families->info, table->name, &config_metric_info, labels, 1);
}

void config_prometheus_move(struct atl_buf *family, struct atl_buf *out)
{
    if (family->length > 0)
        atl_buf_add(out, family->data, family->length);
    atl_buf_done(family);
    *family = (struct atl_buf){0};
}

static void move_families(struct families *families, struct atl_buf *out)
{
    config_prometheus_move(&families->info, out);
    config_prometheus_move(&families->up, out);
    for (size_t i = 0; i < CONFIG_FIGURES; i++)
        config_prometheus_move(&families->figures[i], out);
}

void config_prometheus_write(struct config_samples *samples, struct atl_subject *subject, struct atl_buf *out)
{
    const atl_privs needed[CONFIG_KINDS] = {
        [CONFIG_KIND_NODE] = atl_priv_from_text("Sys.Audit"),
        [CONFIG_KIND_GUEST] = atl_priv_from_text("VM.Audit"),
        [CONFIG_KIND_STORAGE] =
            atl_priv_from_text("Datastore.Audit") | atl_priv_from_text("Datastore.AllocateSpace"),
    };
    ATL_BUF_AT_EXIT struct atl_buf labels = {0};
    struct families families = {0};
    struct config_sample sample;
    enum config_kind kind = CONFIG_KIND_NODE;
    while (config_samples_next(samples, &sample)) {
        if (sample.kind != kind)
            move_families(&families, out);
        kind = sample.kind;
        if (subject == NULL || atl_subject_may(subject, sample.acl_path, needed[kind], 0))
            add_sample(&families, &sample, &labels);
    }
    move_families(&families, out);
}
