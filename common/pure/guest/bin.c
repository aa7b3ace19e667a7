/* The decisions of the bin; see bin.h. */
#include "pure/guest/bin.h"

#include <stdlib.h>

#include "atoll/bin/v1/record.msg.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "pure/codec/codec.h"
#include "pure/storage/volid.h"

constexpr int FILE_BYTES_MAX = 512 << 10; /* half of what a file of the tree can hold */
/* The floor and the room for writes are parts of the capacity: 1/20, and together at most 1/5. */
constexpr int FLOOR_PARTS = 20;
constexpr int FLOOR_GIB_MAX = 16;
constexpr int RESERVE_PARTS = 5;
constexpr int WRITES_S = 10;
constexpr int LATE_SPACE_MS = 40000;

/* --- records --- */

static const char *const state_texts[] = {[ATL_BIN_UNKNOWN] = "",
                                          [ATL_BIN_MOVING] = "moving",
                                          [ATL_BIN_KEPT] = "kept",
                                          [ATL_BIN_RETURNED] = "returned",
                                          [ATL_BIN_REMOVING] = "removing"};

char *atl_bin_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_BIN_FOLDER "%s", id);
}

Atoll__Bin__V1__Record *atl_bin_read(const char *path, const void *bytes, size_t size,
                                     struct atl_arena *arena)
{
    Atoll__Bin__V1__Record *record = (void *)atl_unpack(&atl_msg_bin_v1_Record, bytes, size, arena);
    return record != NULL && atl_text_is(atl_text_after(path, ATL_BIN_FOLDER), record->id) ? record : NULL;
}

char *atl_bin_make_id(uint32_t vmid, uint32_t random, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%03" PRIu32 "-%06" PRIx32, vmid, random >> 8);
}

bool atl_bin_is_guest(const Atoll__Bin__V1__Record *record)
{
    return strcmp(record->type, "qemu") == 0 || strcmp(record->type, "lxc") == 0;
}

bool atl_bin_is_replaced(const Atoll__Bin__V1__Record *record)
{
    return atl_bin_is_guest(record) && record->identity != NULL;
}

char *atl_bin_deleter(const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    struct atl_upid task;
    return record->deletion != NULL && atl_upid_from_text(record->deletion, &task, NULL) == ATL_OK
               ? atl_arena_strdup(arena, task.user)
               : NULL;
}

bool atl_bin_is_volume(const Atoll__Bin__V1__Record *record)
{
    return strcmp(record->type, "volume") == 0;
}

enum atl_bin_state atl_bin_state_of(const Atoll__Bin__V1__Record *record)
{
    static const char *const types[] = {"qemu", "lxc", "volume", "backup", "file", "store"};
    if (!ATL_TEXTS_HAVE(types, ATL_COUNT(types), record->type))
        return ATL_BIN_UNKNOWN;
    for (enum atl_bin_state i = 0; i < ATL_COUNT(state_texts); i++)
        if (strcmp(record->state, state_texts[i]) == 0)
            return (i == ATL_BIN_MOVING || i == ATL_BIN_RETURNED) && record->transit == NULL ? ATL_BIN_UNKNOWN
                                                                                             : i;
    return ATL_BIN_UNKNOWN;
}

void atl_bin_set_state(Atoll__Bin__V1__Record *record, enum atl_bin_state state)
{
    pb_bin_record_set_state(record, state_texts[state]);
}

struct atl_bin_entry *atl_bin_find(const struct atl_bin *bin, const char *id)
{
    return ATL_FIND(bin->items, bin->count, record->id, id);
}

/* The old name stays a part of it, because the import of ZFS pools recognises the disks of guests by it. */
char *atl_bin_name_volume(const char *id, size_t index, const char *volid, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_BIN_PREFIX "%s-%zu-%s", strchr(id, '-') + 1, index,
                            atl_path_name(strchr(volid, ':') + 1));
}

char *atl_bin_id_of_volume(const char *kept, struct atl_arena *arena)
{
    const char *random = atl_text_after(kept, ATL_BIN_PREFIX) ?: kept;
    const char *name = random + strcspn(random, "-");
    name += strspn(name, "-0123456789"); /* the index */
    return atl_arena_format(arena, "%" PRIu32 "-%.*s",
                            atl_volid_owner(atl_arena_format(arena, "bin:%s", name)),
                            (int)strcspn(random, "-"), random);
}

