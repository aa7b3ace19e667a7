/*
 * VM migration: the dirty bitmaps of backups follow a running guest.
 *
 * QEMU sends temporary copies with the guest's memory. The target turns each complete copy into the bitmap
 * before the guest resumes. After any error here, the target lacks the bitmap and the next backup reads all.
 */
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "core/vm/backup.h"
#include "migration/move.h"
#include "vm/bitmaps.h"

/*
 * The limit for all bitmaps together. QEMU counts each bit as a byte that it must send during the downtime.
 */
static const uint64_t bits_max = 4 << 20;

/* Returns the name of the temporary copy of Prepare.bitmap[index]. */
static const char *copy_name(struct compute_vm_task *worker, size_t index)
{
    return atl_arena_format(&worker->arena, COMPUTE_BITMAP_COPY_PREFIX "%zu", index);
}

enum atl_code compute_move_map_bitmaps(struct compute_vm_task *worker,
                                       const Atoll__Qemu__V1__Prepare *prepare, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = json_object_new_array();
    struct json_object *bitmaps = NULL; /* of the last node */
    for (size_t i = 0; i < prepare->n_bitmap; i++) {
        const char *drive = prepare->bitmap[i]->drive;
        const char *node = NULL;
        ATL_TRY(compute_qmp_find_node(worker, drive, &node, err));
        if (i == 0 || strcmp(drive, prepare->bitmap[i - 1]->drive) != 0) {
            bitmaps = json_object_new_array();
            compute_json_append(nodes, COMPUTE_JSON({"node-name", .text = node}, {"alias", .text = drive},
                                                    {"bitmaps", .json = bitmaps}));
        }
        const char *alias = atl_arena_format(&worker->arena, "%zu", i);
        compute_json_append(bitmaps,
                            COMPUTE_JSON({"name", .text = copy_name(worker, i)}, {"alias", .text = alias}));
    }
    return compute_qmp_run(worker, "migrate-set-parameters",
                           COMPUTE_JSON({"block-bitmap-mapping", .json = json_object_get(nodes)}), err);
}

/* --- source --- */

/*
 * False if the disk is read-only, or has a busy or inconsistent bitmap. QEMU would then fail the migration.
 */
static bool can_send(struct json_object *node)
{
    struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
    for (size_t i = 0; i < compute_json_count(bitmaps); i++) {
        struct json_object *bitmap = json_object_array_get_idx(bitmaps, i);
        if (compute_json_flag(bitmap, "busy") || compute_json_flag(bitmap, "inconsistent"))
            return false;
    }
    return !compute_json_flag(node, "ro");
}

static void offer_disk(struct compute_vm_task *worker, const struct compute_move_volume *volume,
                       struct json_object *node, uint64_t *bits_left, Atoll__Qemu__V1__Prepare *prepare)
{
    struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
    const char *node_name = compute_json_text(node, "node-name");
    const uint64_t bits = volume->size_bytes / COMPUTE_BITMAP_GRANULARITY + 1;
    for (size_t i = 0; i < compute_json_count(bitmaps); i++) {
        struct json_object *bitmap = json_object_array_get_idx(bitmaps, i);
        const char *name = compute_json_text(bitmap, "name");
        const bool persistent = compute_json_flag(bitmap, "persistent");
        /* The target finds a persistent bitmap of a shared disk in the image. */
        if (!compute_bitmap_is_backup(name) || (persistent && volume->move != COMPUTE_MOVE_MIRROR))
            continue;
        const struct compute_bitmap_copy copy = {node_name, name, node_name,
                                                 copy_name(worker, prepare->n_bitmap), false};
        if (!can_send(node) || !compute_json_flag(bitmap, "recording") || bits > *bits_left ||
            compute_vm_copy_bitmap(worker, &copy, NULL) != ATL_OK) {
            atl_task_log(worker->task, "%s: cannot send a dirty bitmap; the next backup reads the whole disk",
                         volume->name);
            continue;
        }
        auto moving = pb_qemu_moving_bitmap_new(&worker->arena);
        moving->drive = atl_arena_strdup(&worker->arena, volume->name);
        moving->name = atl_arena_strdup(&worker->arena, name);
        moving->persistent = persistent;
        pb_qemu_prepare_add_bitmap(prepare, &worker->arena, NULL, moving);
        *bits_left -= bits;
    }
}

static bool has_bitmaps(struct compute_vm_task *worker)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    if (compute_qmp_list_nodes(worker, &nodes, NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < compute_json_count(nodes); i++)
        if (compute_json_count(compute_json_member(json_object_array_get_idx(nodes, i), "dirty-bitmaps")) > 0)
            return true;
    return false;
}

void compute_move_offer_bitmaps(struct compute_vm_task *worker, const struct compute_move_input *input,
                                uint64_t limit_bytes_s, Atoll__Qemu__V1__Prepare *prepare)
{
    uint64_t bits_left = limit_bytes_s > 0 && limit_bytes_s / 4 < bits_max ? limit_bytes_s / 4 : bits_max;
    if (!has_bitmaps(worker))
        return;

    compute_vm_remove_bitmap_copies(worker);
    compute_vm_remove_invalid_bitmaps(worker);
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    if (compute_qmp_list_nodes(worker, &nodes, NULL) != ATL_OK)
        return;

    for (size_t i = 0; i < input->volume_count; i++) {
        const struct compute_move_volume *volume = &input->volumes[i];
        const char *name = NULL;
        if (volume->pending || compute_qmp_find_node(worker, volume->name, &name, NULL) != ATL_OK)
            continue;
        for (size_t k = 0; k < compute_json_count(nodes); k++) {
            struct json_object *node = json_object_array_get_idx(nodes, k);
            if (strcmp(compute_json_text(node, "node-name"), name) == 0)
                offer_disk(worker, volume, node, &bits_left, prepare);
        }
    }
}

/* --- target --- */

void compute_move_accept_bitmaps(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare)
{
    for (size_t i = 0; i < prepare->n_bitmap; i++) {
        const Atoll__Qemu__V1__MovingBitmap *moving = prepare->bitmap[i];
        const char *node = NULL;
        struct atl_error error = {0};
        if (!compute_bitmap_is_backup(moving->name) ||
            compute_qmp_find_node(worker, moving->drive, &node, NULL) != ATL_OK)
            continue;
        const struct compute_bitmap_copy copy = {node, copy_name(worker, i), node, moving->name,
                                                 moving->persistent};
        /* A replica may have it from the guest's last stay. */
        (void)compute_vm_remove_bitmap(worker, node, moving->name, NULL);
        if (compute_vm_copy_bitmap(worker, &copy, &error) != ATL_OK)
            atl_task_log(worker->task, "%s: the next backup reads the whole disk: %s", moving->drive,
                         error.text);
        (void)compute_vm_remove_bitmap(worker, node, copy.from, NULL);
    }
}
