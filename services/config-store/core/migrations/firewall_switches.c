/* Gives needs_switches to each guest and vnet whose firewall would begin to filter with format 6. */
#include <stdlib.h>
#include <string.h>

#include "core/migrations/migrations.h"
#include "pure/base/text.h"
#include "pure/config/firewall_switches.h"

static void keep_switches(const struct config_tree *tree, const struct config_file *file,
                          bool has_cluster_switch, struct config_ops *ops)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const enum atl_fw_scope scope = atl_fw_scope_of(file->path);
    const struct config_file *guest =
        scope == ATL_FW_GUEST
            ? config_tree_guest(tree, (uint32_t)strtoul(strrchr(file->path, '/') + 1, NULL, 10))
            : NULL;
    if (scope != ATL_FW_VNET && guest == NULL)
        return;
    const struct atl_fw_arrival arrival = {
        .own = atl_fw_file_read(file->path, (const char *)file->bytes, file->size, &arena),
        .has_cluster_switch = has_cluster_switch,
        .guest_path = guest != NULL ? guest->path : NULL,
        .guest_bytes = guest != NULL ? guest->bytes : NULL,
        .guest_size = guest != NULL ? guest->size : 0};
    const char *text = atl_fw_keep_switches(&arrival, &arena);
    if (text != NULL)
        config_ops_put_text(ops, file->path, text);
}

void config_migrate_firewall_switches(const struct config_tree *tree, struct config_ops *ops)
{
    static const char *const folders[] = {"firewall/", "sdn/firewall/"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *cluster = config_tree_text(tree, ATL_FW_CLUSTER_PATH);
    const bool has_switch =
        atl_fw_has_switch(atl_fw_file_read(ATL_FW_CLUSTER_PATH, cluster, strlen(cluster), &arena));
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        for (size_t at = config_tree_seek(tree, folders[i]);
             at < tree->count && atl_text_begins(tree->files[at]->path, folders[i]) &&
             ops->count < CONFIG_TXN_OPS_MAX;
             at++)
            keep_switches(tree, tree->files[at], has_switch, ops);
}
