/* Creates, changes, scales and deletes clusters. The fleets do the work, and the tasks follow it. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

constexpr int CORES = 2;
constexpr int MEMORY_MIB = 4096;
constexpr int DISK_GIB = 32;
constexpr int WORKERS = 2;
constexpr int GROUPS_MAX = 20;

static enum atl_code check_control_count(const struct fleet_kube *kube, uint32_t count, struct atl_error *err)
{
    if (count % 2 == 0)
        return atl_fail(err, ATL_E_INVALID, "control-nodes", "etcd needs 1, 3 or 5 control nodes");
    if (count > kube->inventory.node_count)
        atl_oneshot_warn(kube->call,
                         "there are fewer hosts than control nodes, so some of these share a host");
    return ATL_OK;
}

/* group NULL: the control nodes. */
static enum atl_code add_fleet(struct fleet_kube *kube, const char *group,
                               Atoll__Fleet__V1__CreateRequest request, struct atl_txn *txn,
                               struct atl_error *err)
{
    struct atl_arena *arena = kube->call->arena;
    char *name = kube->cluster->name;
    if (atl_text_is(group, "control") || atl_text_is(group, "worker") || kube->fleet_count > GROUPS_MAX)
        return atl_fail(err, ATL_E_INVALID, "group",
                        "a cluster has at most %d groups, and none is named control or worker", GROUPS_MAX);
    request.fleet = group != NULL ? atl_arena_format(arena, "%s-%s", name, group) : name;
    const char *noun = atl_text_is(group, "workers") ? "worker" : group;
    request.blueprint->name_pattern = atl_arena_format(arena, "%s-%s-?", name, noun ?: "control");
    struct atl_change change = {.verb = ATL_POST,
                                .table = &atl_msg_fleet_v1_CreateRequest,
                                .input = &request.base,
                                .type = "kubernetes"};
    const enum atl_code code = fleet_define(&kube->inventory, &change, txn, err);
    if (code != ATL_OK)
        return atl_fail_as(err, code, atl_text_is(err->field, "from") ? "image" : NULL, err->text,
                           err->coding);

    Atoll__Fleet__V1__Fleet *settings = change.after;
    settings->part_of = name;
    if (settings->image == NULL || settings->blueprint->guest != NULL)
        return atl_fail(err, ATL_E_INVALID, "image", "the nodes need the cloud image of a VM");
    return ATL_OK;
}

static enum atl_code add_first_fleets(struct fleet_kube *kube, const Atoll__Kubernetes__V1__CreateRequest *in,
                                      struct atl_txn *txn, struct atl_error *err)
{
    auto request = pb_fleet_create_request();
    request.blueprint = pb_fleet_blueprint_new(kube->call->arena);
    request.blueprint->storage = in->storage;
    request.blueprint->pool = in->pool;
    request.blueprint->sshkeys = in->sshkeys;
    request.blueprint->bridge = kube->cluster->network;
    pb_fleet_blueprint_set_full(request.blueprint, true); /* a node outlives its image */
    pb_fleet_blueprint_set_disk_size(request.blueprint, in->disk_size ?: DISK_GIB);
    pb_fleet_create_request_set_from(&request, in->image ?: "debian-13");

    pb_fleet_create_request_set_count(&request, in->control_nodes ?: 1);
    pb_fleet_blueprint_set_cores(request.blueprint, CORES);
    pb_fleet_blueprint_set_memory(request.blueprint, in->control_memory ?: MEMORY_MIB);
    ATL_TRY(add_fleet(kube, NULL, request, txn, err));

    request.count = in->has_workers ? in->workers : WORKERS;
    request.blueprint->cores = in->cores ?: CORES;
    request.blueprint->memory = in->memory ?: MEMORY_MIB;
    ATL_TRY(add_fleet(kube, "workers", request, txn, err));
    fleet_txn_put_settings(txn, &kube->inventory);
    return ATL_OK;
}