char *atl_bin_storage_of(const Atoll__Bin__V1__Volume *volume, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, volume->volid, strcspn(volume->volid, ":"));
}

void atl_bin_drop_volume(Atoll__Bin__V1__Record *record, size_t index)
{
    record->n_volume--;
    memmove(&record->volume[index], &record->volume[index + 1], (record->n_volume - index) * sizeof(void *));
}

/* --- kept, or deleted at once --- */

static uint64_t excess_of(uint64_t bytes, uint64_t limit_bytes)
{
    return bytes > limit_bytes ? bytes - limit_bytes : 0;
}

/* Tells whether the volume would have to leave the bin at once, even after all other entries. */
static bool lacks_room(const Atoll__Bin__V1__VolumeFacts *facts)
{
    const struct atl_bin_space space = {.capacity_bytes = facts->storage_total_bytes,
                                        .avail_bytes =
                                            excess_of(facts->storage_total_bytes, facts->storage_used_bytes),
                                        .bin_bytes = facts->used_bytes};
    return atl_bin_shortage(space, 0) > 0;
}

enum atl_bin_fate atl_bin_judge_volume(const Atoll__Bin__V1__VolumeFacts *facts)
{
    if (facts->error != NULL)
        return ATL_BIN_IS_UNREADABLE;
    if (facts->is_foreign)
        return ATL_BIN_IS_FOREIGN;
    if (facts->is_missing)
        return ATL_BIN_IS_MISSING;
    if (!facts->can_rename)
        return ATL_BIN_CANNOT_RENAME;
    if (facts->wipes)
        return ATL_BIN_MUST_WIPE;
    if (lacks_room(facts))
        return ATL_BIN_IS_TOO_FULL;
    return ATL_BIN_IS_KEPT;
}

enum atl_bin_fate atl_bin_judge_guest(const struct atl_bin_deletion *deletion)
{
    if (deletion->days == 0)
        return ATL_BIN_IS_OFF;
    if (deletion->is_for_good)
        return ATL_BIN_IS_SKIPPED;
    if (deletion->is_incomplete)
        return ATL_BIN_IS_INCOMPLETE;
    if (deletion->file_bytes > FILE_BYTES_MAX)
        return ATL_BIN_IS_TOO_LARGE;

    bool loses_any = false;
    for (size_t i = 0; i < deletion->volume_count; i++) {
        const enum atl_bin_fate fate = atl_bin_judge_volume(deletion->volumes[i]);
        if (fate == ATL_BIN_IS_KEPT || fate == ATL_BIN_IS_UNREADABLE)
            return ATL_BIN_IS_KEPT;
        loses_any |= atl_bin_fate_destroys(fate);
    }
    return loses_any ? ATL_BIN_HAS_NO_VOLUME : ATL_BIN_IS_KEPT;
}

bool atl_bin_awaits_storage(const Atoll__Bin__V1__VolumeFacts *facts)
{
    return facts->error != NULL && !facts->is_missing;
}

bool atl_bin_fate_destroys(enum atl_bin_fate fate)
{
    return fate >= ATL_BIN_IS_OFF;
}

const char *atl_bin_fate_to_text(enum atl_bin_fate fate)
{
    static const char *const texts[] = {
        [ATL_BIN_IS_KEPT] = "the bin keeps it",
        [ATL_BIN_IS_FOREIGN] = "it is not the guest's alone",
        [ATL_BIN_IS_MISSING] = "it does not exist",
        [ATL_BIN_IS_UNREADABLE] = "its storage cannot be read",
        [ATL_BIN_IS_OFF] = "the bin is off",
        [ATL_BIN_IS_SKIPPED] = "for-good is set",
        [ATL_BIN_IS_INCOMPLETE] = "it is incomplete",
        [ATL_BIN_IS_TOO_LARGE] = "its configuration is too large for the bin",
        [ATL_BIN_HAS_NO_VOLUME] = "the bin can keep none of its volumes",
        [ATL_BIN_CANNOT_RENAME] = "its storage cannot rename it",
        [ATL_BIN_MUST_WIPE] = "its storage has saferemove",
        [ATL_BIN_IS_TOO_FULL] = "its storage is almost full",
    };
    return texts[fate];
}

