/* Leaves the cluster: another node removes this one, or with `force` it leaves without contacting them. */
#include <string.h>

#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "cluster/tree_file.h"
#include "io/log.h"

constexpr atl_ns CALL_DEADLINE = 10 * ATL_SECOND;
constexpr atl_ns SEEN_WITHIN = 15 * ATL_SECOND; /* the tree may show the removal even if the answer is lost */
constexpr atl_ns ANSWER_FIRST = 300 * ATL_MS;   /* time to send the answer before the restart */

static void on_end(void *user)
{
    struct config_cluster *cluster = user;
    cluster->leave_timer = NULL;
    atl_loop_stop(cluster->config->loop);
}

void config_cluster_leave(struct config_cluster *cluster, const char *why)
{
    struct atl_error error = {0};
    if (cluster->has_left)
        return;
    atl_log(ATL_WARNING, "removed", "%s '%s'; this node is standalone now", why, cluster->conf.cluster);
    if (config_node_files_leave(&cluster->node_files, why, &error) != ATL_OK)
        atl_log(ATL_ERROR, "not-left", "%s", error.text);
    cluster->has_left = true;
    if (cluster->leave_request != NULL)
        config_reply_nothing(cluster->leave_request);
    cluster->leave_request = NULL;
    cluster->leave_timer = atl_loop_timer(cluster->config->loop, ANSWER_FIRST, 0, on_end, cluster);
}

static void refuse_leave(struct config_cluster *cluster, const struct atl_error *error)
{
    struct atl_request *request = cluster->leave_request;
    cluster->leave_request = NULL;
    atl_request_fail(request, error, NULL);
}

static void on_removal_timeout(void *user)
{
    struct config_cluster *cluster = user;
    struct atl_error error = {0};
    cluster->leave_timer = NULL;
    (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL,
                   "the other nodes did not confirm the removal of this node - try again");
    if (cluster->leave_request != NULL)
        refuse_leave(cluster, &error);
}

/* Only a definite error is passed on. In all other cases the tree shows whether the node was removed. */
static void on_removal_reply(const struct atl_reply *reply, void *user)
{
    struct config_cluster *cluster = user;
    if (cluster->leave_request == NULL || cluster->has_left)
        return;
    bool unknown = reply->code == ATL_OK || reply->code == ATL_E_DEADLINE ||
                   (reply->code == ATL_E_UNAVAILABLE && reply->sent);
    if (!unknown)
        refuse_leave(cluster, &reply->error);
    else
        cluster->leave_timer =
            atl_loop_timer(cluster->config->loop, SEEN_WITHIN, 0, on_removal_timeout, cluster);
}

/* Returns another online node, or NULL. */
static const char *find_online_peer(const struct config_cluster *cluster)
{
    const struct atl_membership *now = config_cluster_membership(cluster);
    for (size_t i = 0; i < now->count; i++)
        if (now->members[i].online && strcmp(now->members[i].name, cluster->node_files.node) != 0)
            return now->members[i].name;
    return NULL;
}

/* Saves the tree first, because this node may hold the last copy of the guests' settings and the backup keys.
 */
static enum atl_code leave_by_force(struct config_cluster *cluster, struct atl_request *request,
                                    struct atl_error *err)
{
    struct atl_error why = {0};
    const char *name =
        config_tree_file_name("before-leave", &cluster->node_files, atl_request_arena(request));
    const enum atl_code code =
        config_tree_file_back_up(&cluster->node_files, name, config_store_tree(cluster->config->store), &why);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL,
                        "this node stays in its cluster, because it cannot save the configuration: %s",
                        why.text);
    atl_request_warn(request,
                     "the configuration of this node is empty now, and its guests keep running; to get the "
                     "cluster's configuration back, run 'atoll cluster restore --file %s'",
                     name);
    cluster->leave_request = request;
    config_cluster_leave(cluster, "an administrator took this node out of cluster");
    return ATL_OK;
}

enum atl_code config_handle_leave(struct config_service *config, struct atl_request *request,
                                  const Atoll__Cluster__V1__LeaveClusterRequest *params,
                                  struct atl_error *err)
{
    struct config_cluster *cluster = config->cluster;
    if (config_cluster_membership(cluster) == NULL || cluster->has_left)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    if (cluster->leave_request != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is already leaving");
    if (params->has_force && params->force)
        return leave_by_force(cluster, request, err);
    const char *other = find_online_peer(cluster);
    if (other == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "no other node is online to remove this one; add --force 1 to leave anyway");
    cluster->leave_request = request;
    auto take = pb_cluster_take_out_request();
    const struct atl_call_options options = {.deadline = CALL_DEADLINE, .node = other};
    (void)atl_bus_call(config->bus, &atl_rpc_cluster_v1_Peers_TakeOut, &take.base, &options, on_removal_reply,
                       cluster);
    return ATL_OK;
}
