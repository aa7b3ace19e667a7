/* Corrects what the node and the guests of a bridge remember about an address. */
#ifndef SDN_DRIVERS_NEIGHBOURS_H
#define SDN_DRIVERS_NEIGHBOURS_H

#include "core/addresses/handover.h"

/*
 * Removes the node's own entry, and announces the holder on its vnet. Does nothing if the node lacks the
 * vnet. Errors: ATL_E_IO.
 */
enum atl_code sdn_neighbours_announce(const struct sdn_reservation *own, struct atl_error *err);

#endif
