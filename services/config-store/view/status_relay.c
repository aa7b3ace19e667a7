/* Forwards the status pushes of this node's agents to the other config-stores. */
#include "view/status_relay.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/status.atl.h"
#include "service/cluster.h"

constexpr int SOURCES_MAX = 8;
constexpr int IN_FLIGHT_MAX = 16;
constexpr int NAME_SIZE = 64;

constexpr atl_ns RELAY_DEADLINE = 2 * ATL_SECOND;

struct source { /* an agent of this node */
    char name[32];
    bool want_full;
    uint64_t full_pushes;
};

struct peer;

struct forward { /* one push in flight to one peer */
    struct peer *peer;
    struct source *source; /* NULL: the slot is free */
    uint64_t full_pushes;  /* of the source, when this push was sent */
};

struct peer { /* another node's config-store; freed only at close, because calls refer to it */
    struct peer *next;
    struct config_status_relay *relay;
    char node[NAME_SIZE];
    struct forward forward[IN_FLIGHT_MAX];
};

struct config_status_relay {
    struct config_service *config;
    struct atl_tree_cache *tree_cache; /* follows the directory; NULL: standalone */
    struct atl_cluster *cluster;
    struct peer *peers;
    struct source sources[SOURCES_MAX];
    size_t source_count;
};

static void join_cluster(struct config_status_relay *relay)
{
    if (relay->tree_cache != NULL)
        return;
    atl_bus_use_slow_heartbeat(relay->config->bus);
    relay->tree_cache =
        atl_tree_cache_open(relay->config->bus, (const char *const[]){ATL_DIRECTORY_PREFIX, NULL});
    relay->cluster =
        atl_cluster_open(&(const struct atl_cluster_options){.bus = relay->config->bus,
                                                             .tree_cache = relay->tree_cache,
                                                             .directory = relay->config->program->directory,
                                                             .dir = relay->config->program->state_dir});
}

static void on_change(const char *path, const struct config_file *file, void *user)
{
    struct config_status_relay *relay = user;
    size_t prefix = strlen(ATL_DIRECTORY_PREFIX);
    if (file != NULL && strncmp(path, ATL_DIRECTORY_PREFIX, prefix) == 0 &&
        strcmp(path + prefix, relay->config->program->node) == 0)
        join_cluster(relay);
}

static void on_commit(void *)
{
}

struct config_status_relay *config_status_relay_open(struct config_service *config)
{
    struct config_status_relay *relay = atl_new0(struct config_status_relay);
    relay->config = config;
    ATL_FREE_AT_EXIT char *own = atl_format("%s%s", ATL_DIRECTORY_PREFIX, config->program->node);
    on_change(own, config_tree_get(config_store_tree(config->store), own), relay);
    config_store_on_commit(config->store, on_change, on_commit, relay);
    return relay;
}

/* The bus closes right after this and ends the calls in flight without their callbacks. */
void config_status_relay_close(struct config_status_relay **pointer)
{
    struct config_status_relay *relay = *pointer;
    *pointer = NULL;
    if (relay == NULL)
        return;
    atl_cluster_close(&relay->cluster);
    atl_tree_cache_close(&relay->tree_cache);
    while (relay->peers != NULL) {
        struct peer *peer = relay->peers;
        relay->peers = peer->next;
        free(peer);
    }
    free(relay);
}

static struct source *source_of(struct config_status_relay *relay, const char *name)
{
    for (size_t i = 0; i < relay->source_count; i++)
        if (strcmp(relay->sources[i].name, name) == 0)
            return &relay->sources[i];
    if (relay->source_count == SOURCES_MAX)
        return NULL;
    struct source *source = &relay->sources[relay->source_count];
    if (!atl_copy(source->name, sizeof source->name, name))
        return NULL;
    relay->source_count++;
    return source;
}

static struct peer *peer_of(struct config_status_relay *relay, const char *node)
{
    struct peer *peer = relay->peers;
    while (peer != NULL && strcmp(peer->node, node) != 0)
        peer = peer->next;
    if (peer != NULL)
        return peer;
    peer = atl_new0(struct peer);
    peer->relay = relay;
    (void)atl_copy(peer->node, sizeof peer->node, node); /* the directory's names fit */
    peer->next = relay->peers;
    relay->peers = peer;
    return peer;
}

static void on_forwarded(const struct atl_reply *reply, void *user)
{
    struct forward *forward = user;
    if (reply->code == ATL_OK) {
        const Atoll__Store__V1__PushReply *answer = (const Atoll__Store__V1__PushReply *)reply->output;
        /* A full push that is on its way already answers the wish, and each costs all nodes time. */
        if (answer->want_full && forward->full_pushes == forward->source->full_pushes)
            forward->source->want_full = true;
    }
    forward->source = NULL;
}

/* Skips a peer with too many pushes in flight. The peer will detect the gap. */
static void forward_push(struct peer *peer, struct source *source, const Atoll__Store__V1__PushRequest *push)
{
    struct forward *forward = peer->forward;
    while (forward < peer->forward + IN_FLIGHT_MAX && forward->source != NULL)
        forward++;
    if (forward == peer->forward + IN_FLIGHT_MAX)
        return;
    *forward = (struct forward){.peer = peer, .source = source, .full_pushes = source->full_pushes};
    const struct atl_call_options options = {.deadline = RELAY_DEADLINE, .node = peer->node};
    (void)atl_bus_call(peer->relay->config->bus, &atl_rpc_store_v1_Status_Push, &push->base, &options,
                       on_forwarded, forward);
}

bool config_status_relay_send(struct config_status_relay *relay, const char *source_name,
                              const Atoll__Store__V1__PushRequest *push)
{
    const struct atl_directory *directory = relay->config->program->directory;
    struct source *source = relay->cluster != NULL ? source_of(relay, source_name) : NULL;
    if (source == NULL)
        return false;
    Atoll__Store__V1__PushRequest relayed = *push;
    relayed.source = source->name;
    source->full_pushes += push->full;
    bool want_full = source->want_full && !push->full;
    source->want_full = false;
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        if (!node->associate && strcmp(node->node, relay->config->program->node) != 0)
            forward_push(peer_of(relay, node->node), source, &relayed);
    }
    return want_full;
}
