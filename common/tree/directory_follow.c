/* Updates the directory from the tree, and announces this service's key. */
#include "tree/directory_follow.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/directory.msg.h"
#include "io/log.h"

constexpr atl_ns ANNOUNCE_AGAIN = 2 * ATL_SECOND;

struct atl_follower {
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache;
    struct atl_directory *directory;
    struct atl_call *call; /* the announcement in progress */
    struct atl_timer *retry;
    bool complete;        /* the first listing has replaced the copy from disk */
    bool is_error_logged; /* a rejection of the key was logged */
};

static void announce_key(struct atl_follower *follower);

static void on_retry(void *user)
{
    struct atl_follower *follower = user;
    follower->retry = NULL; /* a one-shot timer frees itself */
    announce_key(follower);
}

static void on_announce_reply(const struct atl_reply *reply, void *user)
{
    struct atl_follower *follower = user;
    follower->call = NULL;
    if (reply->code != ATL_OK && reply->code != ATL_E_UNAVAILABLE && !follower->is_error_logged) {
        atl_log(ATL_WARNING, "key-not-announced", "config-store rejected this service's key, retrying: %s",
                reply->error.text);
        follower->is_error_logged = true;
    }
    /* Even after a success, check later that the key has reached the tree. */
    follower->retry = atl_loop_timer(atl_bus_loop(follower->bus), ANNOUNCE_AGAIN, 0, on_retry, follower);
}

static void announce_key(struct atl_follower *follower)
{
    const char *node = atl_bus_node(follower->bus);
    const uint8_t *own = atl_bus_public_key(follower->bus);
    const uint8_t *listed_key = atl_directory_key(follower->directory, atl_bus_service(follower->bus), node);
    const struct atl_directory_node *listed = atl_directory_node(follower->directory, node);
    if (listed == NULL || (listed_key != NULL && memcmp(listed_key, own, ATL_BUS_KEY_SIZE) == 0 &&
                           (listed->associate || listed->protocol_minor >= ATL_PROTOCOL_MINOR))) {
        follower->is_error_logged = false;
        return;
    }
    if (!follower->complete || follower->call != NULL || follower->retry != NULL)
        return;
    auto request = pb_store_announce_request();
    pb_store_announce_request_set_public_key(&request, own, ATL_BUS_KEY_SIZE);
    pb_store_announce_request_set_protocol_minor(&request, ATL_PROTOCOL_MINOR);
    follower->call = atl_bus_call(follower->bus, &atl_rpc_store_v1_Directory_Announce, &request.base, NULL,
                                  on_announce_reply, follower);
}

static void on_file(const char *path, const struct atl_file *file, void *user)
{
    const struct atl_follower *follower = user;
    atl_directory_update(follower->directory, path + strlen(ATL_DIRECTORY_PREFIX),
                         file != NULL ? file->bytes : NULL, file != NULL ? file->size : 0);
}

/* Removes the nodes that were in the copy on disk but are not in the tree. */
static void remove_stale_nodes(const struct atl_follower *follower)
{
    for (size_t i = atl_directory_count(follower->directory); i > 0; i--) {
        const struct atl_directory_node *node = atl_directory_at(follower->directory, i - 1);
        ATL_FREE_AT_EXIT char *path = atl_format("%s%s", ATL_DIRECTORY_PREFIX, node->node);
        if (atl_tree_cache_get(follower->tree_cache, path) == NULL)
            atl_directory_update(follower->directory, path + strlen(ATL_DIRECTORY_PREFIX), NULL, 0);
    }
}

static void on_batch(void *user)
{
    struct atl_follower *follower = user;
    if (!follower->complete && atl_tree_cache_ready(follower->tree_cache)) {
        remove_stale_nodes(follower);
        follower->complete = true;
    }
    announce_key(follower);
}

struct atl_follower *atl_directory_follow(struct atl_bus *bus, struct atl_tree_cache *tree_cache,
                                          struct atl_directory *directory)
{
    struct atl_follower *follower = atl_new0(struct atl_follower);
    *follower = (struct atl_follower){.bus = bus, .tree_cache = tree_cache, .directory = directory};
    atl_tree_cache_each(tree_cache, ATL_DIRECTORY_PREFIX, on_file, follower);
    atl_tree_cache_on_change(tree_cache, ATL_DIRECTORY_PREFIX, on_file, follower);
    atl_tree_cache_on_batch(tree_cache, on_batch, follower);
    on_batch(follower);
    return follower;
}

void atl_directory_unfollow(struct atl_follower **pointer)
{
    struct atl_follower *follower = *pointer;
    *pointer = NULL;
    if (follower == NULL)
        return;
    if (follower->call != NULL)
        atl_call_cancel(follower->call);
    atl_timer_free(follower->retry);
    free(follower);
}
