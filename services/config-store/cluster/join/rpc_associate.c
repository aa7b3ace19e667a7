/*
 * Associates: hosts that run a gateway but are not nodes. Each is a directory record with one key. When the
 * record is deleted, every listener disconnects the host immediately.
 */
#include <openssl/evp.h>
#include <string.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/work.atl.h"
#include "atoll/store/v1/directory.msg.h"
#include "bus/directory.h"
#include "cluster/internal.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

static const char role[] = "api-gateway";

static Atoll__Store__V1__DirectoryNode *read_record(const struct config_file *file, struct atl_arena *arena)
{
    return (Atoll__Store__V1__DirectoryNode *)atl_unpack(&atl_msg_store_v1_DirectoryNode, file->bytes,
                                                         file->size, arena);
}

/* Returns NULL if there is no record with this name. */
static Atoll__Store__V1__DirectoryNode *find_record(const struct config_cluster *cluster, const char *name,
                                                    struct atl_arena *arena)
{
    const char *path = atl_arena_format(arena, ATL_DIRECTORY_PREFIX "%s", name);
    const struct config_file *file = config_tree_get(config_store_ahead(cluster->config->store), path);
    return file != NULL ? read_record(file, arena) : NULL;
}

static bool is_associate(const Atoll__Store__V1__DirectoryNode *record)
{
    return record != NULL && record->has_associate && record->associate;
}

bool config_is_associate(const struct config_cluster *cluster, const char *name)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    return is_associate(find_record(cluster, name, &arena));
}

/* Returns the file at index `at` if it is a directory record, otherwise NULL. */
static const struct config_file *next_file(const struct config_tree *tree, size_t at)
{
    const struct config_file *file = at < tree->count ? tree->files[at] : NULL;
    bool ours = file != NULL && atl_text_begins(file->path, ATL_DIRECTORY_PREFIX);
    return ours ? file : NULL;
}

/* --- join token --- */

static enum atl_code check_name(const struct config_cluster *cluster, const char *name,
                                struct atl_arena *arena, struct atl_error *err)
{
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    ATL_TRY(config_cluster_conf(cluster, arena, conf, err));
    const Atoll__Store__V1__DirectoryNode *record = find_record(cluster, name, arena);
    const char *joining = atl_arena_format(arena, CONFIG_JOINING_FOLDER "%s", name);
    if (config_corosync_find(conf, name) != NULL || (record != NULL && !is_associate(record)) ||
        config_tree_get(config_store_ahead(cluster->config->store), joining) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "hostname", "'%s' is a node of the cluster", name);
    return ATL_OK;
}

enum atl_code config_handle_add_associate(struct config_service *config, struct atl_request *request,
                                          const Atoll__Cluster__V1__AddAssociateRequest *params,
                                          struct atl_error *err)
{
    ATL_TRY(check_name(config->cluster, params->hostname, atl_request_arena(request), err));
    if (config_is_associate(config->cluster, params->hostname))
        return atl_fail(err, ATL_E_EXISTS, "hostname", "'%s' is an associate; remove it first",
                        params->hostname);
    config_token_create(config, request,
                        &(const struct config_token_options){
                            .lifetime_s = params->has_lifetime ? params->lifetime : CONFIG_TOKEN_LIFETIME,
                            .kind = CONFIG_TOKEN_ASSOCIATE,
                            .subject = params->hostname});
    return ATL_OK;
}

/* --- admission --- */

struct admit_op { /* lives as long as the request */
    struct config_cluster *cluster;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Cluster__V1__AdmitAssociateRequest *params;
    struct config_token token;
    uint8_t key[ATL_BUS_KEY_SIZE];
};

static void refuse_admission(struct admit_op *admit_op, const struct atl_error *error)
{
    atl_request_fail(admit_op->request, error, NULL);
}

static uint8_t parse_hex_digit(char c)
{
    return (uint8_t)(c <= '9' ? c - '0' : c - 'a' + 10); /* the contract allows only 0-9 and a-f */
}

