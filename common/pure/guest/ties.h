/*
 * Finds the settings besides disks that tie a guest to nodes: devices of the host, vnets of a zone that only
 * some nodes have, strict rules and restricted groups. Configurations are plain text, as from
 * atl_tree_cache_plain().
 */
#ifndef ATL_PURE_TIES_H
#define ATL_PURE_TIES_H

#include "pure/access/acl.h"
#include "pure/base/coded.h"

#define ATL_TIES_ZONES     "sdn/running/zones.cfg"
#define ATL_TIES_VNETS     "sdn/running/vnets.cfg"
#define ATL_TIES_RULES     "ha/rules.cfg"
#define ATL_TIES_GROUPS    "ha/groups.cfg"
#define ATL_TIES_RESOURCES "ha/resources.cfg"
/* The refusal of a migration; it takes the vnet. */
#define ATL_TIES_LACKS_VNET "the zone of vnet '%s' does not include the target"

struct atl_vnet_tie {
    const char *key; /* of the guest's interface: "net0" */
    const char *vnet;
    struct atl_list nodes; /* that have the vnet */
};

struct atl_ties {
    struct atl_vnet_tie *vnets; /* sorted by name, without keys */
    size_t vnet_count;
    struct atl_list pinned;     /* the resources that a strict rule allows on one node only: "vm:100" */
    struct atl_list restricted; /* the resources that their restricted group allows on one node only */
};

/* The texts of the files above; each may be NULL. */
struct atl_ties_files {
    const char *zones;
    const char *vnets;
    const char *rules;
    const char *groups;
    const char *resources;
};

/* The result lives in the arena. */
struct atl_ties atl_ties_read(const struct atl_ties_files *files, struct atl_arena *arena);

/* Lists the guest's interfaces on vnets that only some nodes have. The last entry has no key. */
const struct atl_vnet_tie *atl_ties_find_vnets(const struct atl_ties *ties, const char *config,
                                               struct atl_arena *arena);

/* True if the configuration passes a host device to the guest: PCI, USB or a device file. */
bool atl_ties_has_host_device(const char *config);

/* Says why no node besides `node` may run the guest. The text is NULL if another may. */
struct atl_coded_text atl_ties_describe(const struct atl_ties *ties, const char *sid, const char *config,
                                        const char *node, struct atl_arena *arena);

#endif
