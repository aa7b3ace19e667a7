/* Sets the votes that corosync expects, until its configuration next changes. */
#include "cluster/internal.h"

#define LIMIT (5 * ATL_SECOND)

static void on_end(const struct atl_process_end *end, void *user)
{
    struct config_cluster *cluster = user;
    struct atl_request *request = cluster->expected_request;
    cluster->expected_request = NULL;
    cluster->expected = NULL;
    if (end->exit_status != 0)
        config_refuse(request, ATL_E_STATE, "expected", "corosync-quorumtool failed: %.200s%.200s",
                      end->output, end->errors);
    else
        config_reply_nothing(request);
}

void config_handle_expected(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct config_service *config = user;
    struct config_cluster *cluster = config->cluster;
    struct atl_error error = {0};
    const Atoll__Cluster__V1__SetExpectedRequest *params = (const void *)input;
    if (config_cluster_membership(cluster) == NULL) {
        config_refuse(request, ATL_E_STATE, NULL, "this node is not in a cluster");
        return;
    }
    if (cluster->expected_request != NULL) {
        config_refuse(request, ATL_E_UNAVAILABLE, NULL,
                      "another request is setting the expected votes - try again");
        return;
    }
    bool writable = true;
    (void)config_store_age(config->store, &writable);
    if (!writable)
        atl_request_warn(request, "changes still need the majority of etcd's members; if they are lost, see "
                                  "\"The majority is lost\" in the cluster guide");
    const char *votes = atl_arena_format(atl_request_arena(request), "%u", params->expected);
    const char *const argv[] = {"corosync-quorumtool", "-e", votes, NULL};
    const struct atl_process_options options = {.argv = argv, .capture = 4096, .timeout = LIMIT};
    if (atl_process_start(config->loop, &options, on_end, cluster, &cluster->expected, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    else
        cluster->expected_request = request;
}
