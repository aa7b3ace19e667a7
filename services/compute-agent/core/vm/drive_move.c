/* Pending moves of volumes between drives; see drive_move.h. */
#include "core/vm/drive_move.h"

#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

static bool drive_holds(const Atoll__Qemu__V1__Drive *drive, const char *volid)
{
    return drive->file != NULL && atl_volid_same(drive->file, volid);
}

bool compute_drive_move_find(const struct compute_file *file, const char *name,
                             struct compute_drive_move *ret_move)
{
    if (file->pending_delete[0] == '\0')
        return false;
    size_t old_count = 0;
    size_t new_count = 0;
    const struct compute_drive *olds = compute_drives(file->main->config, file->arena, &old_count);
    const struct compute_drive *news = compute_drives(file->pending->config, file->arena, &new_count);
    for (const struct compute_drive *old = olds; old < olds + old_count; old++) {
        if (!compute_list_has(file->pending_delete, old->name) || old->drive->file == NULL ||
            compute_drive_is_cdrom(old->drive))
            continue;
        for (const struct compute_drive *next = news; next < news + new_count; next++) {
            if (!drive_holds(next->drive, old->drive->file) ||
                (strcmp(name, old->name) != 0 && strcmp(name, next->name) != 0))
                continue;
            *ret_move = (struct compute_drive_move){old->name, next->name, old->drive->file};
            return true;
        }
    }
    return false;
}

bool compute_drive_move_survives(const struct compute_drive_move *move, const char *name,
                                 const Atoll__Qemu__V1__Drive *value)
{
    return value != NULL && drive_holds(value, move->volid) == (strcmp(name, move->to) == 0);
}

static void restore_boot_order(struct compute_file *file, const struct compute_drive_move *move)
{
    Atoll__Qemu__V1__Config *pending = file->pending->config;
    const Atoll__Qemu__V1__Boot *current = file->main->config->boot;
    if (pending->boot == NULL || pending->boot->order == NULL)
        return;
    char *order = NULL;
    char *rest = atl_arena_strdup(file->arena, pending->boot->order);
    for (const char *name; (name = strsep(&rest, ";")) != NULL;)
        order = atl_arena_format(file->arena, "%s%s%s", order ?: "", order != NULL ? ";" : "",
                                 strcmp(name, move->to) == 0 ? move->from : name);
    pending->boot = NULL; /* copies share the old one */
    if (current != NULL && atl_text_is(current->order, order))
        return;
    pending->boot = pb_qemu_boot_new(file->arena);
    pending->boot->order = order;
}

void compute_drive_move_undo(struct compute_file *file, const struct compute_drive_move *move)
{
    file->pending_delete = compute_list_remove(file->pending_delete, move->from, file->arena);
    compute_setting_clear(file->pending->config, move->to);
    restore_boot_order(file, move);
}
