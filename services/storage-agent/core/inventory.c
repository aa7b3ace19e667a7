/* The backups of all storages, by guest; see inventory.h. */
#include "core/inventory.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/inventory.msg.h"
#include "core/uses.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/guest/former_guest.h"

struct inventory_id {
    uint32_t vmid;
    const char *type; /* of the guest that has the id; NULL: it is free */
    const char *identity;
    const char *file;
    size_t file_size;
    struct atl_retired record;
    struct atl_former_guest *formers; /* one for each line of the record */
};

struct inventory_guest {
    Atoll__Backup__V1__InventoryRow facts;
    bool is_wanted;
    bool is_visible; /* also without Datastore.Allocate */
    bool is_listed;  /* also without a backup */
    const Atoll__Backup__V1__InventoryRow *newest;
    uint32_t backups;
    uint64_t size_bytes;
    int64_t binned_at;
};

/* --- the tree --- */

static struct inventory_id *require_id(struct storage_inventory *inventory, uint32_t vmid)
{
    char key[ATL_NUMBER_MAX];
    (void)atl_uint_to_text(vmid, key);
    struct inventory_id *id = atl_map_get(&inventory->ids, key);
    if (id != NULL)
        return id;
    id = atl_arena_new(inventory->arena, struct inventory_id);
    id->vmid = vmid;
    atl_map_put(&inventory->ids, atl_arena_strdup(inventory->arena, key), id, inventory->arena);
    return id;
}

void storage_inventory_add_file(struct storage_inventory *inventory, const char *path, const char *bytes,
                                size_t size)
{
    struct atl_arena *arena = inventory->arena;
    bool is_container = false;
    const uint32_t vmid = storage_guest_of_path(path, &is_container);
    if (vmid != 0) {
        struct inventory_id *id = require_id(inventory, vmid);
        id->type = is_container ? "lxc" : "qemu";
        id->identity = atl_guest_identity_read(bytes, size, vmid, arena);
        id->file = bytes;
        id->file_size = size;
        if (id->identity != NULL)
            atl_map_put(&inventory->identities, id->identity, id, arena);
    } else if (atl_retired_vmid(path) != 0) {
        struct inventory_id *id = require_id(inventory, atl_retired_vmid(path));
        id->record = atl_retired_read(bytes, arena);
        id->formers = atl_arena_array(arena, struct atl_former_guest, id->record.guests.count + 1);
        for (size_t i = 0; i < id->record.guests.count; i++)
            id->formers[i] = atl_former_guest_read(id->record.guests.items[i], arena);
    }
}

static bool is_last_former(const struct inventory_id *id, const struct atl_former_guest *former)
{
    const size_t count = id->record.guests.count;
    return count == 0 || former == &id->formers[count - 1];
}

/* --- rights --- */

static bool has_privilege(struct atl_subject *subject, const char *prefix, const char *name,
                          const char *privilege)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    return atl_subject_may(subject, atl_arena_format(&scratch, "%s%s", prefix, name), 0,
                           atl_priv_from_text(privilege));
}

bool storage_inventory_may_read(struct atl_subject *subject, const char *storage)
{
    return has_privilege(subject, "/storage/", storage, "Datastore.Audit") ||
           has_privilege(subject, "/storage/", storage, "Datastore.AllocateSpace") ||
           has_privilege(subject, "/storage/", storage, "Datastore.Allocate");
}

/* former NULL: the guest that has the id. */
static struct atl_backup_owner describe_owner(const struct inventory_id *id,
                                              const struct atl_former_guest *former, struct atl_arena *arena)
{
    if (former == NULL)
        return (struct atl_backup_owner){.vmid = id->vmid};
    const bool is_recorded = former->time != 0;
    const char *last_owners = is_last_former(id, former) && (is_recorded || id->type == NULL)
                                  ? atl_list_to_text(&id->record.owners, arena)
                                  : NULL;
    /* The backups of another cluster go by their id while that is free. */
    return (struct atl_backup_owner){.vmid = id->vmid,
                                     .is_former = is_recorded || id->type != NULL,
                                     .pool = former->pool,
                                     .users = former->owners ?: last_owners};
}

/* --- the guest of a backup --- */

static bool is_asked_for(const Atoll__Backup__V1__InventoryRequest *request,
                         const Atoll__Backup__V1__InventoryRow *facts, const char *number)
{
    return (!request->deleted || strcmp(facts->state, "deleted") == 0) &&
           (request->guest == NULL || atl_text_is(request->guest, facts->guest) ||
            strcmp(request->guest, number) == 0);
}

