/* Adapts the settings of a guest to this cluster, and reports those that depend on the old host. */
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/pve/planner.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/guest/hardware.h"
#include "pure/storage/storage_map.h"

#define VOLUME_KEYS "* file volume"

struct setting {
    struct importer_import *import;
    struct importer_guest *guest;
    struct config_entry *section;
    struct config_doc_line *line;
    bool is_current; /* not in a snapshot */
};

static void warn(const struct setting *at, const char *text)
{
    importer_note(at->import, IMPORTER_WARNING, config_entry_number(at->section, at->line->key), "'%s': %s",
                  at->line->key, text);
}

static const char *get_part(const struct setting *at, const char *keys)
{
    return config_property_get(at->line->value, keys, at->import->arena);
}

static void set_part(const struct setting *at, const char *keys, const char *value)
{
    config_entry_change(at->section, at->line,
                        config_property_replace(at->line->value, keys, value, at->import->arena));
}

static const struct atl_list *list_fact(const struct setting *at, enum importer_fact fact)
{
    return importer_pve_fact(at->import, (struct importer_fact_query){.fact = fact, .node = at->guest->node});
}

static void adapt_volume(const struct setting *at, const char *keys)
{
    struct importer_import *import = at->import;
    struct importer_guest *guest = at->guest;
    const char *old = get_part(at, keys);
    if (old != NULL && old[0] == '/' && at->is_current)
        warn(at, atl_arena_format(import->arena, "%s is a path of the old host; it must exist on node '%s'",
                                  old, guest->node));
    if (old == NULL || old[0] == '/' || strchr(old, ':') == NULL)
        return;

    const struct importer_volume volume = {
        .section = at->section,
        .key = at->line->key,
        .volid = importer_volid(import, old),
        .storage = atl_map_get(&import->storages, atl_arena_strndup(import->arena, old, strcspn(old, ":"))),
        .is_disk = strstr(old, ":iso/") == NULL && strstr(old, ":snippets/") == NULL};
    set_part(at, keys, volume.volid);
    ATL_APPEND(import->arena, guest->volumes, guest->volume_count, &guest->volume_capacity, volume);
    if (volume.storage == NULL)
        warn(at, atl_arena_format(import->arena, "the source does not define the storage of %s", old));
    else if (!import->is_remote && (volume.is_disk || volume.storage->is_implicit))
        volume.storage->has_disks = true;
}

/* Proxmox VE attaches such an image as a disk, whereas Atoll needs the word for that. */
static void adapt_medium(const struct setting *at)
{
    if (strstr(at->line->value, ":iso/") == NULL || get_part(at, "media") != NULL ||
        config_entry_get(at->section, "pci-layout") != NULL ||
        config_entry_get(at->section, "hardware-version") != NULL)
        return;
    config_entry_change(at->section, at->line,
                        atl_arena_format(at->import->arena, "%s,media=disk", at->line->value));
    importer_note(at->import, IMPORTER_CHANGE, config_entry_number(at->section, at->line->key),
                  "'%s' gets media=disk, so that the image stays a disk", at->line->key);
}

static void adapt_bridge(const struct setting *at)
{
    struct importer_import *import = at->import;
    const char *old = get_part(at, "bridge");
    if (old == NULL)
        return;

    char *bridge =
        atl_arena_strdup(import->arena, atl_storage_map(import->in.request->bridge_map, old, import->arena));
    set_part(at, "bridge", bridge);
    atl_map_put(&import->bridges, old, bridge, import->arena);

    const struct atl_list *known = at->is_current && config_doc_find(import->vnets, bridge) == NULL
                                       ? list_fact(at, IMPORTER_BRIDGES)
                                       : NULL;
    if (known != NULL && !atl_list_has(known, bridge))
        importer_note(import, import->is_remote ? IMPORTER_ERROR : IMPORTER_WARNING,
                      config_entry_number(at->section, at->line->key),
                      "'%s': node '%s' has no bridge '%s'; create it, or give bridge-map", at->line->key,
                      at->guest->node, bridge);
}