const char *atl_bin_fate_to_cause(enum atl_bin_fate fate)
{
    static const char *const causes[] = {
        [ATL_BIN_IS_FOREIGN] = "foreign",       [ATL_BIN_IS_UNREADABLE] = "unreadable",
        [ATL_BIN_IS_OFF] = "bin-off",           [ATL_BIN_IS_SKIPPED] = "for-good",
        [ATL_BIN_IS_INCOMPLETE] = "incomplete", [ATL_BIN_IS_TOO_LARGE] = "too-large",
        [ATL_BIN_HAS_NO_VOLUME] = "no-volume",  [ATL_BIN_CANNOT_RENAME] = "cannot-rename",
        [ATL_BIN_MUST_WIPE] = "saferemove",     [ATL_BIN_IS_TOO_FULL] = "too-full",
    };
    return causes[fate];
}

/* --- rights --- */

static bool has_privilege(struct atl_subject *subject, const char *path, const char *privilege)
{
    return atl_subject_may(subject, path, 0, atl_priv_from_text(privilege));
}

static const char *privilege_of(const Atoll__Bin__V1__Record *record)
{
    return atl_bin_is_volume(record) ? "VM.Config.Disk" : "VM.Allocate";
}

static void add_owner(struct atl_list *owners, const struct atl_acl *acl, const char *id,
                      const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct atl_subject subject;
    atl_subject_assume(&subject, acl, id, &scratch);
    if (has_privilege(&subject, atl_arena_format(&scratch, "/vms/%" PRIu32, record->vmid),
                      privilege_of(record)))
        atl_list_append(owners, atl_arena_strdup(arena, id), arena);
}

struct atl_list atl_bin_owners(const struct atl_acl *acl, const Atoll__Bin__V1__Record *record,
                               struct atl_arena *arena)
{
    struct atl_list owners = {0};
    for (size_t i = 0; i < acl->user_count; i++)
        add_owner(&owners, acl, acl->users[i].id, record, arena);
    for (size_t i = 0; i < acl->token_count; i++)
        if (acl->tokens[i].separate)
            add_owner(&owners, acl, acl->tokens[i].id, record, arena);
    return owners;
}

/* Reads a belonging as a rule. Returns false unless it names the subject's user or a group of that user. */
static bool read_rule_for(const Atoll__Bin__V1__Belonging *belonging, const struct atl_subject *subject,
                          struct atl_arena *arena, struct atl_rule *ret_rule)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    if (!atl_text_is(belonging->kind, ATL_BIN_PERMISSION) || belonging->settings == NULL ||
        atl_form_params(belonging->settings, strlen(belonging->settings), arena, &params, &count, NULL) !=
            ATL_OK)
        return false;
    const struct atl_param *role = ATL_FIND(params, count, name, "roles");
    const struct atl_param *user = ATL_FIND(params, count, name, "users");
    const struct atl_param *groups = ATL_FIND(params, count, name, "groups");
    const struct atl_group *group = groups != NULL ? atl_acl_group(subject->acl, groups->value) : NULL;
    if (role == NULL)
        return false;

    if (user != NULL && atl_text_is(user->value, subject->user))
        *ret_rule = (struct atl_rule){.subject = user->value, .role = role->value, .kind = ATL_SUBJECT_USER};
    else if (group != NULL && atl_list_has(&group->members, subject->user))
        *ret_rule =
            (struct atl_rule){.subject = groups->value, .role = role->value, .kind = ATL_SUBJECT_GROUP};
    else
        return false;
    return true;
}

bool atl_bin_find_lost_rule(const Atoll__Bin__V1__Record *record, const struct atl_subject *subject,
                            struct atl_arena *arena, struct atl_rule *ret_rule)
{
    struct atl_upid deletion;
    if (subject->separate || !ATL_TEXTS_HAVE(record->owner, record->n_owner, subject->user) ||
        record->deletion == NULL || atl_upid_from_text(record->deletion, &deletion, NULL) != ATL_OK ||
        !atl_upid_owned_by(deletion.user, subject->user))
        return false;
    for (size_t i = 0; i < record->n_belonging; i++) {
        struct atl_rule rule = {0};
        if (read_rule_for(record->belonging[i], subject, arena, &rule) &&
            (atl_acl_role_privs(subject->acl, rule.role) & atl_priv_from_text("VM.Allocate")) != 0) {
            *ret_rule = rule;
            return true;
        }
    }
    return false;
}

