/* The rights of the workers; see rights.h. */
#include "core/workers/rights.h"

#include <string.h>

#include "atoll/fleet/v1/fleet.atl.h"
#include "pure/access/owner.h"
#include "pure/config/collection.h"

/* Lists the owners that fleet-agent reads from the text. A faulty section has none. */
static struct atl_list list_owners(const char *text, size_t size, struct atl_arena *arena)
{
    static const struct atl_collection fleets = {
        .path = CONFIG_FLEETS, .table = &atl_msg_fleet_v1_Fleet, .id_field = "fleet", .noun = "fleet"};
    struct atl_objects objects = {.collection = &fleets, .arena = arena};
    struct atl_list owners = {0};
    if (atl_objects_read(&objects, text, size, NULL) != ATL_OK)
        return owners;
    for (size_t i = 0; i < objects.count; i++) {
        const Atoll__Fleet__V1__Fleet *fleet = (const void *)objects.items[i].message;
        if (fleet != NULL && fleet->policy != NULL && fleet->policy->owner != NULL)
            atl_list_add(&owners, fleet->policy->owner, arena);
    }
    return owners;
}

static bool caller_may_act_as(const struct config_worker_facts *facts, const char *user)
{
    if (facts->caller == NULL)
        return false;
    struct atl_subject subject;
    atl_subject_assume(&subject, facts->acl, facts->caller, facts->arena);
    return atl_may_act_as(facts->caller, &subject, user);
}

static bool names_method(const char *const *names, const struct atl_rpc *rpc)
{
    for (; names != NULL && *names != NULL; names++)
        if (strcmp(*names, "*") == 0 || strcmp(*names, rpc->name) == 0)
            return true;
    return false;
}

static bool may_call(const struct config_worker_facts *facts, const Atoll__Store__V1__WorkerCall *call,
                     const struct atl_rpc *rpc)
{
    const struct atl_worker *worker = facts->worker;
    if (call->user == NULL && !call->as_root)
        return names_method(worker->as_server, rpc);
    if (rpc->perm == NULL) /* the method would ignore the user, and see only the name of config-store */
        return false;
    if (call->user == NULL)
        return names_method(worker->as_root, rpc);
    if (caller_may_act_as(facts, call->user))
        return true;
    const struct atl_list owners = list_owners(facts->fleets, facts->fleets_size, facts->arena);
    return worker->keeps_fleets && atl_list_has(&owners, call->user);
}

enum atl_code config_worker_check_call(const struct config_worker_facts *facts,
                                       const Atoll__Store__V1__WorkerCall *call, const struct atl_rpc *rpc,
                                       struct atl_error *err)
{
    if (may_call(facts, call, rpc))
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL, "%s may not call %s as %s", facts->worker->name, rpc->name,
                    call->user ?: (call->as_root ? "root@pam" : facts->worker->server));
}

enum atl_code config_worker_check_owners(const struct config_worker_facts *facts, const char *text,
                                         size_t size, struct atl_error *err)
{
    const struct atl_list before = list_owners(facts->fleets, facts->fleets_size, facts->arena);
    const struct atl_list after = list_owners(text, size, facts->arena);
    for (size_t i = 0; i < after.count; i++)
        if (!atl_list_has(&before, after.items[i]) && !caller_may_act_as(facts, after.items[i]))
            return atl_fail(err, ATL_E_DENIED, "owner", "%s may not make %s the owner of a fleet",
                            facts->worker->name, after.items[i]);
    return ATL_OK;
}