/* former NULL: the guest that has the id. */
static void describe_guest(struct storage_inventory *inventory, const struct inventory_id *id,
                           const struct atl_former_guest *former, struct inventory_guest *guest)
{
    Atoll__Backup__V1__InventoryRow *facts = &guest->facts;
    struct atl_subject *subject = inventory->subject;
    const char *number = atl_arena_format(inventory->arena, "%" PRIu32, id->vmid);
    struct atl_former_guest known;
    if (former == NULL) {
        const struct atl_pool *pool = atl_acl_pool_of(subject->acl, false, number);
        known = atl_former_guest_from_file(id->type, id->file, id->file_size, inventory->arena);
        known.pool = pool != NULL ? pool->id : NULL;
        pb_backup_inventory_row_set_state(facts, "present");
    } else {
        known = *former;
        const bool lives = atl_map_get(&inventory->identities, former->identity) != NULL;
        pb_backup_inventory_row_set_state(facts, id->vmid == 0 ? "unnamed" : lives ? "restored" : "deleted");
        facts->has_id_taken = facts->id_taken = id->type != NULL;
    }
    const struct atl_backup_owner owner = describe_owner(id, former, inventory->arena);
    guest->is_visible = id->vmid != 0 && atl_backup_owner_check(&owner, subject, false, NULL) == ATL_OK;

    facts->has_vmid = id->vmid != 0;
    facts->vmid = id->vmid;
    facts->has_deleted = known.time != 0;
    facts->deleted = known.time;
    pb_backup_inventory_row_set_type(facts, known.type);
    pb_backup_inventory_row_set_name(facts, known.name);
    pb_backup_inventory_row_set_display_name(facts, known.display_name);
    pb_backup_inventory_row_set_pool(facts, known.pool);
    guest->is_wanted = is_asked_for(inventory->request, facts, number);
}

static struct inventory_guest *require_guest(struct storage_inventory *inventory,
                                             const struct inventory_id *id,
                                             const struct atl_former_guest *former)
{
    const struct atl_former_guest holder = {.type = id->type, .identity = id->identity};
    char *key = atl_former_guest_key(former ?: &holder, id->vmid, inventory->arena);
    /* Without identities, a former guest and the present one can have the same key. */
    const char *unique =
        atl_arena_format(inventory->arena, "%s %s", key, former != NULL ? (former->identity ?: "") : "now");
    struct inventory_guest *guest = atl_map_get(&inventory->guests, unique);
    if (guest != NULL)
        return guest;
    guest = atl_arena_new(inventory->arena, struct inventory_guest);
    guest->facts = pb_backup_inventory_row();
    guest->facts.guest = key;
    describe_guest(inventory, id, former, guest);
    atl_map_put(&inventory->guests, unique, guest, inventory->arena);
    return guest;
}

/* A backup without an identity belongs to the guest that had the id at its time. */
static const struct atl_former_guest *find_former(const struct inventory_id *id,
                                                  const struct atl_former_guest *saved)
{
    for (size_t i = id->record.guests.count; i > 0; i--) {
        const struct atl_former_guest *former = &id->formers[i - 1];
        const enum atl_guest_match match = atl_guest_identity_compare(saved->identity, former->identity);
        if (match == ATL_GUEST_SAME || (match == ATL_GUEST_UNSURE && atl_text_is(saved->type, former->type) &&
                                        former->since < saved->time && saved->time <= former->time))
            return former;
    }
    return NULL;
}

/* Returns NULL for the guest that has the id, and `saved` with the time 0 for a guest without a record. */
static const struct atl_former_guest *find_origin(const struct inventory_id *id,
                                                  struct atl_former_guest *saved)
{
    const struct atl_former_guest *former = find_former(id, saved);
    const enum atl_guest_match match = atl_guest_identity_compare(saved->identity, id->identity);
    const bool has_returned =
        former != NULL && atl_guest_identity_compare(former->identity, id->identity) == ATL_GUEST_SAME;
    /* A restore clears the record's time, and is taken for the return of the last guest. */
    const bool is_recent = saved->time > id->record.time && (former == NULL || is_last_former(id, former));
    if (match == ATL_GUEST_SAME || has_returned ||
        (match == ATL_GUEST_UNSURE && id->type != NULL && atl_text_is(saved->type, id->type) && is_recent))
        return NULL;
    saved->time = 0;
    return former ?: saved;
}

static struct inventory_guest *find_guest_of(struct storage_inventory *inventory,
                                             const Atoll__Storage__V1__ContentRow *backup)
{
    const struct inventory_id *id = require_id(inventory, backup->vmid);
    struct atl_former_guest saved = {
        .type = backup->subtype, .identity = backup->identity, .time = backup->ctime};
    return require_guest(inventory, id, find_origin(id, &saved));
}

