/* Finds the owners of guests; see guest_owner.h. */
#include "pure/guest/guest_owner.h"

#include <string.h>

#include "atoll/fleet/v1/fleet.atl.h"
#include "atoll/recovery/v1/recovery.atl.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/guest_identity.h"

constexpr int LAST_LIVING_PHASE = 1; /* of a record: preparing or ready */

/* A record may outlive its guest, so several can have one id. */
struct recorded_member {
    const char *fleet;
    const Atoll__Fleet__V1__Record *record;
    const struct recorded_member *next;
};

static const char *member_folder_of(const char *path)
{
    return atl_text_begins(atl_path_name(path), "member-") ? atl_text_after(path, ".state/fleet/") : NULL;
}

static const char *plan_folder_of(const char *path)
{
    return strcmp(atl_path_name(path), "state") == 0 ? atl_text_after(path, ".state/recovery/") : NULL;
}

bool atl_guest_owners_need(const char *path)
{
    return strcmp(path, "fleets.cfg") == 0 || member_folder_of(path) != NULL || plan_folder_of(path) != NULL;
}

static void add_fleets(struct atl_guest_owners *owners, const void *bytes, size_t size)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(&atl_msg_fleet_v1_Fleet, "type", "fleet", bytes, size, owners->arena, &sections,
                            &count, NULL) != ATL_OK)
        return;
    for (size_t i = count; i > 0; i--) /* the first section of a name counts */
        atl_map_put(&owners->fleets, sections[i - 1].name, sections[i - 1].message, owners->arena);
}

static void add_recorded_member(struct atl_guest_owners *owners, const char *folder, const void *bytes,
                                size_t size)
{
    struct atl_arena *arena = owners->arena;
    const Atoll__Fleet__V1__Record *record =
        (const void *)atl_unpack(&atl_msg_fleet_v1_Record, bytes, size, arena);
    if (record == NULL)
        return;
    const char *id = atl_arena_format(arena, "%" PRIu32, record->vmid);
    const struct recorded_member member = {atl_arena_strndup(arena, folder, strcspn(folder, "/")), record,
                                           atl_map_get(&owners->members, id)};
    atl_map_put(&owners->members, id, atl_arena_copy(arena, &member, sizeof member), arena);
}

static void add_plan(struct atl_guest_owners *owners, const char *folder, const void *bytes, size_t size)
{
    const Atoll__Recovery__V1__State *state =
        (const void *)atl_unpack(&atl_msg_recovery_v1_State, bytes, size, owners->arena);
    char *name = atl_arena_format(owners->arena, "recovery-plan/%.*s", (int)strcspn(folder, "/"), folder);
    for (size_t i = 0; state != NULL && i < state->n_members; i++)
        if (state->members[i]->local_identity != NULL)
            atl_map_put(&owners->plans, state->members[i]->local_identity, name, owners->arena);
}

void atl_guest_owners_add(struct atl_guest_owners *owners, const char *path, const void *bytes, size_t size)
{
    const char *member = member_folder_of(path);
    const char *plan = plan_folder_of(path);
    if (strcmp(path, "fleets.cfg") == 0)
        add_fleets(owners, bytes, size);
    else if (member != NULL)
        add_recorded_member(owners, member, bytes, size);
    else if (plan != NULL)
        add_plan(owners, plan, bytes, size);
}

static struct atl_guest_owner describe_member(const struct atl_guest_owners *owners,
                                              const struct recorded_member *member)
{
    const Atoll__Fleet__V1__Fleet *fleet = atl_map_get(&owners->fleets, member->fleet);
    const Atoll__Fleet__V1__Record *record = member->record;
    const char *cluster = fleet != NULL ? fleet->part_of : NULL;
    const char *type = fleet != NULL && atl_text_is(fleet->type, "desktop") ? "desktop" : "fleet";
    const bool is_control = atl_text_is(cluster, member->fleet) && !record->is_base;
    return (struct atl_guest_owner){
        .name = atl_arena_format(owners->arena, "%s/%s", cluster != NULL ? "kubernetes" : type,
                                 cluster ?: member->fleet),
        .user = record->user,
        .version = record->is_base ? 0 : record->version,
        .is_essential = record->phase <= LAST_LIVING_PHASE && (is_control || record->is_personal),
        .is_replaceable = cluster == NULL && fleet != NULL && !atl_text_is(fleet->type, "desktop"),
        .ends_with_stop =
            record->has_data && !record->is_personal && fleet != NULL && atl_text_is(fleet->mode, "fresh")};
}

struct atl_guest_owner atl_guest_owners_find(const struct atl_guest_owners *owners, uint32_t vmid,
                                             const void *bytes, size_t size)
{
    char id[ATL_NUMBER_MAX];
    (void)atl_uint_to_text(vmid, id);
    const struct recorded_member *member = atl_map_get(&owners->members, id);
    if (size == 0 || (member == NULL && owners->plans.count == 0))
        return (struct atl_guest_owner){0};

    const char *identity = atl_guest_identity_read(bytes, size, vmid, owners->arena);
    for (; member != NULL; member = member->next)
        if (atl_guest_identity_compare(identity, member->record->identity) == ATL_GUEST_SAME ||
            atl_guest_file_may_name(bytes, size, member->record->mark))
            return describe_member(owners, member);
    return (struct atl_guest_owner){.name = atl_map_get(&owners->plans, identity)};
}
