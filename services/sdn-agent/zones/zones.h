/* The software-defined network, as the other parts of the agent use it. README.md explains how it works. */
#ifndef SDN_ZONES_ZONES_H
#define SDN_ZONES_ZONES_H

#include "atoll/store/v1/status.pb-c.h"
#include "core/zones/config.h"
#include "core/zones/nics.h"
#include "task/task.h"

#define SDN_ROTATION_PATH ".state/rotation" /* the keys of WireGuard follow it */

struct sdn;
struct sdn_zones;

/* Registers the methods, and starts to follow the tree. */
struct sdn_zones *sdn_zones_open(struct sdn *sdn);
void sdn_zones_close(struct sdn_zones **zones);

/*
 * The applied configuration, borrowed until the next round of the loop. It has passed sdn_config_check(). It
 * is empty until the tree cache is ready, and if it is faulty; then it has a `fault`.
 */
const struct sdn_config *sdn_zones_running(struct sdn *sdn);
/* The files with the pending changes. They are not checked, so any setting may be missing or faulty. */
const struct sdn_config *sdn_zones_pending(struct sdn *sdn);

/* Returns why guests of this node cannot use a vnet or a zone's own bridge. Otherwise returns NULL. */
const char *sdn_zones_vnet_fault(struct sdn *sdn, const char *bridge, struct atl_arena *arena);

/* False while the node has not yet tried to create the links of the applied configuration. */
bool sdn_zones_are_current(struct sdn *sdn);
void sdn_zones_on_kernel_change(struct sdn_zones *zones);
/* Removes the links, addresses and rules of all zones. Errors: ATL_E_IO. */
enum atl_code sdn_zones_teardown(const struct sdn *sdn, struct atl_error *err);

/* The zones and fabrics of this node, for the status view. */
struct sdn_zone_states {
    Atoll__Store__V1__NetworkStatus **items;
    size_t count;
    uint64_t hash; /* changes with the items */
};
struct sdn_zone_states sdn_zones_states(struct sdn *sdn, struct atl_arena *arena);

/* Reads the interfaces of the guests of all nodes. */
struct sdn_guest_nics sdn_zones_nics(const struct sdn *sdn, struct atl_arena *arena);
/* Also lists the interfaces in snapshots. */
struct sdn_guest_nics sdn_zones_all_nics(const struct sdn *sdn, struct atl_arena *arena);

#define SDN_ZONES_TASK "reloadnetworkall"
atl_task_fn sdn_zones_task_apply;

#endif
