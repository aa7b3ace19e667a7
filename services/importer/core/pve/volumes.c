/* Checks that the new nodes of the guests have their volumes. */
#include "core/pve/planner.h"

const char *importer_volume_key(const char *volid, struct atl_arena *arena)
{
    const char *slash = strrchr(volid, '/');
    return slash != NULL ? atl_arena_format(arena, "%.*s:%s", (int)strcspn(volid, ":"), volid, slash + 1)
                         : volid;
}

static const struct atl_list *list_volumes(struct importer_import *import, const char *node,
                                           const struct importer_volume *volume)
{
    return importer_pve_fact(import,
                             (struct importer_fact_query){IMPORTER_VOLUMES, node, volume->storage->id});
}

bool importer_has_volume(struct importer_import *import, const struct importer_guest *guest,
                         const struct importer_volume *volume)
{
    return importer_finds_volume(import, guest, volume, false);
}

bool importer_finds_volume(struct importer_import *import, const struct importer_guest *guest,
                           const struct importer_volume *volume, bool is_stored)
{
    if (volume->storage == NULL || (volume->storage->ours == NULL && !is_stored))
        return false;
    const struct atl_list *known = list_volumes(import, guest->node, volume);
    return known != NULL && atl_list_has(known, importer_volume_key(volume->volid, import->arena));
}

/*
 * Warns about the guest's volumes that its node lacks. Adds the storages that do not exist yet to
 * `unchecked`.
 */
static void check_guest(struct importer_import *import, const struct importer_guest *guest, bool is_stored,
                        struct atl_list *unchecked)
{
    importer_focus(import, guest->file->path);
    for (size_t i = 0; i < guest->volume_count; i++) {
        const struct importer_volume *volume = &guest->volumes[i];
        if (volume->section->header != NULL || volume->storage == NULL ||
            strstr(volume->volid, "cloudinit") != NULL) /* a start creates that drive */
            continue;
        if (volume->storage->ours == NULL && !is_stored) {
            atl_list_add(unchecked, volume->storage->id, import->arena);
            continue;
        }
        const struct atl_list *known = list_volumes(import, guest->node, volume);
        if (known != NULL && !atl_list_has(known, importer_volume_key(volume->volid, import->arena)))
            importer_note(import, IMPORTER_WARNING, config_entry_number(volume->section, volume->key),
                          "'%s': node '%s' does not find %s", volume->key, guest->node, volume->volid);
    }
}

void importer_check_volumes(struct importer_import *import, bool is_stored)
{
    struct atl_list unchecked = {0};
    for (size_t i = 0; i < import->guests.count && !import->is_remote; i++)
        check_guest(import, import->guests.items[i].value, is_stored, &unchecked);
    importer_focus(import, NULL);
    if (unchecked.count > 0)
        importer_note(import, IMPORTER_WARNING, 0,
                      "only the import itself looks for the volumes on new storages: %s",
                      atl_list_to_text(&unchecked, import->arena));
}
