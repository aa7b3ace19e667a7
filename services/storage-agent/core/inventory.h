/*
 * Sorts the backups of all storages by their guests, and decides what a user sees of them.
 *
 * The user needs a right on the storage. Datastore.Allocate there shows everything. Otherwise
 * atl_backup_owner_check() decides, so the next tenant with the id of a deleted guest sees nothing of it.
 */
#ifndef STORAGE_CORE_INVENTORY_H
#define STORAGE_CORE_INVENTORY_H

#include "atoll/backup/v1/inventory.pb-c.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "core/prune.h"
#include "pure/base/map.h"
#include "pure/guest/bin.h"
#include "pure/guest/former_guest.h"

/* Add all files first, then the backups, then the bin. It borrows all arguments. */
struct storage_inventory {
    /* The caller sets these, and zeroes the others. */
    struct atl_arena *arena;
    struct atl_subject *subject;
    const Atoll__Backup__V1__InventoryRequest *request;

    struct atl_map ids;
    struct atl_map identities;               /* of the present guests */
    struct atl_map guests;                   /* by their keys */
    Atoll__Backup__V1__InventoryRow **items; /* the backups, and the storages that have not answered */
    size_t count;
    size_t capacity;
};

/* Add only the sources that pass this test. */
bool storage_inventory_may_read(struct atl_subject *subject, const char *storage);

/* Takes the files of guests and the records of retired ids, and ignores others. */
void storage_inventory_add_file(struct storage_inventory *inventory, const char *path, const char *bytes,
                                size_t size);

/* Finds the guest of a backup. This needs only the arena and the files. */
struct atl_backup_owner storage_inventory_find_owner(struct storage_inventory *inventory,
                                                     const struct storage_backup *backup);

struct storage_inventory_source {
    char *storage;
    char *node;
    const Atoll__Storage__V1__ListContentReply *content; /* NULL: it has not answered */
    char *reason;                                        /* why not */
};
void storage_inventory_add_source(struct storage_inventory *inventory,
                                  const struct storage_inventory_source *source);
void storage_inventory_add_bin(struct storage_inventory *inventory, const struct atl_bin *bin);

/*
 * Names the deleted guests that no record names. `names` has the name in each backup that was read, or "", by
 * volume id. Fills `ret_unread` with at most `max` backups that would name further guests, and returns their
 * count.
 */
size_t storage_inventory_add_names(struct storage_inventory *inventory, const struct atl_map *names,
                                   const Atoll__Backup__V1__InventoryRow **ret_unread, size_t max);

/* Both lists begin with the storages that have not answered. */
Atoll__Backup__V1__InventoryList storage_inventory_backups(struct storage_inventory *inventory);
Atoll__Backup__V1__InventoryList storage_inventory_guests(struct storage_inventory *inventory);

#endif
