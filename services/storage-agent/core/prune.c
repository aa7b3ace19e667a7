/* Pruning of a storage's backups; see prune.h. */
#include "core/prune.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_identity.h"

void storage_present_guests_add(struct storage_present_guests *guests,
                                Atoll__Storage__V1__PresentGuest *guest, struct atl_arena *arena)
{
    ATL_PUSH(arena, guests, guest);
    atl_map_put(&guests->by_key, atl_arena_format(arena, "%" PRIu32, guest->vmid), guest, arena);
    if (guest->identity != NULL)
        atl_map_put(&guests->by_key, guest->identity, guest, arena);
}

/* The deleted guests of one id. */
struct tenure {
    const Atoll__Storage__V1__DeletedGuest *guest;
    const struct tenure *next;
};

void storage_deleted_guests_add(struct storage_present_guests *guests,
                                Atoll__Storage__V1__DeletedGuest *guest, struct atl_arena *arena)
{
    const char *id = atl_arena_format(arena, "%" PRIu32, guest->vmid);
    ATL_PUSH(arena, &guests->deleted, guest);
    if (guest->vmid != 0) {
        const struct tenure tenure = {guest, atl_map_get(&guests->deleted.by_id, id)};
        atl_map_put(&guests->deleted.by_id, id, atl_arena_copy(arena, &tenure, sizeof tenure), arena);
    }
    Atoll__Storage__V1__DeletedGuest *known = atl_map_get(&guests->deleted.by_identity, guest->identity);
    if (known == NULL) {
        atl_map_put(&guests->deleted.by_identity, guest->identity,
                    atl_arena_copy(arena, guest, sizeof *guest), arena);
        return;
    }
    known->time = known->time > guest->time ? known->time : guest->time;
    known->has_is_in_bin = known->is_in_bin = known->is_in_bin || guest->is_in_bin;
}

/* Returns the identity of the deleted guest that had the id at that time, or NULL. */
static const char *find_identity_at(const struct tenure *tenures, int64_t time)
{
    for (const struct tenure *at = tenures; at != NULL; at = at->next)
        if (at->guest->since < time && time <= at->guest->time)
            return at->guest->identity;
    return NULL;
}

struct storage_backup_origin storage_backup_origin_of(const struct storage_present_guests *guests,
                                                      const struct storage_backup *backup)
{
    char id[ATL_NUMBER_MAX];
    (void)atl_uint_to_text(backup->vmid, id);
    const Atoll__Storage__V1__PresentGuest *holder = atl_map_get(&guests->by_key, id);
    const struct tenure *tenures = atl_map_get(&guests->deleted.by_id, id);
    const char *identity = backup->identity ?: find_identity_at(tenures, backup->time);
    if (holder == NULL)
        return (struct storage_backup_origin){
            .is_former = atl_map_get(&guests->deleted.by_identity, identity) != NULL,
            .identity = identity != NULL || tenures == NULL ? identity : "unrecorded"};

    const enum atl_guest_match match = atl_guest_identity_compare(identity, holder->identity);
    return (struct storage_backup_origin){.is_former = match == ATL_GUEST_OTHER,
                                          .is_of_other =
                                              match == ATL_GUEST_OTHER ||
                                              (match == ATL_GUEST_UNSURE && backup->time <= holder->time),
                                          .identity = identity};
}

void storage_prune_spare_living(const struct storage_present_guests *guests, struct storage_backup *backups,
                                size_t count)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_map alive = {
        0}; /* a guest that has moved to another cluster makes backups after its deletion */
    for (size_t i = 0; i < count; i++) {
        const char *identity = backups[i].identity;
        const Atoll__Storage__V1__DeletedGuest *deleted = atl_map_get(&guests->deleted.by_identity, identity);
        if (identity != NULL && (deleted == NULL || deleted->is_in_bin || backups[i].time > deleted->time ||
                                 atl_map_get(&guests->by_key, identity) != NULL))
            atl_map_put(&alive, identity, &backups[i], &arena);
    }
    for (size_t i = 0; i < count; i++)
        if (backups[i].identity == NULL || atl_map_get(&alive, backups[i].identity) != NULL)
            backups[i].mark = STORAGE_PROTECTED;
}

const char *storage_mark_to_text(enum storage_mark mark)
{
    static const char *const texts[] = {"keep", "remove", "protected", "renamed"};
    return texts[mark];
}

const char *storage_retention_text(const Atoll__Storage__V1__Config *config,
                                   const Atoll__Storage__V1__PruneBackups *given, struct atl_arena *arena)
{
    if (given == NULL)
        return atl_message_text(&atl_msg_storage_v1_Config, &config->base, "prune-backups", arena) ?: "";

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_property_encode(&atl_msg_storage_v1_PruneBackups, &given->base, &text);
    return atl_arena_strndup(arena, text.data, text.length);
}

static int by_guest(const struct storage_backup *left, const struct storage_backup *right)
{
    if (left->vmid != right->vmid)
        return left->vmid < right->vmid ? -1 : 1;
    return strcmp(left->kind, right->kind);
}

static int by_guest_and_age(const void *a, const void *b)
{
    const struct storage_backup *left = a;
    const struct storage_backup *right = b;
    int order = by_guest(left, right);
    if (order == 0 && left->time != right->time)
        order = left->time > right->time ? -1 : 1;
    return order != 0 ? order : strcmp(left->volid, right->volid);
}

void storage_prune_mark(const struct atl_retention *retention, struct storage_backup *backups, size_t count)
{
    if (count == 0)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_retained *retained = atl_arena_array(&arena, struct atl_retained, count);
    qsort(backups, count, sizeof *backups, by_guest_and_age);
    for (size_t i = 0; i < count; i++)
        retained[i] =
            (struct atl_retained){.local_time = backups[i].local_time,
                                  .protected = backups[i].mark != STORAGE_KEEP,
                                  .is_damaged = backups[i].is_damaged,
                                  .identity = backups[i].mark == STORAGE_KEEP ? backups[i].identity : NULL};
    for (size_t first = 0, end = 1; end <= count; end++) {
        if (end < count && by_guest(&backups[first], &backups[end]) == 0)
            continue;
        atl_retention_apply(retention, retained + first, end - first);
        first = end;
    }
    for (size_t i = 0; i < count; i++)
        if (!retained[i].keep)
            backups[i].mark = STORAGE_REMOVE;
}
