/* Keeps zones routed to each other that were so in Proxmox VE, or before an upgrade. Pure. */
#ifndef CONFIG_CORE_IMPORT_ROUTED_ZONES_H
#define CONFIG_CORE_IMPORT_ROUTED_ZONES_H

#include "core/import/document.h"

/*
 * Returns the cluster's firewall file with an IP set of this name, which has the routed subnets, and with a
 * last rule that accepts the packets between them. Returns NULL if the file of the tree needs no change.
 */
const char *config_keep_zones_routed(const struct config_tree *tree, const struct config_doc *zones,
                                     const struct config_doc *subnets, const char *set);

#endif
