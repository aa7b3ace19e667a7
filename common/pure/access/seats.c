/* The rights on desktops; see seats.h. */
#include "pure/access/seats.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/fleet/v1/fleet.atl.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/pack.h"

constexpr int READY_PHASE = 1;
constexpr int GUEST_ID_MAX = 9;

/* A record may outlive its guest, so several can have one id. */
struct seat_record {
    const char *pool;
    const Atoll__Fleet__V1__Record *record;
    const struct seat_record *next;
};

static Atoll__Fleet__V1__Record *unpack_seat(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena)
{
    if (bytes == NULL || !atl_text_begins(path, ATL_SEAT_RECORDS) ||
        !atl_text_begins(atl_path_name(path), "member-"))
        return NULL;
    Atoll__Fleet__V1__Record *record = (void *)atl_unpack(&atl_msg_fleet_v1_Record, bytes, size, arena);
    return record != NULL && record->has_seat && record->user != NULL && record->phase == READY_PHASE ? record
                                                                                                      : NULL;
}

static void add_seat_record(struct atl_seats *seats, const char *path, const void *bytes, size_t size)
{
    struct atl_arena *arena = &seats->arena;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    if (unpack_seat(path, bytes, size, &scratch) == NULL) /* most records have none, and take no memory */
        return;
    const char *folder = path + strlen(ATL_SEAT_RECORDS);
    struct seat_record *found = atl_arena_new(arena, struct seat_record);
    found->pool = atl_arena_strndup(arena, folder, strcspn(folder, "/"));
    found->record = unpack_seat(path, bytes, size, arena);
    atl_assert(found->record != NULL);
    const char *id = atl_arena_format(arena, "%" PRIu32, found->record->vmid);
    found->next = atl_map_get(&seats->guests, id);
    atl_map_put(&seats->guests, id, found, arena);
    atl_map_put(&seats->records, atl_arena_strdup(arena, path), found, arena);
}

static void add_desktop_pools(struct atl_seats *seats, const void *bytes, size_t size)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(&atl_msg_fleet_v1_Fleet, "type", "fleet", bytes, size, &seats->arena, &sections,
                            &count, NULL) != ATL_OK)
        return;
    for (size_t i = count; i > 0; i--) /* the first section of a name counts */
        atl_map_put(&seats->pools, sections[i - 1].name, sections[i - 1].message, &seats->arena);
}

/* Returns NULL unless the path is that of a guest with such records. */
static const struct seat_record *find_seat_records(const struct atl_seats *seats, const char *path)
{
    char id[GUEST_ID_MAX + 1] = "";
    const char *name = atl_path_name(path);
    const size_t length = strspn(name, "0123456789");
    if (length > GUEST_ID_MAX || strcmp(name + length, ".conf") != 0)
        return NULL;
    memcpy(id, name, length);
    const char *node = atl_text_after(path, "nodes/");
    const char *folder = node != NULL ? strchrnul(node, '/') : "";
    const bool is_guest =
        atl_text_after(folder, "/qemu-server/") == name || atl_text_after(folder, "/lxc/") == name;
    return is_guest ? atl_map_get(&seats->guests, id) : NULL;
}

static void add_seats_on_guest(struct atl_seats *seats, const char *path, const void *bytes, size_t size)
{
    struct atl_arena *arena = &seats->arena;
    for (const struct seat_record *at = find_seat_records(seats, path); at != NULL; at = at->next) {
        const Atoll__Fleet__V1__Fleet *pool = atl_map_get(&seats->pools, at->pool);
        const char *identity = atl_guest_identity_read(bytes, size, at->record->vmid, arena);
        if (pool == NULL || !atl_text_is(pool->type, "desktop") || pool->group == NULL ||
            atl_guest_identity_compare(identity, at->record->identity) != ATL_GUEST_SAME)
            continue;
        const struct atl_seat seat = {.user = at->record->user,
                                      .path = atl_arena_format(arena, "/vms/%" PRIu32, at->record->vmid),
                                      .group = pool->group};
        ATL_PUSH(arena, seats, seat);
        seats->hash +=
            atl_fnv64_text(atl_fnv64_text(atl_fnv64_text(ATL_FNV64_INIT, seat.user), seat.path), seat.group);
    }
}

void atl_seats_add(struct atl_seats *seats, const char *path, const void *bytes, size_t size)
{
    if (atl_text_begins(path, ATL_SEAT_RECORDS))
        add_seat_record(seats, path, bytes, size);
    else if (strcmp(path, "fleets.cfg") == 0)
        add_desktop_pools(seats, bytes, size);
    else
        add_seats_on_guest(seats, path, bytes, size);
}

static int compare_seats(const void *one, const void *other)
{
    return strcmp(((const struct atl_seat *)one)->user, ((const struct atl_seat *)other)->user);
}

void atl_seats_read(struct atl_seats *seats, atl_seat_files_fn *list_files, void *user)
{
    atl_seats_done(seats);
    list_files(seats, ATL_SEAT_RECORDS, user);
    if (seats->records.count == 0)
        return;
    list_files(seats, "fleets.cfg", user);
    list_files(seats, "nodes/", user);
    if (seats->count > 1)
        qsort(seats->items, seats->count, sizeof *seats->items, compare_seats);
}

bool atl_seats_depend_on(const struct atl_seats *seats, const char *path, const void *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    if (unpack_seat(path, bytes, size, &scratch) != NULL)
        return true;
    return seats->records.count > 0 &&
           (strcmp(path, "fleets.cfg") == 0 || atl_map_get(&seats->records, path) != NULL ||
            find_seat_records(seats, path) != NULL);
}

void atl_seats_done(struct atl_seats *seats)
{
    atl_arena_done(&seats->arena);
    *seats = (struct atl_seats){0};
}

ProtobufCBinaryData atl_seat_vacate(const struct atl_map *users, const char *path, const void *bytes,
                                    size_t size, struct atl_arena *arena)
{
    Atoll__Fleet__V1__Record *record = unpack_seat(path, bytes, size, arena);
    if (record == NULL || atl_map_get(users, record->user) == NULL)
        return (ProtobufCBinaryData){0};
    record->has_seat = false;
    return atl_pack(&record->base, arena);
}