static bool is_owner(const Atoll__Bin__V1__Record *record, struct atl_subject *subject,
                     struct atl_arena *arena)
{
    if (!ATL_TEXTS_HAVE(record->owner, record->n_owner, subject->separate ? subject->token : subject->user))
        return false;
    return has_privilege(subject, atl_arena_format(arena, "/vms/%" PRIu32, record->vmid),
                         privilege_of(record)) ||
           (record->pool != NULL &&
            has_privilege(subject, atl_arena_format(arena, "/pool/%s", record->pool), privilege_of(record)));
}

enum atl_bin_access atl_bin_access_of(const Atoll__Bin__V1__Record *record, struct atl_subject *subject)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t administered = 0;
    struct atl_rule lost_rule;
    if (is_owner(record, subject, &arena) || atl_bin_find_lost_rule(record, subject, &arena, &lost_rule))
        return ATL_BIN_OWNED;

    /* The user who has deleted it may bring it back. The restore checks the rights of that deletion. */
    const char *deleter = atl_bin_deleter(record, &arena);
    const bool has_deleted =
        deleter != NULL && atl_upid_owned_by(deleter, subject->separate ? subject->token : subject->user);
    const bool has_replaced = has_deleted && atl_bin_is_replaced(record);
    if (has_deleted && !atl_bin_is_guest(record) && !atl_bin_is_volume(record))
        return ATL_BIN_OWNED;
    if (record->n_volume == 0)
        return has_privilege(subject, "/storage", "Datastore.Allocate") ? ATL_BIN_OWNED : ATL_BIN_HIDDEN;
    for (size_t i = 0; i < record->n_volume; i++) {
        const char *path =
            atl_arena_format(&arena, "/storage/%s", atl_bin_storage_of(record->volume[i], &arena));
        administered += has_privilege(subject, path, "Datastore.Allocate");
    }
    if (administered == record->n_volume)
        return ATL_BIN_OWNED;
    return has_replaced ? ATL_BIN_REPLACEABLE : administered > 0 ? ATL_BIN_VISIBLE : ATL_BIN_HIDDEN;
}

/* --- backups --- */

struct atl_list atl_bin_list_backups(const struct atl_bin *bin, const char *storage, const char *node,
                                     struct atl_arena *arena)
{
    struct atl_list volids = {};
    for (size_t i = 0; i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        for (size_t k = 0; strcmp(record->type, "backup") == 0 && k < record->n_volume; k++)
            if (atl_bin_volume_is_at(record, record->volume[k], (struct atl_bin_place){storage, node}))
                atl_list_append(&volids, record->volume[k]->volid, arena);
    }
    atl_list_sort(&volids);
    return volids;
}

/* --- linked clones --- */

static bool holds_base_of(const Atoll__Bin__V1__Record *template, const Atoll__Bin__V1__Volume *volume)
{
    for (size_t i = 0; volume->parent != NULL && i < template->n_volume; i++)
        if (ATL_TEXTS_HAVE(template->volume[i]->clone, template->volume[i]->n_clone, volume->kept))
            return true;
    return false;
}

const Atoll__Bin__V1__Record *atl_bin_find_template(const struct atl_bin *bin,
                                                    const Atoll__Bin__V1__Volume *volume)
{
    for (size_t i = 0; i < bin->count; i++)
        if (holds_base_of(bin->items[i].record, volume))
            return bin->items[i].record;
    return NULL;
}

const Atoll__Bin__V1__Record *atl_bin_find_clone(const struct atl_bin *bin,
                                                 const Atoll__Bin__V1__Record *template)
{
    size_t clones = 0;
    for (size_t i = 0; i < template->n_volume; i++)
        clones += template->volume[i]->n_clone;
    for (size_t i = 0; clones > 0 && i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        for (size_t k = 0; k < record->n_volume; k++)
            if (holds_base_of(template, record->volume[k]))
                return record;
    }
    return NULL;
}