struct atl_backup_owner storage_inventory_find_owner(struct storage_inventory *inventory,
                                                     const struct storage_backup *backup)
{
    const struct inventory_id *id = require_id(inventory, backup->vmid);
    struct atl_former_guest saved = {
        .type = backup->kind, .identity = backup->identity, .time = backup->time};
    return describe_owner(id, find_origin(id, &saved), inventory->arena);
}

/* --- backups and the bin --- */

/* Prefers a good backup to a damaged one, and then the newer one. */
static bool is_better_backup(const Atoll__Backup__V1__InventoryRow *one,
                             const Atoll__Backup__V1__InventoryRow *other)
{
    const bool is_damaged = atl_text_is(one->verification, "failed");
    return is_damaged != atl_text_is(other->verification, "failed") ? !is_damaged : one->time > other->time;
}

static void add_backup_row(struct storage_inventory *inventory, const struct storage_inventory_source *source,
                           const Atoll__Storage__V1__ContentRow *backup, struct inventory_guest *guest)
{
    Atoll__Backup__V1__InventoryRow *row = atl_arena_copy(inventory->arena, &guest->facts, sizeof *row);
    row->volid = backup->volid;
    row->storage = source->storage;
    row->node = source->node;
    row->notes = backup->notes;
    row->has_protected_ = row->protected_ = backup->protected_;
    row->verification = backup->verification != NULL ? backup->verification->state : NULL;
    pb_backup_inventory_row_set_time(row, backup->ctime);
    pb_backup_inventory_row_set_size(row, (uint64_t)backup->size);
    ATL_PUSH(inventory->arena, inventory, row);

    guest->backups++;
    guest->size_bytes += row->size;
    if (guest->newest == NULL || is_better_backup(row, guest->newest))
        guest->newest = row;
}

void storage_inventory_add_source(struct storage_inventory *inventory,
                                  const struct storage_inventory_source *source)
{
    if (source->content == NULL) {
        auto row = pb_backup_inventory_row_new(inventory->arena);
        pb_backup_inventory_row_set_state(row, "unknown");
        row->storage = source->storage;
        row->node = source->node;
        row->reason = source->reason;
        ATL_PUSH(inventory->arena, inventory, row);
        return;
    }

    const bool sees_all =
        has_privilege(inventory->subject, "/storage/", source->storage, "Datastore.Allocate");
    for (size_t i = 0; i < source->content->n_entry; i++) {
        const Atoll__Storage__V1__ContentRow *backup = source->content->entry[i];
        if (inventory->request->volid != NULL && !atl_text_is(inventory->request->volid, backup->volid))
            continue;
        struct inventory_guest *guest = find_guest_of(inventory, backup);
        if (guest->is_wanted && (sees_all || guest->is_visible))
            add_backup_row(inventory, source, backup, guest);
    }
}

void storage_inventory_add_bin(struct storage_inventory *inventory, const struct atl_bin *bin)
{
    for (size_t i = 0; inventory->request->volid == NULL && i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        if (atl_bin_state_of(record) != ATL_BIN_KEPT || !atl_bin_is_guest(record) ||
            atl_bin_access_of(record, inventory->subject) != ATL_BIN_OWNED)
            continue;
        struct atl_former_guest kept = atl_former_guest_from_file(record->type, record->config.data,
                                                                  record->config.len, inventory->arena);
        if (atl_map_get(&inventory->identities, kept.identity) != NULL) /* a restore has replaced its disks */
            continue;
        kept.pool = record->pool;
        kept.time = record->time;
        struct inventory_guest *guest = require_guest(inventory, require_id(inventory, record->vmid), &kept);
        if (record->time < guest->binned_at)
            continue;
        guest->binned_at = record->time;
        guest->facts.bin = record->id;
        pb_backup_inventory_row_set_name(&guest->facts, kept.name);
        pb_backup_inventory_row_set_display_name(&guest->facts, kept.display_name);
        pb_backup_inventory_row_set_deleted(&guest->facts, record->time);
    }
}

