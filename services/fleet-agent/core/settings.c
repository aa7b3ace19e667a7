/* The sections of fleets.cfg, and the numbers that follow from them. */
#include "core/fleet.h"
#include "pure/base/text.h"

constexpr int FLEETS_MAX = 200;

bool fleet_is_pool(const Atoll__Fleet__V1__Fleet *settings)
{
    return atl_text_is(settings->type, "desktop");
}

bool fleet_is_fresh(const Atoll__Fleet__V1__Fleet *settings)
{
    return fleet_is_pool(settings) && atl_text_is(settings->mode, "fresh");
}

uint32_t fleet_limit(const Atoll__Fleet__V1__Fleet *settings)
{
    return fleet_is_pool(settings) ? settings->seats->max ?: 10 : FLEET_FIRST_BASE - 1;
}

uint32_t fleet_wanted(const Atoll__Fleet__V1__Fleet *settings, int64_t now, atl_zone_fn *zone)
{
    if (!fleet_is_pool(settings))
        return settings->count;

    const Atoll__Fleet__V1__Seats *seats = settings->seats;
    const uint32_t spares = seats->has_spares ? seats->spares : 1;
    const int64_t span_s = (int64_t)(seats->peak_minutes ?: 60) * 60;
    struct atl_calendar calendar;
    int64_t peak = 0;
    const bool is_peak = seats->schedule != NULL &&
                         atl_calendar_parse(seats->schedule, &calendar, NULL) == ATL_OK &&
                         atl_calendar_next(&calendar, now - span_s, zone, &peak) && peak <= now;
    return is_peak && seats->peak_spares > spares ? seats->peak_spares : spares;
}

static enum atl_code check_seats(struct atl_objects *, struct atl_change *change, struct atl_error *err)
{
    const Atoll__Fleet__V1__Fleet *settings = change->after;
    const Atoll__Fleet__V1__Seats *seats = settings->seats;
    struct atl_calendar calendar;
    const uint32_t limit = fleet_limit(settings);
    if (seats->spares > limit || seats->peak_spares > limit)
        return atl_fail(err, ATL_E_INVALID, seats->spares > limit ? "spares" : "peak-spares",
                        "the pool has at most %" PRIu32 " desktops; raise max", limit);
    if ((seats->schedule != NULL) != seats->has_peak_spares)
        return atl_fail(err, ATL_E_INVALID, seats->has_peak_spares ? "schedule" : "peak-spares",
                        "schedule and peak-spares need each other");
    if (seats->has_peak_spares && seats->peak_spares < seats->spares)
        return atl_fail(err, ATL_E_INVALID, "peak-spares", "it must not be below spares");
    if (atl_text_is(seats->idle_action, "hibernate") && !atl_text_is(settings->mode, "personal"))
        return atl_fail(err, ATL_E_INVALID, "idle-action", "only a personal desktop can hibernate");
    if (fleet_is_pool(settings) && (settings->policy->ha || settings->policy->delete_first))
        return atl_fail(err, ATL_E_INVALID, settings->policy->ha ? "ha" : "delete-first",
                        "a desktop pool does not have this setting");
    return seats->schedule != NULL ? atl_calendar_parse(seats->schedule, &calendar, err) : ATL_OK;
}

/* A lost line must not shrink a fleet, replace its members, or make personal desktops fresh. */
static bool is_complete(const struct atl_section *section)
{
    const Atoll__Fleet__V1__Fleet *settings = (const void *)section->message;
    return settings != NULL && settings->type != NULL && settings->fleet != NULL && settings->has_version &&
           (settings->template_ != NULL) != (settings->image != NULL) &&
           (fleet_is_pool(settings) ? settings->mode != NULL : settings->has_count);
}

const struct atl_collection fleet_collection = {
    .path = FLEET_FILE,
    .table = &atl_msg_fleet_v1_Fleet,
    .noun = "fleet",
    .id_field = "fleet",
    .required = "owner group",
    .count_max = FLEETS_MAX,
    .drops_empty = true,
    .is_usable = is_complete,
    .check = check_seats,
};
