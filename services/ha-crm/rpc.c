/* Registers the methods of atoll.ha.v1.Ha, and defines the helpers that their handlers share. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/local.atl.h"
#include "atoll/ha/v1/state.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "crm.h"
#include "ha/paths.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "tree/cache_text.h"
#include "tree/txn.h"

enum atl_code crm_sid(const struct crm *crm, const char *given, struct atl_arena *arena, const char **ret_sid,
                      struct atl_error *err)
{
    const char *colon = strchr(given, ':');
    bool vm = atl_text_begins(given, "vm:");
    const char *node = NULL;
    char *end = NULL;
    unsigned long vmid = strtoul(colon != NULL ? colon + 1 : given, &end, 10);
    if (colon != NULL && !vm && !atl_text_begins(given, "ct:"))
        return atl_fail(err, ATL_E_INVALID, "sid",
                        ATL_CODED("resource-id-form", "'%s' is not a resource id: use vm:ID or ct:ID"),
                        given);
    if (*end != '\0' || vmid < 100 || vmid > 999999999)
        return atl_fail(err, ATL_E_INVALID, "sid", "'%s': the guest id must be from 100 to 999999999", given);
    const char *type = crm_guest(crm, (uint32_t)vmid, arena, &node);
    if (colon == NULL && type == NULL)
        return atl_fail(err, ATL_E_ABSENT, "sid", ATL_CODED("no-guest-of-id", "there is no guest %lu"), vmid);
    if (colon != NULL && type != NULL && strncmp(given, type, 2) != 0)
        return atl_fail(err, ATL_E_INVALID, "sid", "guest %lu is a %s: its resource is %s:%lu", vmid,
                        strcmp(type, "vm") == 0 ? "virtual machine" : "container", type, vmid);
    *ret_sid = colon != NULL ? atl_arena_strdup(arena, given) : atl_arena_format(arena, "%s:%lu", type, vmid);
    return ATL_OK;
}

void crm_warn(struct atl_request *request, void *user)
{
    static const char *const audit[] = {"Sys.Audit", NULL};
    const struct crm *crm = user;
    const struct atl_principal *principal = atl_request_principal(request);
    if (principal->user == NULL ||
        atl_authorizer_require(crm->authorizer, principal, "/", audit, NULL) != ATL_OK)
        return;
    for (enum crm_file file = CRM_RESOURCES; file < CRM_FILES; file++)
        atl_tree_cache_warn(atl_tree_cache_get(crm->tree_cache, crm_files[file].path), request);
    atl_tree_cache_warn(atl_tree_cache_get(crm->tree_cache, "datacenter.cfg"), request);
}

void crm_edit(struct crm *crm, struct atl_request *request, const ProtobufCMessage *input, atl_edit_fn *make)
{
    Atoll__Task__V1__Nothing *nothing = pb_task_nothing_new(atl_request_arena(request));
    atl_edit_begin(crm->edits, &(const struct atl_edit){.request = request,
                                                        .input = input,
                                                        .output = &nothing->base,
                                                        .make = make,
                                                        .warn = crm_warn,
                                                        .user = crm});
}

void crm_answer(struct crm *crm, struct atl_collection_server server, struct atl_request *request,
                const ProtobufCMessage *input)
{
    server.cache = crm->tree_cache;
    server.edits = crm->edits;
    server.user = crm;
    server.warn = crm_warn;
    atl_collection_answer(&server, request, input);
}

enum atl_code crm_need_node(const struct crm *crm, const char *node, struct atl_error *err)
{
    for (size_t i = 0; i < crm->members.count; i++)
        if (strcmp(crm->members.nodes[i], node) == 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "node", ATL_CODED("no-such-node", "no such cluster node '%s'"), node);
}

static void write_message(struct atl_txn *txn, const char *path, const ProtobufCMessage *message,
                          struct atl_arena *arena)
{
    const ProtobufCBinaryData bytes = atl_pack(message, arena);
    atl_txn_put(txn, path, bytes.data, bytes.len);
}

enum atl_code crm_queue_request(struct atl_request *request, struct atl_txn *txn,
                                Atoll__Ha__V1__Request *ha_request, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_principal *principal = atl_request_principal(request);
    uint64_t random = 0;
    if (!atl_random_bytes(&random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "cannot get random bytes from the kernel");
    ha_request->user = atl_arena_strdup(arena, principal->user ?: principal->service);
    /* The names sort by creation time, as far as the clocks of the nodes agree. */
    char *path = atl_arena_format(arena, ATL_HA_REQUEST "%012" PRId64 "-%016" PRIx64,
                                  atl_clock_wall_seconds(), random);
    atl_txn_absent(txn, path);
    write_message(txn, path, &ha_request->base, arena);
    return ATL_OK;
}

ATL_HANDLERS(ha_v1_Ha, struct crm, .ListResources_try = crm_rpc_resources,
             .AddResource_any = crm_rpc_change_resource, .GetResource_try = crm_rpc_resource,
             .SetResource_any = crm_rpc_change_resource, .RemoveResource_any = crm_rpc_change_resource,
             .Migrate = crm_rpc_migrate, .Relocate = crm_rpc_relocate, .Stop = crm_rpc_stop,
             .Why_try = crm_rpc_why, .CheckResource_try = crm_rpc_check_resource,
             .ListRules_try = crm_rpc_rules, .AddRule_any = crm_rpc_change_rule, .GetRule_try = crm_rpc_rule,
             .SetRule_any = crm_rpc_change_rule, .RemoveRule_any = crm_rpc_change_rule,
             .ListGroups_any = crm_rpc_groups, .AddGroup_any = crm_rpc_groups, .GetGroup_any = crm_rpc_groups,
             .SetGroup_any = crm_rpc_groups, .RemoveGroup_any = crm_rpc_groups,
             .ListFencing_any = crm_rpc_fencings, .GetFencing_any = crm_rpc_fencings,
             .SetFencing_any = crm_rpc_fencings, .RemoveFencing_any = crm_rpc_fencings,
             .TestFencing_try = crm_rpc_fencing_test, .Current = crm_rpc_current,
             .ManagerStatus = crm_rpc_manager_status, .Arm = crm_rpc_arm, .Disarm = crm_rpc_disarm,
             .EnableMaintenance = crm_rpc_maintenance, .DisableMaintenance = crm_rpc_maintenance,
             .Balance = crm_rpc_balance, .Simulate = crm_rpc_simulate);

ATL_HANDLERS(ha_v1_Affinity, struct crm, .Effects_try = crm_rpc_effects);

void crm_serve(struct crm *crm)
{
    ATL_SERVE(crm->bus, ha_v1_Ha, crm);
    ATL_SERVE(crm->bus, ha_v1_Affinity, crm);
}
