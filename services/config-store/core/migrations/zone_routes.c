/* Writes a forward rule for the zones that the nodes routed to each other before format 6. */
#include "core/import/routed_zones.h"
#include "core/migrations/migrations.h"
#include "pure/config/firewall_file.h"

void config_migrate_zone_routes(const struct config_tree *tree, struct config_ops *ops)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = config_keep_zones_routed(tree, config_doc_load(tree, "sdn/running/zones.cfg", &arena),
                                                config_doc_load(tree, "sdn/running/subnets.cfg", &arena),
                                                ATL_FW_UPGRADED_ZONES);
    if (text != NULL)
        config_ops_put_text(ops, ATL_FW_CLUSTER_PATH, text);
}
