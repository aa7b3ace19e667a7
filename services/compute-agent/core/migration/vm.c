/* Lists the volumes, devices and bridges that the migration of a VM involves. */
#include "core/migration/vm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/vm/disks.h"
#include "core/vm/domxml.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/cluster_options.h"

struct list {
    struct atl_arena *arena;
    struct compute_move_volume *items;
    size_t count;
    size_t capacity;
};

static bool is_listed(const struct list *list, const char *volid)
{
    return ATL_FIND(list->items, list->count, volid, volid) != NULL;
}

static struct compute_move_volume *add_volume(struct list *list, const char *name, const char *volid)
{
    char storage[101];
    if (volid == NULL || strcmp(volid, "none") == 0 || strcmp(volid, "cdrom") == 0 || is_listed(list, volid))
        return NULL;
    list->items = atl_arena_grow(list->arena, list->items, list->count, &list->capacity, sizeof *list->items);
    struct compute_move_volume *volume = &list->items[list->count++];
    *volume = (struct compute_move_volume){.name = atl_arena_strdup(list->arena, name), .volid = volid};
    volume->is_path = !compute_volume_storage(volid, storage, sizeof storage);
    volume->storage = volume->is_path ? NULL : atl_arena_strdup(list->arena, storage);
    return volume;
}

static void add_size(struct compute_move_volume *volume, const char *size)
{
    uint64_t bytes = 0;
    if (volume != NULL && size != NULL && compute_size_parse(size, "size", &bytes, NULL) == ATL_OK)
        volume->declared_size = bytes;
}

static void add_firmware(struct list *list, const Atoll__Qemu__V1__Config *config)
{
    struct compute_move_volume *efi =
        config->efidisk0 != NULL ? add_volume(list, "efidisk0", config->efidisk0->file) : NULL;
    if (efi != NULL) {
        efi->is_idle = !compute_uses_efi_disk(config);
        add_size(efi, config->efidisk0->size);
    }
    struct compute_move_volume *tpm =
        config->tpmstate0 != NULL ? add_volume(list, "tpmstate0", config->tpmstate0->file) : NULL;
    if (tpm != NULL) {
        tpm->is_tpm = true;
        add_size(tpm, config->tpmstate0->size);
    }
}

static void add_config(struct list *list, const Atoll__Qemu__V1__Config *config, bool pending)
{
    size_t count = 0;
    size_t before = list->count;
    const struct compute_drive *drives = compute_drives(config, list->arena, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        struct compute_move_volume *volume = add_volume(list, drives[i].name, drive->file);
        if (volume == NULL)
            continue;
        volume->cdrom = compute_drive_is_cdrom(drive) || compute_drive_is_content(drive);
        volume->cloudinit = compute_drive_is_cloudinit(drive);
        volume->declared_shared = drive->has_shared && drive->shared;
        volume->skips_replication = drive->has_replicate && !drive->replicate;
        add_size(volume, drive->size);
    }
    add_firmware(list, config);
    for (size_t i = 0; i < config->n_unused; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "unused%" PRIu32, config->unused[i]->index);
        const Atoll__Qemu__V1__Unused *value = config->unused[i]->value;
        struct compute_move_volume *volume = add_volume(list, name, value != NULL ? value->file : NULL);
        if (volume != NULL)
            volume->unused = true;
    }
    for (size_t i = before; i < list->count; i++)
        list->items[i].pending = pending;
}

static void add_memory(struct list *list, const struct atl_section *section)
{
    const char *name = atl_arena_format(list->arena, "snapshot %s", section->name);
    struct compute_move_volume *volume =
        add_volume(list, name, compute_section_settings(section, list->arena)->state->vmstate);
    if (volume != NULL)
        volume->is_memory = volume->unused = true;
}

struct compute_move_volume *compute_move_volumes(const struct compute_file *file, struct atl_arena *arena,
                                                 size_t *ret_count)
{
    struct list list = {.arena = arena};
    add_config(&list, file->main->config, false);
    add_config(&list, file->pending->config, true);
    for (size_t i = 1; i < file->count; i++)
        if (compute_snapshots_is_snapshot(&file->sections[i]))
            add_memory(&list, &file->sections[i]);
    *ret_count = list.count;
    return list.items;
}

static void rename_volid(struct atl_arena *arena, char **volid, const struct compute_move_name *names)
{
    for (; *volid != NULL && names->from != NULL; names++) {
        if (strcmp(*volid, names->from) == 0) {
            *volid = atl_arena_strdup(arena, names->to);
            return;
        }
    }
}

void compute_move_rename(struct compute_file *file, const struct compute_move_name *names)
{
    for (size_t i = 0; i < file->count; i++) {
        Atoll__Qemu__V1__File *settings = (void *)file->sections[i].message;
        Atoll__Qemu__V1__Config *config = settings->config;
        if (settings->state != NULL)
            rename_volid(file->arena, &settings->state->vmstate, names);
        size_t count = 0;
        const struct compute_drive *drives =
            config != NULL ? compute_drives(config, file->arena, &count) : NULL;
        if (config == NULL)
            continue;
        for (size_t k = 0; k < count; k++)
            rename_volid(file->arena, &drives[k].drive->file, names);
        for (size_t k = 0; k < config->n_unused; k++)
            if (config->unused[k]->value != NULL)
                rename_volid(file->arena, &config->unused[k]->value->file, names);
        if (config->efidisk0 != NULL)
            rename_volid(file->arena, &config->efidisk0->file, names);
        if (config->tpmstate0 != NULL)
            rename_volid(file->arena, &config->tpmstate0->file, names);
    }
}

