/* Shows the clusters, and issues kubeconfigs. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"

static const char *describe_node(const struct fleet_kube *kube, const struct fleet_member *member)
{
    const Atoll__Kubernetes__V1__NodeHealth *health = fleet_kube_health_of(kube, member);
    if (member->record->phase != FLEET_READY)
        return fleet_is_alive(member) ? "creating" : fleet_member_status(member);
    if (health == NULL || kube->health->etcd_members == 0)
        return "unknown";
    return health->is_ready && (health->has_etcd || !fleet_kube_is_control(kube, member)) ? "ready"
                                                                                          : "not-ready";
}

static Atoll__Kubernetes__V1__NodeRow *make_node_row(const struct fleet_kube *kube,
                                                     const struct fleet_member *member)
{
    struct atl_arena *arena = kube->call->arena;
    const Atoll__Fleet__V1__MemberRow *guest = fleet_member_row(member, arena);
    const Atoll__Kubernetes__V1__NodeHealth *health = fleet_kube_health_of(kube, member);
    auto row = pb_kubernetes_node_row_new(arena);
    const Atoll__Task__V1__GetStatusReply *task = NULL;
    pb_kubernetes_node_row_set_role(row, fleet_kube_is_control(kube, member) ? "control" : "worker");
    pb_kubernetes_node_row_set_status(row, describe_node(kube, member));
    row->name = guest->name;
    row->has_vmid = guest->has_vmid;
    row->vmid = guest->vmid;
    row->node = guest->node;
    row->detail = guest->error;
    if (member->record->is_busy && guest->task != NULL &&
        atl_client_read_task(fleet_root(kube->call), guest->task, &task, NULL) == ATL_OK)
        row->detail = atl_text_is(task->progress_text, "") ? NULL : task->progress_text;
    if (health != NULL) {
        row->version = health->version;
        row->address = health->address;
    }
    return row;
}

/* A migration or a failover may have brought two control nodes together. */
static char *find_shared_host(const struct fleet_kube *kube)
{
    for (size_t i = 0; i < kube->control_count && kube->control_count <= kube->inventory.node_count; i++)
        for (size_t k = 0; k < i; k++)
            if (fleet_is_serving(kube->members[i]) &&
                atl_text_is(kube->members[i]->guest.node, kube->members[k]->guest.node))
                return atl_arena_format(kube->call->arena, "%s and %s share a host; migrate one of them",
                                        kube->members[k]->record->name, kube->members[i]->record->name);
    return NULL;
}

/* Returns the status, and sets the problem. */
static const char *judge_cluster(const struct fleet_kube *kube, Atoll__Kubernetes__V1__ClusterRow *row)
{
    bool is_settled = true;
    for (size_t i = 0; i < kube->fleet_count; i++) {
        row->problem = row->problem ?: fleet_row(&kube->fleets[i])->problem;
        is_settled &= fleet_is_settled(&kube->fleets[i]);
        if (kube->fleets[i].head->is_paused)
            return "paused";
    }
    if (kube->is_deleting)
        return "deleting";
    if (fleet_kube_require_no_upgrade(kube, NULL) != ATL_OK)
        return "upgrading";
    if (kube->cluster->upgrade_to != NULL) {
        pb_kubernetes_cluster_row_set_problem(
            row, "the upgrade has stopped; read its task, and start it again or cancel it");
        return "degraded";
    }
    row->problem = row->problem ?: kube->health->problem ?: find_shared_host(kube);
    if (!is_settled && kube->health->n_nodes == 0)
        return "creating";
    if (kube->health->etcd_members == 0)
        return "unknown";
    if (!is_settled)
        return "scaling";
    return row->ready == kube->member_count && row->problem == NULL ? "healthy" : "degraded";
}

