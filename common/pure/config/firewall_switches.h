/*
 * Decides from the switches whether the firewall filters. The `enable` of a guest or vnet is enough, unless
 * the cluster has `enable: 0`. With the option needs_switches, it also takes `enable: 1` of the cluster and
 * firewall=1 of the interface, as in Proxmox VE. A node always needs the switch of the cluster.
 */
#ifndef ATL_PURE_FIREWALL_SWITCHES_H
#define ATL_PURE_FIREWALL_SWITCHES_H

#include "pure/config/firewall_file.h"

#define ATL_FW_NEEDS_SWITCHES "needs_switches"

/* True if the file has a line for `enable`, whatever its value. */
bool atl_fw_has_switch(const struct atl_fw_file *file);
/* True if a switch that nobody has set counts as on for this file. `format` is that of the tree. */
bool atl_fw_stands_alone(const struct atl_fw_file *own, uint32_t format);
/* True if the switch of the cluster lets the file act. */
bool atl_fw_cluster_allows(const struct atl_fw_file *cluster, const struct atl_fw_file *own, uint32_t format);
/* True if the file is on, and the cluster lets it act. */
bool atl_fw_filters(const struct atl_fw_file *cluster, const struct atl_fw_file *own, uint32_t format);

/* The rules of a guest or vnet that an upgrade or an import takes over. */
struct atl_fw_arrival {
    struct atl_fw_file *own;
    bool has_cluster_switch;
    const char *guest_path; /* NULL for a vnet */
    const void *guest_bytes;
    size_t guest_size;
};
/* Adds needs_switches if the rules would begin to filter without it. Returns the new text, or else NULL. */
const char *atl_fw_keep_switches(const struct atl_fw_arrival *arrival, struct atl_arena *arena);

/* Gives `restored` the switches of `present`, if that is on. Returns the new text, or NULL without a change.
 */
const char *atl_fw_keep_on(struct atl_fw_file *restored, const struct atl_fw_file *present,
                           struct atl_arena *arena);

/* Removes the entries of the sets ipfilter-netN. Returns the new text, or NULL without a change. */
const char *atl_fw_empty_ip_filters(struct atl_fw_file *file, struct atl_arena *arena);

#endif
