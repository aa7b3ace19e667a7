/*
 * The node's side of the witness: updates its certificates, shows its state and removes it. A witness votes
 * in etcd and corosync but holds no shared secret. cluster/join/rpc_admit.c admits it.
 */
#include <string.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "cluster/local_etcd.h"
#include "io/log.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

constexpr atl_ns CALL_TIMEOUT = 5 * ATL_SECOND;
constexpr atl_ns PROBE_TIMEOUT = 2 * ATL_SECOND;
constexpr int GATEWAYS_MAX = 8;

Atoll__Cluster__V1__Witness *config_witness_read(const struct config_cluster *cluster,
                                                 struct atl_arena *arena)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(cluster->config->store), CONFIG_WITNESS_FILE);
    if (file == NULL)
        return NULL;
    return (Atoll__Cluster__V1__Witness *)atl_unpack(&atl_msg_cluster_v1_Witness, file->bytes, file->size,
                                                     arena);
}

static Atoll__Cluster__V1__Joining *read_joining(const struct config_cluster *cluster,
                                                 struct atl_arena *arena)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(cluster->config->store), CONFIG_JOINING_FOLDER CONFIG_WITNESS);
    if (file == NULL)
        return NULL;
    return (Atoll__Cluster__V1__Joining *)atl_unpack(&atl_msg_cluster_v1_Joining, file->bytes, file->size,
                                                     arena);
}

char *config_cluster_witness(const struct config_cluster *cluster, struct atl_arena *arena)
{
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    bool has = config_cluster_conf(cluster, arena, conf, NULL) == ATL_OK && conf->qdevice_host != NULL;
    return has ? atl_arena_strdup(arena, conf->qdevice_host) : NULL;
}

/* --- join token --- */

enum atl_code config_witness_check_address(const struct config_corosync *conf, const char *address,
                                           struct atl_error *err)
{
    if (!config_address_valid(address))
        return atl_fail(err, ATL_E_INVALID, "address", "give an address that all nodes can reach");
    for (size_t i = 0; i < conf->count; i++)
        for (unsigned int link = 0; link < CONFIG_LINKS_MAX; link++)
            if (conf->nodes[i].links[link] != NULL && strcmp(conf->nodes[i].links[link], address) == 0)
                return atl_fail(err, ATL_E_INVALID, "address", "%s is an address of '%s'", address,
                                conf->nodes[i].name);
    if (!config_corosync_fits_witness(conf))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "a witness needs an even number of nodes with one vote each, from 2 to 6");
    if (conf->qdevice_host != NULL && strcmp(conf->qdevice_host, address) != 0)
        return atl_fail(err, ATL_E_EXISTS, "address", "%s is the witness; remove it first",
                        conf->qdevice_host);
    return ATL_OK;
}

enum atl_code config_handle_add_witness(struct config_service *config, struct atl_request *request,
                                        const Atoll__Cluster__V1__AddWitnessRequest *params,
                                        struct atl_error *err)
{
    struct config_corosync conf;
    ATL_TRY(config_cluster_conf(config->cluster, atl_request_arena(request), &conf, err));
    ATL_TRY(config_witness_check_address(&conf, params->address, err));
    config_token_create(config, request,
                        &(const struct config_token_options){
                            .lifetime_s = params->has_lifetime ? params->lifetime : CONFIG_TOKEN_LIFETIME,
                            .kind = CONFIG_TOKEN_WITNESS,
                            .subject = params->address});
    return ATL_OK;
}

/* --- synchronisation --- */

size_t config_witness_gateways(struct config_service *config, const struct config_corosync *conf,
                               struct atl_arena *arena, char ***ret_gateways)
{
    size_t count = 0;
    *ret_gateways = atl_arena_array(arena, char *, GATEWAYS_MAX);
    for (size_t i = 0; i < conf->count && count < GATEWAYS_MAX; i++) {
        struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
        const char *fingerprint = config_fingerprint_of(config, conf->nodes[i].name);
        if (fingerprint == NULL || !config_holds_ca_key(conf, conf->nodes[i].name))
            continue;
        config_endpoint_write(conf->nodes[i].links[0], CONFIG_GATEWAY_PORT, &endpoint);
        (*ret_gateways)[count++] = atl_arena_format(arena, "%s/%s", endpoint.data, fingerprint);
    }
    return count;
}

