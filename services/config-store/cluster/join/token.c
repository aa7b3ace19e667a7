/* Join tokens: any node creates them, the tree stores their hash, and each admits one host. */
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "identity/identity.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "view/view.h"

constexpr atl_ns TOKEN_PAUSE = 200 * ATL_MS;
constexpr int HASH_SIZE = 32;
constexpr int SECRET_BYTES = 16;
constexpr int TOKEN_TRIES = 20;

static void hash_secret(const char *secret, uint8_t ret_hash[HASH_SIZE])
{
    int done = EVP_Digest(secret, strlen(secret), ret_hash, NULL, EVP_sha256(), NULL);
    atl_assert(done == 1);
}

/* --- checking --- */

struct config_token config_token_find(const struct config_cluster *cluster, struct atl_arena *arena,
                                      const char *name)
{
    struct config_token token = {.name = name,
                                 .path = atl_arena_format(arena, CONFIG_JOIN_FOLDER "%s", name)};
    const struct config_file *file = config_tree_get(config_store_ahead(cluster->config->store), token.path);
    if (file != NULL)
        token.record = (Atoll__Cluster__V1__JoinToken *)atl_unpack(&atl_msg_cluster_v1_JoinToken, file->bytes,
                                                                   file->size, arena);
    return token;
}

static enum config_token_kind kind_of(const Atoll__Cluster__V1__JoinToken *record)
{
    if (record->witness != NULL)
        return CONFIG_TOKEN_WITNESS;
    return record->associate != NULL ? CONFIG_TOKEN_ASSOCIATE : CONFIG_TOKEN_NODE;
}

/* All failures give the same error, so that a caller cannot learn which tokens exist. */
enum atl_code config_token_check(const struct config_cluster *cluster, struct atl_arena *arena,
                                 const struct config_token_claim *claim, struct config_token *ret_token,
                                 struct atl_error *err)
{
    uint8_t hash[HASH_SIZE];
    struct config_token token = {.name = NULL};
    const char *secret = claim->secret;
    bool formed = strlen(secret) > CONFIG_JOIN_ID && secret[CONFIG_JOIN_ID] == '.' &&
                  strspn(secret, "0123456789abcdef") == CONFIG_JOIN_ID;
    if (formed)
        token = config_token_find(cluster, arena, atl_arena_strndup(arena, secret, CONFIG_JOIN_ID));
    hash_secret(secret, hash);
    const Atoll__Cluster__V1__JoinToken *record = token.record;
    if (record == NULL || record->hash.len != HASH_SIZE ||
        !atl_equal_secret(record->hash.data, hash, HASH_SIZE) || record->expires < atl_clock_wall_seconds() ||
        (record->node != NULL && strcmp(record->node, claim->node) != 0) || kind_of(record) != claim->kind ||
        (record->associate != NULL && strcmp(record->associate, claim->node) != 0))
        return atl_fail(err, ATL_E_DENIED, "token",
                        "the join token is not valid, has expired or was already used");
    *ret_token = token;
    return ATL_OK;
}

/* --- creation --- */

const char *config_fingerprint_of(struct config_service *config, const char *node)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(nodes[i]->name, node) == 0 && nodes[i]->fingerprint[0] != '\0')
            return nodes[i]->fingerprint;
    return NULL;
}

struct create_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    struct config_token_options options;
    unsigned int tries;
    char *text;
};

static void on_token_stored(const struct config_store_result *result, void *user)
{
    struct create_op *create_op = user;
    auto node = pb_cluster_make_join_token_reply();
    auto witness = pb_cluster_add_witness_reply();
    auto associate = pb_cluster_add_associate_reply();
    const ProtobufCMessage *const replies[] = {[CONFIG_TOKEN_NODE] = &node.base,
                                               [CONFIG_TOKEN_WITNESS] = &witness.base,
                                               [CONFIG_TOKEN_ASSOCIATE] = &associate.base};
    node.token = witness.token = associate.token = create_op->text;
    if (result->code != ATL_OK)
        atl_request_fail(create_op->request, &result->error, NULL);
    else
        (void)atl_request_reply(create_op->request, replies[create_op->options.kind]);
}

/* "ID.SECRET" */
static void generate_secret(char ret_secret[CONFIG_JOIN_SECRET_SIZE])
{
    uint8_t bytes[CONFIG_JOIN_ID / 2 + SECRET_BYTES];
    size_t at = 0;
    atl_random_bytes_or_abort(bytes, sizeof bytes);
    for (size_t i = 0; i < sizeof bytes; i++) {
        at += (size_t)snprintf(ret_secret + at, CONFIG_JOIN_SECRET_SIZE - at, "%02x", bytes[i]);
        if (i + 1 == CONFIG_JOIN_ID / 2)
            ret_secret[at++] = '.';
    }
    explicit_bzero(bytes, sizeof bytes);
}

/*
 * Chooses the node that will sign the new certificate: this node if it has the CA key, otherwise the first
 * online node that has it.
 */
