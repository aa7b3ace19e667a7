/* Finds a fleet that could not fit into the limits of its pool even if the pool had no other guest. */
#include "atoll/pool/v1/pool.msg.h"
#include "client/inventory.h"

enum { MEBIBYTE = 1 << 20 };

/* Returns MiB, or 0 if an image decides. */
static int64_t memory_of_member(const struct fleet_inventory *inventory, const struct fleet *fleet)
{
    const Atoll__Cluster__V1__ResourcesRow *source =
        atl_map_get(&inventory->rows, fleet->settings->template_ ?: "");
    if (fleet->settings->blueprint->has_memory)
        return fleet->settings->blueprint->memory;
    return source != NULL ? source->maxmem / MEBIBYTE : 0;
}

enum atl_code fleet_check_room(const struct fleet_inventory *inventory, const struct fleet *fleet,
                               uint32_t members, struct atl_error *err)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = fleet->settings->blueprint;
    if (blueprint->pool == NULL)
        return ATL_OK;
    Atoll__Pool__V1__ListPoolsRequest request = pb_pool_list_pools_request();
    const Atoll__Pool__V1__ListPoolsReply *pools = NULL;
    pb_pool_list_pools_request_set_poolid(&request, blueprint->pool);
    ATL_TRY(ATL_CALL(fleet_root(inventory->call), pool_v1_Pools_ListPools, &request, &pools, err));
    const Atoll__Pool__V1__PoolLimits *limits = pools->n_entry > 0 ? pools->entry[0]->limits : NULL;
    if (limits == NULL)
        return ATL_OK;

    const bool has_base = fleet_needs_base(fleet);
    const struct {
        const char *name;
        int64_t limit;
        int64_t each;
    } needs[] = {{"max-guests", limits->max_guests, 1},
                 {"max-cores", limits->max_cores, blueprint->cores},
                 {"max-memory", limits->max_memory, memory_of_member(inventory, fleet)}};
    for (size_t i = 0; i < ATL_COUNT(needs); i++) {
        const int64_t limit = needs[i].limit;
        const int64_t needed = needs[i].each * (members + has_base);
        if (limit > 0 && needed > limit)
            return atl_fail(err, ATL_E_INVALID, "pool",
                            "pool '%s' has %s %" PRId64 ", but a fleet of %" PRIu32 "%s needs %" PRId64,
                            blueprint->pool, needs[i].name, limit, members,
                            has_base ? " with its own template" : "", needed);
    }
    return ATL_OK;
}
