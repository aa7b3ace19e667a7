/* Upgrades a cluster node by node. It stops at the first trouble, and a second call continues. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"

/* The file names the task of the last upgrade. */
static enum atl_code read_claim(const struct fleet_kube *kube, struct atl_file *file, struct atl_error *err)
{
    struct atl_oneshot *call = kube->call;
    const Atoll__Task__V1__GetStatusReply *status = NULL;
    ATL_TRY(atl_oneshot_read(call, fleet_path(call->arena, kube->cluster->name, "upgrade"), file, err));
    const char *upid = atl_arena_strndup(call->arena, file->bytes, file->size);
    if ((call->task == NULL || !atl_text_is(upid, atl_task_upid(call->task))) &&
        atl_client_read_task(fleet_root(call), upid, &status, NULL) == ATL_OK &&
        !atl_text_is(status->status, "stopped"))
        return atl_fail(err, ATL_E_STATE, NULL, "cluster '%s' is being upgraded", kube->cluster->name);
    return ATL_OK;
}

enum atl_code fleet_kube_require_no_upgrade(const struct fleet_kube *kube, struct atl_error *err)
{
    struct atl_file file;
    return read_claim(kube, &file, err);
}

/* Checks the first `count` members. */
static enum atl_code require_nodes(const struct fleet_kube *kube, size_t count, const char *demand,
                                   struct atl_error *err)
{
    for (size_t i = 0; i < count; i++)
        if (!fleet_is_serving(kube->members[i]))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "%s, but %s is %s; start it, or remove it with 'atoll fleet member delete'",
                            demand, kube->members[i]->record->name, fleet_member_status(kube->members[i]));
    return ATL_OK;
}

/* Sets upgrade_to, without storing it. */
static enum atl_code choose_target(struct fleet_kube *kube, const char *wanted, struct atl_error *err)
{
    Atoll__Kubernetes__V1__Cluster *cluster = kube->cluster;
    ATL_TRY(fleet_kube_require_no_upgrade(kube, err));
    ATL_TRY(require_nodes(kube, kube->member_count, "an upgrade needs all nodes", err));
    if (cluster->upgrade_to != NULL)
        return wanted == NULL || atl_text_is(wanted, cluster->upgrade_to)
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "version", "finish the upgrade to %s first",
                              cluster->upgrade_to);

    wanted = wanted ?: fleet_kube_next_version(kube->versions, cluster->version);
    if (wanted == NULL)
        return atl_fail(err, ATL_E_INVALID, "version", "no offered version follows %s; name a patch release",
                        cluster->version);
    pb_kubernetes_cluster_set_upgrade_to(cluster, wanted);
    ATL_TRY(fleet_kube_check_upgrade(cluster->version, wanted, err));
    return fleet_kube_check_version(kube, wanted, err);
}

static enum atl_code check_upgrade(struct atl_oneshot *call, const Atoll__Kubernetes__V1__UpgradeRequest *in,
                                   struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    call->task_id = in->name;
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    return choose_target(&kube, in->version, err);
}

/* Also claims the upgrade for this task. */
static enum atl_code store_versions(const struct fleet_kube *kube, const char *version, const char *target,
                                    struct atl_error *err)
{
    struct fleet_kube now = {.call = kube->call};
    struct atl_file claim;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    ATL_TRY(fleet_kube_open(&now, kube->cluster->name, err));
    ATL_TRY(read_claim(&now, &claim, err));
    if (now.member_count != kube->member_count &&
        !atl_text_is(now.cluster->version, kube->cluster->upgrade_to))
        return atl_fail(err, ATL_E_STATE, NULL, "the nodes have changed meanwhile; start the upgrade again");
    pb_kubernetes_cluster_set_version(now.cluster, version);
    pb_kubernetes_cluster_set_upgrade_to(now.cluster, target);
    atl_oneshot_put(&txn, &claim, atl_task_upid(kube->call->task));
    return fleet_kube_commit(&now, &txn, err);
}

/* A failure here leaves the cluster as it was. */
static enum atl_code prepare_upgrade(struct fleet_kube *kube, struct atl_error *err)
{
    for (size_t i = 0; i < kube->census.count; i++) {
        const Atoll__Kubernetes__V1__NodeHealth *node = kube->health->nodes[i];
        if (!node->is_ready || (kube->census.nodes[i].is_control && !node->has_etcd))
            return atl_fail(err, ATL_E_STATE, NULL, "an upgrade needs all nodes, but %s is not ready",
                            node->name);
    }
    ATL_TRY(store_versions(kube, kube->cluster->version, NULL, err));
    ATL_TRY(
        FLEET_KUBE_RUN(kube, err, "fetch", "downloading the new version", .in = kube->speaker, .done = 0.01));
    return FLEET_KUBE_RUN(kube, err, "save", "saving etcd in /var/lib/atoll-kubernetes", .in = kube->speaker,
                          .done = 0.05);
}

