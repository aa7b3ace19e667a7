/* Builds the answer of /cluster/metrics/export. */
#include "core/metrics/export.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"

struct config_recent_sample {
    struct config_recent_sample *next;
    enum config_kind kind;
    uint32_t vmid; /* 0: not a guest */
    char *id;
    char *node;
    int64_t time;
    double value[CONFIG_FIGURES];
};

static void remove_at(struct config_recent *recent, struct config_recent_sample **link)
{
    struct config_recent_sample *sample = *link;
    *link = sample->next;
    recent->count--;
    free(sample->id);
    free(sample->node);
    free(sample);
}

void config_recent_add(struct config_recent *recent, const struct config_sample *sample, int64_t time)
{
    if (!sample->known)
        return;
    while (recent->oldest != NULL &&
           (recent->count >= CONFIG_RECENT_MAX || recent->oldest->time <= time - CONFIG_RECENT_S))
        remove_at(recent, &recent->oldest);
    struct config_recent_sample *copy = atl_new0(struct config_recent_sample);
    copy->kind = sample->kind;
    copy->vmid = sample->row->vmid;
    copy->id = atl_strdup(sample->row->id);
    copy->node = atl_strdup(sample->row->node);
    copy->time = time;
    memcpy(copy->value, sample->value, sizeof copy->value);
    if (recent->oldest == NULL)
        recent->oldest = copy;
    else
        recent->newest->next = copy;
    recent->newest = copy;
    recent->count++;
}

void config_recent_forget(struct config_recent *recent, uint32_t vmid)
{
    recent->newest = NULL;
    for (struct config_recent_sample **link = &recent->oldest; *link != NULL;) {
        if ((*link)->vmid == vmid) {
            remove_at(recent, link);
        } else {
            recent->newest = *link;
            link = &(*link)->next;
        }
    }
}

void config_recent_done(struct config_recent *recent)
{
    while (recent->oldest != NULL)
        remove_at(recent, &recent->oldest);
    recent->newest = NULL;
}

struct export_op {
    const struct config_export *source;
    const Atoll__Metrics__V1__ExportRequest *request;
    struct atl_arena *arena;
    Atoll__Metrics__V1__ExportReply *reply;
    size_t capacity;
};

static bool is_listed(const char *list, const char *name)
{
    for (const char *at = list; *at != '\0'; at += strspn(at, ",; ")) {
        size_t length = strcspn(at, ",; ");
        if (length == strlen(name) && strncmp(at, name, length) == 0)
            return true;
        at += length;
    }
    return false;
}

static bool is_wanted(const struct export_op *op, const char *node, int64_t time)
{
    const Atoll__Metrics__V1__ExportRequest *request = op->request;
    if (request->local_only && strcmp(node, op->source->local_node) != 0)
        return false;
    return time > request->start_time && (request->node_list == NULL || is_listed(request->node_list, node));
}

static void add_rows(struct export_op *op, enum config_kind kind, const char *id, const double *value,
                     int64_t time)
{
    for (size_t i = 0; i < config_kinds[kind].count; i++) {
        const struct config_metric *metric = &config_kinds[kind].metrics[i];
        if (metric->exported == NULL || !config_value_known(value[metric->figure]))
            continue;
        auto row = pb_metrics_export_row_new(op->arena);
        pb_metrics_export_row_set_id(row, id);
        pb_metrics_export_row_set_metric(row, metric->exported);
        pb_metrics_export_row_set_timestamp(row, time);
        pb_metrics_export_row_set_type(row, config_figure_is_counter(metric->figure) ? "derive" : "gauge");
        pb_metrics_export_row_set_value(row, value[metric->figure]);
        pb_metrics_export_reply_add_data(op->reply, op->arena, &op->capacity, row);
    }
}

Atoll__Metrics__V1__ExportReply *config_export_build(const struct config_export *source,
                                                     const Atoll__Metrics__V1__ExportRequest *request,
                                                     struct atl_arena *arena)
{
    struct export_op op = {
        .source = source, .request = request, .arena = arena, .reply = pb_metrics_export_reply_new(arena)};
    bool history = request->history || request->start_time > 0;
    for (const struct config_recent_sample *old = source->recent->oldest; history && old != NULL;
         old = old->next)
        if (old->time < source->now && is_wanted(&op, old->node, old->time))
            add_rows(&op, old->kind, old->id, old->value, old->time);
    struct config_samples samples = {.status = source->status};
    struct config_sample sample;
    while (config_samples_next(&samples, &sample))
        if (is_wanted(&op, sample.row->node, source->now))
            add_rows(&op, sample.kind, sample.row->id, sample.value, source->now);
    return op.reply;
}
