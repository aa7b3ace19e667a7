/* Gives the members of a desktop pool to users. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/ip.h"

constexpr int BOOT_S = 120;

bool fleet_keeps_in_bin(const Atoll__Fleet__V1__Fleet *settings, const Atoll__Fleet__V1__Record *record)
{
    if (!atl_text_is(settings->type, "desktop"))
        return atl_text_is(settings->type, "kubernetes") ||
               record->stage >= FLEET_CONFIGURED; /* it may have run */
    if (record->is_base)                          /* linked clones in the bin need it */
        return !fleet_is_fresh(settings);
    return record->has_data && (record->is_personal || !fleet_is_fresh(settings));
}

bool fleet_is_personal(const struct fleet *fleet, const Atoll__Fleet__V1__Record *record)
{
    return record->has_data && (record->is_personal || !fleet_is_fresh(fleet->settings));
}

void fleet_note_use(const struct fleet *fleet, Atoll__Fleet__V1__Record *record)
{
    record->has_data = true;
    pb_fleet_record_set_is_personal(record, fleet_is_personal(fleet, record));
}

bool fleet_desktop_admits(const struct atl_acl *acl, const Atoll__Fleet__V1__Fleet *settings,
                          const char *user)
{
    const struct atl_group *group =
        fleet_is_pool(settings) ? atl_acl_group(acl, settings->group ?: "") : NULL;
    return group != NULL && atl_list_has(&group->members, user);
}

/* It follows common/pure/access/seats.c. Without a group, that gives no right, but the pool keeps the
 * desktops. */
void fleet_judge_right(const struct fleet *fleet, const struct atl_acl *acl, struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    const struct fleet_guest *guest = &member->guest;
    const bool is_other = guest->presence == FLEET_ABSENT || guest->presence == FLEET_FOREIGN ||
                          (guest->marked_identity == NULL &&
                           atl_guest_identity_compare(guest->identity, record->identity) == ATL_GUEST_OTHER);
    if (record->user == NULL || (record->has_seat && is_other))
        return;
    /* The migration of the tree decides a right that has no `has_seat` yet. Until then, the desktop stays. */
    if (!record->has_seat)
        member->has_right = record->is_granted && !record->has_has_seat;
    else if (record->phase == FLEET_READY)
        member->has_right =
            fleet->settings->group == NULL || fleet_desktop_admits(acl, fleet->settings, record->user);
}

/* Without the group, user.cfg may only be damaged. */
bool fleet_has_lost_user(const struct fleet *fleet, const struct atl_acl *acl,
                         const Atoll__Fleet__V1__Record *record)
{
    return record->has_seat && record->user != NULL &&
           atl_acl_group(acl, fleet->settings->group ?: "") != NULL &&
           atl_acl_user(acl, record->user) == NULL && !atl_text_is(record->user, "root@pam");
}

bool fleet_is_abandoned(const struct fleet_member *member)
{
    return member->record->is_granted && !member->has_right;
}

struct fleet_member *fleet_find_desktop(const struct fleet *fleet, const char *user)
{
    struct fleet_member *newest = NULL;
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (atl_text_is(member->record->user, user) && fleet_is_alive(member) &&
            !fleet_is_abandoned(member) && (newest == NULL || member->record->since > newest->record->since))
            newest = member;
    }
    return newest;
}

/* Returns 0 for a member that no user can get. */
static uint64_t rank_spare(const struct fleet *fleet, const struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    if (!fleet_is_counted(fleet, member) ||
        (record->phase == FLEET_READY && member->guest.presence != FLEET_PRESENT))
        return 0;
    if (!fleet_is_serving(member))
        return fleet->head->is_paused ? 0 : 1;
    return 2U + 2U * !fleet_is_outdated(fleet, member) + (fleet->now - record->since >= BOOT_S);
}

/* Among equal spares each user prefers another, so that users who ask at once seldom conflict. */
static struct fleet_member *choose_spare(const struct fleet *fleet, const char *user)
{
    struct fleet_member *best = NULL;
    uint64_t highest = UINT32_MAX;
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        const uint32_t hash = atl_fnv32_text(atl_fnv32_text(ATL_FNV32_INIT, member->record->mark), user);
        const uint64_t rank = rank_spare(fleet, member) << 32 | hash;
        if (rank > highest) {
            best = member;
            highest = rank;
        }
    }
    return best;
}

struct fleet_member *fleet_claim(struct fleet *fleet, const char *user)
{
    if (fleet->head->is_deleting)
        return NULL;
    struct fleet_member *member = fleet_find_desktop(fleet, user) ?: choose_spare(fleet, user);
    if (member == NULL && !fleet->head->is_paused && fleet->head->problem == NULL)
        member = fleet_add_member(fleet, false);
    if (member == NULL)
        return NULL;

    Atoll__Fleet__V1__Record *record = member->record;
    const bool is_handed_over =
        !record->has_data && record->phase == FLEET_READY && member->guest.presence == FLEET_PRESENT;
    if (record->user == NULL || is_handed_over)
        record->since = fleet->now;
    member->is_changed |=
        record->user == NULL || is_handed_over || record->idle_since != 0 || record->down_since != 0;
    pb_fleet_record_set_user(record, user);
    if (is_handed_over)
        fleet_note_use(fleet, record);
    record->idle_since = record->down_since = 0;
    return member;
}

char *fleet_rdp_file(const char *addresses, const char *user, struct atl_arena *arena)
{
    const char *first = atl_arena_strndup(arena, addresses ?: "", strcspn(addresses ?: "", ",; /"));
    const char *realm = strrchr(user, '@');
    if (!atl_ip_is_valid(first) || realm == NULL)
        return NULL;
    const char *host = strchr(first, ':') != NULL ? atl_arena_format(arena, "[%s]", first) : first;
    return atl_arena_format(arena,
                            "full address:s:%s\r\nusername:s:%.*s\r\nprompt for credentials:i:1\r\n"
                            "screen mode id:i:2\r\ndynamic resolution:i:1\r\n",
                            host, (int)(realm - user), user);
}
