/* /cluster/metrics/server: status.cfg and the tokens in priv/metricserver/. */
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "bus/handlers.h"
#include "core/metrics/servers.h"
#include "metrics/metrics.h"
#include "pure/digest.h"
#include "tree/file_edit.h"

/* Returns false if it has refused the request. */
static bool read_servers(const struct config_tree *tree, struct atl_request *request,
                         struct config_servers *ret_servers, char ret_digest[ATL_DIGEST_SIZE])
{
    const struct config_file *file = config_tree_get(tree, CONFIG_SERVERS_FILE);
    const char *text = file != NULL ? (const char *)file->bytes : "";
    size_t size = file != NULL ? file->size : 0;
    struct atl_error error;
    atl_digest(text, size, ret_digest);
    if (config_servers_read(text, size, atl_request_arena(request), ret_servers, &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

static void handle_list(struct config_metrics *metrics, struct atl_request *request,
                        const Atoll__Metrics__V1__ListServersRequest *in)
{
    (void)in;
    struct config_servers servers;
    char digest[ATL_DIGEST_SIZE];
    size_t capacity = 0;
    if (!read_servers(config_store_tree(metrics->config->store), request, &servers, digest))
        return;
    Atoll__Metrics__V1__ListServersReply reply = pb_metrics_list_servers_reply();
    for (size_t i = 0; i < servers.count; i++) {
        const Atoll__Metrics__V1__Server *server = config_servers_at(&servers, i);
        if (server == NULL) {
            atl_request_warn(request, "%s: ignoring the incomplete or unknown section in line %" PRIu32,
                             CONFIG_SERVERS_FILE, servers.sections[i].line);
            continue;
        }
        Atoll__Metrics__V1__ServersRow *row = pb_metrics_servers_row_new(servers.arena);
        row->id = server->id;
        row->type = server->type;
        row->server = server->server;
        pb_metrics_servers_row_set_port(row, server->port);
        pb_metrics_servers_row_set_disable(row, server->settings->disable);
        config_senders_report(metrics->senders, row);
        pb_metrics_list_servers_reply_add_entry(&reply, servers.arena, &capacity, row);
    }
    atl_request_reply(request, &reply.base);
}

static enum atl_code handle_get(struct config_metrics *metrics, struct atl_request *request,
                                const Atoll__Metrics__V1__ServerRequest *params, struct atl_error *err)
{
    Atoll__Metrics__V1__GetServerReply reply = pb_metrics_get_server_reply();
    struct config_servers servers;
    char digest[ATL_DIGEST_SIZE];
    if (!read_servers(config_store_tree(metrics->config->store), request, &servers, digest))
        return ATL_OK;
    reply.digest = digest;
    ATL_TRY(config_servers_find(&servers, params->id, &reply.section, err));
    return atl_request_reply(request, &reply.base);
}

/* Commits the servers and one token. token NULL: keep it; "": delete it. */
static bool finish_edit(struct config_edit *edit, const struct config_servers *servers, const char *id,
                        const char *token)
{
    const char *path = config_server_token_path(id, servers->arena);
    struct atl_buf text = {0};
    config_servers_write(servers, &text);
    config_edit_file(edit, CONFIG_SERVERS_FILE, &text);
    if (token != NULL && token[0] != '\0') {
        struct atl_buf secret = {0};
        atl_buf_text(&secret, token);
        config_edit_file(edit, path, &secret);
    } else if (token != NULL) {
        config_edit_delete(edit, path);
    }
    config_edit_finish(edit);
    return true;
}

static bool create_server(struct config_edit *edit, const void *input)
{
    const Atoll__Metrics__V1__CreateServerRequest *params = input;
    struct config_servers servers;
    struct atl_error error;
    char digest[ATL_DIGEST_SIZE];
    if (!read_servers(config_store_ahead(edit->config->store), edit->request, &servers, digest))
        return false;
    if (config_servers_create(&servers, params, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    return finish_edit(edit, &servers, params->id, params->token ?: "");
}

static bool update_server(struct config_edit *edit, const void *input)
{
    const Atoll__Metrics__V1__UpdateServerRequest *params = input;
    struct config_servers servers;
    struct atl_error error;
    char digest[ATL_DIGEST_SIZE];
    if (!read_servers(config_store_ahead(edit->config->store), edit->request, &servers, digest))
        return false;
    if (params->digest != NULL && strcmp(params->digest, digest) != 0) {
        (void)atl_fail_for(&error, ATL_REASON_DIGEST_CHANGED, NULL,
                           "detected modified configuration - file changed by other user? Try again.");
        return config_edit_refuse(edit, &error);
    }
    if (config_servers_update(&servers, params, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    bool deletes_token = atl_message_lists(&atl_msg_metrics_v1_UpdateServerRequest, &params->base, "token");
    return finish_edit(edit, &servers, params->id, deletes_token ? "" : params->token);
}

static bool delete_server(struct config_edit *edit, const void *input)
{
    const Atoll__Metrics__V1__ServerRequest *params = input;
    struct config_servers servers;
    struct atl_error error;
    char digest[ATL_DIGEST_SIZE];
    if (!read_servers(config_store_ahead(edit->config->store), edit->request, &servers, digest))
        return false;
    if (config_servers_delete(&servers, params->id, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    return finish_edit(edit, &servers, params->id, "");
}

static void handle_create(struct config_metrics *metrics, struct atl_request *request,
                          const Atoll__Metrics__V1__CreateServerRequest *in)
{
    config_edit_run(metrics->config, request, create_server, &in->base);
}

static void handle_update(struct config_metrics *metrics, struct atl_request *request,
                          const Atoll__Metrics__V1__UpdateServerRequest *in)
{
    config_edit_run(metrics->config, request, update_server, &in->base);
}

static void handle_delete(struct config_metrics *metrics, struct atl_request *request,
                          const Atoll__Metrics__V1__ServerRequest *in)
{
    config_edit_run(metrics->config, request, delete_server, &in->base);
}

ATL_HANDLERS(metrics_v1_Servers, struct config_metrics, .ListServers = handle_list,
             .GetServer_try = handle_get, .CreateServer = handle_create, .UpdateServer = handle_update,
             .DeleteServer = handle_delete);

void config_serve_metric_servers(struct config_metrics *metrics)
{
    ATL_SERVE(metrics->config->bus, metrics_v1_Servers, metrics);
}
