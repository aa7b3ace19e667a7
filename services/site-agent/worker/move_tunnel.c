/* Moves a guest from Proxmox VE by that site's own remote-migrate; see move_tunnel.h. */
#include "worker/move_tunnel.h"

#include "atoll/site/v1/site.msg.h"
#include "core/tunnel.h"
#include "io/random.h"
#include "pure/array.h"
#include "pure/storage_map.h"
#include "pure/text.h"

#define TOKEN_PATH " /access/users/{userid}/token/{tokenid}"
/* Each privilege takes effect only on the paths that the token gets the role on. */
#define PRIVILEGES "Sys.Incoming,Sys.Audit,VM.Allocate,VM.Config.HWType,Datastore.AllocateSpace,SDN.Use"

enum { TOKEN_LIFE_S = 24 * 3600 }; /* the source needs the token for each volume */

static bool lacks_store(const struct site_tunnel_move *move, const char *gateway,
                        const struct site_devices *devices, const struct site_hosts *hosts)
{
    const char *node = move->proposal->target_node;
    const struct site_host *host = node != NULL ? ATL_FIND(hosts->items, hosts->count, node, node) : NULL;
    json_object *stores = NULL;
    return host != NULL && site_tunnel_needs_copy(devices, host) &&
           site_api_call(move->target, "GET /nodes/{node}/backup-stores", SITE_PARAMS({"node", gateway}),
                         &stores, NULL) == ATL_OK &&
           atl_json_length(stores) == 0;
}

bool site_tunnel_choose(const struct site_tunnel_move *move, const char *gateway,
                        const struct site_devices *devices, const struct site_hosts *hosts, bool is_running)
{
    struct atl_arena *arena = &move->target->scratch->arena;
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
    struct atl_param user;
    struct atl_param name;
    const char *tokenid;
    bool has_role;
    bool has_token;
};

static enum atl_code grant_role(const struct access *access, const char *path, struct atl_error *err)
{
    return site_api_call(access->api, "PUT /access/acl",
                         SITE_PARAMS({"path", path}, {"tokens", access->tokenid},
                                     {"roles", access->name.value},
                                     {"propagate", strcmp(path, "/") == 0 ? "0" : "1"}),
                         NULL, err);
}

static enum atl_code grant_paths(const struct access *access, const Atoll__Site__V1__MoveProposal *proposal,
                                 struct atl_error *err)
{
    struct atl_arena *arena = access->arena;
    json_object *vnets = NULL;
    ATL_TRY(grant_role(access, "/", err));
    ATL_TRY(grant_role(access, atl_arena_format(arena, "/vms/%" PRIu32, proposal->target_vmid), err));
    for (const char **name = atl_storage_map_targets(proposal->target_storage, arena); *name != NULL; name++)
        ATL_TRY(grant_role(access, atl_arena_format(arena, "/storage/%s", *name), err));
    ATL_TRY(site_api_call(access->api, "GET /cluster/sdn/vnets", NULL, &vnets, err));
    for (const char **name = atl_storage_map_targets(proposal->target_bridge ?: "1", arena); *name != NULL;
         name++) {
        const char *zone =
            atl_json_trimmed(atl_json_find(vnets, "vnet", *name), "zone", arena) ?: "localnetwork";
        ATL_TRY(grant_role(access, atl_arena_format(arena, "/sdn/zones/%s/%s", zone, *name), err));
    }
    return ATL_OK;
}

