/* The settings of high availability. */
#include "ha/settings.h"

#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/ha/v1/state.msg.h"
#include "ha/times.h"
#include "pure/codec/codec.h"

static const Atoll__Cluster__V1__Datacenter *read_options(const char *text, struct atl_arena *arena)
{
    static const Atoll__Cluster__V1__Datacenter none = ATOLL__CLUSTER__V1__DATACENTER__INIT;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (text == NULL || atl_guest_decode(&atl_msg_cluster_v1_Datacenter, text, strlen(text), arena, &sections,
                                         &count, NULL) != ATL_OK)
        return &none;
    return (const void *)sections[0].message;
}

Atoll__Ha__V1__Settings *atl_ha_settings(const char *text, struct atl_arena *arena)
{
    const Atoll__Cluster__V1__Datacenter *options = read_options(text, arena);
    const Atoll__Ha__V1__HaOptions *ha = options->ha;
    const Atoll__Ha__V1__CrsOptions *crs = options->crs;
    auto settings = pb_ha_settings_new(arena);
    pb_ha_settings_set_tick_ms(settings, ha != NULL && ha->has_tick ? ha->tick : ATL_HA_TICK_MS);
    settings->shutdown_policy = atl_arena_strdup(
        arena, ha != NULL && ha->shutdown_policy != NULL ? ha->shutdown_policy : "conditional");
    settings->rebalance = atl_arena_strdup(arena, "off");
    if (options->fencing != NULL && strcmp(options->fencing, "watchdog") == 0)
        pb_ha_settings_set_watchdogs_alone(settings, true);
    if (crs == NULL)
        return settings;
    settings->has_rebalance_on_start = crs->has_ha_rebalance_on_start;
    settings->rebalance_on_start = crs->ha_rebalance_on_start;
    if (crs->rebalance != NULL)
        settings->rebalance = crs->rebalance;
    else if (crs->ha_auto_rebalance)
        settings->rebalance = atl_arena_strdup(arena, "act");
    settings->has_moves_per_hour = crs->has_moves_per_hour;
    settings->moves_per_hour = crs->moves_per_hour;
    return settings;
}
