/* Finds the disks and networks in the settings of a guest, and maps them to those of a node. */
#include "core/devices.h"

#include <stdlib.h>

#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/storage/storage_map.h"

static bool is_part(const char *part, const char *key)
{
    return atl_text_begins(part, key) && part[strlen(key)] == '=';
}

char *site_property_get(const char *text, const char *key, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, text);
    for (char *part; (part = strsep(&rest, ",")) != NULL;)
        if (is_part(part, key))
            return part + strlen(key) + 1;
    return NULL;
}

char *site_property_set(const char *text, const char *key, const char *value, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    char *rest = atl_arena_strdup(arena, text);
    for (const char *part; (part = strsep(&rest, ",")) != NULL;)
        if (!is_part(part, key))
            atl_buf_printf(&out, ",%s", part);
    if (value != NULL)
        atl_buf_printf(&out, ",%s=%s", key, value);
    return atl_arena_strdup(arena, out.length > 0 ? out.data + 1 : "");
}

const char *site_device_volume(const struct site_device *device, struct atl_arena *arena)
{
    const char *volume =
        site_property_get(device->value, "file", arena) ?: site_property_get(device->value, "volume", arena);
    return volume ?: atl_arena_strndup(arena, device->value, strcspn(device->value, ","));
}

/* Returns false for an empty drive. */
static bool read_volume(struct site_device *device, struct atl_arena *arena)
{
    const char *volume = site_device_volume(device, arena);
    if (strcmp(volume, "none") == 0)
        return false;

    const char *backup = site_property_get(device->value, "backup", arena);
    device->place = atl_arena_strndup(arena, volume, strcspn(volume, ":"));
    if (atl_text_is(site_property_get(device->value, "media", arena), "cdrom")) {
        device->kind =
            strstr(volume, "-cloudinit") != NULL && strstr(volume, ":iso/") == NULL ? SITE_DISK : SITE_DISC;
        return true;
    }
    device->kind = volume[0] == '/' ? SITE_HOST_PATH : SITE_DISK;
    device->is_left_out = atl_text_is(backup, "0") || atl_text_begins(device->key, "unused") ||
                          (atl_text_begins(device->key, "mp") && device->kind == SITE_HOST_PATH);
    return true;
}

/* A newer site may have a kind of device that this version lacks. Its size or its bridge shows it. */
static bool read_device(const char *type, struct site_device *device, struct atl_arena *arena)
{
    const struct atl_field *field = atl_message_field(site_guest_table(type), device->key);
    if (field == NULL && strchr(device->key, '.') != NULL)
        return false; /* a raw setting of LXC */
    if (field != NULL
            ? field->volume != ATL_VOLUME_NONE && field->volume != ATL_VOLUME_MEMORY
            : site_property_get(device->value, "size", arena) != NULL && strchr(device->value, ':') != NULL)
        return read_volume(device, arena);
    device->kind = SITE_NETWORK;
    device->place = site_property_get(device->value, "bridge", arena) ?: "";
    return field != NULL ? strcmp(field->name, "net") == 0 : device->place[0] != '\0';
}

static void add_device(struct site_devices *devices, const char *type, struct atl_param setting,
                       struct atl_arena *arena)
{
    struct site_device device = {.key = atl_arena_strdup(arena, setting.name),
                                 .value = atl_arena_strdup(arena, setting.value)};
    if (read_device(type, &device, arena))
        ATL_PUSH(arena, devices, device);
}

struct site_devices site_devices_read(const char *type, const struct atl_params *all, struct atl_arena *arena)
{
    struct site_devices devices = {0};
    for (size_t i = 0; i < all->count; i++)
        add_device(&devices, type, all->items[i], arena);
    return devices;
}

static bool is_unmarked_mount(const struct site_device *device, struct atl_arena *arena)
{
    return device->kind == SITE_DISK && atl_text_begins(device->key, "mp") &&
           site_property_get(device->value, "backup", arena) == NULL;
}

void site_devices_mark_unsaved(struct site_devices *devices, struct atl_arena *arena)
{
    for (size_t i = 0; i < devices->count; i++)
        devices->items[i].is_left_out |= is_unmarked_mount(&devices->items[i], arena);
}

