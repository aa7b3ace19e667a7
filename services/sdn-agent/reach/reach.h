/* Published ports, and the names of guests on bridges. README.md explains how they work. */
#ifndef SDN_REACH_REACH_H
#define SDN_REACH_REACH_H

#include "core/plan.h"

struct sdn;
struct sdn_reach;

/* Registers the method. */
struct sdn_reach *sdn_reach_open(struct sdn *sdn);
/* Leaves the ports open. */
void sdn_reach_close(struct sdn_reach **reach);

/* Makes the ports and the names follow the guests. It changes nothing while the guests are not known. */
void sdn_reach_update(struct sdn_reach *reach, const struct sdn_bridge_configs *bridges,
                      struct sdn_state *state);

/* Closes the ports. It needs neither loop nor bus. Errors: ATL_E_IO. */
enum atl_code sdn_reach_tear_down(struct sdn *sdn, struct atl_error *err);

#endif