struct sync_op { /* lives as long as the request */
    struct config_cluster *cluster;
    struct atl_arena *arena;
    const Atoll__Cluster__V1__SyncWitnessRequest *params;
    struct config_corosync conf;
    const char *address;
    Atoll__Cluster__V1__SyncWitnessReply reply;
};

static void on_phase_reported(const struct config_store_result *result, void *)
{
    if (result->code == ATL_OK)
        atl_log(ATL_NOTICE, "secrets", "the witness completed a phase of the certificate rotation");
    else if (result->code != ATL_E_CONFLICT) /* the witness reports again */
        atl_log(ATL_WARNING, "rotation-delayed", "cannot store the progress of the witness: %s",
                result->error.text);
}

static void report_phase(struct sync_op *sync_op, const struct config_rotation *now)
{
    auto record = pb_cluster_rotated();
    record.generation = now->generation;
    record.phase = now->phase;
    struct config_op op =
        config_put_message(sync_op->arena, CONFIG_ROTATED_FOLDER CONFIG_WITNESS, &record.base);
    config_store_txn(sync_op->cluster->config->store, &(const struct config_txn){.ops = &op, .op_count = 1},
                     NULL, on_phase_reported, NULL);
}

static enum atl_code sign_certificate(struct sync_op *sync_op, const struct config_rotation *now,
                                      struct atl_error *err)
{
    const struct config_node_files *node_files = &sync_op->cluster->node_files;
    Atoll__Cluster__V1__SyncWitnessReply *reply = &sync_op->reply;
    struct atl_buf cert ATL_BUF_AT_EXIT = {0};
    struct atl_buf ca ATL_BUF_AT_EXIT = {0};
    const struct config_pki_subject subject = {.node = CONFIG_WITNESS, .address = sync_op->address};
    ATL_TRY(config_node_files_read(node_files, config_pki_current.cert, &ca, err));
    ATL_TRY(config_pki_sign(node_files, &config_pki_current, sync_op->params->csr, &subject, &cert, err));
    pb_cluster_sync_witness_reply_set_generation(reply, now->generation);
    pb_cluster_sync_witness_reply_set_phase(reply, now->phase == CONFIG_ROTATION_DONE ? CONFIG_ROTATION_DROP
                                                                                      : now->phase);
    reply->ca = atl_arena_strdup(sync_op->arena, ca.data);
    reply->certificate = atl_arena_strdup(sync_op->arena, cert.data);
    return ATL_OK;
}

/*
 * Sends the certificates of a phase only after all nodes, including this one, have completed it. Without a
 * quorum that is unknown, so only a generation that is complete on this node is sent.
 */
static enum atl_code sync_certificates(struct sync_op *sync_op, struct atl_error *err)
{
    const Atoll__Cluster__V1__SyncWitnessRequest *params = sync_op->params;
    struct config_rotation_view view;
    if (!config_rotation_view_read(sync_op->cluster, sync_op->arena, &view))
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    const struct config_rotation *now = &view.rotation;
    enum config_rotation_phase phase = now->phase == CONFIG_ROTATION_DONE ? CONFIG_ROTATION_DROP : now->phase;
    bool has_it = params->generation == now->generation && params->phase >= (uint32_t)phase;
    const struct config_rotation_node *witness = view.count > 0 ? &view.nodes[view.count - 1] : NULL;
    if (has_it && now->phase != CONFIG_ROTATION_DONE && witness != NULL && witness->witness &&
        (witness->generation != now->generation || witness->phase < now->phase))
        report_phase(sync_op, now);
    bool is_needed = !has_it || (params->has_renew && params->renew);
    bool settled = view.generation == now->generation ||
                   (now->phase != CONFIG_ROTATION_DONE && config_rotation_is_witness_turn(&view));
    return is_needed && settled ? sign_certificate(sync_op, now, err) : ATL_OK;
}

static bool is_key(const ProtobufCBinaryData *known, const uint8_t key[CONFIG_KEY_HASH])
{
    return known->len == CONFIG_KEY_HASH && memcmp(known->data, key, CONFIG_KEY_HASH) == 0;
}

