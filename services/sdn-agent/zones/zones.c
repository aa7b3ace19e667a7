/* Start and stop of the software-defined network; see zones.h. */
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "zones/state.h"

struct sdn_zones *sdn_zones_open(struct sdn *sdn)
{
    struct sdn_zones *zones = atl_new0(struct sdn_zones);
    zones->sdn = sdn;
    sdn_files_follow(zones);
    sdn_serve_sections(zones);
    sdn_serve_apply(zones);
    sdn_serve_status(zones);
    sdn_follow_start(zones);
    return zones;
}

void sdn_zones_close(struct sdn_zones **zones)
{
    if (*zones == NULL)
        return;
    sdn_waiters_refuse(*zones);
    sdn_probes_stop(*zones);
    sdn_root_jobs_cancel(*zones);
    sdn_follow_stop(*zones);
    sdn_snapshot_release(&(*zones)->pending);
    sdn_snapshot_release(&(*zones)->running);
    free(ATL_STEAL(*zones));
}

/* Such a bridge carries all vnets of its zone. */
static bool is_helper_bridge(const struct sdn_config *running, const char *bridge)
{
    const bool has_prefix = atl_text_begins(bridge, "z_") || atl_text_begins(bridge, "vrfbr_");
    return has_prefix &&
           (running->fault != NULL || sdn_config_zone(running, strchr(bridge, '_') + 1) != NULL);
}

const char *sdn_zones_vnet_fault(struct sdn *sdn, const char *bridge, struct atl_arena *arena)
{
    const struct sdn_config *running = sdn_zones_running(sdn);
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(running, bridge);
    if (is_helper_bridge(running, bridge))
        return atl_arena_format(arena, "'%s' is an internal bridge of a zone; use a vnet of that zone",
                                bridge);
    if (vnet == NULL && sdn_config_vnet(sdn_zones_pending(sdn), bridge) == NULL)
        return NULL;
    if (vnet == NULL)
        return running->fault
                   ?: atl_arena_format(arena, "vnet '%s' is not applied yet; run atoll sdn apply", bridge);
    if (!sdn_zone_has_node(sdn_config_zone(running, vnet->zone), sdn->node))
        return atl_arena_format(arena, "zone '%s' of vnet '%s' does not include node '%s'", vnet->zone,
                                bridge, sdn->node);
    const struct sdn_pass *last = sdn->zones->last;
    const struct sdn_device *device = last != NULL ? sdn_network_device(&last->kernel, bridge) : NULL;
    if (device != NULL && device->owner != SDN_OWN)
        return atl_arena_format(arena, "node '%s' has another interface with the name of vnet '%s'",
                                sdn->node, bridge);
    return NULL;
}

bool sdn_zones_are_current(struct sdn *sdn)
{
    return sdn->zones->last != NULL && sdn->zones->last->snapshot == sdn_files_running(sdn->zones);
}

struct nic_walk {
    struct atl_arena *arena;
    struct sdn_guest_nics nics;
};

static void read_guest(const char *path, const struct atl_file *file, void *user)
{
    struct nic_walk *walk = user;
    sdn_guest_nics_read(path, atl_tree_cache_plain(file), walk->arena, &walk->nics);
}

struct sdn_guest_nics sdn_zones_nics(const struct sdn *sdn, struct atl_arena *arena)
{
    struct nic_walk walk = {.arena = arena};
    atl_tree_cache_each(sdn->tree_cache, "nodes/", read_guest, &walk);
    return walk.nics;
}

static void read_guest_with_snapshots(const char *path, const struct atl_file *file, void *user)
{
    struct nic_walk *walk = user;
    sdn_guest_nics_read_all(path, atl_tree_cache_plain(file), walk->arena, &walk->nics);
}

struct sdn_guest_nics sdn_zones_all_nics(const struct sdn *sdn, struct atl_arena *arena)
{
    struct nic_walk walk = {.arena = arena};
    atl_tree_cache_each(sdn->tree_cache, "nodes/", read_guest_with_snapshots, &walk);
    return walk.nics;
}
