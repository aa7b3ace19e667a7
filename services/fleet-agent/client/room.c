/* Finds a fleet that could not fit into the limits of its pool even if the pool had no other guest. */
#include "atoll/pool/v1/pool.msg.h"
#include "client/inventory.h"
#include "pure/base/text.h"

constexpr int MEBIBYTE = 1 << 20;

/* Returns MiB, or 0 if an image decides. */
static int64_t memory_of_member(const struct fleet_inventory *inventory, const struct fleet *fleet)
{
    const Atoll__Cluster__V1__ResourcesRow *source =
        atl_map_get(&inventory->rows, fleet->settings->template_ ?: "");
    if (fleet->settings->blueprint->has_memory)
        return fleet->settings->blueprint->memory;
    return source != NULL ? source->maxmem / MEBIBYTE : 0;
}

/* What other guests of the fleet take of the pool beside its members. */
struct extra_room {
    int64_t guests;
    int64_t cores;
    int64_t memory_mib;
};

/* These are the templates that stay, and the old members of one batch. */
static struct extra_room count_extra_room(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                          uint32_t members)
{
    const Atoll__Fleet__V1__Policy *policy = fleet->settings->policy;
    const bool has_members = members > 0 && !fleet_is_pool(fleet->settings);
    uint32_t batch = policy->delete_first || !has_members ? 0 : policy->batch ?: 2;
    struct extra_room extra = {0};
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        const Atoll__Cluster__V1__ResourcesRow *row =
            atl_map_get(&inventory->rows, fleet_format_integer(inventory->call, member->record->vmid) ?: "");
        if (row == NULL || !fleet_is_outdated(fleet, member) ||
            !atl_text_is(row->pool, fleet->settings->blueprint->pool))
            continue;
        const bool stays =
            member->record->is_base
                ? fleet_keeps_base(fleet, member) || (has_members && fleet_has_living_clones(fleet, member))
                : batch > 0 && fleet_is_counted(fleet, member);
        if (!stays)
            continue;
        batch -= !member->record->is_base;
        extra.guests++;
        extra.cores += (int64_t)row->maxcpu;
        extra.memory_mib += row->maxmem / MEBIBYTE;
    }
    return extra;
}

enum atl_code fleet_check_room(const struct fleet_inventory *inventory, const struct fleet *fleet,
                               uint32_t members, struct atl_error *err)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = fleet->settings->blueprint;
    if (blueprint->pool == NULL)
        return ATL_OK;
    auto request = pb_pool_list_pools_request();
    const Atoll__Pool__V1__ListPoolsReply *pools = NULL;
    pb_pool_list_pools_request_set_poolid(&request, blueprint->pool);
    ATL_TRY(ATL_CALL(fleet_root(inventory->call), pool_v1_Pools_ListPools, &request, &pools, err));
    const Atoll__Pool__V1__PoolLimits *limits = pools->n_entry > 0 ? pools->entry[0]->limits : NULL;
    if (limits == NULL)
        return ATL_OK;

    const bool has_base = fleet_needs_base(fleet);
    const struct extra_room extra = count_extra_room(inventory, fleet, members);
    const struct {
        const char *name;
        int64_t limit;
        int64_t each;
        int64_t extra;
    } needs[] = {{"max-guests", limits->max_guests, 1, extra.guests},
                 {"max-cores", limits->max_cores, blueprint->cores, blueprint->has_cores ? extra.cores : 0},
                 {"max-memory", limits->max_memory, memory_of_member(inventory, fleet), extra.memory_mib}};
    for (size_t i = 0; i < ATL_COUNT(needs); i++) {
        const int64_t limit = needs[i].limit;
        const int64_t needed = needs[i].each * (members + has_base);
        if (limit > 0 && needed > limit)
            return atl_fail(err, ATL_E_INVALID, "pool",
                            "pool '%s' has %s %" PRId64 ", but a fleet of %" PRIu32 "%s needs %" PRId64,
                            blueprint->pool, needs[i].name, limit, members,
                            has_base ? " with its own template" : "", needed);
        if (limit > 0 && needed + needs[i].extra > limit)
            return atl_fail(err, ATL_E_INVALID, "pool",
                            "pool '%s' has %s %" PRId64 ", but the fleet needs %" PRId64
                            " with its old version; lower batch, set delete-first=1 or keep-previous=0, or "
                            "scale to 0 first",
                            blueprint->pool, needs[i].name, limit, needed + needs[i].extra);
    }
    return ATL_OK;
}