static enum atl_code sync_witness(struct sync_op *sync_op, struct atl_error *err)
{
    uint8_t key[CONFIG_KEY_HASH];
    struct config_cluster *cluster = sync_op->cluster;
    bool writable = false;
    if (config_cluster_conf(cluster, sync_op->arena, &sync_op->conf, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_DENIED, NULL, "this node is not in a cluster, so it has no witness");
    ATL_TRY(config_pki_key_hash(sync_op->params->csr, key, err));
    const Atoll__Cluster__V1__Witness *witness = config_witness_read(cluster, sync_op->arena);
    const Atoll__Cluster__V1__Joining *joining = read_joining(cluster, sync_op->arena);
    if (witness == NULL || !is_key(&witness->key, key)) {
        bool is_joining = joining != NULL && is_key(&joining->witness_key, key);
        (void)config_store_age(cluster->config->store, &writable);
        sync_op->reply.has_gone = sync_op->reply.gone = writable && !is_joining;
        return ATL_OK;
    }
    sync_op->address = witness->address;
    config_rotation_saw_witness(cluster);
    sync_op->reply.n_gateway =
        config_witness_gateways(cluster->config, &sync_op->conf, sync_op->arena, &sync_op->reply.gateway);
    return sync_certificates(sync_op, err);
}

enum atl_code config_handle_sync_witness(struct config_service *config, struct atl_request *request,
                                         const Atoll__Cluster__V1__SyncWitnessRequest *in,
                                         struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct sync_op *sync_op = atl_arena_new(arena, struct sync_op);
    *sync_op = (struct sync_op){.cluster = config->cluster, .arena = arena, .params = in};
    sync_op->reply = pb_cluster_sync_witness_reply();
    ATL_TRY(sync_witness(sync_op, err));
    return atl_request_reply(request, &sync_op->reply.base);
}

/* --- status --- */

struct show_op { /* lives as long as the request */
    struct atl_request *request;
    struct atl_grpc *channel;
    Atoll__Cluster__V1__GetQdeviceReply reply;
};

static void on_status(const struct atl_etcd_answer *answer, void *user)
{
    struct show_op *show_op = user;
    struct atl_grpc *channel = show_op->channel;
    pb_cluster_get_qdevice_reply_set_etcd(&show_op->reply, answer->code == ATL_OK);
    if (answer->code != ATL_OK && strcmp(show_op->reply.state, "member") == 0)
        pb_cluster_get_qdevice_reply_set_state(&show_op->reply,
                                               "unreachable"); /* configured, but not answering */
    (void)atl_request_reply(show_op->request, &show_op->reply.base);
    atl_grpc_free(&channel);
}

static bool is_expected(const struct config_cluster *cluster, struct atl_arena *arena)
{
    const struct config_tree *tree = config_store_tree(cluster->config->store);
    size_t length = strlen(CONFIG_JOIN_FOLDER);
    for (size_t i = config_tree_seek(tree, CONFIG_JOIN_FOLDER); i < tree->count; i++) {
        if (strncmp(tree->files[i]->path, CONFIG_JOIN_FOLDER, length) != 0)
            break;
        struct config_token token = config_token_find(cluster, arena, tree->files[i]->path + length);
        if (token.record != NULL && token.record->witness != NULL &&
            token.record->expires >= atl_clock_wall_seconds())
            return true;
    }
    return false;
}

void config_handle_get_qdevice(struct config_service *config, struct atl_request *request,
                               const Atoll__Cluster__V1__GetQdeviceRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_membership *now = config_cluster_membership(config->cluster);
    struct show_op *show_op = atl_arena_new(arena, struct show_op);
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    *show_op = (struct show_op){.request = request};
    show_op->reply = pb_cluster_get_qdevice_reply();
    char *host = now != NULL ? config_cluster_witness(config->cluster, arena) : NULL;
    if (now != NULL && read_joining(config->cluster, arena) != NULL)
        pb_cluster_get_qdevice_reply_set_state(&show_op->reply, "joining");
    else if (host != NULL)
        pb_cluster_get_qdevice_reply_set_state(&show_op->reply, "member");
    else if (now != NULL && is_expected(config->cluster, arena))
        pb_cluster_get_qdevice_reply_set_state(&show_op->reply, "expected");
    if (host == NULL) {
        (void)atl_request_reply(request, &show_op->reply.base);
        return;
    }
    show_op->reply.host = host;
    pb_cluster_get_qdevice_reply_set_votes(&show_op->reply, now->qdevice_votes > 0);
    config_endpoint_write(host, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    Etcd__StatusRequest status = ETCD__STATUS_REQUEST__INIT;
    if (config_local_etcd_channel(&config->cluster->node_files, endpoint.data, config->loop,
                                  &show_op->channel, NULL) != ATL_OK)
        (void)atl_request_reply(request, &show_op->reply.base);
    else
        (void)atl_etcd_call(show_op->channel, ATL_ETCD_STATUS, &status.base, PROBE_TIMEOUT, on_status,
                            show_op);
}

/* --- removal --- */

struct removal { /* lives in the request's arena, or in cluster->witness_arena */
    struct config_cluster *cluster;
    struct atl_request *request; /* NULL: automatic removal */
    struct atl_arena *arena;
};

static void finish_removal(struct removal *removal, enum atl_code code, const char *why)
{
    if (removal->request == NULL) {
        if (code != ATL_OK)
            atl_log(ATL_WARNING, "witness-stays", "cannot remove the witness yet: %s", why);
    } else if (code != ATL_OK) {
        config_refuse(removal->request, code, NULL, "%s - try again", why);
    } else {
        config_reply_nothing(removal->request);
    }
}

static void on_removal_stored(const struct config_store_result *result, void *user)
{
    struct removal *removal = user;
    removal->cluster->is_storing_removal = false;
    config_crash_at(&removal->cluster->node_files, "witness-forgotten");
    if (result->code == ATL_OK)
        atl_log(ATL_NOTICE, "witness", "removed the witness from the cluster");
    finish_removal(removal, result->code, result->error.text);
}

/* Deletes the unused join tokens for a witness. */
static void delete_witness_tokens(const struct removal *removal, struct config_op *ops,
                                  struct config_txn *txn)
{
    const struct config_cluster *cluster = removal->cluster;
    const struct config_tree *tree = config_store_ahead(cluster->config->store);
    for (size_t i = config_tree_seek(tree, CONFIG_JOIN_FOLDER);
         i < tree->count && txn->op_count < CONFIG_TXN_OPS_MAX; i++) {
        const char *path = tree->files[i]->path;
        if (!atl_text_begins(path, CONFIG_JOIN_FOLDER))
            break;
        struct config_token token =
            config_token_find(cluster, removal->arena, path + strlen(CONFIG_JOIN_FOLDER));
        if (token.record != NULL && token.record->witness != NULL)
            ops[txn->op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = token.path};
    }
}

/* Removes the witness from corosync.conf, and starts a rotation that invalidates its certificates. */
static void remove_from_tree(struct removal *removal)
{
    static const char *const paths[] = {CONFIG_WITNESS_FILE, CONFIG_JOINING_FOLDER CONFIG_WITNESS,
                                        CONFIG_ROTATED_FOLDER CONFIG_WITNESS};
    struct config_cluster *cluster = removal->cluster;
    const struct config_tree *tree = config_store_ahead(cluster->config->store);
    struct config_corosync conf;
    struct atl_error error = {0};
    enum atl_code code = config_cluster_conf(cluster, removal->arena, &conf, &error);
    if (code != ATL_OK) {
        finish_removal(removal, code, error.text);
        return;
    }
    struct config_compare compare = config_cluster_unchanged(cluster, CONFIG_COROSYNC_CONF);
    struct config_op *ops = atl_arena_array(removal->arena, struct config_op, CONFIG_TXN_OPS_MAX);
    struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = ops};
    config_corosync_set_witness(&conf, NULL);
    ops[txn.op_count++] = config_cluster_conf_op(&conf, removal->arena);
    ops[txn.op_count++] = config_rotation_begin_op(cluster, removal->arena);
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        if (config_tree_get(tree, paths[i]) != NULL)
            ops[txn.op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = paths[i]};
    delete_witness_tokens(removal, ops, &txn);
    cluster->is_storing_removal = true;
    config_store_txn(cluster->config->store, &txn,
                     removal->request != NULL ? atl_request_id(removal->request) : NULL, on_removal_stored,
                     removal);
}

static void on_removed(const struct atl_etcd_answer *answer, void *user)
{
    struct removal *removal = user;
    removal->cluster->witness_call = NULL;
    config_crash_at(&removal->cluster->node_files, "witness-removed");
    if (answer->code != ATL_OK && !atl_foreign_says(answer->error.text, ATL_ETCD_LACKS_MEMBER))
        finish_removal(removal, ATL_E_STATE, answer->error.text);
    else
        remove_from_tree(removal);
}

static void on_listed(const struct atl_etcd_answer *answer, void *user)
{
    struct removal *removal = user;
    struct config_cluster *cluster = removal->cluster;
    cluster->witness_call = NULL;
    if (answer->code != ATL_OK) {
        finish_removal(removal, ATL_E_STATE, answer->error.text);
        return;
    }
    char *host = config_cluster_witness(cluster, removal->arena);
    struct atl_buf url ATL_BUF_AT_EXIT = {0};
    config_etcd_peer_url(host ?: "", &url);
    const Etcd__MemberListResponse *list = (const void *)answer->message;
    Etcd__MemberRemoveRequest remove = ETCD__MEMBER_REMOVE_REQUEST__INIT;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcd__Member *member = list->members[i];
        if (strcmp(member->name, CONFIG_WITNESS) == 0 ||
            (member->n_peer_urls > 0 && strcmp(member->peer_urls[0], url.data) == 0))
            remove.id = member->id;
    }
    if (remove.id == 0) /* an interrupted attempt has already removed the member */
        remove_from_tree(removal);
    else
        cluster->witness_call = atl_etcd_call(cluster->channel, ATL_ETCD_MEMBER_REMOVE, &remove.base,
                                              CALL_TIMEOUT, on_removed, removal);
}

