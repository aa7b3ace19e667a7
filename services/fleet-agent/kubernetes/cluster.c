/* Reads and stores the clusters. */
#include "kubernetes/cluster.h"

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static bool is_whole_cluster(const struct atl_section *section)
{
    const Atoll__Kubernetes__V1__Cluster *cluster = (const void *)section->message;
    return cluster != NULL && cluster->name != NULL && cluster->version != NULL && cluster->network != NULL &&
           cluster->address != NULL && cluster->pod_range != NULL && cluster->service_range != NULL &&
           atl_validate(&atl_msg_kubernetes_v1_Cluster, &cluster->base, &(struct atl_errors){0}) == ATL_OK;
}

const struct atl_collection fleet_kube_collection = {
    .path = FLEET_KUBE_FILE,
    .table = &atl_msg_kubernetes_v1_Cluster,
    .noun = "Kubernetes cluster",
    .id_field = "name",
    .type = "cluster",
    .drops_empty = true,
    .is_usable = is_whole_cluster,
};

char *fleet_kube_keys_path(const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/kubernetes/%s.keys", name);
}

/* Each administrator of a cluster of Kubernetes can read the files of its nodes. */
static enum atl_code read_proxy(struct fleet_kube *kube, struct atl_error *err)
{
    struct atl_file file;
    struct atl_section *sections = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_read(kube->call, "datacenter.cfg", &file, err));
    if (file.size == 0 || atl_guest_decode(&atl_msg_cluster_v1_Datacenter, file.bytes, file.size,
                                           kube->call->arena, &sections, &count, NULL) != ATL_OK)
        return ATL_OK;
    const char *proxy = ((const Atoll__Cluster__V1__Datacenter *)sections[0].message)->http_proxy;
    kube->has_secret_proxy = proxy != NULL && strchr(proxy, '@') != NULL;
    kube->proxy = kube->has_secret_proxy ? NULL : proxy;
    return ATL_OK;
}

enum atl_code fleet_kube_read(struct fleet_kube *kube, struct atl_error *err)
{
    kube->inventory = (struct fleet_inventory){.call = kube->call};
    kube->clusters = (struct atl_objects){.collection = &fleet_kube_collection, .arena = kube->call->arena};
    ATL_TRY(atl_oneshot_read(kube->call, FLEET_KUBE_FILE, &kube->file, err));
    ATL_TRY(fleet_kube_read_versions(kube->call, &kube->versions, err));
    ATL_TRY(read_proxy(kube, err));
    ATL_TRY(fleet_inventory_read(&kube->inventory, err));
    kube->owner = (struct fleet_api){kube->call, kube->inventory.caller};
    return atl_objects_read(&kube->clusters, kube->file.bytes, kube->file.size, err);
}

static enum atl_code load_fleets(struct fleet_kube *kube, bool of_control, size_t *capacity,
                                 struct atl_error *err)
{
    for (size_t i = 0; i < kube->inventory.fleets.count; i++) {
        const Atoll__Fleet__V1__Fleet *settings = fleet_settings_at(&kube->inventory, i);
        if (settings == NULL || !atl_text_is(settings->part_of, kube->cluster->name) ||
            atl_text_is(settings->fleet, settings->part_of) != of_control)
            continue;
        struct fleet *fleet = &kube->fleets[kube->fleet_count++];
        ATL_TRY(fleet_load(&kube->inventory, settings->fleet, fleet, err));
        for (size_t k = 0; k < fleet->members.count; k++)
            if (!fleet->members.items[k]->record->is_base)
                ATL_APPEND(fleet->arena, kube->members, kube->member_count, capacity,
                           fleet->members.items[k]);
    }
    return ATL_OK;
}

enum atl_code fleet_kube_load(struct fleet_kube *kube, const char *name, struct atl_error *err)
{
    struct atl_arena *arena = kube->call->arena;
    struct atl_section *section = NULL;
    size_t capacity = 0;
    ATL_TRY(atl_objects_require(&kube->clusters, name, &section, err));
    kube->cluster = (void *)section->message;
    kube->fleets = atl_arena_array(arena, struct fleet, kube->inventory.fleets.count + 1);
    kube->fleet_count = kube->member_count = 0;
    ATL_TRY(load_fleets(kube, true, &capacity, err));
    kube->control_count = kube->member_count;
    kube->is_deleting = kube->fleet_count == 0 || kube->fleets[0].head->is_deleting;
    ATL_TRY(load_fleets(kube, false, &capacity, err));
    if (kube->fleet_count > 0)
        kube->owner = fleet_api_of_owner(kube->call, kube->fleets[0].settings);

    ATL_TRY(atl_oneshot_read(kube->call, fleet_path(arena, name, "health"), &kube->health_file, err));
    kube->health = (void *)atl_unpack(&atl_msg_kubernetes_v1_Health, kube->health_file.bytes,
                                      kube->health_file.size, arena);
    kube->health = kube->health ?: pb_kubernetes_health_new(arena);
    return ATL_OK;
}

enum atl_code fleet_kube_open(struct fleet_kube *kube, const char *name, struct atl_error *err)
{
    ATL_TRY(fleet_kube_read(kube, err));
    ATL_TRY(fleet_kube_load(kube, name, err));
    return kube->is_deleting ? atl_fail(err, ATL_E_STATE, NULL, "cluster '%s' is being deleted", name)
                             : ATL_OK;
}

enum atl_code fleet_kube_commit(struct fleet_kube *kube, struct atl_txn *txn, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_objects_write(&kube->clusters, &text);
    if (txn == NULL)
        return atl_oneshot_write(kube->call, &kube->file, text.data ?: "", err);
    atl_oneshot_put(txn, &kube->file, text.data ?: "");
    return atl_oneshot_commit(kube->call, txn, err);
}

bool fleet_kube_is_control(const struct fleet_kube *kube, const struct fleet_member *member)
{
    return ATL_FIND_POINTER(kube->members, kube->control_count, record->mark, member->record->mark) != NULL;
}

bool fleet_kube_has_joined(const struct fleet_member *member)
{
    return member->record->stage == FLEET_PREPARED && !member->record->is_drained;
}

const Atoll__Kubernetes__V1__NodeHealth *fleet_kube_health_of(const struct fleet_kube *kube,
                                                              const struct fleet_member *member)
{
    const Atoll__Kubernetes__V1__NodeHealth *node =
        ATL_FIND_POINTER(kube->health->nodes, kube->health->n_nodes, name, member->record->name);
    return node != NULL && node->joined == member->record->since ? node : NULL;
}
