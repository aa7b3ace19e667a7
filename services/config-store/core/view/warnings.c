/* Collects the warnings of the nodes. */
#include "core/view/warnings.h"

#include "atoll/cluster/v1/warnings.msg.h"
#include "pure/codec/codec.h"
#include "pure/config/warning_files.h"

Atoll__Cluster__V1__WarningList *config_warnings_collect(const struct config_tree *tree,
                                                         const struct config_status *status,
                                                         struct atl_arena *arena)
{
    auto all = pb_cluster_warning_list_new(arena);
    size_t capacity = 0;
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(status, &count);
    for (size_t i = 0; i < count + 1; i++) {
        const struct config_file *file =
            config_tree_get(tree, atl_arena_format(arena, ATL_WARNINGS_FOLDER "%s",
                                                   i == 0 ? ATL_WARNINGS_OF_CLUSTER : nodes[i - 1]->name));
        const Atoll__Cluster__V1__WarningList *list =
            file != NULL
                ? (const void *)atl_unpack(&atl_msg_cluster_v1_WarningList, file->bytes, file->size, arena)
                : NULL;
        for (size_t k = 0; list != NULL && k < list->n_entry; k++) {
            Atoll__Cluster__V1__Warning *one = list->entry[k];
            if (!one->held && !one->ended && one->id != NULL && one->kind != NULL && one->severity != NULL)
                pb_cluster_warning_list_add_entry(all, arena, &capacity, one);
        }
    }
    return all;
}