static bool has_key(const Atoll__Store__V1__DirectoryNode *record, const uint8_t key[ATL_BUS_KEY_SIZE])
{
    for (size_t i = 0; i < record->n_key; i++)
        if (record->key[i]->public_key.len == ATL_BUS_KEY_SIZE &&
            memcmp(record->key[i]->public_key.data, key, ATL_BUS_KEY_SIZE) == 0)
            return true;
    return false;
}

/* A key that appears in two records is invalid for both, so a duplicate could lock out another host. */
static enum atl_code check_key(struct admit_op *admit_op, struct atl_error *err)
{
    const struct config_tree *tree = config_store_ahead(admit_op->cluster->config->store);
    const struct config_file *file = NULL;
    for (size_t i = config_tree_seek(tree, ATL_DIRECTORY_PREFIX); (file = next_file(tree, i)) != NULL; i++) {
        const Atoll__Store__V1__DirectoryNode *record = read_record(file, admit_op->arena);
        bool own = strcmp(file->path + strlen(ATL_DIRECTORY_PREFIX), admit_op->params->hostname) == 0;
        if (record != NULL && !own && has_key(record, admit_op->key))
            return atl_fail(err, ATL_E_INVALID, "key", "the key belongs to another host");
    }
    return ATL_OK;
}

/* A used join token stays valid for the same key only, because the first answer may have been lost. */
static enum atl_code check_admission(struct admit_op *admit_op, struct atl_error *err)
{
    const Atoll__Cluster__V1__AdmitAssociateRequest *params = admit_op->params;
    const struct config_token_claim claim = {
        .secret = params->secret, .node = params->hostname, .kind = CONFIG_TOKEN_ASSOCIATE};
    ATL_TRY(config_token_check(admit_op->cluster, admit_op->arena, &claim, &admit_op->token, err));
    ATL_TRY(check_name(admit_op->cluster, params->hostname, admit_op->arena, err));
    if (!config_address_valid(params->address))
        return atl_fail(err, ATL_E_INVALID, "address", "'%s' is not an address that the nodes can reach",
                        params->address);
    for (size_t i = 0; i < sizeof admit_op->key; i++)
        admit_op->key[i] =
            (uint8_t)(parse_hex_digit(params->key[2 * i]) << 4 | parse_hex_digit(params->key[2 * i + 1]));
    const Atoll__Store__V1__DirectoryNode *existing =
        find_record(admit_op->cluster, params->hostname, admit_op->arena);
    if (admit_op->token.record->node != NULL && (existing == NULL || !has_key(existing, admit_op->key)))
        return atl_fail(err, ATL_E_DENIED, "token",
                        "the join token is not valid, has expired or was already used");
    return check_key(admit_op, err);
}

static char *record_text(const struct config_file *file, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, file->size * 2 + 8);
    (void)EVP_EncodeBlock((unsigned char *)text, file->bytes, (int)file->size);
    return atl_arena_format(arena, "%s:%s", file->path + strlen(ATL_DIRECTORY_PREFIX), text);
}

static void on_admitted(const struct config_store_result *result, void *user)
{
    struct admit_op *admit_op = user;
    const struct config_tree *tree = config_store_tree(admit_op->cluster->config->store);
    const struct config_file *file = NULL;
    auto reply = pb_cluster_admit_associate_reply();
    if (result->code != ATL_OK) {
        refuse_admission(admit_op, &result->error);
        return;
    }
    reply.record = atl_arena_array(admit_op->arena, char *, ATL_DIRECTORY_NODES);
    for (size_t i = config_tree_seek(tree, ATL_DIRECTORY_PREFIX);
         (file = next_file(tree, i)) != NULL && reply.n_record < ATL_DIRECTORY_NODES; i++)
        reply.record[reply.n_record++] = record_text(file, admit_op->arena);
    (void)atl_request_reply(admit_op->request, &reply.base);
}