static void adapt_machine(const struct setting *at)
{
    const char *old = get_part(at, "* type");
    const struct atl_list *known =
        old != NULL && atl_text_after(old, "pc-") != NULL ? list_fact(at, IMPORTER_MACHINES) : NULL;
    const char *type = known != NULL ? importer_nearest_machine(old, known, at->import->arena) : old;
    if (type == old)
        return;

    const char *system = config_entry_get(at->section, "ostype");
    set_part(at, "* type", type);
    importer_note(
        at->import, IMPORTER_CHANGE, config_entry_number(at->section, at->line->key),
        "machine type %s becomes %s, because node '%s' lacks it%s", old, type, at->guest->node,
        system != NULL && system[0] == 'w' ? "; Windows may find new devices and lose static addresses" : "");
}

static void adapt_cpu(const struct setting *at)
{
    const char *old = get_part(at, "* cputype");
    const char *custom = old != NULL ? atl_text_after(old, "custom-") : NULL;
    if (old == NULL || config_doc_find(at->import->cpu_models, custom) != NULL ||
        atl_text_is(config_entry_get(at->section, "arch"), "aarch64"))
        return;

    const struct atl_list *known = list_fact(at, IMPORTER_CPUS);
    const char *model = known != NULL ? importer_nearest_cpu(old, known, at->import->arena) : old;
    if (strcmp(model, old) == 0)
        return;

    set_part(at, "* cputype", model);
    importer_note(at->import, IMPORTER_CHANGE, config_entry_number(at->section, at->line->key),
                  "processor model %s becomes %s, because node '%s' lacks it", old, model, at->guest->node);
}

static void check_host_setting(const struct setting *at)
{
    const char *key = at->line->key;
    const bool is_device = config_words_have_slot("hostpci usb dev parallel virtiofs", key)
                               ? strstr(at->line->value, "spice") == NULL
                               : config_words_have_slot("serial", key) && at->line->value[0] == '/';
    if (is_device)
        warn(at, "the device belongs to the old host; check it on the new one");
    else if (strcmp(key, "args") == 0)
        warn(at, "QEMU gets these raw options, and the ids of its devices differ here; read them before the "
                 "start");
    else if (atl_text_after(key, "lxc.hook.") != NULL)
        warn(at, "this program runs as root on the node; read it before the start");
    else if (config_words_have("lxc.include lxc.seccomp.profile", key))
        warn(at, "this is a file of the old host; it must exist on the new one");
    else if (atl_text_after(key, "lxc.cgroup.") != NULL)
        warn(at, "this is a setting of cgroup v1; a host with cgroup v2 needs lxc.cgroup2");
    else if (strcmp(key, "lxc.idmap") == 0 && config_entry_get(at->section, key) == at->line->value)
        warn(at, "/etc/subuid and /etc/subgid of the node must give these ranges to root");
}

static void check_snapshot_setting(const struct setting *at)
{
    const struct config_doc *doc = at->guest->doc;
    const char *key = at->line->key;
    const bool is_raw = atl_text_after(key, "lxc.") != NULL || config_words_have_slot("dev", key);
    if (is_raw && at->section == doc->entries[doc->count - 1] &&
        config_entry_get(doc->entries[0], key) == NULL)
        warn(at,
             "only the last section has this line; a script may have appended it for the container itself");
    else if (strcmp(key, "snapstate") == 0)
        warn(at, "the source has not finished this snapshot");
}

static void adapt_setting(const struct setting *at)
{
    static const char *const snippets[] = {"user", "network", "meta", "vendor"};
    const char *key = at->line->key;
    if (atl_volume_role_of(key) != ATL_VOLUME_NONE || strcmp(key, "hookscript") == 0)
        adapt_volume(at, VOLUME_KEYS);
    else if (config_words_have_slot("net", key))
        adapt_bridge(at);
    else if (strcmp(key, "machine") == 0)
        adapt_machine(at);
    else if (strcmp(key, "cpu") == 0)
        adapt_cpu(at);
    else if (strcmp(key, "vmstatestorage") == 0)
        config_entry_change(at->section, at->line, importer_storage_id(at->import, at->line->value));
    else if (at->is_current)
        check_host_setting(at);
    else
        check_snapshot_setting(at);
    if (config_words_have_slot("ide sata", key))
        adapt_medium(at);
    for (size_t i = 0; strcmp(key, "cicustom") == 0 && i < ATL_COUNT(snippets); i++)
        adapt_volume(at, snippets[i]);
    if (strcmp(key, "vmstate") == 0 && config_entry_get(at->section, "vmstate-digest") == NULL)
        warn(at,
             "Atoll cannot load memory that Proxmox VE has saved; the guest boots from the disks instead");
}

