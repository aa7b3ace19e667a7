/* Transfers the shared secrets between nodes. It uses the bus, where each node has its own keys. */
#include <string.h>

#include "atoll/cluster/v1/work.msg.h"
#include "bus/handlers.h"
#include "cluster/format.h"
#include "cluster/internal.h"
#include "cluster/secrets/secrets.h"

constexpr atl_ns CALL_DEADLINE = 5 * ATL_SECOND;

/* --- answering --- */

struct get_op { /* state of one GetSecrets request */
    struct config_cluster *cluster;
    struct atl_arena *arena;
    const Atoll__Cluster__V1__GetSecretsRequest *params;
    const struct config_corosync_node *caller;
    bool holds_ca_key; /* the caller is one of the nodes that hold the CA key */
    bool next;         /* send the generation in DIR/next */
};

static enum atl_code find_caller(struct get_op *get_op, const char *node, struct atl_error *err)
{
    struct config_corosync *conf = atl_arena_new(get_op->arena, struct config_corosync);
    ATL_TRY(config_cluster_conf(get_op->cluster, get_op->arena, conf, err));
    get_op->caller = node != NULL ? config_corosync_find(conf, node) : NULL;
    if (get_op->caller == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "only other nodes of the cluster may call this method");
    get_op->holds_ca_key = config_holds_ca_key(conf, node);
    return ATL_OK;
}

/*
 * Chooses the requested generation. A caller that names none may have missed a rotation. It gets the
 * generation that the cluster uses now, because its etcd cannot reconnect with any other.
 */
static enum atl_code choose_generation(struct get_op *get_op, uint64_t *ret_generation, struct atl_error *err)
{
    struct config_rotation now;
    uint64_t ours = config_secrets_generation(&get_op->cluster->node_files);
    config_rotation_read(get_op->cluster, get_op->arena, &now);
    uint64_t requested = get_op->params->has_generation ? get_op->params->generation : now.generation;
    get_op->next = ours != requested;
    if ((!get_op->params->has_generation && !config_rotation_is_settled(now.phase)) ||
        (get_op->next && !config_secrets_prepared(&get_op->cluster->node_files, requested)))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the secrets are being changed - try again");
    *ret_generation = requested;
    return ATL_OK;
}

static ProtobufCBinaryData copy_bytes(struct get_op *get_op, const struct atl_buf *buf)
{
    return (ProtobufCBinaryData){.data = atl_arena_copy(get_op->arena, buf->data, buf->length),
                                 .len = buf->length};
}

static enum atl_code fill_secrets(struct get_op *get_op, Atoll__Cluster__V1__GetSecretsReply *reply,
                                  struct atl_error *err)
{
    struct config_secrets secrets CONFIG_SECRETS_AT_EXIT = {.generation = 0};
    const struct config_node_files *node_files = &get_op->cluster->node_files;
    atl_assert(get_op->caller != NULL);
    ATL_TRY(config_secrets_read(node_files, get_op->next, &secrets, err));
    if (get_op->params->csr != NULL)
        ATL_TRY(config_pki_sign(node_files, get_op->next ? &config_pki_next : &config_pki_current,
                                get_op->params->csr,
                                &(const struct config_pki_subject){.node = get_op->caller->name,
                                                                   .address = get_op->caller->links[0],
                                                                   .cluster = get_op->cluster->conf.cluster},
                                &secrets.certificate, err));
    reply->ca = atl_arena_strdup(get_op->arena, secrets.ca.data);
    if (secrets.certificate.length > 0)
        reply->certificate = atl_arena_strdup(get_op->arena, secrets.certificate.data);
    reply->has_authkey = reply->has_priv_key = true;
    reply->authkey = copy_bytes(get_op, &secrets.authkey);
    reply->priv_key = copy_bytes(get_op, &secrets.priv_key);
    reply->has_ca_key = get_op->holds_ca_key && secrets.ca_key.length > 0;
    if (reply->has_ca_key)
        reply->ca_key = copy_bytes(get_op, &secrets.ca_key);
    return ATL_OK;
}

static enum atl_code handle_get_secrets(struct config_service *config, struct atl_request *request,
                                        const Atoll__Cluster__V1__GetSecretsRequest *in,
                                        struct atl_error *err)
{
    struct get_op get_op = {.cluster = config->cluster, .arena = atl_request_arena(request), .params = in};
    auto reply = pb_cluster_get_secrets_reply();
    ATL_TRY(find_caller(&get_op, atl_request_principal(request)->node, err));
    ATL_TRY(choose_generation(&get_op, &reply.generation, err));
    bool has_them = get_op.params->has_have && get_op.params->have == reply.generation;
    if (!has_them)
        ATL_TRY(fill_secrets(&get_op, &reply, err));
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(cluster_v1_Peers, struct config_service, .GetSecrets_try = handle_get_secrets,
             .TakeOut_try = config_handle_take_out, .PrepareFormat_try = config_handle_prepare_format);

void config_serve_peers(struct config_service *config)
{
    ATL_SERVE(config->bus, cluster_v1_Peers, config);
}

/* --- requests --- */

static void append_text(struct atl_buf *buf, const char *text)
{
    atl_buf_text(buf, text ?: "");
}

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct config_secrets_call *secrets_call = user;
    struct config_secrets secrets CONFIG_SECRETS_AT_EXIT = {.generation = 0};
    secrets_call->call = NULL;
    if (reply->code != ATL_OK) {
        secrets_call->fn(reply->code, &reply->error, NULL, secrets_call->user);
        return;
    }
    const Atoll__Cluster__V1__GetSecretsReply *answer = (const void *)reply->output;
    secrets.generation = answer->generation;
    append_text(&secrets.ca, answer->ca);
    append_text(&secrets.certificate, answer->certificate);
    atl_buf_add(&secrets.authkey, answer->authkey.data, answer->authkey.len);
    atl_buf_add(&secrets.priv_key, answer->priv_key.data, answer->priv_key.len);
    atl_buf_add(&secrets.ca_key, answer->ca_key.data, answer->ca_key.len);
    secrets_call->fn(ATL_OK, NULL, &secrets, secrets_call->user);
}

enum atl_code config_request_secrets(struct config_secrets_call *secrets_call, struct config_cluster *cluster,
                                     const struct config_secrets_query *query, struct atl_error *err)
{
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    auto request = pb_cluster_get_secrets_request();
    atl_assert(secrets_call->call == NULL);
    ATL_TRY(config_pki_request(&cluster->node_files, &csr, err));
    request.csr = csr.data;
    request.has_generation = query->generation != 0;
    request.generation = query->generation;
    request.has_have = query->newer;
    request.have = config_secrets_generation(&cluster->node_files);
    const struct atl_call_options options = {.deadline = CALL_DEADLINE, .node = query->node};
    secrets_call->call = atl_bus_call(cluster->config->bus, &atl_rpc_cluster_v1_Peers_GetSecrets,
                                      &request.base, &options, on_reply, secrets_call);
    return ATL_OK;
}
