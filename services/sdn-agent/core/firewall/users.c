/* Finds and rewrites the references to an alias, a set or a group; see edit.h. */
#include <string.h>
#include <strings.h>

#include "core/firewall/edit.h"
#include "pure/config/references.h"

static enum atl_object_kind kind_of(enum atl_fw_part part)
{
    if (part == ATL_FW_GROUP)
        return ATL_OBJECT_SECURITY_GROUP;
    return part == ATL_FW_SET ? ATL_OBJECT_SET : ATL_OBJECT_ALIAS;
}

/* The guest's file no longer has the old name, so that name without a scope already means the cluster's. */
static bool names_old(const struct atl_reference *to, const struct sdn_fw_renaming *renaming)
{
    const char *own = strchr(to->name, '/');
    if (to->mark->kind != kind_of(renaming->part) ||
        strcasecmp(own != NULL ? own + 1 : to->name, renaming->old_name) != 0)
        return false;
    return renaming->scope == ATL_FW_GUEST ? own != NULL || strchr(to->item, '/') == NULL : own == NULL;
}

uint32_t sdn_fw_rename_users(struct atl_fw_file *file, const struct sdn_fw_renaming *renaming,
                             struct atl_arena *arena)
{
    const char *sign = renaming->part == ATL_FW_SET ? "+" : "";
    const char *scope = renaming->scope == ATL_FW_GUEST ? "guest/" : "dc/";
    scope = renaming->part == ATL_FW_GROUP ? "" : scope;

    struct atl_linked_file *linked = atl_linked_file_of_firewall(file, arena);
    uint32_t first = 0;
    for (size_t i = 0; i < linked->uses.count; i++) {
        const struct atl_use *use = &linked->uses.items[i];
        if (!names_old(&use->to, renaming))
            continue;
        first = first ?: ((const struct atl_fw_entry *)use->by->source)->line;
        if (renaming->new_name != NULL)
            atl_linked_file_rename(linked, use,
                                   atl_arena_format(arena, "%s%s%s", sign, scope, renaming->new_name));
    }
    return first;
}