static Atoll__Kubernetes__V1__ClusterRow *make_cluster_row(const struct fleet_kube *kube)
{
    struct atl_arena *arena = kube->call->arena;
    auto row = pb_kubernetes_cluster_row_new(arena);
    row->cluster = kube->cluster;
    for (size_t i = 0; i < kube->fleet_count; i++) {
        const char *group = atl_text_after(kube->fleets[i].settings->fleet, kube->cluster->name);
        row->control_nodes += atl_text_is(group, "") ? kube->fleets[i].wanted : 0;
        row->workers += atl_text_is(group, "-workers") ? kube->fleets[i].wanted : 0;
    }
    for (size_t i = 0; i < kube->member_count; i++)
        row->ready += atl_text_is(describe_node(kube, kube->members[i]), "ready");
    pb_kubernetes_cluster_row_set_status(row, judge_cluster(kube, row));
    pb_kubernetes_cluster_row_set_next_version(
        row, kube->cluster->upgrade_to ?: fleet_kube_next_version(kube->versions, kube->cluster->version));
    const Atoll__Kubernetes__V1__Version *release =
        fleet_kube_find_release(kube->versions, kube->cluster->version);
    row->ended = release != NULL && !release->supported ? release->end_of_life : NULL;
    return row;
}

static enum atl_code list_clusters(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    auto list = pb_kubernetes_cluster_list_new(call->arena);
    struct atl_error cause = {0};
    ATL_TRY(fleet_kube_read(&kube, err));
    for (size_t i = 0; i < kube.clusters.count; i++) {
        const char *name = kube.clusters.items[i].name;
        if (name == NULL || !fleet_caller_may(&kube.inventory, name, "VM.Audit"))
            continue;
        if (fleet_kube_load(&kube, name, &cause) == ATL_OK)
            pb_kubernetes_cluster_list_add_entry(list, call->arena, NULL, make_cluster_row(&kube));
        else
            atl_oneshot_warn(call, atl_arena_strdup(call->arena, cause.text));
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_cluster(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ClusterRequest *in,
                                 struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    size_t capacity = 0;
    ATL_TRY(fleet_kube_read(&kube, err));
    ATL_TRY(fleet_kube_load(&kube, in->name, err));
    Atoll__Kubernetes__V1__ClusterRow *row = make_cluster_row(&kube);
    pb_kubernetes_cluster_row_copy_digest(row, call->arena, kube.clusters.digest);
    for (size_t i = 0; i < kube.member_count; i++)
        pb_kubernetes_cluster_row_add_nodes(row, call->arena, &capacity,
                                            make_node_row(&kube, kube.members[i]));
    call->output = &row->base;
    return ATL_OK;
}

/* Any control node can sign, also while etcd has no quorum. */
static enum atl_code issue_kubeconfig(struct atl_oneshot *call,
                                      const Atoll__Kubernetes__V1__KubeconfigRequest *in,
                                      struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    auto answer = pb_kubernetes_kubeconfig_new(call->arena);
    const char *output = "";
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    enum atl_code code =
        atl_fail(err, ATL_E_STATE, NULL, "cluster '%s' has no control node that is ready", in->name);
    for (size_t i = 0; i < kube.control_count && code != ATL_OK; i++)
        if (fleet_is_serving(kube.members[i]))
            code = FLEET_KUBE_RUN(
                &kube, err, "kubeconfig", "signing the certificate", .in = kube.members[i],
                .ret_output = &output, .limit = 100 * ATL_SECOND,
                .variables = FLEET_KUBE_VARIABLES({"PERSON", kube.inventory.caller},
                                                  {"HOURS", fleet_format_integer(call, in->hours ?: 24)}));
    ATL_TRY(code);
    answer->text = fleet_kube_write_kubeconfig(kube.cluster, output, call->arena);
    if (answer->text == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the control node gave no usable certificate");
    call->output = &answer->base;
    return ATL_OK;
}

ATL_ONESHOT(kubernetes_v1_Clusters_List) = {.answer_any = list_clusters};
ATL_ONESHOT(kubernetes_v1_Clusters_Get) = {.answer = get_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_IssueKubeconfig) = {.answer = issue_kubeconfig};
