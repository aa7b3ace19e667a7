/* Finds the storages that the guests of a node need, and the guests that wait for an inactive one. */
#include "core/guests.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/config/files.h"
#include "pure/config/marks.h"

static struct atl_list list_needed_storages(const struct atl_message *table, ProtobufCMessage *settings,
                                            struct atl_arena *arena)
{
    struct atl_list storages = {0};
    const struct atl_references all = atl_references_find(table, settings, arena);
    for (size_t i = 0; i < all.count; i++) {
        const struct atl_reference *one = &all.items[i];
        if (one->mark->kind == ATL_OBJECT_STORAGE && !atl_text_begins(one->setting, "unused") &&
            strcmp(one->setting, "vmstatestorage") != 0)
            atl_list_add(&storages, one->name, arena);
    }
    return storages;
}

void node_add_guest(struct node_guests *guests, const char *path, const char *text, size_t size,
                    struct atl_arena *arena)
{
    const bool is_vm = atl_path_matches("nodes/*/qemu-server/*.conf", path);
    if (!is_vm && !atl_path_matches("nodes/*/lxc/*.conf", path))
        return;
    const char *id_field = NULL;
    const struct atl_message *table = atl_file_table(path, &id_field);
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_guest_decode(table, text, size, arena, &sections, &count, NULL) != ATL_OK)
        return;

    ProtobufCMessage *file = sections[0].message;
    const Atoll__Qemu__V1__Config *vm = is_vm ? ((const Atoll__Qemu__V1__File *)file)->config : NULL;
    const Atoll__Lxc__V1__Config *container = is_vm ? NULL : ((const Atoll__Lxc__V1__File *)file)->config;
    if ((vm != NULL && vm->template_) || (container != NULL && container->template_))
        return;
    const char *name = atl_path_name(path);
    const struct node_guest_needs guest = {.id = atl_arena_strndup(arena, name, strcspn(name, ".")),
                                           .vm = vm,
                                           .starts_at_boot = (vm != NULL && vm->onboot) ||
                                                             (container != NULL && container->onboot),
                                           .storages = list_needed_storages(table, file, arena)};
    ATL_PUSH(arena, guests, guest);
}

void node_judge_inactive(struct node_findings *findings, const Atoll__Storage__V1__OnNodeRow *storage,
                         const struct node_guests *guests)
{
    struct atl_arena *arena = findings->arena;
    struct atl_list waiting = {0};
    for (size_t i = 0; guests != NULL && i < guests->count; i++)
        if (atl_list_has(&guests->items[i].storages, storage->storage) &&
            (storage->enabled || guests->items[i].starts_at_boot))
            atl_list_add(&waiting, guests->items[i].id, arena);
    if (!storage->enabled && waiting.count == 0)
        return;

    const char *names = guests != NULL ? node_name_some(&waiting, arena) : "?";
    const char *reason =
        storage->enabled ? storage->reason ?: "it gives no reason" : "it is disabled on this node";
    const bool is_needed = names[0] != '\0';
    const struct node_finding finding = {
        .check = &node_storage_inactive,
        .subject = atl_arena_format(arena, "%s@inactive", storage->storage),
        .words = {storage->storage, reason,
                  is_needed ? atl_arena_format(arena, " These guests wait for it: %s.", names) : "", names},
        .variant = is_needed ? "guests" : NULL,
        .is_error = is_needed};
    node_add_finding(findings, &finding);
}
