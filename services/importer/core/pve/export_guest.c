/* Converts the file of a guest for an export, and names the snapshots that Proxmox VE cannot use. */
#include <strings.h>

#include "core/pve/planner.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/guest/hardware.h"
#include "pure/storage/pve_limits.h"

/* Proxmox VE has only one kind of hardware, and no setting for it. So a file names only the other kinds. */
static void name_other_value(struct config_entry *section, const char *key, const char *usual,
                             const char *missing)
{
    const char *value = config_entry_get(section, key) ?: missing;
    config_entry_set(section, key, strcmp(value, usual) == 0 ? NULL : value);
}

static void name_other_hardware(struct config_entry *section)
{
    const bool is_fixed = atl_text_is(config_entry_get(section, "pci-layout"), "fixed");
    name_other_value(section, "pci-layout", "fixed", "automatic");
    if (is_fixed) /* an import adds no version to a file with pci-layout */
        name_other_value(section, "hardware-version",
                         atl_arena_format(section->doc->arena, "%d", ATL_HARDWARE_VERSION), "1");
}

/* Writes out the switches that are on by default in Atoll, and off by default in Proxmox VE. */
static const char *name_switches(const char *key, const char *value, bool is_filtered,
                                 struct atl_arena *arena)
{
    const char *volume =
        config_words_have_slot("mp", key) ? config_property_get(value, "* volume", arena) : NULL;
    const char *name = volume != NULL && volume[0] != '/'                  ? "backup"
                       : is_filtered && config_words_have_slot("net", key) ? "firewall"
                                                                           : NULL;
    return name != NULL && config_property_get(value, name, arena) == NULL
               ? atl_arena_format(arena, "%s,%s=1", value, name)
               : value;
}

static void convert_values(struct config_entry *section, bool is_filtered)
{
    for (size_t i = section->count; i > 0; i--) {
        if (i > section->count) /* a key had several lines */
            continue;
        struct config_doc_line *line = &section->lines[i - 1];
        const char *value = atl_pve_setting(line->key, line->value, section->doc->arena);
        if (value == NULL) {
            config_entry_set(section, line->key, NULL);
            continue;
        }
        value = name_switches(line->key, value, is_filtered, section->doc->arena);
        if (value != line->value)
            config_entry_change(section, line, value);
    }
}

static const char *find_obstacle(const struct config_doc *storages, const struct config_doc_line *line,
                                 struct atl_arena *arena)
{
    if (strcmp(line->key, "vmstate-digest") == 0)
        return "it cannot load memory that Atoll has saved";
    if (!atl_volume_is_attached(atl_volume_role_of(line->key)))
        return NULL;
    const char *volid = config_property_get(line->value, "* file volume", arena);
    if (volid == NULL || volid[0] == '/' || strchr(volid, ':') == NULL || strstr(volid, ":iso/") != NULL ||
        atl_text_is(config_property_get(line->value, "media", arena), "cdrom"))
        return NULL;

    const char *id = atl_arena_strndup(arena, volid, strcspn(volid, ":"));
    const struct config_entry *storage = config_doc_find(storages, id);
    const char *implicit_type = strcmp(id, "local") == 0 ? "dir" : "";
    const char *obstacle = atl_pve_snapshot_obstacle(
        &(const struct atl_pve_volume){volid, storage != NULL ? storage->type : implicit_type,
                                       config_entry_is_on(storage, "snapshot-as-volume-chain")});
    return obstacle != NULL ? atl_arena_format(arena, "%s: %s", line->key, obstacle) : NULL;
}

static void check_snapshot(const struct config_doc *storages, const struct config_entry *section,
                           struct atl_list *warnings)
{
    const char *obstacle = NULL;
    for (size_t i = 0; i < section->count && obstacle == NULL; i++)
        obstacle = find_obstacle(storages, &section->lines[i], section->doc->arena);
    if (obstacle != NULL)
        atl_list_append(warnings,
                        atl_arena_format(storages->arena,
                                         "Proxmox VE cannot use snapshot '%s' of guest %" PRIu32
                                         " (%s); delete it before the way back",
                                         section->id, config_guest_path(section->doc->path).vmid, obstacle),
                        storages->arena);
}

void importer_export_guest(struct config_doc *doc, const struct config_doc *storages, bool is_filtered,
                           struct atl_list *warnings)
{
    for (size_t i = 0; i < doc->count; i++) {
        struct config_entry *section = doc->entries[i];
        if (atl_text_after(section->id, "special:") != NULL)
            continue;
        convert_values(section, is_filtered);
        if (strcasecmp(section->id, "PENDING") == 0 || strcmp(section->id, "pve:pending") == 0)
            continue;
        if (config_guest_path(doc->path).type == CONFIG_QEMU)
            name_other_hardware(section);
        if (i > 0)
            check_snapshot(storages, section, warnings);
    }
}
