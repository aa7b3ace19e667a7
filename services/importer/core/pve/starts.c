/* Prepares the checks of a start for the guests of a plan, and adds their findings to the report. */
#include "atoll/start/v1/check.msg.h"
#include "core/pve/planner.h"

static void assume(struct importer_import *import, Atoll__Start__V1__GuestFile *file, const char *key)
{
    pb_start_guest_file_add_assumed(file, import->arena, NULL, key);
}

static void assume_volumes(struct importer_import *import, const struct importer_guest *guest,
                           const struct importer_start *start, bool is_stored)
{
    const bool is_copied = start->move != NULL && start->move->way == IMPORTER_BY_BACKUP;
    for (size_t i = 0; i < guest->volume_count; i++) {
        const struct importer_volume *volume = &guest->volumes[i];
        if (volume->section->header == NULL &&
            ((is_copied && volume->is_disk) || !importer_finds_volume(import, guest, volume, is_stored)))
            assume(import, start->file, volume->key);
    }
}

/* A vnet waits for the confirmation, and a dry run stores no mapping and no processor model. */
static bool arrives_later(struct importer_import *import, const struct importer_guest *guest,
                          const struct config_doc_line *line, bool is_stored)
{
    const char *bridge = config_property_get(line->value, "bridge", import->arena);
    if (config_words_have_slot("net", line->key) && bridge != NULL) {
        const struct atl_list *known = importer_pve_fact(
            import, (struct importer_fact_query){.fact = IMPORTER_BRIDGES, .node = guest->node});
        return known == NULL || !atl_list_has(known, bridge);
    }
    if (is_stored || import->is_remote)
        return false;
    if (config_words_have_slot("hostpci usb", line->key))
        return config_property_get(line->value, "mapping", import->arena) != NULL;
    return strcmp(line->key, "cpu") == 0 || config_words_have_slot("virtiofs", line->key);
}

static const struct importer_move *find_move(const struct importer_import *import, const char *vmid)
{
    for (size_t i = 0; i < import->move_count; i++)
        if (strcmp(import->moves[i].vmid, vmid) == 0)
            return &import->moves[i];
    return NULL;
}

const struct importer_start *importer_list_starts(struct importer_import *import, bool is_stored,
                                                  size_t *ret_count)
{
    struct importer_start *starts =
        atl_arena_array(import->arena, struct importer_start, import->guests.count + 1);
    *ret_count = 0;
    for (size_t i = 0; i < import->guests.count; i++) {
        const struct importer_guest *guest = import->guests.items[i].value;
        if (guest->fate != IMPORTER_GUEST_NEW || guest->doc->is_unreadable)
            continue;
        const struct config_entry *settings = guest->doc->entries[0];
        struct importer_start *start = &starts[(*ret_count)++];
        *start = (struct importer_start){guest->node, find_move(import, guest->vmid),
                                         pb_start_guest_file_new(import->arena)};
        start->file->vmid = guest->old.vmid;
        start->file->is_vm = guest->old.type == CONFIG_QEMU;
        start->file->text = config_doc_write(guest->doc);
        importer_focus(import, guest->file->path);
        assume_volumes(import, guest, start, is_stored);
        for (size_t k = 0; k < settings->count; k++)
            if (arrives_later(import, guest, &settings->lines[k], is_stored))
                assume(import, start->file, settings->lines[k].key);
    }
    return starts;
}

void importer_add_start_finding(struct importer_import *import, const Atoll__Start__V1__Finding *finding,
                                bool runs)
{
    const struct importer_guest *guest =
        atl_map_get(&import->guests, atl_arena_format(import->arena, "%" PRIu32, finding->vmid));
    if (guest == NULL)
        return;
    const uint32_t line = config_entry_number(guest->doc->entries[0], finding->setting ?: "-");
    importer_focus(import, guest->file->path);
    if (!finding->is_fault)
        importer_note(import, IMPORTER_WARNING, line, "%s", finding->text);
    else if (!runs)
        importer_note(import, IMPORTER_WARNING, line, "%s cannot start: %s", guest->label, finding->text);
    else
        importer_note(import, IMPORTER_ERROR, line,
                      "%s cannot start here: %s; correct that, or shut it down first", guest->label,
                      finding->text);
}

void importer_add_unchecked_starts(struct importer_import *import, const char *node, const char *cause)
{
    importer_focus(import, NULL);
    importer_note(import, IMPORTER_WARNING, 0, "node '%s' has not checked whether its guests can start: %s",
                  node, cause);
}
