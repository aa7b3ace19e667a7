/* Decides which backups of deleted members expire. */
#include <stdlib.h>

#include "core/fleet.h"
#include "pure/base/text.h"

constexpr int SWEEP_PERIOD_S = 3600;

int64_t fleet_keep_backups_s(const Atoll__Fleet__V1__Fleet *settings)
{
    static const char units[] = "smhd";
    static const int64_t seconds[] = {1, 60, 3600, 86400};
    char *end = NULL;
    const int64_t number = strtol(settings->policy->keep_backups ?: "", &end, 10);
    const char *unit = number > 0 && number <= INT32_MAX && strlen(end) == 1 ? strchr(units, end[0]) : NULL;
    return unit != NULL ? number * seconds[unit - units] : 0;
}

/* A guest that the fleet did not delete may live on at another site, with the same identity. */
bool fleet_expires_backups(const Atoll__Fleet__V1__Fleet *settings, const Atoll__Fleet__V1__Record *record)
{
    const bool is_control = atl_text_is(settings->part_of, settings->fleet);
    const bool is_personal = record->has_data && (record->is_personal || !fleet_is_fresh(settings));
    if (is_control || is_personal || !record->is_drained)
        return false;
    return fleet_keep_backups_s(settings) > 0 && record->vmid != 0 && record->identity != NULL;
}

bool fleet_needs_sweep(const struct fleet *fleet)
{
    const int64_t keep_s = fleet_keep_backups_s(fleet->settings);
    if (keep_s == 0 || fleet->formers == NULL || fleet->formers->n_entry == 0)
        return false;
    const int64_t rested_s = fleet->now - fleet->formers->swept;
    return rested_s < 0 || rested_s >= keep_s || rested_s >= SWEEP_PERIOD_S;
}

bool fleet_is_backup_of(const Atoll__Fleet__V1__Former *former, const Atoll__Storage__V1__ContentRow *backup)
{
    if (!backup->former || backup->protected_ || !backup->has_ctime)
        return false;
    return atl_text_is(backup->identity, former->identity) && backup->ctime <= former->deleted;
}

bool fleet_has_expired(const struct fleet *fleet, const Atoll__Fleet__V1__Former *former)
{
    const int64_t keep_s = fleet_keep_backups_s(fleet->settings);
    return keep_s > 0 && fleet->now - former->deleted >= keep_s;
}
