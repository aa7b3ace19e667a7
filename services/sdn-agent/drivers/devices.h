/*
 * Reads and changes the links, addresses and forwarding entries of the zones, through rtnetlink. All
 * functions block. Each connection belongs to one thread.
 */
#ifndef SDN_DRIVERS_DEVICES_H
#define SDN_DRIVERS_DEVICES_H

#include "core/zones/plan.h"

struct sdn_devices;

/* Errors: ATL_E_IO. */
enum atl_code sdn_devices_open(struct sdn_devices **ret_devices, struct atl_error *err);
void sdn_devices_close(struct sdn_devices **devices);
#define SDN_DEVICES_AT_EXIT ATL_CLEANUP(sdn_devices_close)

/* Returns all links of the node, indexed. Errors: ATL_E_IO; ATL_E_CONFLICT they kept changing. */
enum atl_code sdn_devices_read(struct sdn_devices *devices, struct atl_arena *arena,
                               struct sdn_network *ret_network, struct atl_error *err);

/* Asks the kernel, which loads the module if it has one. */
bool sdn_devices_lack_wireguard(struct sdn_devices *devices);

/* SDN_REMOVE_DEVICE only marks the link; sdn_devices_sweep() removes it. Errors: ATL_E_IO. */
enum atl_code sdn_devices_change(struct sdn_devices *devices, const struct sdn_change *change,
                                 struct atl_error *err);
/* Removes the marked links in one step. One by one, the kernel would wait several milliseconds for each. */
enum atl_code sdn_devices_sweep(struct sdn_devices *devices, struct atl_error *err);

#endif
