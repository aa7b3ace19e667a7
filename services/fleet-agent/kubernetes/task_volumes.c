/* Gives a cluster a storage for the CSI plugin, and a token for that storage and for its own guests. */
#include "atoll/access/v1/access.msg.h"
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"
#include "pure/storage/claim.h"

#define VOLUMES_ROLE "KubernetesVolumes"
#define VOLUMES_PRIVILEGES                                                                                   \
    "VM.Audit,VM.Config.Disk,Datastore.Allocate,Datastore.AllocateSpace,Datastore.Audit"

static bool has_token(const struct fleet_kube *kube)
{
    return kube->cluster->token != NULL && atl_acl_token(kube->inventory.acl, kube->cluster->token) != NULL;
}

enum atl_code fleet_kube_grant(const struct fleet_kube *kube, const char *folder, const char *name,
                               struct atl_error *err)
{
    if (!has_token(kube))
        return ATL_OK;
    auto request = pb_access_update_acl_request();
    request.path = atl_arena_format(kube->call->arena, "%s%s", folder, name);
    request.tokens = kube->cluster->token;
    pb_access_update_acl_request_set_roles(&request, VOLUMES_ROLE);
    return ATL_CALL(fleet_client(kube->owner), access_v1_Access_UpdateAcl, &request, NULL, err);
}

static void split_token(const struct fleet_kube *kube, char **ret_user, char **ret_name)
{
    *ret_name = atl_arena_strdup(kube->call->arena, kube->cluster->token);
    *ret_user = strsep(ret_name, "!");
}

static enum atl_code create_token(const struct fleet_kube *kube, const char **ret_secret,
                                  struct atl_error *err)
{
    auto request = pb_access_create_token_request();
    const Atoll__Access__V1__CreateTokenReply *reply = NULL;
    split_token(kube, &request.userid, &request.tokenid);
    pb_access_create_token_request_set_privsep(&request, true);
    ATL_TRY(ATL_CALL(fleet_client(kube->owner), access_v1_Access_CreateToken, &request, &reply, err));
    *ret_secret = reply->value ?: "";
    return ATL_OK;
}

static enum atl_code renew_token(const struct fleet_kube *kube, const char **ret_secret,
                                 struct atl_error *err)
{
    auto request = pb_access_update_token_request();
    const Atoll__Access__V1__UpdateTokenReply *reply = NULL;
    split_token(kube, &request.userid, &request.tokenid);
    pb_access_update_token_request_set_regenerate(&request, true);
    ATL_TRY(ATL_CALL(fleet_client(kube->owner), access_v1_Access_UpdateToken, &request, &reply, err));
    *ret_secret = reply->value ?: "";
    return ATL_OK;
}

enum atl_code fleet_kube_delete_token(const struct fleet_kube *kube, struct atl_error *err)
{
    if (!has_token(kube))
        return ATL_OK;
    auto request = pb_access_delete_token_request();
    split_token(kube, &request.userid, &request.tokenid);
    return ATL_CALL(fleet_client(kube->owner), access_v1_Access_DeleteToken, &request, NULL, err);
}

static enum atl_code require_unused_storage(const struct fleet_kube *kube, const char *storage,
                                            struct atl_error *err)
{
    for (size_t i = 0; i < kube->inventory.resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = kube->inventory.resources->entry[i];
        if (!atl_text_is(row->storage, storage))
            continue;
        auto request = pb_storage_list_content_request();
        const Atoll__Storage__V1__ListContentReply *volumes = NULL;
        request.node = row->node;
        request.storage = row->storage;
        ATL_TRY(ATL_CALL(fleet_root(kube->call), storage_v1_Storage_ListContent, &request, &volumes, err));
        for (size_t k = 0; k < volumes->n_entry; k++)
            if (!atl_volid_is_claim(volumes->entry[k]->volid ?: ""))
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
    ATL_TRY(fleet_require_owner(&kube.inventory, kube.fleets[0].settings, err));
    for (size_t i = 0; i < kube.clusters.count; i++) {
        const Atoll__Kubernetes__V1__Cluster *other = (const void *)kube.clusters.items[i].message;
        if (other != NULL && other->volumes != NULL &&
            atl_text_is(other->volumes, in->storage) != (other == kube.cluster))
            return atl_fail(err, ATL_E_INVALID, "storage", "cluster '%s' already has the storage '%s'",
                            other->name, other->volumes);
    }
    auto request = pb_storage_get_request();
    request.storage = in->storage;
    ATL_TRY(ATL_CALL(fleet_client(kube.owner), storage_v1_Storage_Get, &request, NULL, err));
    return require_unused_storage(&kube, in->storage, err);
}

static enum atl_code ensure_role(const struct fleet_kube *kube, struct atl_error *err)
{
    auto query = pb_access_get_role_request();
    pb_access_get_role_request_set_roleid(&query, VOLUMES_ROLE);
    if (ATL_CALL(fleet_client(kube->owner), access_v1_Access_GetRole, &query, NULL, NULL) == ATL_OK)
        return ATL_OK;
    auto request = pb_access_create_role_request();
    pb_access_create_role_request_set_roleid(&request, VOLUMES_ROLE);
    pb_access_create_role_request_set_privs(&request, VOLUMES_PRIVILEGES);
    return ATL_CALL(fleet_client((struct fleet_api){kube->call, kube->inventory.caller}),
                    access_v1_Access_CreateRole, &request, NULL, err);
}

/* The section names the token before it exists, so a repeated call never takes over the token of a person. */
static enum atl_code make_token(struct fleet_kube *kube, const char **ret_secret, struct atl_error *err)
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
    ATL_TRY(ensure_role(kube, err));
    ATL_TRY(fleet_kube_commit(kube, NULL, err));
    return (exists ? renew_token : create_token)(kube, ret_secret, err);
}

static enum atl_code enable_volumes(struct atl_oneshot *call, const Atoll__Kubernetes__V1__VolumesRequest *in,
                                    struct atl_error *err)
{
    struct fleet_kube kube = {.call = call};
    const char *secret = "";
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_kube_survey(&kube, err));
    kube.cluster->volumes = in->storage;
    ATL_TRY(make_token(&kube, &secret, err));
    ATL_TRY(fleet_kube_open(&kube, in->name, err));
    ATL_TRY(fleet_kube_grant(&kube, "/storage/", in->storage, err));
    for (size_t i = 0; i < kube.member_count; i++) {
        struct fleet_guest guest = kube.members[i]->guest;
        fleet_guest_observe(call, kube.members[i]->record, &guest, NULL);
        if (guest.presence == FLEET_UNKNOWN)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the host of %s is silent",
                            kube.members[i]->record->name);
        if (guest.presence == FLEET_PRESENT)
            ATL_TRY(fleet_kube_grant(&kube, "/vms/", fleet_format_integer(call, guest.vmid), err));
    }
    return FLEET_KUBE_RUN(&kube, err, "volumes", "installing the CSI plugin", .in = kube.speaker, .done = 0.5,
                          .variables =
                              FLEET_KUBE_VARIABLES({"STORAGE", in->storage}, {"URL", in->url},
                                                   {"INSECURE", in->insecure ? "true" : "false"},
                                                   {"TOKEN_ID", kube.cluster->token}, {"TOKEN", secret}));
}

ATL_ONESHOT(kubernetes_v1_Clusters_EnableVolumes) = {.answer = check_volumes, .work = enable_volumes};
