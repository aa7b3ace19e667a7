/*
 * The gaps of a node's record: revisions that it has not followed. The other nodes fill them, and a gap
 * shrinks to what all of them lack. Pure; the lists are those of RecordState, oldest first.
 */
#ifndef CONFIG_CORE_CHANGES_GAPS_H
#define CONFIG_CORE_CHANGES_GAPS_H

#include "core/changes/entry.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"

struct config_gaps {
    Atoll__Changes__V1__Gap **items;
    size_t count;
    size_t capacity;
};

/* A point up to which the record has followed the tree. */
struct config_record_mark {
    struct atl_revision revision;
    int64_t time;
    uint64_t fingerprint;
};

/* Adds the gap between two points. The tree must have reached the second. At most 32 gaps stay apart. */
void config_gaps_add(struct config_gaps *gaps, struct config_record_mark from, struct config_record_mark to,
                     const struct config_tree *tree, struct atl_arena *arena);
/* Returns a deep copy. Gaps that end before `first` or after `last` are left out. */
struct config_gaps config_gaps_copy(const struct config_gaps *gaps, struct atl_revision first,
                                    struct atl_revision last, struct atl_arena *arena);

/* Returns the first gap for which this node has not been asked, or NULL. */
const Atoll__Changes__V1__Gap *config_gaps_find_open(const struct config_gaps *gaps, const char *node);
/*
 * Notes that a node has given its entries for the range of `asked`. theirs are its own gaps. The result
 * borrows from all arguments.
 */
struct config_gaps config_gaps_narrow(const struct config_gaps *gaps, const Atoll__Changes__V1__Gap *asked,
                                      const char *node, const struct config_gaps *theirs,
                                      struct atl_arena *arena);
/* Removes the quiet gaps and the one before the first entry, once all these nodes have been asked. */
void config_gaps_settle(struct config_gaps *gaps, const struct atl_list *nodes);

/* Returns whether changes of the object may be missing in the gap. object NULL: of any object. */
bool config_gap_covers(const Atoll__Changes__V1__Gap *gap, const char *object);
/* Returns whether changes of the object may be missing after this revision. */
bool config_gaps_follow(const struct config_gaps *gaps, const char *object, struct atl_revision revision);
/* Returns the entry that states the gap. */
Atoll__Changes__V1__Entry *config_gap_entry(const Atoll__Changes__V1__Gap *gap, struct atl_arena *arena);

#endif