static enum atl_code delete_keys(const struct fleet_kube *kube, struct atl_txn *txn, struct atl_error *err)
{
    struct atl_file keys;
    ATL_TRY(atl_oneshot_read(kube->call, fleet_kube_keys_path(kube->cluster->name, kube->call->arena), &keys,
                             err));
    if (!atl_oneshot_is_absent(&keys))
        atl_oneshot_put(txn, &keys, NULL);
    return ATL_OK;
}

static enum atl_code add_section(struct fleet_kube *kube, const Atoll__Kubernetes__V1__CreateRequest *in,
                                 struct atl_error *err)
{
    struct atl_change change = {.verb = ATL_POST, .table = kube->call->rpc->input, .input = &in->base};
    ATL_TRY(check_control_count(kube, in->control_nodes ?: 1, err));
    ATL_TRY(atl_objects_change(&kube->clusters, &change, err));
    kube->cluster = change.after;
    kube->cluster->version = in->version ?: kube->versions->entry[0]->version;
    pb_kubernetes_cluster_set_pod_range(kube->cluster, in->pod_range ?: "10.244.0.0/16");
    pb_kubernetes_cluster_set_service_range(kube->cluster, in->service_range ?: "10.96.0.0/16");
    return fleet_kube_check_version(kube, kube->cluster->version, err);
}

static enum atl_code create_cluster(struct atl_oneshot *call, const Atoll__Kubernetes__V1__CreateRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    call->task_id = in->name;
    ATL_TRY(fleet_kube_read(&kube, err));
    ATL_TRY(add_section(&kube, in, err));
    if (kube.has_secret_proxy)
        atl_oneshot_warn(call, "the nodes do not get the cluster's http_proxy, because it has a password");
    ATL_TRY(fleet_kube_choose_network(&kube, err));
    ATL_TRY(add_first_fleets(&kube, in, &txn, err));
    ATL_TRY(delete_keys(&kube, &txn, err));
    ATL_TRY(fleet_kube_reserve_address(&kube, err));

    struct atl_error cause = {0};
    const enum atl_code code = fleet_kube_commit(&kube, &txn, err);
    if (code != ATL_OK && !fleet_is_silence(code) && fleet_kube_release_address(&kube, &cause) != ATL_OK)
        atl_oneshot_warn(call, cause.text);
    return code;
}

static enum atl_code follow_cluster(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TRY(fleet_kube_open(&kube, atl_task_parts(call->task)->id, err));
    for (size_t i = 0; i < kube.fleet_count; i++)
        ATL_TRY(fleet_follow(call, kube.fleets[i].settings->fleet, false, err));
    return fleet_kube_refresh(call, kube.cluster->name, err);
}

static enum atl_code update_cluster(struct atl_oneshot *call, const Atoll__Kubernetes__V1__UpdateRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(atl_objects_change(
        &kube.clusters, &(struct atl_change){.verb = ATL_PUT, .table = call->rpc->input, .input = &in->base},
        err));
    return fleet_kube_commit(&kube, NULL, err);
}

/* --- scaling --- */

static enum atl_code scale_workers(struct fleet_kube *kube, const Atoll__Kubernetes__V1__ScaleRequest *in,
                                   struct atl_txn *txn, struct atl_error *err)
{
    const char *group = in->group ?: "workers";
    Atoll__Fleet__V1__Fleet *settings = atl_objects_get(
        &kube->inventory.fleets, atl_arena_format(kube->call->arena, "%s-%s", in->name, group));
    if (settings != NULL && atl_text_is(settings->part_of, in->name)) {
        settings->count = in->workers;
        return in->has_cores || in->has_memory
                   ? atl_fail(err, ATL_E_INVALID, "group",
                              "a group keeps the size of its workers; name a new one")
                   : ATL_OK;
    }

    const Atoll__Fleet__V1__Fleet *control = kube->fleets[0].settings;
    Atoll__Fleet__V1__Blueprint blueprint = *control->blueprint;
    auto request = pb_fleet_create_request();
    ATL_TRY(fleet_require_owner(&kube->inventory, control, err));
    pb_fleet_blueprint_set_cores(&blueprint, in->cores ?: CORES);
    pb_fleet_blueprint_set_memory(&blueprint, in->memory ?: MEMORY_MIB);
    pb_fleet_create_request_set_count(&request, in->workers);
    pb_fleet_create_request_set_from(&request, control->image ?: "");
    request.blueprint = &blueprint;
    request.policy = control->policy;
    return add_fleet(kube, group, request, txn, err);
}