size_t storage_inventory_add_names(struct storage_inventory *inventory, const struct atl_map *names,
                                   const Atoll__Backup__V1__InventoryRow **ret_unread, size_t max)
{
    struct atl_map named = {0};
    size_t count = 0;
    for (size_t i = 0; i < inventory->guests.count; i++) {
        struct inventory_guest *guest = inventory->guests.items[i].value;
        if (guest->newest == NULL || guest->facts.name != NULL || !atl_text_is(guest->facts.state, "deleted"))
            continue;
        const char *name = atl_map_get(names, guest->newest->volid);
        if (name == NULL && count < max)
            ret_unread[count++] = guest->newest;
        if (name == NULL || name[0] == '\0')
            continue;
        pb_backup_inventory_row_copy_name(&guest->facts, inventory->arena, name);
        atl_map_put(&named, guest->facts.guest, guest, inventory->arena);
    }
    for (size_t i = 0; named.count > 0 && i < inventory->count; i++) {
        Atoll__Backup__V1__InventoryRow *row = inventory->items[i];
        const struct inventory_guest *guest = atl_map_get(&named, row->guest);
        if (guest != NULL && row->guest == guest->facts.guest) /* without identities, two keys can be equal */
            row->name = guest->facts.name;
    }
    return count;
}

/* --- the lists --- */

static int order_by_age(const void *a, const void *b)
{
    const Atoll__Backup__V1__InventoryRow *left = *(Atoll__Backup__V1__InventoryRow *const *)a;
    const Atoll__Backup__V1__InventoryRow *right = *(Atoll__Backup__V1__InventoryRow *const *)b;
    return ATL_COMPARE(left->guest != NULL, right->guest != NULL)
               ?: ATL_COMPARE(right->time, left->time)
               ?: strcmp(left->volid ?: left->storage, right->volid ?: right->storage)
               ?: strcmp(left->node, right->node);
}

static int order_by_name(const void *a, const void *b)
{
    const Atoll__Backup__V1__InventoryRow *left = *(Atoll__Backup__V1__InventoryRow *const *)a;
    const Atoll__Backup__V1__InventoryRow *right = *(Atoll__Backup__V1__InventoryRow *const *)b;
    if (left->guest == NULL || right->guest == NULL)
        return order_by_age(a, b);
    return ATL_COMPARE(left->name == NULL, right->name == NULL)
               ?: strcmp(left->name ?: "", right->name ?: "")
               ?: ATL_COMPARE(left->vmid, right->vmid)
               ?: ATL_COMPARE(right->time, left->time) ?: strcmp(left->guest, right->guest);
}

Atoll__Backup__V1__InventoryList storage_inventory_backups(struct storage_inventory *inventory)
{
    auto list = pb_backup_inventory_list();
    list.entry = inventory->items;
    list.n_entry = inventory->count;
    if (list.n_entry > 1)
        qsort(list.entry, list.n_entry, sizeof(void *), order_by_age);
    return list;
}

static Atoll__Backup__V1__InventoryRow *sum_up_guest(const struct inventory_guest *guest,
                                                     struct atl_arena *arena)
{
    Atoll__Backup__V1__InventoryRow *row = atl_arena_copy(arena, guest->newest ?: &guest->facts, sizeof *row);
    row->name = guest->facts.name;
    row->display_name = guest->facts.display_name;
    row->has_deleted = guest->facts.has_deleted;
    row->deleted = guest->facts.deleted;
    row->bin = guest->facts.bin;
    pb_backup_inventory_row_set_backups(row, guest->backups);
    pb_backup_inventory_row_set_size(row, guest->size_bytes);
    return row;
}

/* Without a row for each guest that has no backup, the list would look complete. */
static void add_present_guests(struct storage_inventory *inventory)
{
    const Atoll__Backup__V1__InventoryRequest *request = inventory->request;
    for (size_t i = 0; !request->deleted && request->volid == NULL && i < inventory->ids.count; i++) {
        const struct inventory_id *id = inventory->ids.items[i].value;
        if (id->type != NULL && (request->guest == NULL || strtoul(request->guest, NULL, 10) == id->vmid)) {
            struct inventory_guest *guest = require_guest(inventory, id, NULL);
            guest->is_listed = guest->is_visible;
        }
    }
}

Atoll__Backup__V1__InventoryList storage_inventory_guests(struct storage_inventory *inventory)
{
    add_present_guests(inventory);
    auto list = pb_backup_inventory_list();
    size_t capacity = 0;
    for (size_t i = 0; i < inventory->count; i++)
        if (inventory->items[i]->guest == NULL)
            pb_backup_inventory_list_add_entry(&list, inventory->arena, &capacity, inventory->items[i]);
    for (size_t i = 0; i < inventory->guests.count; i++) {
        const struct inventory_guest *guest = inventory->guests.items[i].value;
        if (guest->is_wanted && (guest->newest != NULL || guest->facts.bin != NULL || guest->is_listed))
            pb_backup_inventory_list_add_entry(&list, inventory->arena, &capacity,
                                               sum_up_guest(guest, inventory->arena));
    }
    if (list.n_entry > 1)
        qsort(list.entry, list.n_entry, sizeof(void *), order_by_name);
    return list;
}
