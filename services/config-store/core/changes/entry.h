/* The ids of entries, and their summaries. */
#ifndef CONFIG_CORE_CHANGES_ENTRY_H
#define CONFIG_CORE_CHANGES_ENTRY_H

#include "atoll/changes/v1/changes.atl.h"
#include "pure/base/arena.h"
#include "pure/base/revision.h"

#define CONFIG_PART_RULES   "firewall/rules"
#define CONFIG_PART_OPTIONS "firewall/options"
/* The hidden entry that an undo leaves when it has taken its action back. */
#define CONFIG_UNDONE_OBJECT "undo/done"
/* Keys of an entry of the bin that has gone: it never held anything; it was brought back; a volume has
 * returned under another name. */
#define CONFIG_BIN_UNUSED   "unused"
#define CONFIG_BIN_RETURNED "returned"
#define CONFIG_BIN_PLACE    "place/"
/* The index of a gap, which comes after all entries of its last revision. */
#define CONFIG_CHANGE_GAP UINT32_MAX

/* As text: "EPOCH-REVISION-INDEX". Every node derives the same ids from a commit. */
struct config_change_id {
    struct atl_revision revision;
    uint32_t index;
};

bool config_change_id_from_text(const char *text, struct config_change_id *ret_id);
char *config_change_id_to_text(struct config_change_id id, struct atl_arena *arena);
int config_change_id_compare(struct config_change_id left, struct config_change_id right);

/* Returns the value that the key has got, or else the one that it has lost, or NULL. */
const char *config_entry_value(const Atoll__Changes__V1__Entry *entry, const char *key);

/* Returns a line such as "cores: 1 -> 2, -onboot, +name: web". */
char *config_change_summary(const Atoll__Changes__V1__Entry *entry, struct atl_arena *arena);
/* Returns whether the entry passes the filters of the request, apart from `object` and `deleted`. */
bool config_change_matches(const Atoll__Changes__V1__Entry *entry,
                           const Atoll__Changes__V1__ListRequest *request);

#endif