static void resume_fleets(const struct fleet_kube *kube, bool is_deleting, struct atl_txn *txn)
{
    for (size_t i = 0; i < kube->fleet_count; i++) {
        fleet_resume(&kube->fleets[i]);
        kube->fleets[i].head->is_deleting = is_deleting;
        fleet_txn_put_head(txn, &kube->fleets[i]);
    }
    kube->call->task_id = kube->cluster->name;
}

/* The fleets have the changed settings and heads. */
static enum atl_code preview_cluster(const struct fleet_kube *kube, struct atl_error *err)
{
    for (size_t i = 0; i < kube->fleet_count; i++) {
        kube->fleets[i].wanted = kube->fleets[i].settings->count;
        fleet_foresee(&kube->fleets[i]);
    }
    return fleet_answer_preview(kube->call, kube->fleets, kube->fleet_count, err);
}

static enum atl_code scale_cluster(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ScaleRequest *in,
                                   struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_kube_require_no_upgrade(&kube, err));
    if (!atl_text_is(kube.cluster->upgrade_to ?: kube.cluster->version, kube.cluster->version))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "finish the upgrade to %s first, or run 'atoll kubernetes cancel %s'",
                        kube.cluster->upgrade_to, in->name);
    if (in->has_control_nodes) {
        ATL_TRY(check_control_count(&kube, in->control_nodes, err));
        pb_fleet_fleet_set_count(atl_objects_get(&kube.inventory.fleets, in->name), in->control_nodes);
    }
    if (in->has_workers)
        ATL_TRY(scale_workers(&kube, in, &txn, err));
    resume_fleets(&kube, false, &txn);
    if (atl_rpc_is_preview(call->rpc))
        return preview_cluster(&kube, err);
    fleet_txn_put_settings(&txn, &kube.inventory);
    return fleet_kube_commit(&kube, &txn, err);
}

/* --- deletion --- */

static enum atl_code begin_deletion(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ClusterRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    ATL_TRY(fleet_kube_read(&kube, err));
    ATL_TRY(fleet_kube_load(&kube, in->name, err));
    resume_fleets(&kube, true, &txn);
    if (atl_rpc_is_preview(call->rpc))
        return preview_cluster(&kube, err);
    return fleet_kube_commit(&kube, &txn, err);
}

static enum atl_code delete_cluster(struct atl_oneshot *call, const Atoll__Kubernetes__V1__ClusterRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    ATL_TRY(fleet_kube_read(&kube, err));
    ATL_TRY(fleet_kube_load(&kube, in->name, err));
    ATL_TRY(fleet_kube_delete_token(&kube, err));
    for (size_t i = 0; i < kube.fleet_count; i++)
        ATL_TRY(fleet_follow(call, kube.fleets[i].settings->fleet, true, err));
    ATL_TRY(fleet_kube_release_address(&kube, err));

    ATL_TRY(fleet_kube_read(&kube, err));
    ATL_TRY(atl_objects_change(
        &kube.clusters,
        &(struct atl_change){.verb = ATL_DELETE, .table = call->rpc->input, .input = &in->base}, err));
    ATL_TRY(delete_keys(&kube, &txn, err));
    return fleet_kube_commit(&kube, &txn, err);
}

ATL_ONESHOT(kubernetes_v1_Clusters_Create) = {.answer = create_cluster, .work_any = follow_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_Update) = {.answer = update_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_Scale) = {.answer = scale_cluster, .work_any = follow_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_Delete) = {.answer = begin_deletion, .work = delete_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_ScalePreview) = {.answer = scale_cluster};
ATL_ONESHOT(kubernetes_v1_Clusters_DeletePreview) = {.answer = begin_deletion};
