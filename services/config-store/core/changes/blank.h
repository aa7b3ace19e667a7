/* Blanks entries. A file of the tree lists their ids, so a node that was down learns of them too. Pure. */
#ifndef CONFIG_CORE_CHANGES_BLANK_H
#define CONFIG_CORE_CHANGES_BLANK_H

#include "core/changes/entry.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"

#define CONFIG_BLANKED_PATH "priv/blanked-changes"

/* Returns at most a thousand ids of the file, newest first and so not sorted. file may be NULL. */
struct atl_list config_blanked_ids(const struct config_file *file, struct atl_arena *arena);
/* Masks all values. The names of the settings stay. */
void config_change_blank(Atoll__Changes__V1__Entry *entry);

#endif
