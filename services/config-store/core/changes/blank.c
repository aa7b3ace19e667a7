/* Reads the list of blanked entries, and blanks one. */
#include "core/changes/blank.h"

#include "atoll/changes/v1/changes.msg.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

constexpr int BLANKED_MAX = 1000;

struct atl_list config_blanked_ids(const struct config_file *file, struct atl_arena *arena)
{
    struct atl_list ids = {0};
    char *rest = atl_arena_strdup(arena, file != NULL ? (const char *)file->bytes : "");
    for (const char *id; ids.count < BLANKED_MAX && (id = atl_text_item(&rest, "\n")) != NULL;)
        atl_list_append(&ids, id, arena);
    return ids;
}

void config_change_blank(Atoll__Changes__V1__Entry *entry)
{
    pb_changes_entry_set_blanked(entry, true);
    for (size_t i = 0; i < entry->n_difference; i++) {
        Atoll__Changes__V1__Difference *difference = entry->difference[i];
        pb_changes_difference_set_hidden(difference, true);
        if (difference->before != NULL)
            pb_changes_difference_set_before(difference, ATL_SECRET_MASK);
        if (difference->after != NULL)
            pb_changes_difference_set_after(difference, ATL_SECRET_MASK);
    }
}
