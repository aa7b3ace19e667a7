/* Guests' ports, as the rest of the agent uses them. README.md explains how they work. */
#ifndef SDN_PORTS_PORTS_H
#define SDN_PORTS_PORTS_H

#include "core/ports/plan.h"

struct sdn;
struct sdn_port_keeper;

/* Loads the records and registers the methods. */
struct sdn_port_keeper *sdn_ports_open(struct sdn *sdn);
/* Leaves the kernel as it is. */
void sdn_ports_close(struct sdn_port_keeper **keeper);

/*
 * Repairs the base rule and the plugged ports, and forgets ports whose link is gone. `configured` has the
 * ports in the files of this node's guests; the base rule covers them, and those on a bridge are adopted.
 */
void sdn_ports_repair(struct sdn_port_keeper *keeper, const struct sdn_ports *configured,
                      struct sdn_links *links);

/* Removes the base rule, the records and the unused helper links. It needs neither loop nor bus. */
enum atl_code sdn_ports_tear_down(struct sdn *sdn, struct atl_error *err);

#endif
