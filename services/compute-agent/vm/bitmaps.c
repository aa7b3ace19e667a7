/* Copies and removes dirty bitmaps; see bitmaps.h. */
#include "vm/bitmaps.h"

#include <string.h>

#include "core/vm/backup.h"
#include "pure/base/text.h"
#include "vm/qmp.h"

enum atl_code compute_vm_copy_bitmap(struct compute_vm_task *worker, const struct compute_bitmap_copy *copy,
                                     struct atl_error *err)
{
    struct json_object *add =
        COMPUTE_JSON({"node", .text = copy->to_node}, {"name", .text = copy->to},
                     {"granularity", .json = json_object_new_int64(COMPUTE_BITMAP_GRANULARITY)},
                     {"persistent", .json = json_object_new_boolean(copy->persistent)});
    struct json_object *source =
        COMPUTE_JSON({"node", .text = copy->from_node}, {"name", .text = copy->from});
    struct json_object *merge = COMPUTE_JSON({"node", .text = copy->to_node}, {"target", .text = copy->to},
                                             {"bitmaps", .json = COMPUTE_JSON_LIST(source)});
    struct json_object *actions = COMPUTE_JSON_LIST(
        COMPUTE_JSON({"type", .text = "block-dirty-bitmap-add"}, {"data", .json = add}),
        COMPUTE_JSON({"type", .text = "block-dirty-bitmap-merge"}, {"data", .json = merge}));
    return compute_qmp_run(worker, "transaction", COMPUTE_JSON({"actions", .json = actions}), err);
}

enum atl_code compute_vm_remove_bitmap(struct compute_vm_task *worker, const char *node, const char *name,
                                       struct atl_error *err)
{
    return compute_qmp_run(worker, "block-dirty-bitmap-remove",
                           COMPUTE_JSON({"node", .text = node}, {"name", .text = name}), err);
}

/* Removes the bitmaps with this prefix and, unless it is NULL, this flag. Later steps report one that stays.
 */
static void remove_bitmaps(struct compute_vm_task *worker, const char *prefix, const char *flag)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    if (worker->driver->qmp == NULL || compute_qmp_list_nodes(worker, &nodes, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        struct json_object *node = json_object_array_get_idx(nodes, i);
        struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
        for (size_t k = 0; k < compute_json_count(bitmaps); k++) {
            struct json_object *bitmap = json_object_array_get_idx(bitmaps, k);
            const char *name = compute_json_text(bitmap, "name");
            if (atl_text_begins(name, prefix) && (flag == NULL || compute_json_flag(bitmap, flag)))
                (void)compute_vm_remove_bitmap(worker, compute_json_text(node, "node-name"), name, NULL);
        }
    }
}

void compute_vm_remove_invalid_bitmaps(struct compute_vm_task *worker)
{
    remove_bitmaps(worker, "atoll-", "inconsistent");
}

void compute_vm_remove_bitmap_copies(struct compute_vm_task *worker)
{
    remove_bitmaps(worker, COMPUTE_BITMAP_COPY_PREFIX, NULL);
}
