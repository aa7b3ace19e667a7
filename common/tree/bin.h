/* Reads and writes the records of the bin (pure/guest/bin.h). Results live in the arena. */
#ifndef ATL_TREE_BIN_H
#define ATL_TREE_BIN_H

#include "pure/guest/bin.h" /* IWYU pragma: export */
#include "tree/txn.h"

/* The cache must cover ATL_BIN_FOLDER. Both functions leave out the files that are no records. */
struct atl_bin atl_bin_from_cache(const struct atl_tree_cache *cache, struct atl_arena *arena);
enum atl_code atl_bin_list_wait(struct atl_bus *bus, struct atl_arena *arena, struct atl_bin *ret_bin,
                                struct atl_error *err);

/* Returns the days of the bin, from a cache that covers datacenter.cfg. */
uint32_t atl_bin_days_from_cache(const struct atl_tree_cache *cache);

struct atl_bin_origin {
    const char *type;
    uint32_t vmid;
    const char *node;
    const char *task; /* that deletes; may be NULL */
    uint32_t days;
};
/* Returns a new record in the state "kept", with a random id. It borrows the texts. */
Atoll__Bin__V1__Record *atl_bin_new_record(struct atl_bin_origin origin, struct atl_arena *arena);

/* Errors: ATL_E_ABSENT. */
enum atl_code atl_bin_get_wait(struct atl_bus *bus, const char *id, struct atl_arena *arena,
                               struct atl_bin_entry *ret_entry, struct atl_error *err);

/* Writes the record if it still has the entry's revision. A record that is being removed goes with its last
 * volume. */
void atl_bin_put(struct atl_txn *txn, const struct atl_bin_entry *entry);
/* Commits one atl_bin_put(), and updates the revision. Errors: ATL_E_CONFLICT. */
enum atl_code atl_bin_write_wait(struct atl_bus *bus, struct atl_bin_entry *entry, struct atl_error *err);

#endif
