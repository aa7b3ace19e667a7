/* Moves a guest from Proxmox VE by that site's own remote-migrate; see move_tunnel.h. */
#include "worker/move_tunnel.h"

#include "atoll/access/v1/access.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/remote/v1/remote.msg.h"
#include "atoll/sdn/v1/zone.msg.h"
#include "atoll/site/v1/site.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/tunnel.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/storage_map.h"

/* Each privilege takes effect only on the paths that the token gets the role on. */
#define PRIVILEGES "Sys.Incoming,Sys.Audit,VM.Allocate,VM.Config.HWType,Datastore.AllocateSpace,SDN.Use"

constexpr int TOKEN_LIFE_S = 24 * 3600; /* the source needs the token for each volume */

static bool lacks_store(const struct site_tunnel_move *move, const char *gateway,
                        const struct site_devices *devices, const struct site_hosts *hosts)
{
    const char *node = move->proposal->target_node;
    const struct site_host *host = node != NULL ? ATL_FIND(hosts->items, hosts->count, node, node) : NULL;
    auto request = pb_datastore_node_request();
    const Atoll__Datastore__V1__ListReply *stores = NULL;
    pb_datastore_node_request_set_node(&request, gateway);
    return host != NULL && site_tunnel_needs_copy(devices, host) &&
           ATL_CALL(site_client(move->target), datastore_v1_Datastores_List, &request, &stores, NULL) ==
               ATL_OK &&
           stores->n_entry == 0;
}

bool site_tunnel_choose(const struct site_tunnel_move *move, const char *gateway,
                        const struct site_devices *devices, const struct site_hosts *hosts, bool is_running)
{
    struct atl_arena *arena = move->target->scratch;
    if (move->in->via != NULL ? strcmp(move->in->via, "tunnel") != 0
                              : !lacks_store(move, gateway, devices, hosts))
        return false;
    pb_site_move_proposal_set_method(move->proposal, "tunnel");
    if (is_running && strcmp(move->guest->type, "qemu") == 0)
        pb_site_move_proposal_add_problems(
            move->proposal, arena, NULL,
            "a running VM cannot come through a tunnel; shut it down, or import it through a backup store");
    return true;
}

/* A token, and a role of the same name. */
struct access {
    const struct site_api *api;
    struct atl_arena *arena;
    struct site_token token;
    const char *tokenid;
    bool has_role;
    bool has_token;
};

static enum atl_code grant_role(const struct access *access, const char *path, struct atl_error *err)
{
    auto request = pb_access_update_acl_request();
    pb_access_update_acl_request_set_path(&request, path);
    pb_access_update_acl_request_set_tokens(&request, access->tokenid);
    pb_access_update_acl_request_set_roles(&request, access->token.name);
    pb_access_update_acl_request_set_propagate(&request, strcmp(path, "/") != 0);
    return ATL_CALL(site_client(access->api), access_v1_Access_UpdateAcl, &request, NULL, err);
}

static enum atl_code grant_paths(const struct access *access, const Atoll__Site__V1__MoveProposal *proposal,
                                 struct atl_error *err)
{
    struct atl_arena *arena = access->arena;
    const Atoll__Sdn__V1__VnetList *vnets = NULL;
    ATL_TRY(grant_role(access, "/", err));
    ATL_TRY(grant_role(access, atl_arena_format(arena, "/vms/%" PRIu32, proposal->target_vmid), err));
    for (const char **name = atl_storage_map_targets(proposal->target_storage, arena); *name != NULL; name++)
        ATL_TRY(grant_role(access, atl_arena_format(arena, "/storage/%s", *name), err));
    ATL_TRY(ATL_CALL(site_client(access->api), sdn_v1_Vnets_List, pb_sdn_list_vnets_request_new(arena),
                     &vnets, err));
    for (const char **name = atl_storage_map_targets(proposal->target_bridge ?: "1", arena); *name != NULL;
         name++) {
        const Atoll__Sdn__V1__VnetRow *vnet = SITE_FIND_ROW(vnets, vnet, *name);
        const char *zone =
            vnet != NULL && vnet->zone != NULL && vnet->zone[0] != '\0' ? vnet->zone : "localnetwork";
        ATL_TRY(grant_role(access, atl_arena_format(arena, "/sdn/zones/%s/%s", zone, *name), err));
    }
    return ATL_OK;
}