enum atl_code site_devices_check(const char *type, const struct site_devices *devices,
                                 struct atl_arena *arena, struct atl_error *err)
{
    struct atl_params interfaces = {0};
    ProtobufCMessage *config = NULL;
    for (size_t i = 0; i < devices->count; i++)
        if (devices->items[i].kind == SITE_NETWORK)
            ATL_PUSH(arena, &interfaces, (struct atl_param){devices->items[i].key, devices->items[i].value});
    return site_guest_decode(type, &interfaces, arena, &config, err);
}

char *site_devices_to_text(const struct site_devices *devices, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *object = json_object_new_object();
    for (size_t i = 0; i < devices->count; i++) {
        const struct site_device *device = &devices->items[i];
        const char *value = !device->is_left_out && is_unmarked_mount(device, arena)
                                ? site_property_set(device->value, "backup", "1", arena)
                                : device->value;
        (void)json_object_object_add(object, device->key, json_object_new_string(value));
    }
    return atl_arena_strdup(arena, json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN));
}

struct site_devices site_devices_from_text(const char *type, const char *text, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *object = json_tokener_parse(text ?: "");
    struct site_devices devices = {0};
    if (!json_object_is_type(object, json_type_object))
        return devices;
    json_object_object_foreach(object, key, value)
    {
        add_device(&devices, type, (struct atl_param){key, json_object_get_string(value) ?: ""}, arena);
    }
    site_devices_mark_unsaved(&devices, arena);
    return devices;
}

const char *site_devices_find_lost(const struct site_devices *present, const struct site_devices *next)
{
    for (size_t i = 0; i < next->count; i++) {
        const struct site_device *new = &next->items[i];
        const struct site_device *old = ATL_FIND(present->items, present->count, key, new->key);
        if (old != NULL && old->kind == SITE_DISK && old->is_left_out && new->kind != SITE_DISC &&
            !new->is_left_out)
            return old->key;
    }
    return NULL;
}

const struct site_device *site_devices_find_unused(const struct site_devices *devices, const char *volume,
                                                   struct atl_arena *arena)
{
    for (size_t i = 0; i < devices->count; i++)
        if (atl_text_begins(devices->items[i].key, "unused") &&
            strcmp(site_device_volume(&devices->items[i], arena), volume) == 0)
            return &devices->items[i];
    return NULL;
}

/* True if `next` has a volume with the same key and path, or uses neither. */
static bool has_room(const struct site_devices *next, const struct site_device *old, struct atl_arena *arena)
{
    const char *path = site_property_get(old->value, "mp", arena) ?: "";
    for (size_t i = 0; i < next->count; i++) {
        const struct site_device *device = &next->items[i];
        const bool has_key = strcmp(device->key, old->key) == 0;
        if (has_key != atl_text_is(site_property_get(device->value, "mp", arena), path) ||
            (has_key && device->kind != SITE_DISK))
            return false;
    }
    return true;
}

static bool is_unsaved_mount(const struct site_device *device)
{
    return device->kind == SITE_DISK && device->is_left_out && atl_text_begins(device->key, "mp");
}

const char *site_devices_find_stayed(const struct site_devices *present, const struct site_devices *originals,
                                     struct atl_arena *arena)
{
    for (size_t i = 0; originals != NULL && i < originals->count; i++) {
        const struct site_device *original = &originals->items[i];
        const struct site_device *old = ATL_FIND(present->items, present->count, key, original->key);
        if (is_unsaved_mount(original) && old != NULL && old->kind == SITE_DISK && !old->is_left_out &&
            site_devices_find_unused(present, site_device_volume(original, arena), arena) == NULL)
            return old->key;
    }
    return NULL;
}

struct site_devices site_devices_list_old_mounts(const struct site_devices *present,
                                                 const struct site_devices *originals,
                                                 const struct site_devices *next, struct atl_arena *arena)
{
    struct site_devices mounts = {0};
    for (size_t i = 0; i < originals->count; i++) {
        const struct site_device *old = &originals->items[i];
        if (is_unsaved_mount(old) && has_room(next, old, arena) &&
            site_devices_find_unused(present, site_device_volume(old, arena), arena) != NULL)
            ATL_PUSH(arena, &mounts, *old);
    }
    for (size_t i = 0; i < present->count; i++) {
        const struct site_device *old = &present->items[i];
        if (is_unsaved_mount(old) && has_room(next, old, arena) &&
            ATL_FIND(mounts.items, mounts.count, key, old->key) == NULL)
            ATL_PUSH(arena, &mounts, *old);
    }
    return mounts;
}