static void start_removal(struct removal *removal)
{
    struct config_cluster *cluster = removal->cluster;
    Etcd__MemberListRequest list = ETCD__MEMBER_LIST_REQUEST__INIT;
    cluster->witness_call =
        atl_etcd_call(cluster->channel, ATL_ETCD_MEMBER_LIST, &list.base, CALL_TIMEOUT, on_listed, removal);
}

enum atl_code config_handle_remove_witness(struct config_service *config, struct atl_request *request,
                                           const Atoll__Cluster__V1__RemoveWitnessRequest *,
                                           struct atl_error *err)
{
    struct config_cluster *cluster = config->cluster;
    struct atl_arena *arena = atl_request_arena(request);
    if (config_cluster_membership(cluster) == NULL ||
        (config_cluster_witness(cluster, arena) == NULL && read_joining(cluster, arena) == NULL))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the cluster has no witness");
    if (cluster->witness_call != NULL || cluster->is_storing_removal)
        return atl_fail(err, ATL_E_STATE, NULL, "the witness is already being removed");
    struct removal *removal = atl_arena_new(arena, struct removal);
    *removal = (struct removal){.cluster = cluster, .request = request, .arena = arena};
    start_removal(removal);
    return ATL_OK;
}

static bool is_first_online(const struct config_cluster *cluster)
{
    const struct atl_membership *now = config_cluster_membership(cluster);
    size_t i = 0;
    while (i < now->count && !now->members[i].online)
        i++;
    return i < now->count && now->members[i].self;
}

/*
 * After a node has joined or left, the witness would make the number of votes even. Its removal restarts a
 * rotation that is still in SPREAD, and waits for one that is further along.
 */
void config_witness_tick(struct config_cluster *cluster)
{
    struct atl_arena *arena = &cluster->witness_arena;
    struct config_corosync conf;
    struct config_rotation rotation;
    if (cluster->witness_call != NULL || cluster->is_storing_removal || !is_first_online(cluster))
        return;
    atl_arena_reset(arena);
    config_rotation_read(cluster, arena, &rotation);
    if (config_cluster_conf(cluster, arena, &conf, NULL) != ATL_OK || conf.qdevice_host == NULL ||
        config_corosync_fits_witness(&conf) || rotation.phase > CONFIG_ROTATION_SPREAD)
        return;
    atl_log(ATL_NOTICE, "witness", "this number of nodes needs no witness; removing it");
    struct removal *removal = atl_arena_new(arena, struct removal);
    *removal = (struct removal){.cluster = cluster, .arena = arena};
    start_removal(removal);
}