static enum atl_code open_access(const struct site_tunnel_move *move, struct access *access,
                                 const char **ret_secret, struct atl_error *err)
{
    json_object *settings = NULL;
    json_object *storages = NULL;
    json_object *token = NULL;
    ATL_TRY(site_guest_call(move->guest, "GET /config", NULL, &settings, err));
    ATL_TRY(site_api_call(move->guest->api, "GET /storage", NULL, &storages, err));
    const char *host_need = site_tunnel_find_host_need(move->guest->type, settings, storages, access->arena);
    if (host_need != NULL)
        atl_task_log(access->api->call->task,
                     "the token of the move gets Sys.Modify on /, because of the setting '%s'", host_need);
    ATL_TRY(site_api_call(access->api, "POST /access/roles",
                          SITE_PARAMS({"roleid", access->name.value},
                                      {"privs", host_need != NULL ? PRIVILEGES ",Sys.Modify" : PRIVILEGES}),
                          NULL, err));
    access->has_role = true;
    const char *expiry = site_number(access->api->scratch, atl_clock_wall_seconds() + TOKEN_LIFE_S);
    ATL_TRY(site_api_call(access->api, "POST" TOKEN_PATH,
                          SITE_PARAMS(access->user, access->name, {"privsep", "1"}, {"expire", expiry}),
                          &token, err));
    access->has_token = true;
    *ret_secret = atl_json_text(token, "value");
    return grant_paths(access, move->proposal, err);
}

static bool close_access(const struct access *access)
{
    return (!access->has_token ||
            site_api_call(access->api, "DELETE" TOKEN_PATH, SITE_PARAMS(access->user, access->name), NULL,
                          NULL) == ATL_OK) &&
           (!access->has_role ||
            site_api_call(access->api, "DELETE /access/roles/{roleid}",
                          SITE_PARAMS({"roleid", access->name.value}), NULL, NULL) == ATL_OK);
}

static enum atl_code run_migration(const struct site_tunnel_move *move, const char *endpoint,
                                   struct atl_error *err)
{
    const struct site_api *source = move->guest->api;
    const Atoll__Site__V1__MoveProposal *proposal = move->proposal;
    json_object *task = NULL;
    ATL_TRY(site_guest_call(
        move->guest, "POST /remote_migrate",
        SITE_PARAMS(
            {"target-endpoint", endpoint},
            {"target-vmid", site_number(source->scratch, proposal->target_vmid)},
            {"target-storage", proposal->target_storage}, {"target-bridge", proposal->target_bridge ?: "1"},
            {"restart", strcmp(move->guest->type, "lxc") == 0 ? "1" : NULL},
            {"delete", move->in->delete_ ? "1" : NULL},
            {"bwlimit", move->in->has_bwlimit ? site_number(source->scratch, move->in->bwlimit) : NULL}),
        &task, err));
    atl_task_log(source->call->task, "site '%s' runs the task %s", source->site,
                 json_object_get_string(task) ?: "");
    return site_task_wait(source, task, err);
}

enum atl_code site_tunnel_transfer(const struct site_tunnel_move *move, const char *owner,
                                   const struct site_address *address, const char *fingerprint,
                                   struct atl_error *err)
{
    struct atl_arena *arena = &move->target->scratch->arena;
    char random[ATL_UUID_SIZE];
    const char *secret = NULL;
    struct access access = {
        .api = move->target,
        .arena = arena,
        .user = {"userid", atl_arena_strndup(arena, owner, strcspn(owner, "!"))},
        .name = {"tokenid", atl_arena_format(arena, "move-%.8s", atl_random_uuid(random))}};
    access.tokenid = atl_arena_format(arena, "%s!%s", access.user.value, access.name.value);
    enum atl_code code = open_access(move, &access, &secret, err);
    bool may_run = false; /* without a result, the move may still need the token */
    if (code == ATL_OK) {
        code = run_migration(move,
                             atl_arena_format(arena, "host=%s,port=%u,apitoken=PVEAPIToken=%s=%s%s%s",
                                              address->host, address->port, access.tokenid, secret,
                                              fingerprint[0] != '\0' ? ",fingerprint=" : "", fingerprint),
                             err);
        may_run = code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE;
    }
    if (may_run || !close_access(&access))
        atl_task_warn(move->target->call->task,
                      "the token %s stays until it expires in a day; then delete the role %s", access.tokenid,
                      access.name.value);
    return code;
}
