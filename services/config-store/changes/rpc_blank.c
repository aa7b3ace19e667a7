/* Adds an entry to the list of blanked ones. Each node then erases the values in its own record. */
#include <string.h>

#include "changes/internal.h"
#include "core/changes/blank.h"
#include "tree/file_edit.h"

static bool list_as_blanked(struct config_edit *edit, const void *id)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(edit->config->store), CONFIG_BLANKED_PATH);
    const struct atl_list older = config_blanked_ids(file, atl_request_arena(edit->request));
    struct atl_buf text = {0};
    atl_buf_printf(&text, "%s\n", (const char *)id);
    for (size_t i = 0; i < older.count; i++)
        if (strcmp(older.items[i], id) != 0)
            atl_buf_printf(&text, "%s\n", older.items[i]);
    config_edit_file(edit, CONFIG_BLANKED_PATH, &text);
    config_edit_finish(edit);
    return true;
}

static void blank_found(struct config_changes *changes, struct atl_request *request,
                        const struct config_found_change *found, const void *)
{
    config_edit_run(changes->config, request, list_as_blanked, found->stored->entry->id);
}

void config_changes_handle_blank(struct config_changes *changes, struct atl_request *request,
                                 const Atoll__Changes__V1__GetRequest *in)
{
    config_changes_find(changes, request, in->id, blank_found, NULL);
}
