/* Decides which backups of a storage pruning removes. */
#ifndef STORAGE_CORE_PRUNE_H
#define STORAGE_CORE_PRUNE_H

#include "atoll/storage/v1/job.pb-c.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/map.h"
#include "pure/storage/retention.h"

enum storage_mark { STORAGE_KEEP, STORAGE_REMOVE, STORAGE_PROTECTED, STORAGE_RENAMED };

struct storage_backup {
    const char *volid;
    const char *kind;     /* "qemu" or "lxc" */
    uint32_t vmid;        /* 0: unknown */
    const char *identity; /* NULL: unknown */
    int64_t time;
    int64_t local_time; /* see struct atl_retained */
    uint64_t size_bytes;
    bool is_damaged;
    enum storage_mark mark; /* before storage_prune_mark(): not STORAGE_REMOVE */
};

/* The guests of the cluster, by their ids and by their identities. Starts zeroed. */
struct storage_present_guests {
    Atoll__Storage__V1__PresentGuest **items;
    size_t count;
    size_t capacity;
    struct atl_map by_key;
    struct {
        Atoll__Storage__V1__DeletedGuest **items;
        size_t count;
        size_t capacity;
        struct atl_map by_identity, by_id;
    } deleted;
};
void storage_deleted_guests_add(struct storage_present_guests *guests,
                                Atoll__Storage__V1__DeletedGuest *guest, struct atl_arena *arena);
void storage_present_guests_add(struct storage_present_guests *guests,
                                Atoll__Storage__V1__PresentGuest *guest, struct atl_arena *arena);

/* A backup without an identity belongs to the guest that had its id at its time, as for the rights on it. */
struct storage_backup_origin {
    bool is_former;   /* this cluster has deleted its guest, or a guest with another identity has the id */
    bool is_of_other; /* than the guest that has the id now */
    const char *identity; /* for the retention, which handles each one by itself; NULL: unknown */
};
struct storage_backup_origin storage_backup_origin_of(const struct storage_present_guests *guests,
                                                      const struct storage_backup *backup);

/*
 * Protects all backups except those that a prune of former guests may remove: this cluster has recorded the
 * deletion of their identity, and their guest is neither in the bin, nor back, nor alive in another cluster.
 */
void storage_prune_spare_living(const struct storage_present_guests *guests, struct storage_backup *backups,
                                size_t count);

const char *storage_mark_to_text(enum storage_mark mark);

/* Returns the given rules (may be NULL), or else the storage's, as atl_retention_parse() reads them. */
const char *storage_retention_text(const Atoll__Storage__V1__Config *config,
                                   const Atoll__Storage__V1__PruneBackups *given, struct atl_arena *arena);

/* Sorts the backups by guest, newest first, and marks those that the retention does not keep. */
void storage_prune_mark(const struct atl_retention *retention, struct storage_backup *backups, size_t count);

#endif
