/* Gives a cluster a storage for the CSI plugin, and a token for that storage and for its own guests. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/text.h"

#define VOLUMES_ROLE "KubernetesVolumes"
#define VOLUMES_PRIVILEGES                                                                                   \
    "VM.Audit,VM.Config.Disk,Datastore.Allocate,Datastore.AllocateSpace,Datastore.Audit"

static bool has_token(const struct fleet_kube *kube)
{
    return kube->cluster->token != NULL && atl_acl_token(kube->world.acl, kube->cluster->token) != NULL;
}

enum atl_code fleet_kube_grant(const struct fleet_kube *kube, const char *folder, const char *name,
                               struct atl_error *err)
{
    if (!has_token(kube))
        return ATL_OK;
    const char *path = atl_arena_format(kube->call->arena, "%s%s", folder, name);
    return fleet_call(kube->owner, "PUT /access/acl",
                      FLEET_PARAMS({"path", path}, {"tokens", kube->cluster->token}, {"roles", VOLUMES_ROLE}),
                      NULL, err);
}

static enum atl_code call_token(const struct fleet_kube *kube, const char *verb, struct atl_param option,
                                json_object **ret_data, struct atl_error *err)
{
    char *token = atl_arena_strdup(kube->call->arena, kube->cluster->token);
    const char *user = strsep(&token, "!");
    return fleet_call(kube->owner,
                      atl_arena_format(kube->call->arena, "%s /access/users/{userid}/token/{tokenid}", verb),
                      FLEET_PARAMS({"userid", user}, {"tokenid", token}, option), ret_data, err);
}

enum atl_code fleet_kube_delete_token(const struct fleet_kube *kube, struct atl_error *err)
{
    if (!has_token(kube))
        return ATL_OK;
    return call_token(kube, "DELETE", (struct atl_param){0}, NULL, err);
}

static enum atl_code require_unused_storage(const struct fleet_kube *kube, const char *storage,
                                            struct atl_error *err)
{
    for (size_t i = 0; i < kube->world.resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = kube->world.resources->entry[i];
        json_object *volumes = NULL;
        if (!atl_text_is(row->storage, storage))
            continue;
        ATL_TRY(fleet_call((struct fleet_api){kube->call, NULL},
                           "GET /nodes/{node}/storage/{storage}/content",
                           FLEET_PARAMS({"node", row->node}, {"storage", storage}), &volumes, err));
        for (size_t k = 0; k < atl_json_length(volumes); k++)
            if (strstr(atl_json_text(atl_json_at(volumes, k), "volid"), "-pvc-") == NULL)
                return atl_fail(err, ATL_E_INVALID, "storage",
                                "'%s' has other volumes, which the cluster could read and delete", storage);
    }
    return ATL_OK;
}

static enum atl_code check_volumes(struct atl_oneshot *call, const Atoll__Kubernetes__V1__VolumesRequest *in,
                                   struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    call->task_id = in->name;
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_require_owner(&kube.world, kube.fleets[0].settings, err));
    for (size_t i = 0; i < kube.clusters.count; i++) {
        const Atoll__Kubernetes__V1__Cluster *other = (const void *)kube.clusters.items[i].message;
        if (other != NULL && other->volumes != NULL &&
            atl_text_is(other->volumes, in->storage) != (other == kube.cluster))
            return atl_fail(err, ATL_E_INVALID, "storage", "cluster '%s' already has the storage '%s'",
                            other->name, other->volumes);
    }
    ATL_TRY(
        fleet_call(kube.owner, "GET /storage/{storage}", FLEET_PARAMS({"storage", in->storage}), NULL, err));
    return require_unused_storage(&kube, in->storage, err);
}

/* The section names the token before it exists, so a repeated call never takes over the token of a person. */
static enum atl_code make_token(struct fleet_kube *kube, json_object **ret_token, struct atl_error *err)
{
    Atoll__Kubernetes__V1__Cluster *cluster = kube->cluster;
    const bool is_own = cluster->token != NULL;
    if (!is_own)
        cluster->token =
            atl_arena_format(kube->call->arena, "%.*s!kubernetes-%s", (int)strcspn(kube->owner.user, "!"),
                             kube->owner.user, cluster->name);
    const bool exists = has_token(kube);
    if (exists && !is_own)
        return atl_fail(err, ATL_E_EXISTS, NULL, "token %s already exists; delete it", cluster->token);
    if (fleet_call(kube->owner, "GET /access/roles/{roleid}", FLEET_PARAMS({"roleid", VOLUMES_ROLE}), NULL,
                   NULL) != ATL_OK)
        ATL_TRY(fleet_call((struct fleet_api){kube->call, kube->world.caller}, "POST /access/roles",
                           FLEET_PARAMS({"roleid", VOLUMES_ROLE}, {"privs", VOLUMES_PRIVILEGES}), NULL, err));
    ATL_TRY(fleet_kube_commit(kube, NULL, err));
    return call_token(kube, exists ? "PUT" : "POST",
                      (struct atl_param){exists ? "regenerate" : "privsep", "1"}, ret_token, err);
}

static enum atl_code enable_volumes(struct atl_oneshot *call, const Atoll__Kubernetes__V1__VolumesRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    json_object *token = NULL;
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_kube_survey(&kube, err));
    kube.cluster->volumes = in->storage;
    ATL_TRY(make_token(&kube, &token, err));
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_kube_grant(&kube, "/storage/", in->storage, err));
    for (size_t i = 0; i < kube.member_count; i++) {
        struct fleet_guest guest = kube.members[i]->guest;
        fleet_guest_observe(call, kube.members[i]->record, &guest, NULL);
        if (guest.presence == FLEET_UNKNOWN)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the host of %s is silent",
                            kube.members[i]->record->name);
        if (guest.presence == FLEET_PRESENT)
            ATL_TRY(fleet_kube_grant(&kube, "/vms/", fleet_number(call, guest.vmid), err));
    }
    return FLEET_KUBE_RUN(&kube, err, "volumes", "installing the CSI plugin", .in = kube.speaker, .done = 0.5,
                          .variables = FLEET_PARAMS({"STORAGE", in->storage}, {"URL", in->url},
                                                    {"INSECURE", in->insecure ? "true" : "false"},
                                                    {"TOKEN_ID", kube.cluster->token},
                                                    {"TOKEN", atl_json_text(token, "value")}));
}

ATL_ONESHOT(kubernetes_v1_Clusters_EnableVolumes) = {
    .answer = check_volumes, .task_type = "kubevolumes", .work = enable_volumes};