static void store_associate(struct admit_op *admit_op)
{
    struct atl_arena *arena = admit_op->arena;
    const Atoll__Cluster__V1__AdmitAssociateRequest *params = admit_op->params;
    auto record = pb_store_directory_node();
    auto key = pb_store_service_key();
    Atoll__Store__V1__ServiceKey *keys[] = {&key};
    key.service = atl_arena_strdup(arena, role);
    key.public_key = (ProtobufCBinaryData){.len = sizeof admit_op->key, .data = admit_op->key};
    record.address = params->address;
    record.n_key = ATL_COUNT(keys);
    record.key = keys;
    pb_store_directory_node_set_associate(&record, true);
    admit_op->token.record->node = params->hostname;
    const char *path = atl_arena_format(arena, ATL_DIRECTORY_PREFIX "%s", params->hostname);
    const struct config_compare compares[] = {
        config_cluster_unchanged(admit_op->cluster, path),
        config_cluster_unchanged(admit_op->cluster, CONFIG_COROSYNC_CONF)};
    const struct config_op ops[] = {
        config_put_message(arena, path, &record.base),
        config_put_message(arena, admit_op->token.path, &admit_op->token.record->base)};
    config_store_txn(admit_op->cluster->config->store,
                     &(const struct config_txn){.compares = compares,
                                                .compare_count = ATL_COUNT(compares),
                                                .ops = ops,
                                                .op_count = ATL_COUNT(ops)},
                     atl_request_id(admit_op->request), on_admitted, admit_op);
}

void config_handle_admit_associate(struct config_service *config, struct atl_request *request,
                                   const Atoll__Cluster__V1__AdmitAssociateRequest *in)
{
    struct admit_op *admit_op = atl_arena_new(atl_request_arena(request), struct admit_op);
    struct atl_error error = {0};
    *admit_op = (struct admit_op){
        .cluster = config->cluster, .request = request, .arena = atl_request_arena(request), .params = in};
    if (check_admission(admit_op, &error) != ATL_OK)
        refuse_admission(admit_op, &error);
    else
        store_associate(admit_op);
}

/* --- listing and removal --- */

void config_handle_list_associates(struct config_service *config, struct atl_request *request,
                                   const Atoll__Cluster__V1__ListAssociatesRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct config_tree *tree = config_store_tree(config->store);
    const struct config_file *file = NULL;
    auto reply = pb_cluster_list_associates_reply();
    reply.entry = atl_arena_array(arena, Atoll__Cluster__V1__AssociateRow *, ATL_DIRECTORY_NODES);
    for (size_t i = config_tree_seek(tree, ATL_DIRECTORY_PREFIX);
         (file = next_file(tree, i)) != NULL && reply.n_entry < ATL_DIRECTORY_NODES; i++) {
        const Atoll__Store__V1__DirectoryNode *record = read_record(file, arena);
        if (!is_associate(record))
            continue;
        auto row = pb_cluster_associate_row_new(arena);
        row->name = atl_arena_strdup(arena, file->path + strlen(ATL_DIRECTORY_PREFIX));
        row->address = record->address;
        row->role = record->n_key > 0 ? record->key[0]->service : NULL;
        reply.entry[reply.n_entry++] = row;
    }
    (void)atl_request_reply(request, &reply.base);
}

static void on_removed(const struct config_store_result *result, void *user)
{
    struct atl_request *request = user;
    if (result->code != ATL_OK)
        atl_request_fail(request, &result->error, NULL);
    else
        config_reply_nothing(request);
}

enum atl_code config_handle_remove_associate(struct config_service *config, struct atl_request *request,
                                             const Atoll__Cluster__V1__RemoveAssociateRequest *params,
                                             struct atl_error *err)
{
    if (!config_is_associate(config->cluster, params->hostname))
        return atl_fail(err, ATL_E_ABSENT, "hostname", "'%s' is not an associate of the cluster",
                        params->hostname);
    const char *path =
        atl_arena_format(atl_request_arena(request), ATL_DIRECTORY_PREFIX "%s", params->hostname);
    const struct config_compare compare = config_cluster_unchanged(config->cluster, path);
    const struct config_op op = {.kind = CONFIG_DELETE, .path = path};
    config_store_txn(
        config->store,
        &(const struct config_txn){.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1},
        atl_request_id(request), on_removed, request);
    return ATL_OK;
}