const char *site_mapping_apply(const struct site_mapping *mapping, const struct site_device *device,
                               struct atl_arena *arena)
{
    const char *map = device->kind == SITE_NETWORK ? mapping->bridges : mapping->storages;
    const struct site_devices *originals = mapping->originals;
    if (device->place[0] == '\0')
        return ""; /* an interface without a bridge */
    if (originals == NULL)
        return atl_storage_map(map, device->place, arena);

    const char *found = NULL;
    for (size_t i = 0; i < originals->count; i++) {
        const struct site_device *old = &originals->items[i];
        if (old->kind == device->kind &&
            strcmp(atl_storage_map(map, old->place, arena), device->place) == 0 &&
            (found == NULL || strcmp(old->key, device->key) == 0))
            found = old->place;
    }
    const struct atl_list pairs = atl_list_from_text(map, arena);
    for (size_t i = 0; found == NULL && i < pairs.count; i++)
        if (atl_text_ends(pairs.items[i], atl_arena_format(arena, ":%s", device->place)))
            found = atl_arena_strndup(arena, pairs.items[i], strcspn(pairs.items[i], ":"));
    return found ?: device->place;
}

char *site_mapping_pairs(const struct site_mapping *mapping, const struct site_devices *devices,
                         enum site_device_kind kind, struct atl_arena *arena)
{
    struct atl_list sources = {0};
    struct atl_list pairs = {0};
    for (size_t i = 0; i < devices->count; i++) {
        const struct site_device *device = &devices->items[i];
        if (device->kind != kind || device->place[0] == '\0' || atl_list_has(&sources, device->place))
            continue;
        atl_list_add(&sources, device->place, arena);
        atl_list_add(
            &pairs,
            atl_arena_format(arena, "%s:%s", device->place, site_mapping_apply(mapping, device, arena)),
            arena);
    }
    return pairs.count > 0 ? atl_list_to_text(&pairs, arena) : atl_arena_strdup(arena, "1");
}

bool site_storage_accepts(const Atoll__Storage__V1__OnNodeRow *storage, const char *content)
{
    if (strcmp(content, "backup") != 0)
        content = strcmp(content, "lxc") == 0 ? "rootdir" : "images";
    return storage != NULL && storage->active && strstr(storage->content ?: "", content) != NULL;
}

const char *site_host_find_obstacle(const struct site_host *host, const char *type,
                                    const struct site_devices *devices, const struct site_mapping *mapping,
                                    struct atl_arena *arena)
{
    for (size_t i = 0; i < devices->count; i++) {
        const struct site_device *device = &devices->items[i];
        const char *place = site_mapping_apply(mapping, device, arena);
        if (device->kind == SITE_DISK &&
            !site_storage_accepts(SITE_FIND_ROW(host->storages, storage, place), type))
            return atl_arena_format(arena, "%s: node %s has no active storage '%s' for the disks of %s",
                                    device->key, host->node, place,
                                    strcmp(type, "lxc") == 0 ? "containers" : "VMs");
        if (device->kind == SITE_NETWORK && place[0] != '\0' && host->bridges != NULL &&
            SITE_FIND_ROW(host->bridges, iface, place) == NULL)
            return atl_arena_format(arena, "%s: node %s has no network '%s'", device->key, host->node, place);
    }
    return NULL;
}

static int by_free_memory(const void *one, const void *other)
{
    const struct site_host *left = one;
    const struct site_host *right = other;
    return ATL_COMPARE(right->free_memory, left->free_memory) ?: strcmp(left->node, right->node);
}

void site_hosts_sort(struct site_hosts *hosts)
{
    if (hosts->count > 1)
        qsort(hosts->items, hosts->count, sizeof *hosts->items, by_free_memory);
}