/* An invalid line stays as it is, and counts as missing. */
static const Atoll__Qemu__V1__File *read_hardware(const struct config_entry *section, struct atl_arena *arena)
{
    static const char *const keys[] = {"arch", "hardware-version", "machine", "meta", "ostype"};
    auto file = pb_qemu_file_new(arena);
    file->config = pb_qemu_config_new(arena);
    file->state = pb_qemu_state_new(arena);
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        const struct atl_param param = {keys[i], config_entry_get(section, keys[i])};
        struct atl_errors errors = {0};
        ProtobufCMessage *one = NULL;
        if (param.value != NULL &&
            atl_params_decode(&atl_msg_qemu_v1_File, &param, 1, arena, &one, &errors) == ATL_OK)
            atl_message_merge(&atl_msg_qemu_v1_File, &file->base, one, arena);
    }
    return file;
}

/* A file with pci-layout comes from Atoll, and has its own hardware-version. */
static void keep_hardware(struct importer_import *import, struct importer_guest *guest,
                          struct config_entry *section)
{
    static const char *const keys[] = {"pci-layout", "hardware-version", "machine"};
    const char *before[ATL_COUNT(keys)];
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (config_entry_get(section, "pci-layout") != NULL)
        return;
    const Atoll__Qemu__V1__File *file = read_hardware(section, &arena);
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        before[i] = atl_message_text(&atl_msg_qemu_v1_Config, &file->config->base, keys[i], &arena);
    atl_hardware_adopt(file->config, file->state->meta, &arena);

    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        const char *value = atl_message_text(&atl_msg_qemu_v1_Config, &file->config->base, keys[i], &arena);
        if (value == NULL || atl_text_is(before[i], value) ||
            (before[i] == NULL && config_entry_get(section, keys[i]) != NULL))
            continue;
        config_entry_set(section, keys[i], atl_arena_strdup(import->arena, value));
        if (strcmp(keys[i], "machine") != 0)
            continue;
        importer_note(import, IMPORTER_CHANGE, config_entry_number(section, "ostype"),
                      "'machine' becomes %s, the version at which Proxmox VE holds Windows", value);
        adapt_machine(&(const struct setting){
            import, guest, section, ATL_FIND(section->lines, section->count, key, "machine"), false});
    }
}

void importer_adapt_guest(struct importer_import *import, struct importer_guest *guest)
{
    constexpr int LINES_MAX = 4096;
    if (guest->fate != IMPORTER_GUEST_NEW)
        return;

    struct atl_warnings warnings = importer_warnings(import);
    importer_focus(import, guest->file->path);
    config_doc_check(guest->doc, guest->file->bytes, guest->file->size, &warnings);
    if (guest->doc->entries[0]->count == 0)
        importer_note(import, IMPORTER_WARNING, 0,
                      "the guest has no settings; check that the copy is complete");

    for (size_t i = 0; i < guest->doc->count; i++) {
        struct config_entry *section = guest->doc->entries[i];
        if (section->count > LINES_MAX) {
            importer_note(import, IMPORTER_ERROR, section->number, "the section has more than %d lines",
                          LINES_MAX);
            return;
        }
        if (atl_text_after(section->id, "special:") != NULL)
            continue;
        for (size_t k = 0; k < section->count; k++)
            adapt_setting(&(const struct setting){import, guest, section, &section->lines[k], i == 0});
        if (guest->old.type == CONFIG_QEMU && strcmp(section->id, "PENDING") != 0)
            keep_hardware(import, guest, section);
    }
}