static enum atl_code upgrade_node(const struct fleet_kube *kube, size_t index, struct atl_error *err)
{
    FLEET_SCOPE(kube->call);
    const struct fleet_member *node = kube->members[index];
    const Atoll__Kubernetes__V1__NodeHealth *health = fleet_kube_health_of(kube, node);
    const double done = 0.1 + 0.9 * (double)index / (double)kube->member_count;
    if (health == NULL || !atl_text_is(health->version, kube->cluster->upgrade_to)) {
        if (index >= kube->control_count)
            ATL_TRY(FLEET_KUBE_RUN(kube, err, "upgrade", "kubeadm upgrade", .in = node, .done = done,
                                   .variables = FLEET_KUBE_VARIABLES({"ACTION", "node"})));
        ATL_TRY(FLEET_KUBE_RUN(kube, err, "drain", "moving the pods away", .in = kube->speaker, .about = node,
                               .done = done));
        ATL_TRY(FLEET_KUBE_RUN(kube, err, "restart", "replacing the kubelet", .in = node, .done = done));
    }
    ATL_TRY(FLEET_KUBE_RUN(kube, err, "await", "waiting for Ready", .in = kube->speaker, .about = node,
                           .done = done));
    return FLEET_KUBE_RUN(kube, err, "uncordon", "admitting pods", .in = kube->speaker, .about = node);
}

/* No kubelet may be newer than any API server, so these come first. */
static enum atl_code upgrade_nodes(const struct fleet_kube *kube, struct atl_error *err)
{
    const char *target = kube->cluster->upgrade_to;
    ATL_TRY(store_versions(kube, kube->cluster->version, target, err));
    for (size_t i = 0; i < kube->control_count && !atl_text_is(kube->cluster->version, target); i++)
        ATL_TRY(FLEET_KUBE_RUN(kube, err, "upgrade", "kubeadm upgrade", .in = kube->members[i], .done = 0.1,
                               .variables = FLEET_KUBE_VARIABLES({"ACTION", i == 0 ? "apply" : "node"})));
    ATL_TRY(store_versions(kube, target, target, err));
    for (size_t i = 0; i < kube->member_count; i++)
        ATL_TRY(upgrade_node(kube, i, err));
    return store_versions(kube, target, NULL, err);
}

static enum atl_code upgrade_cluster(struct atl_oneshot *call,
                                     const Atoll__Kubernetes__V1__UpgradeRequest *in, struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    const bool has_begun = kube.cluster->upgrade_to != NULL;
    ATL_TRY(choose_target(&kube, in->version, err));
    ATL_TRY(fleet_kube_survey(&kube, err));
    if (!has_begun)
        ATL_TRY(prepare_upgrade(&kube, err));
    ATL_TRY(upgrade_nodes(&kube, err));
    return fleet_kube_refresh(call, in->name, err);
}

/* --- cancelling --- */

static enum atl_code open_stopped_upgrade(struct fleet_kube *kube, const char *name, struct atl_error *err)
{
    ATL_TRY(fleet_kube_open(kube, name, err));
    ATL_TRY(fleet_kube_require_no_upgrade(kube, err));
    if (kube->cluster->upgrade_to == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "cluster '%s' has no unfinished upgrade", name);
    if (atl_text_is(kube->cluster->upgrade_to, kube->cluster->version))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the control nodes have the new version; replace a node that fails with 'atoll fleet "
                        "member delete', and upgrade again");
    return require_nodes(kube, kube->control_count, "this needs all control nodes", err);
}

static enum atl_code check_cancel(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ClusterRequest *in,
                                  struct atl_error *err)
{
    call->task_id = in->name;
    return open_stopped_upgrade(&(struct fleet_kube){.call = call}, in->name, err);
}

/* Kubernetes has no downgrade, so each control node must show that it still has the old version. */
static enum atl_code cancel_upgrade(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ClusterRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TRY(open_stopped_upgrade(&kube, in->name, err));
    const char *version = kube.cluster->version;
    ATL_TRY(store_versions(&kube, version, kube.cluster->upgrade_to, err));
    for (size_t i = 0; i < kube.control_count; i++)
        ATL_TRY(FLEET_KUBE_RUN(&kube, err, "unchanged", "checking the version", .in = kube.members[i],
                               .done = 0.1));
    kube.cluster->upgrade_to = NULL;
    for (size_t i = 0; i < kube.control_count; i++)
        ATL_TRY(
            FLEET_KUBE_RUN(&kube, err, "kubeadm", "restoring kubeadm", .in = kube.members[i], .done = 0.5));
    ATL_TRY(store_versions(&kube, version, NULL, err));
    return fleet_kube_refresh(call, in->name, err);
}

ATL_ONESHOT(kubernetes_v1_Clusters_Cancel) = {.answer = check_cancel, .work = cancel_upgrade};
ATL_ONESHOT(kubernetes_v1_Clusters_Upgrade) = {.answer = check_upgrade, .work = upgrade_cluster};