bool atl_bin_depends_on(const struct atl_bin *bin, const Atoll__Bin__V1__Volume *volume, const char *base)
{
    return atl_text_is(volume->parent, base) && atl_bin_find_template(bin, volume) == NULL;
}

/* --- space --- */

bool atl_bin_volume_is_at(const Atoll__Bin__V1__Record *record, const Atoll__Bin__V1__Volume *volume,
                          struct atl_bin_place place)
{
    const char *rest = atl_text_after(volume->volid, place.storage);
    return rest != NULL && rest[0] == ':' && (volume->is_shared || strcmp(record->node, place.node) == 0);
}

/* Returns 0 unless the entry can go and has something there. An empty volume weighs one byte. */
static uint64_t weigh(const Atoll__Bin__V1__Record *record, struct atl_bin_place place)
{
    const enum atl_bin_state state = atl_bin_state_of(record);
    uint64_t bytes = 0;
    if (place.storage == NULL)
        return state == ATL_BIN_KEPT;
    for (size_t i = 0; (state == ATL_BIN_KEPT || state == ATL_BIN_REMOVING) && i < record->n_volume; i++)
        if (atl_bin_volume_is_at(record, record->volume[i], place))
            bytes += record->volume[i]->used_bytes ?: 1;
    return bytes;
}

uint64_t atl_bin_bytes_at(const struct atl_bin *bin, struct atl_bin_place place)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < bin->count; i++)
        bytes += weigh(bin->items[i].record, place);
    return bytes;
}

uint64_t atl_bin_shortage(struct atl_bin_space space, uint64_t rate_bytes_s)
{
    const uint64_t share = space.capacity_bytes / FLOOR_PARTS;
    const uint64_t floor_max = (uint64_t)FLOOR_GIB_MAX << 30;
    const uint64_t least = share < floor_max ? share : floor_max;
    const uint64_t most = space.capacity_bytes / RESERVE_PARTS;
    const uint64_t wanted = rate_bytes_s > (most - least) / WRITES_S ? most : least + rate_bytes_s * WRITES_S;
    if (space.bin_bytes < space.avail_bytes / 10)
        return 0;
    return excess_of(wanted, space.avail_bytes);
}

static void note_late_space(struct atl_bin_trend *trend, struct atl_bin_space space, int64_t at_ms)
{
    const uint64_t removed = space.frees_late ? excess_of(trend->last.bin_bytes, space.bin_bytes) : 0;
    if (at_ms >= trend->late_until_ms)
        trend->late_bytes = 0;
    if (removed > 0)
        trend->late_until_ms = at_ms + LATE_SPACE_MS;
    trend->late_bytes =
        excess_of(trend->late_bytes + removed, excess_of(space.avail_bytes, trend->last.avail_bytes));
}

/*
 * Counts growth only if it lasts for two readings, so that a single allocation does not count as a rate.
 * Growth before a new entry is ignored too, because it may come from the restore that has made the entry.
 */
uint64_t atl_bin_watch(struct atl_bin_trend *trend, struct atl_bin_space space, int64_t at_ms)
{
    if (at_ms <= trend->last_ms) /* the storage has not answered again */
        return 0;
    if (at_ms - trend->last_ms > LATE_SPACE_MS)
        *trend = (struct atl_bin_trend){.last = space};
    const bool is_borrowed = space.is_borrowed || trend->last.is_borrowed; /* the space returns a bit later */
    const bool has_new_entry = space.bin_bytes > trend->last.bin_bytes;
    const uint64_t written =
        is_borrowed || has_new_entry ? 0 : excess_of(trend->last.avail_bytes, space.avail_bytes);
    const uint64_t rate = written / (uint64_t)(at_ms - trend->last_ms) * 1000;
    const uint64_t lasting = rate < trend->last_rate_bytes_s ? rate : trend->last_rate_bytes_s;
    note_late_space(trend, space, at_ms);
    trend->last = space;
    trend->last_ms = at_ms;
    trend->last_rate_bytes_s = rate;
    space.avail_bytes += trend->late_bytes;
    return is_borrowed ? 0 : atl_bin_shortage(space, lasting);
}