static enum atl_code choose_admitting_node(struct config_service *config, struct atl_arena *arena,
                                           struct config_corosync_node *ret_node, struct atl_error *err)
{
    struct atl_buf key ATL_BUF_AT_EXIT = {0};
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    ATL_TRY(config_cluster_conf(config->cluster, arena, conf, err));
    bool ours =
        config_node_files_read(&config->cluster->node_files, config_pki_current.key, &key, NULL) == ATL_OK;
    if (ours)
        explicit_bzero(key.data, key.capacity);
    for (size_t i = 0; i < conf->count; i++) {
        const struct config_corosync_node *node = &conf->nodes[i];
        const struct atl_member *member =
            atl_members_find(config_cluster_membership(config->cluster), node->name);
        bool self = strcmp(node->name, config->program->node) == 0;
        if (ours ? self
                 : !self && member != NULL && member->online && config_holds_ca_key(conf, node->name)) {
            *ret_node = *node;
            return ATL_OK;
        }
    }
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                    "no online node has the key of the cluster's certificate authority");
}

static enum atl_code build_token(struct config_service *config, const char *address,
                                 struct config_join_token *token, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    struct config_corosync_node node = {.id = 0};
    ATL_TRY(choose_admitting_node(config, &arena, &node, err));
    atl_assert(node.name != NULL);
    const char *fingerprint = config_fingerprint_of(config, node.name);
    config_endpoint_write(node.links[0], CONFIG_GATEWAY_PORT, &endpoint);
    if (!atl_copy(token->endpoint, sizeof token->endpoint, address ?: endpoint.data) ||
        strchr(token->endpoint, ':') == NULL || strchr(token->endpoint, '/') != NULL)
        return atl_fail(err, ATL_E_INVALID, "address", "'%s' is not ADDRESS:PORT", address);
    if (fingerprint == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the fingerprint of the gateway of '%s' is not known yet - try again", node.name);
    (void)atl_copy(token->fingerprint, sizeof token->fingerprint, fingerprint);
    generate_secret(token->secret);
    return ATL_OK;
}

/* Expired tokens are deleted when the next token is created. */
static void delete_expired_tokens(struct config_service *config, struct config_op *ops,
                                  struct config_txn *txn)
{
    const struct config_tree *tree = config_store_ahead(config->store);
    for (size_t i = config_tree_seek(tree, CONFIG_JOIN_FOLDER);
         i < tree->count && txn->op_count < CONFIG_TXN_OPS_MAX; i++) {
        const struct config_file *file = tree->files[i];
        if (!atl_text_begins(file->path, CONFIG_JOIN_FOLDER))
            break;
        Atoll__Cluster__V1__JoinToken *token =
            atoll__cluster__v1__join_token__unpack(NULL, file->size, file->bytes);
        if (token == NULL || token->expires < atl_clock_wall_seconds())
            ops[txn->op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = file->path};
        if (token != NULL)
            atoll__cluster__v1__join_token__free_unpacked(token, NULL);
    }
}

static void store_token(struct create_op *create_op, const struct config_join_token *token)
{
    struct config_service *config = create_op->config;
    struct atl_arena *arena = atl_request_arena(create_op->request);
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    uint8_t hash[HASH_SIZE];
    hash_secret(token->secret, hash);
    auto record = pb_cluster_join_token();
    record.hash = (ProtobufCBinaryData){.data = hash, .len = sizeof hash};
    record.expires = atl_clock_wall_seconds() + create_op->options.lifetime_s;
    char *subject = atl_arena_copy_text(arena, create_op->options.subject);
    record.witness = create_op->options.kind == CONFIG_TOKEN_WITNESS ? subject : NULL;
    record.associate = create_op->options.kind == CONFIG_TOKEN_ASSOCIATE ? subject : NULL;
    config_join_token_write(token, &text);
    create_op->text = atl_arena_strdup(arena, text.data);
    const char *path = atl_arena_format(arena, CONFIG_JOIN_FOLDER "%.*s", CONFIG_JOIN_ID, token->secret);
    struct config_op *ops = atl_arena_array(arena, struct config_op, CONFIG_TXN_OPS_MAX);
    struct config_txn txn = {.ops = ops};
    ops[txn.op_count++] = config_put_message(arena, path, &record.base);
    delete_expired_tokens(config, ops, &txn);
    config_store_txn(config->store, &txn, atl_request_id(create_op->request), on_token_stored, create_op);
}

/* Retries for a moment, because the gateway's fingerprint is not known right after a start. */
static void create_token(void *user)
{
    struct create_op *create_op = user;
    struct config_join_token token;
    struct atl_error error = {0};
    enum atl_code code = build_token(create_op->config, create_op->options.address, &token, &error);
    if (code == ATL_E_UNAVAILABLE && create_op->tries++ < TOKEN_TRIES)
        (void)atl_loop_timer(create_op->config->loop, TOKEN_PAUSE, 0, create_token, create_op);
    else if (code != ATL_OK)
        atl_request_fail(create_op->request, &error, NULL);
    else
        store_token(create_op, &token);
}

void config_token_create(struct config_service *config, struct atl_request *request,
                         const struct config_token_options *options)
{
    struct create_op *create_op = atl_arena_new(atl_request_arena(request), struct create_op);
    *create_op = (struct create_op){.config = config, .request = request, .options = *options};
    create_token(create_op);
}

enum atl_code config_handle_make_join_token(struct config_service *config, struct atl_request *request,
                                            const Atoll__Cluster__V1__MakeJoinTokenRequest *params,
                                            struct atl_error *err)
{
    if (config_cluster_membership(config->cluster) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    config_token_create(config, request,
                        &(const struct config_token_options){
                            .address = params->address,
                            .lifetime_s = params->has_lifetime ? params->lifetime : CONFIG_TOKEN_LIFETIME});
    return ATL_OK;
}
