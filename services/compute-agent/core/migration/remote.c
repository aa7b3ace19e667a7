/* The file of a guest that moves between clusters. */
#include "core/migration/remote.h"

#include <string.h>

#include "core/migration/ct.h"
#include "core/migration/vm.h"
#include "pure/base/array.h"

static enum atl_code refuse(const char *name, const char *reason, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, name, "cannot move the guest to another cluster: %s: %s", name, reason);
}

static enum atl_code check_sections(const struct atl_section *sections, size_t count, struct atl_error *err)
{
    for (size_t i = 1; i < count; i++)
        if (strcmp(sections[i].name, "PENDING") != 0 && strchr(sections[i].name, ':') == NULL)
            return refuse(sections[i].name, "delete this snapshot first", err);
    return ATL_OK;
}

static enum atl_code read_vm(struct compute_remote_guest *guest, const char *text, struct atl_error *err)
{
    ATL_TRY(compute_file_read(text, strlen(text), guest->arena, &guest->vm, err));
    ATL_TRY(check_sections(guest->vm.sections, guest->vm.count, err));
    const Atoll__Qemu__V1__Config *config = guest->vm.main->config;
    const char *const *devices = compute_move_devices(config, guest->arena);
    if (devices[0] != NULL)
        return refuse(devices[0], "remove this device of the host first", err);
    if (config->template_)
        return refuse("template", "move a full clone instead", err);
    const struct compute_move_volume *volumes =
        compute_move_volumes(&guest->vm, guest->arena, &guest->volume_count);
    guest->volumes = atl_arena_array(guest->arena, struct compute_remote_volume, guest->volume_count + 1);
    for (size_t i = 0; i < guest->volume_count; i++) {
        if (volumes[i].is_path)
            return refuse(volumes[i].name, "remove this path of the host first", err);
        if (volumes[i].cdrom && !volumes[i].cloudinit)
            return refuse(volumes[i].name, "eject the CD image first", err);
        guest->volumes[i] = (struct compute_remote_volume){
            .name = volumes[i].name, .volid = volumes[i].volid, .is_cloudinit = volumes[i].cloudinit};
    }
    return ATL_OK;
}

static enum atl_code read_ct(struct compute_remote_guest *guest, const char *text, struct atl_error *err)
{
    ATL_TRY(compute_ct_doc_read(text, strlen(text), guest->arena, &guest->ct, err));
    ATL_TRY(check_sections(guest->ct.sections, guest->ct.count, err));
    const Atoll__Lxc__V1__Config *config = guest->ct.now->config;
    if (config->n_dev > 0)
        return refuse(atl_arena_format(guest->arena, "dev%" PRIu32, config->dev[0]->index),
                      "remove this device of the host first", err);
    if (config->template_)
        return refuse("template", "move a full clone instead", err);
    const struct compute_ct_move *moves = compute_ct_moves(&guest->ct, &guest->volume_count);
    guest->volumes = atl_arena_array(guest->arena, struct compute_remote_volume, guest->volume_count + 1);
    for (size_t i = 0; i < guest->volume_count; i++) {
        if (!compute_ct_move_is_volume(&moves[i]))
            return refuse(moves[i].name, "remove this path of the host first", err);
        guest->volumes[i] = (struct compute_remote_volume){.name = moves[i].name, .volid = moves[i].volid};
    }
    return ATL_OK;
}

enum atl_code compute_remote_read(const struct compute_guest_kind *kind, const char *text,
                                  struct atl_arena *arena, struct compute_remote_guest *ret_guest,
                                  struct atl_error *err)
{
    struct compute_remote_guest guest = {.kind = kind, .arena = arena};
    if (kind == &compute_vm_kind)
        ATL_TRY(read_vm(&guest, text, err));
    else
        ATL_TRY(read_ct(&guest, text, err));
    *ret_guest = guest;
    return ATL_OK;
}

const char *compute_remote_lock(const struct compute_remote_guest *guest)
{
    return guest->kind == &compute_vm_kind ? guest->vm.main->state->lock : compute_ct_doc_lock(&guest->ct);
}

struct bridge_list {
    struct atl_arena *arena;
    char ***items;
    size_t count;
    size_t capacity;
};

static void add_bridge(struct bridge_list *list, char **name)
{
    if (name != NULL && *name == NULL)
        return;
    ATL_PUSH(list->arena, list, name);
}

static void add_vm_bridges(struct bridge_list *list, const Atoll__Qemu__V1__File *file)
{
    for (size_t i = 0; file != NULL && file->config != NULL && i < file->config->n_net; i++)
        if (file->config->net[i]->value != NULL)
            add_bridge(list, &file->config->net[i]->value->bridge);
}

static void add_ct_bridges(struct bridge_list *list, const Atoll__Lxc__V1__File *file)
{
    for (size_t i = 0; file != NULL && file->config != NULL && i < file->config->n_net; i++)
        if (file->config->net[i]->value != NULL)
            add_bridge(list, &file->config->net[i]->value->bridge);
}

char ***compute_remote_bridges(const struct compute_remote_guest *guest)
{
    struct bridge_list list = {.arena = guest->arena};
    add_vm_bridges(&list, guest->vm.main);
    add_vm_bridges(&list, guest->vm.pending);
    add_ct_bridges(&list, guest->ct.now);
    add_ct_bridges(&list, guest->ct.pending);
    add_bridge(&list, NULL);
    return list.items;
}

void compute_remote_write(struct compute_remote_guest *guest, const char *lock, struct atl_buf *out)
{
    size_t count = guest->volume_count;
    struct compute_move_name *names = atl_arena_array(guest->arena, struct compute_move_name, count + 1);
    struct compute_ct_move *moves = atl_arena_array(guest->arena, struct compute_ct_move, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct compute_remote_volume *volume = &guest->volumes[i];
        const char *volid = volume->new_volid ?: volume->volid;
        names[i] = (struct compute_move_name){.from = volume->volid, .to = volid};
        moves[i] = (struct compute_ct_move){.volid = volume->volid, .to_volid = volid};
        volume->volid = volid;
    }
    if (guest->kind == &compute_vm_kind) {
        compute_move_rename(&guest->vm, names);
        guest->vm.main->state->lock = atl_arena_copy_text(guest->arena, lock);
        compute_file_write(&guest->vm, out);
    } else {
        compute_ct_move_rewrite(&guest->ct, moves, count);
        compute_ct_doc_set_lock(&guest->ct, lock);
        compute_ct_doc_write(&guest->ct, out);
    }
}