/* --- names ------------------------------------------------------------------------------------------------
 */

struct names {
    struct atl_arena *arena;
    const char **items;
    size_t count;
    size_t capacity;
};

static void append_name(struct names *names, const char *text)
{
    ATL_PUSH(names->arena, names, text);
}

static void append_slot_name(struct names *names, const char *prefix, uint32_t index)
{
    append_name(names, atl_arena_format(names->arena, "%s%" PRIu32, prefix, index));
}

static const char **finish_names(struct names *names)
{
    append_name(names, NULL);
    return names->items;
}

const char **compute_move_snapshots_beside(const struct compute_file *file, uint32_t vmid,
                                           const struct compute_move_volume *volume, struct atl_arena *arena)
{
    struct names names = {.arena = arena};
    if (volume->is_memory || volume->by_stream || volume->format == NULL ||
        strcmp(volume->format, "raw") != 0)
        return finish_names(&names);
    for (size_t i = 1; i < file->count; i++) {
        const struct atl_section *section = &file->sections[i];
        if (!compute_snapshots_is_snapshot(section) ||
            compute_section_settings(section, arena)->snapstate != NULL)
            continue;
        for (const char **volid = compute_section_volumes(section, vmid, arena); *volid != NULL; volid++)
            if (strcmp(*volid, volume->volid) == 0)
                append_name(&names, section->name);
    }
    return finish_names(&names);
}

const char **compute_move_devices(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    struct names names = {.arena = arena};
    for (size_t i = 0; i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL && config->hostpci[i]->value->mapping == NULL)
            append_slot_name(&names, "hostpci", config->hostpci[i]->index);
    for (size_t i = 0; i < config->n_usb; i++) {
        const Atoll__Qemu__V1__Usb *usb = config->usb[i]->value;
        if (usb != NULL && usb->mapping == NULL && !compute_usb_is_spice(usb))
            append_slot_name(&names, "usb", config->usb[i]->index);
    }
    for (size_t i = 0; i < config->n_serial; i++)
        if (config->serial[i]->value != NULL && strcmp(config->serial[i]->value, "socket") != 0)
            append_slot_name(&names, "serial", config->serial[i]->index);
    for (size_t i = 0; i < config->n_parallel; i++)
        append_slot_name(&names, "parallel", config->parallel[i]->index);
    if (config->ivshmem != NULL)
        append_name(&names, "ivshmem");
    return finish_names(&names);
}

const char **compute_move_mapped(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    struct names names = {.arena = arena};
    for (size_t i = 0; i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL && config->hostpci[i]->value->mapping != NULL)
            append_slot_name(&names, "hostpci", config->hostpci[i]->index);
    for (size_t i = 0; i < config->n_usb; i++)
        if (config->usb[i]->value != NULL && config->usb[i]->value->mapping != NULL)
            append_slot_name(&names, "usb", config->usb[i]->index);
    for (size_t i = 0; i < config->n_virtiofs; i++)
        append_slot_name(&names, "virtiofs", config->virtiofs[i]->index);
    return finish_names(&names);
}

const char **compute_move_bridges(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    struct names names = {.arena = arena};
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        bool skip = net == NULL || net->bridge == NULL;
        for (size_t k = 0; !skip && k < names.count; k++)
            skip = strcmp(names.items[k], net->bridge) == 0;
        if (!skip)
            append_name(&names, net->bridge);
    }
    return finish_names(&names);
}

const char *compute_move_to_text(enum compute_move move)
{
    static const char *const texts[] = {[COMPUTE_MOVE_NONE] = "shared",
                                        [COMPUTE_MOVE_COPY] = "copied",
                                        [COMPUTE_MOVE_MIRROR] = "mirrored",
                                        [COMPUTE_MOVE_RECREATE] = "made anew"};
    return texts[move];
}

/* --- downtime and bandwidth --- */

uint32_t compute_move_downtime(uint32_t base_ms, uint64_t rounds)
{
    constexpr int ROUNDS_AT_BASE = 8;
    constexpr int DOWNTIME_MAX_MS = 2000;
    uint64_t limit = base_ms;
    for (uint64_t i = ROUNDS_AT_BASE; i < rounds && limit < DOWNTIME_MAX_MS; i += 2)
        limit *= 2;
    if (base_ms >= DOWNTIME_MAX_MS)
        return base_ms;
    return (uint32_t)(limit < DOWNTIME_MAX_MS ? limit : DOWNTIME_MAX_MS);
}

static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

uint64_t compute_move_limit(bool given, uint64_t limit_kib_s, int64_t speed_mb_s, const char *datacenter)
{
    uint64_t limit =
        (given ? limit_kib_s : atl_cluster_limit_kib_s(datacenter, ATL_TRANSFER_MIGRATION)) * 1024;
    return lower_limit(limit, speed_mb_s > 0 ? (uint64_t)speed_mb_s << 20 : 0);
}