Atoll__Bin__V1__Record *atl_bin_split(Atoll__Bin__V1__Record *record, struct atl_bin_place place,
                                      const char *id, struct atl_arena *arena)
{
    size_t here = 0;
    for (size_t i = 0; i < record->n_volume; i++)
        here += atl_bin_volume_is_at(record, record->volume[i], place);
    if (here == record->n_volume)
        return NULL;

    auto part = pb_bin_record_new(arena);
    part->id = atl_arena_strdup(arena, id);
    atl_bin_set_state(part, ATL_BIN_REMOVING);
    part->type = record->type;
    part->vmid = record->vmid;
    part->node = record->node;
    part->time = record->time;
    part->expires = record->expires;
    for (size_t i = record->n_volume; i > 0; i--) {
        if (!atl_bin_volume_is_at(record, record->volume[i - 1], place))
            continue;
        pb_bin_record_add_volume(part, arena, NULL, record->volume[i - 1]);
        atl_bin_drop_volume(record, i - 1);
    }
    return part;
}

static uint64_t *sum_of_pool(struct atl_map *sums, const Atoll__Bin__V1__Record *record,
                             struct atl_arena *arena)
{
    const char *key = record->pool ?: "";
    if (atl_map_get(sums, key) == NULL)
        atl_map_put(sums, key, atl_arena_new(arena, uint64_t), arena);
    return atl_map_get(sums, key);
}

struct atl_bin_entry *atl_bin_choose(const struct atl_bin *bin, struct atl_bin_place place)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_map sums = {0};
    struct atl_bin_entry *chosen = NULL;
    uint64_t most = 0;
    for (size_t i = 0; i < bin->count; i++)
        *sum_of_pool(&sums, bin->items[i].record, &arena) += weigh(bin->items[i].record, place);

    for (size_t i = 0; i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        if (weigh(record, place) == 0 || atl_bin_find_clone(bin, record) != NULL)
            continue;
        if (atl_bin_state_of(record) == ATL_BIN_REMOVING)
            return &bin->items[i];
        const uint64_t sum = record->gives_way ? UINT64_MAX : *sum_of_pool(&sums, record, &arena);
        if (chosen == NULL || sum > most || (sum == most && record->time < chosen->record->time)) {
            chosen = &bin->items[i];
            most = sum;
        }
    }
    return chosen;
}

static int compare_ages(const void *a, const void *b)
{
    const struct atl_bin_entry *first = *(struct atl_bin_entry *const *)a;
    const struct atl_bin_entry *second = *(struct atl_bin_entry *const *)b;
    return ATL_COMPARE(first->record->time, second->record->time)
               ?: atl_revision_compare(first->revision, second->revision);
}

/* A state holds the work since the rollback before it. Nothing tells how much that is for the oldest one. */
struct atl_bin_entry *atl_bin_find_surplus_state(const struct atl_bin *bin, uint32_t vmid,
                                                 const char *identity)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    struct atl_bin_entry **states = atl_arena_array(&arena, struct atl_bin_entry *, bin->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        if (record->snapshot != NULL && record->vmid == vmid && atl_bin_state_of(record) == ATL_BIN_KEPT &&
            strcmp(record->identity ?: "", identity ?: "") == 0)
            states[count++] = &bin->items[i];
    }
    if (count <= ATL_BIN_STATES_MAX)
        return NULL;

    qsort(states, count, sizeof *states, compare_ages);
    size_t briefest = 1;
    for (size_t i = 2; i < count - 1; i++)
        if (states[i]->record->time - states[i - 1]->record->time <
            states[briefest]->record->time - states[briefest - 1]->record->time)
            briefest = i;
    return states[briefest];
}

int64_t atl_bin_expiry(int64_t now, uint32_t days)
{
    constexpr int DAY_S = 24 * 3600;
    return now + (int64_t)days * DAY_S;
}

bool atl_bin_has_expired(const struct atl_bin *bin, const Atoll__Bin__V1__Record *record, int64_t now)
{
    return atl_bin_state_of(record) == ATL_BIN_KEPT && record->expires <= now &&
           atl_bin_find_clone(bin, record) == NULL;
}
