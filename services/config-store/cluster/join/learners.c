/* Pending joins: the etcd of a new node is a learner, which is promoted when it has caught up. */
#include <string.h>

#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "io/log.h"
#include "pure/codec/codec.h"

constexpr atl_ns CALL_TIMEOUT = 5 * ATL_SECOND;
/* seconds after the deadline; then any node cleans up, not only the admitting one */
#define TAKE_OVER_AFTER 15

struct join_op {
    struct config_cluster *cluster;
    const char *path;
    struct config_compare unchanged; /* a newer attempt may have replaced the record since it was read */
    const char *node;
    Atoll__Cluster__V1__Joining *record;
};

static void on_stored(const struct config_store_result *result, void *)
{
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_WARNING, "joining-not-stored", "%s", result->error.text);
}

/* Deletes the joining record. After a successful join, also deletes the token and updates corosync.conf. */
static void finish_join(struct join_op *join_op, bool is_in)
{
    struct config_cluster *cluster = join_op->cluster;
    struct atl_arena *arena = &cluster->arena;
    struct config_compare compares[2] = {join_op->unchanged,
                                         config_cluster_unchanged(cluster, CONFIG_COROSYNC_CONF)};
    struct config_op ops[4];
    struct config_txn txn = {.compares = compares, .compare_count = 2, .ops = ops};
    ops[txn.op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = join_op->path};
    const Atoll__Cluster__V1__Joining *record = join_op->record;
    if (is_in && record->token != NULL) {
        const char *token = atl_arena_format(arena, CONFIG_JOIN_FOLDER "%s", record->token);
        if (config_tree_get(config_store_ahead(cluster->config->store), token) != NULL)
            ops[txn.op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = token};
    }
    struct config_corosync conf;
    struct atl_error error = {0};
    enum atl_code code = is_in ? config_cluster_conf(cluster, arena, &conf, &error) : ATL_OK;
    if (is_in && code == ATL_OK && record->has_witness_key) {
        auto witness = pb_cluster_witness();
        witness.address = record->link[0];
        witness.key = record->witness_key;
        config_corosync_set_witness(&conf, record->link[0]);
        ops[txn.op_count++] = config_cluster_conf_op(&conf, arena);
        ops[txn.op_count++] = config_put_message(arena, CONFIG_WITNESS_FILE, &witness.base);
    } else if (is_in && code == ATL_OK && config_corosync_find(&conf, join_op->node) == NULL) {
        const struct config_corosync_node node = {.name = join_op->node,
                                                  .id = record->nodeid,
                                                  .votes = record->has_votes ? record->votes : UINT32_MAX,
                                                  .links = {record->n_link > 0 ? record->link[0] : NULL,
                                                            record->n_link > 1 ? record->link[1] : NULL}};
        code = config_corosync_add(&conf, &node, &error);
        if (code == ATL_OK)
            ops[txn.op_count++] = config_cluster_conf_op(&conf, arena);
    }
    if (code != ATL_OK) { /* the next tick retries */
        atl_log(ATL_ERROR, "node-not-added", "cannot add '%s' to corosync.conf: %s", join_op->node,
                error.text);
        return;
    }
    atl_log(ATL_NOTICE, is_in ? "node-joined" : "node-not-joined", "'%s' %s", join_op->node,
            is_in ? "joined the cluster" : "did not come up; its etcd member was removed");
    config_store_txn(cluster->config->store, &txn, NULL, on_stored, NULL);
}

static bool ends_with(const char *text, const char *end)
{
    size_t length = strlen(text);
    size_t size = strlen(end);
    return length >= size && strcmp(text + length - size, end) == 0;
}

static void on_removed(const struct atl_etcd_answer *answer, void *user)
{
    struct join_op *join_op = user;
    join_op->cluster->call = NULL;
    if (answer->code == ATL_OK || ends_with(answer->error.text, "member not found"))
        finish_join(join_op, false);
}

/*
 * Only a learner may be removed, and only etcd knows whether the member still is one. So the promotion is
 * always tried first.
 */
static void on_promoted(const struct atl_etcd_answer *answer, void *user)
{
    struct join_op *join_op = user;
    struct config_cluster *cluster = join_op->cluster;
    cluster->call = NULL;
    if (answer->code == ATL_OK)
        config_crash_at(&cluster->node_files,
                        join_op->record->has_witness_key ? "witness-promoted" : "admit-promoted");
    if (answer->code == ATL_OK || ends_with(answer->error.text, "can only promote a learner member")) {
        finish_join(join_op, true);
    } else if (ends_with(answer->error.text, "member not found")) {
        finish_join(join_op, false);
    } else if (ends_with(answer->error.text, "in sync with leader") &&
               atl_clock_wall_seconds() > join_op->record->deadline) {
        Etcd__MemberRemoveRequest remove = ETCD__MEMBER_REMOVE_REQUEST__INIT;
        remove.id = join_op->record->member;
        cluster->call = atl_etcd_call(cluster->channel, ATL_ETCD_MEMBER_REMOVE, &remove.base, CALL_TIMEOUT,
                                      on_removed, join_op);
    }
}

/* Returns the first joining record that this node is responsible for. The others wait for later ticks. */
static struct join_op *find_pending_join(struct config_cluster *cluster, int64_t now)
{
    const struct config_tree *tree = config_store_ahead(cluster->config->store);
    size_t length = strlen(CONFIG_JOINING_FOLDER);
    for (size_t i = config_tree_seek(tree, CONFIG_JOINING_FOLDER); i < tree->count; i++) {
        const struct config_file *file = tree->files[i];
        if (strncmp(file->path, CONFIG_JOINING_FOLDER, length) != 0)
            break;
        Atoll__Cluster__V1__Joining *record = (Atoll__Cluster__V1__Joining *)atl_unpack(
            &atl_msg_cluster_v1_Joining, file->bytes, file->size, &cluster->arena);
        if (record == NULL ||
            (strcmp(record->by, cluster->node_files.node) != 0 && now <= record->deadline + TAKE_OVER_AFTER))
            continue;
        struct join_op *join_op = atl_arena_new(&cluster->arena, struct join_op);
        join_op->cluster = cluster;
        join_op->path = atl_arena_strdup(&cluster->arena, file->path);
        join_op->unchanged = config_cluster_unchanged(cluster, join_op->path);
        join_op->node = join_op->path + length;
        join_op->record = record;
        return join_op;
    }
    return NULL;
}

void config_joining_tick(struct config_cluster *cluster)
{
    if (cluster->call != NULL)
        return;
    atl_arena_reset(&cluster->arena);
    struct join_op *join_op = find_pending_join(cluster, atl_clock_wall_seconds());
    if (join_op == NULL)
        return;
    if (join_op->record->member == 0) { /* a node without a vote has no etcd to wait for */
        finish_join(join_op, true);
        return;
    }
    Etcd__MemberPromoteRequest promote = ETCD__MEMBER_PROMOTE_REQUEST__INIT;
    promote.id = join_op->record->member;
    cluster->call = atl_etcd_call(cluster->channel, ATL_ETCD_MEMBER_PROMOTE, &promote.base, CALL_TIMEOUT,
                                  on_promoted, join_op);
}
