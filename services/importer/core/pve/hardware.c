/* Checks the UUID of a VM, and chooses a machine type or processor in place of one that QEMU lacks. */
#include <strings.h>

#include "core/pve/planner.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

static const char *uuid_of(const struct config_doc *doc, struct atl_arena *arena)
{
    const char *uuid = config_property_get(config_entry_get(doc->entries[0], "smbios1"), "uuid", doc->arena);
    return uuid != NULL ? atl_text_lower(atl_arena_strdup(arena, uuid)) : NULL;
}

static void list_uuids(struct importer_import *import)
{
    const struct config_tree *tree = import->in.tree;
    for (size_t i = 0; i < tree->count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        const struct config_guest_path path = config_guest_path(tree->files[i]->path);
        const char *uuid = path.type == CONFIG_QEMU
                               ? uuid_of(config_doc_load(tree, tree->files[i]->path, &scratch), import->arena)
                               : NULL;
        if (uuid != NULL)
            atl_map_put(&import->uuids, uuid, atl_arena_format(import->arena, "%" PRIu32, path.vmid),
                        import->arena);
    }
}

void importer_check_uuid(struct importer_import *import, const struct importer_guest *guest, bool is_restored)
{
    const char *uuid = uuid_of(guest->doc, import->arena);
    if (uuid == NULL)
        return;
    if (import->uuids.count == 0)
        list_uuids(import);
    const char *twin = atl_map_get(&import->uuids, uuid);
    if (twin == NULL)
        atl_map_put(&import->uuids, uuid, atl_arena_strdup(import->arena, guest->vmid), import->arena);
    else if (strcmp(twin, guest->vmid) != 0)
        importer_note(import, IMPORTER_WARNING, config_entry_number(guest->doc->entries[0], "smbios1"),
                      "'smbios1': VM %s has the same UUID, so %s; delete VM %s, or give it another UUID",
                      twin,
                      is_restored ? "this VM gets a new one, and Windows may ask for a new activation"
                                  : "the two cannot run on one node",
                      twin);
}

/* Prefers the newest type that is not newer than the old one. */
const char *importer_nearest_machine(const char *type, const struct atl_list *known, struct atl_arena *arena)
{
    const char *family = atl_text_after(type, "pc-q35-") != NULL ? "pc-q35-" : "pc-i440fx-";
    const char *dash = strrchr(type, '-');
    const char *version = dash != NULL ? dash + 1 : "";
    size_t length = strspn(version, "0123456789.");
    length -= length > 0 && version[length - 1] == '.'; /* before "pxe" */

    const char *plain = atl_arena_format(arena, "%s%.*s", family, (int)length, version);
    if (length == 0 || (atl_list_has(known, plain) && atl_text_after(type, family) != NULL))
        return type;

    const char *below = NULL;
    const char *oldest = NULL;
    for (size_t i = 0; i < known->count; i++) {
        const char *name = known->items[i];
        if (atl_text_after(name, family) == NULL)
            continue;
        if (strverscmp(name, plain) <= 0 && (below == NULL || strverscmp(name, below) > 0))
            below = name;
        if (oldest == NULL || strverscmp(name, oldest) < 0)
            oldest = name;
    }
    if (below != NULL)
        return below;
    return oldest ?: type;
}

/* Returns a model that every processor with the given one can run, or NULL. */
static const char *find_predecessor(const char *model, struct atl_arena *arena)
{
    static const char *const steps[][2] = {{"DiamondRapids", "GraniteRapids"},
                                           {"GraniteRapids", "SapphireRapids"},
                                           {"SapphireRapids", "Icelake-Server-noTSX"},
                                           {"ClearwaterForest", "SierraForest"},
                                           {"SierraForest", "x86-64-v3"},
                                           {"Icelake-Client", "Skylake-Client-noTSX-IBRS"},
                                           {"Icelake-Client-noTSX", "Skylake-Client-noTSX-IBRS"},
                                           {"EPYC-Turin", "EPYC-Genoa"},
                                           {"EPYC-Genoa", "EPYC-Milan"},
                                           {"EPYC-Milan", "EPYC-Rome"},
                                           {"EPYC-Rome", "EPYC"}};
    const int length = (int)strlen(model);
    if (length > 3 && atl_text_begins(model + length - 3, "-v") &&
        strchr("123456789", model[length - 1]) != NULL)
        return model[length - 1] == '1'
                   ? atl_arena_format(arena, "%.*s", length - 3, model)
                   : atl_arena_format(arena, "%.*s%c", length - 1, model, model[length - 1] - 1);

    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        if (strcasecmp(model, steps[i][0]) == 0)
            return steps[i][1];
    return NULL;
}

const char *importer_nearest_cpu(const char *model, const struct atl_list *known, struct atl_arena *arena)
{
    constexpr int NAME_BYTES_MAX = 64;
    for (; model != NULL && strlen(model) <= NAME_BYTES_MAX; model = find_predecessor(model, arena))
        for (size_t i = 0; i < known->count; i++)
            if (strcasecmp(known->items[i], model) == 0)
                return known->items[i];
    return "x86-64-v2-AES";
}
