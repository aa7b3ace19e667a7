/* Polls the directory. It changes rarely, so a delay of a second is acceptable. */
#include "cluster.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/directory.msg.h"
#include "io/log.h"
#include "pure/base/array.h"

constexpr atl_ns POLL_INTERVAL = ATL_SECOND;
constexpr atl_ns STANDALONE_INTERVAL = 5 * ATL_SECOND;

struct gateway_cluster {
    struct atl_bus *bus;
    struct atl_directory *directory;
    char *key_file;
    bool associate;
    struct atl_call *call; /* the pending Look or Announce call */
    struct atl_timer *again;
    bool joined;
    bool failed; /* the key could not be read or created */
};

static void poll_directory(void *user);

static void schedule_poll(struct gateway_cluster *cluster, atl_ns delay)
{
    cluster->again = atl_loop_timer(atl_bus_loop(cluster->bus), delay, 0, poll_directory, cluster);
}

static void join_cluster(struct gateway_cluster *cluster)
{
    struct atl_error err = {0};
    const struct atl_bus_cluster options = {
        .directory = cluster->directory, .key_file = cluster->key_file, .associate = cluster->associate};
    if (cluster->joined || cluster->failed ||
        atl_directory_node(cluster->directory, atl_bus_node(cluster->bus)) == NULL)
        return;
    cluster->joined = atl_bus_join_cluster(cluster->bus, &options, &err) == ATL_OK;
    cluster->failed = !cluster->joined;
    if (cluster->failed)
        atl_log(ATL_ERROR, "cluster-not-joined", "cannot reach other nodes: %s", err.text);
}

static bool is_named(const Atoll__Store__V1__LookReply *reply, const char *node)
{
    return ATL_FIND_POINTER(reply->record, reply->n_record, node, node) != NULL;
}

static void update_directory(struct gateway_cluster *cluster, const Atoll__Store__V1__LookReply *reply)
{
    for (size_t i = 0; i < reply->n_record; i++)
        atl_directory_update(cluster->directory, reply->record[i]->node, reply->record[i]->content.data,
                             reply->record[i]->content.len);
    for (size_t i = atl_directory_count(cluster->directory); i > 0; i--) {
        char removed[64];
        const struct atl_directory_node *node = atl_directory_at(cluster->directory, i - 1);
        if (!is_named(reply, node->node) && atl_copy(removed, sizeof removed, node->node))
            atl_directory_update(cluster->directory, removed, NULL, 0);
    }
}

static void on_announced(const struct atl_reply *reply, void *user)
{
    struct gateway_cluster *cluster = user;
    (void)reply; /* the next poll shows whether the key was stored */
    cluster->call = NULL;
    schedule_poll(cluster, POLL_INTERVAL);
}

/* Announces this gateway's key if the node's record lacks it. Returns false if no call was needed. */
static bool announce_key(struct gateway_cluster *cluster)
{
    auto request = pb_store_announce_request();
    uint8_t key[ATL_BUS_KEY_SIZE];
    if (!cluster->joined || cluster->associate) /* an associate's key is stored at its admission */
        return false;
    const uint8_t *published =
        atl_directory_key(cluster->directory, atl_bus_service(cluster->bus), atl_bus_node(cluster->bus));
    memcpy(key, atl_bus_public_key(cluster->bus), sizeof key);
    if (published != NULL && memcmp(published, key, sizeof key) == 0)
        return false;
    request.public_key = (ProtobufCBinaryData){.len = sizeof key, .data = key};
    pb_store_announce_request_set_protocol_minor(&request, ATL_PROTOCOL_MINOR);
    cluster->call = atl_bus_call(cluster->bus, &atl_rpc_store_v1_Directory_Announce, &request.base, NULL,
                                 on_announced, cluster);
    return true;
}

static void on_directory(const struct atl_reply *reply, void *user)
{
    struct gateway_cluster *cluster = user;
    cluster->call = NULL;
    if (reply->code == ATL_OK) {
        update_directory(cluster, (const Atoll__Store__V1__LookReply *)reply->output);
        join_cluster(cluster);
        if (announce_key(cluster))
            return;
    }
    schedule_poll(cluster, reply->code == ATL_E_DENIED ? STANDALONE_INTERVAL : POLL_INTERVAL);
}

static void poll_directory(void *user)
{
    struct gateway_cluster *cluster = user;
    auto request = pb_store_look_request();
    const struct atl_call_options options = {.node = cluster->associate ? ATL_ANY_NODE : NULL};
    cluster->again = NULL; /* it frees itself */
    cluster->call = atl_bus_call(cluster->bus, &atl_rpc_store_v1_Directory_Look, &request.base, &options,
                                 on_directory, cluster);
}

struct gateway_cluster *gateway_cluster_open(const struct gateway_cluster_options *options)
{
    struct gateway_cluster *cluster = atl_new0(struct gateway_cluster);
    ATL_FREE_AT_EXIT char *copy = atl_format("%s/directory", options->dir);
    cluster->bus = options->bus;
    cluster->directory = options->directory;
    cluster->associate = options->associate;
    cluster->key_file = atl_format("%s/bus.key", options->dir);
    atl_directory_persist(cluster->directory, copy);
    join_cluster(cluster); /* uses the saved directory, because config-store may not be up yet */
    schedule_poll(cluster, 0);
    return cluster;
}

void gateway_cluster_close(struct gateway_cluster **pointer)
{
    struct gateway_cluster *cluster = *pointer;
    *pointer = NULL;
    if (cluster == NULL)
        return;
    if (cluster->call != NULL)
        atl_call_cancel(cluster->call);
    atl_timer_free(cluster->again);
    free(cluster->key_file);
    free(cluster);
}
