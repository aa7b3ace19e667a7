/* Sets the votes that corosync expects, until its configuration next changes. */
#include "cluster/internal.h"

constexpr atl_ns LIMIT = 5 * ATL_SECOND;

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

enum atl_code config_handle_expected(struct config_service *config, struct atl_request *request,
                                     const Atoll__Cluster__V1__SetExpectedRequest *params,
                                     struct atl_error *err)
{
    struct config_cluster *cluster = config->cluster;
    if (config_cluster_membership(cluster) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    if (cluster->expected_request != NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "another request is setting the expected votes - try again");
    bool writable = true;
    (void)config_store_age(config->store, &writable);
    if (!writable)
        atl_request_warn(request, "changes still need the majority of etcd's members; if they are lost, see "
                                  "\"The majority is lost\" in the cluster guide");
    const char *votes = atl_arena_format(atl_request_arena(request), "%u", params->expected);
    const char *const argv[] = {"corosync-quorumtool", "-e", votes, NULL};
    const struct atl_process_options options = {.argv = argv, .capture = 4096, .timeout = LIMIT};
    ATL_TRY(atl_process_start(config->loop, &options, on_end, cluster, &cluster->expected, err));
    cluster->expected_request = request;
    return ATL_OK;
}
