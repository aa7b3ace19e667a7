/*
 * Runs atoll-send-metrics for each metric server. There is no queue: while a server's helper still runs,
 * newer figures for that server are dropped.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "core/metrics/otlp.h"
#include "core/metrics/servers.h"
#include "io/log.h"
#include "io/process.h"
#include "metrics/metrics.h"
#include "tree/objects.h"
#include "view/view.h"

/* Added to the server's timeout, for name resolution and for a batch of several requests. */
static const atl_ns send_margin = 20 * ATL_SECOND;

struct sender {
    char id[72]; /* empty: the slot is free */
    struct atl_process *process;
    int64_t sent_s;
    struct atl_error error; /* of the last attempt */
    bool configured;
};

struct config_senders {
    struct config_service *config;
    char *program;
    struct sender slots[CONFIG_SERVERS_MAX];
};

/* Returns CONFIG_SERVERS_MAX if no slot has this id. */
static size_t find_slot(const struct config_senders *senders, const char *id)
{
    size_t index = 0;
    while (index < CONFIG_SERVERS_MAX && strcmp(senders->slots[index].id, id) != 0)
        index++;
    return index;
}

static void record_failure(struct sender *sender, const struct atl_error *error)
{
    if (sender->error.code == ATL_OK)
        atl_log(ATL_WARNING, "metrics-not-sent", "cannot send to metric server '%s': %s", sender->id,
                error->text);
    sender->error = *error;
}

static void on_sent(const struct atl_process_end *end, void *user)
{
    struct sender *sender = user;
    struct atl_error error;
    sender->process = NULL;
    if (config_metrics_helper_failed(end, &error)) {
        record_failure(sender, &error);
        return;
    }
    if (sender->error.code != ATL_OK)
        atl_log(ATL_NOTICE, "metrics-sent", "metric server '%s' accepts figures again", sender->id);
    sender->error.code = ATL_OK;
    sender->sent_s = atl_clock_wall_seconds();
}

static enum atl_code write_otlp(const Atoll__Metrics__V1__OpenTelemetry *otlp, struct config_samples *samples,
                                int64_t now_s, struct atl_buf *out, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_otlp_pairs attributes;
    struct atl_error cause = {0};
    if (config_otlp_read_attributes(otlp->otel_resource_attributes, &arena, &attributes, &cause) != ATL_OK)
        return atl_fail_from(err, &cause, "otel-resource-attributes: %s", cause.text);
    atl_buf_printf(out, "%s\n", otlp->otel_headers ?: "");
    config_otlp_write(samples, &attributes, now_s, out);
    return ATL_OK;
}

/* The first line is the token or the headers, which must not appear in the arguments. */
static enum atl_code write_input(struct config_service *config, const Atoll__Metrics__V1__Server *server,
                                 int64_t now_s, struct atl_buf *out, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_samples samples = {.status = config_view_status(config->view),
                                     .node = config->program->node};
    if (config_server_is_otlp(server))
        return write_otlp(server->open_telemetry, &samples, now_s, out, err);

    const struct config_file *token =
        config_tree_get(config_store_tree(config->store), config_server_token_path(server->id, &arena));
    if (token != NULL)
        atl_buf_add(out, token->bytes, strcspn((const char *)token->bytes, "\r\n"));
    atl_buf_char(out, '\n');
    if (strcmp(server->type, "graphite") == 0)
        config_graphite_write(&samples, server->settings->path ?: "proxmox", now_s, out);
    else
        config_influx_write(&samples, now_s, out);
    return ATL_OK;
}

static void send_to(struct config_senders *senders, const Atoll__Metrics__V1__Server *server, int64_t now_s,
                    struct atl_arena *arena)
{
    size_t index = find_slot(senders, server->id);
    if (index == CONFIG_SERVERS_MAX)
        index = find_slot(senders, "");
    if (index == CONFIG_SERVERS_MAX)
        return;
    struct sender *sender = &senders->slots[index];
    (void)atl_copy(sender->id, sizeof sender->id, server->id);
    sender->configured = true;
    if (sender->process != NULL)
        return;
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    const char **argv = config_server_arguments(server, arena);
    argv[0] = senders->program;
    struct atl_error error;
    if (write_input(senders->config, server, now_s, &input, &error) != ATL_OK) {
        record_failure(sender, &error);
        return;
    }
    const char *const env[] = {config_proxy_variable(senders->config, arena), NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .env = env,
                                                .input = input.data,
                                                .input_size = input.length,
                                                .capture = 4096,
                                                .timeout = config_server_timeout_s(server) * ATL_SECOND +
                                                           send_margin};
    if (atl_process_start(senders->config->loop, &options, on_sent, sender, &sender->process, &error) !=
        ATL_OK)
        record_failure(sender, &error);
}

void config_senders_tick(struct config_senders *senders, int64_t now_s)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_objects servers;
    (void)config_objects_load(config_store_tree(senders->config->store), &config_metric_servers, &arena,
                              &servers, NULL); /* the list of servers reports a failure */
    for (size_t i = 0; i < servers.count; i++) {
        const Atoll__Metrics__V1__Server *server = config_servers_at(&servers, i);
        if (server != NULL && !server->settings->disable)
            send_to(senders, server, now_s, &arena);
    }
    for (size_t i = 0; i < CONFIG_SERVERS_MAX; i++) {
        struct sender *sender = &senders->slots[i];
        if (!sender->configured) {
            atl_process_free(sender->process);
            *sender = (struct sender){0};
        }
        sender->configured = false;
    }
}

void config_senders_report(const struct config_senders *senders, Atoll__Metrics__V1__ServersRow *row)
{
    size_t index = find_slot(senders, row->id);
    if (index == CONFIG_SERVERS_MAX)
        return;
    const struct sender *sender = &senders->slots[index];
    if (sender->sent_s > 0)
        pb_metrics_servers_row_set_last_sent(row, sender->sent_s);
    if (sender->error.code != ATL_OK)
        pb_metrics_servers_row_set_error(row, sender->error.text);
}

struct config_senders *config_senders_new(struct config_service *config)
{
    struct config_senders *senders = atl_new0(struct config_senders);
    senders->config = config;
    senders->program = atl_process_sibling_dup("atoll-send-metrics");
    return senders;
}

void config_senders_free(struct config_senders **pointer)
{
    struct config_senders *senders = ATL_STEAL(*pointer);
    for (size_t i = 0; i < CONFIG_SERVERS_MAX; i++)
        atl_process_free(senders->slots[i].process);
    free(senders->program);
    free(senders);
}