static enum atl_code open_access(const struct site_tunnel_move *move, struct access *access,
                                 const char **ret_token, struct atl_error *err)
{
    struct site_guest_settings settings;
    const Atoll__Storage__V1__ListReply *storages = NULL;
    ATL_TRY(site_guest_read_settings(move->guest, false, &settings, err));
    ATL_TRY(ATL_CALL(site_client(move->guest->api), storage_v1_Storage_List,
                     pb_storage_list_request_new(access->arena), &storages, err));
    const char *host_need = site_tunnel_find_host_need(&settings, storages, access->arena);
    if (host_need != NULL)
        atl_task_log(access->api->call->task,
                     "the token of the move gets Sys.Modify on /, because of the setting '%s'", host_need);

    auto role = pb_access_create_role_request();
    pb_access_create_role_request_set_roleid(&role, access->token.name);
    pb_access_create_role_request_set_privs(&role, host_need != NULL ? PRIVILEGES ",Sys.Modify" : PRIVILEGES);
    ATL_TRY(ATL_CALL(site_client(access->api), access_v1_Access_CreateRole, &role, NULL, err));
    access->has_role = true;
    ATL_TRY(site_token_create(access->api, &access->token, ret_token, err));
    access->has_token = true;
    return grant_paths(access, move->proposal, err);
}

static bool close_access(const struct access *access)
{
    auto role = pb_access_delete_role_request();
    pb_access_delete_role_request_set_roleid(&role, access->token.name);
    return (!access->has_token || site_token_delete(access->api, &access->token) == ATL_OK) &&
           (!access->has_role ||
            ATL_CALL(site_client(access->api), access_v1_Access_DeleteRole, &role, NULL, NULL) == ATL_OK);
}

enum atl_code site_move_start_migration(const struct site_tunnel_move *move, struct site_endpoint endpoint,
                                        bool vm_may_run, const char **ret_upid, struct atl_error *err)
{
    auto peer = pb_remote_endpoint();
    peer.apitoken = atl_arena_format(move->guest->api->scratch, "PVEAPIToken=%s", endpoint.token);
    pb_remote_endpoint_set_host(&peer, endpoint.address->host);
    pb_remote_endpoint_set_port(&peer, endpoint.address->port);
    pb_remote_endpoint_set_fingerprint(&peer, endpoint.fingerprint[0] != '\0' ? endpoint.fingerprint : NULL);

    auto target = pb_remote_target();
    target.endpoint = &peer;
    target.has_remove = target.remove = move->in->delete_;
    pb_remote_target_set_vmid(&target, move->proposal->target_vmid);
    pb_remote_target_set_storage(&target, move->proposal->target_storage);
    pb_remote_target_set_bridge(&target, move->proposal->target_bridge ?: "1");
    const struct atl_guest_remote remote = {.target = &target,
                                            .has_bwlimit = move->in->has_bwlimit,
                                            .bwlimit_kib = move->in->bwlimit,
                                            .vm_may_run = vm_may_run};
    return atl_guest_migrate_remote(SITE_GUEST(move->guest), remote, ret_upid, err);
}

static enum atl_code run_migration(const struct site_tunnel_move *move, struct site_endpoint endpoint,
                                   struct atl_error *err)
{
    const struct site_api *source = move->guest->api;
    const char *upid = NULL;
    ATL_TRY(site_move_start_migration(move, endpoint, false, &upid, err));
    atl_task_log(source->call->task, "site '%s' runs the task %s", source->site, upid ?: "");
    return site_api_wait_task(source, upid, err);
}

enum atl_code site_tunnel_transfer(const struct site_tunnel_move *move, const char *owner,
                                   const struct site_address *address, const char *fingerprint,
                                   struct atl_error *err)
{
    struct atl_arena *arena = move->target->scratch;
    struct site_endpoint endpoint = {.address = address, .fingerprint = fingerprint};
    struct access access = {
        .api = move->target, .arena = arena, .token = site_token_for_move(owner, TOKEN_LIFE_S, arena)};
    access.token.is_separate = true;
    access.tokenid = atl_arena_format(arena, "%s!%s", access.token.user, access.token.name);
    enum atl_code code = open_access(move, &access, &endpoint.token, err);
    bool may_run = false; /* without a result, the move may still need the token */
    if (code == ATL_OK) {
        code = run_migration(move, endpoint, err);
        may_run = code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE;
    }
    if (may_run || !close_access(&access))
        atl_task_warn(move->target->call->task,
                      "the token %s stays until it expires in a day; then delete the role %s", access.tokenid,
                      access.token.name);
    return code;
}
