/*
 * Runs one dnsmasq daemon per bridge. The daemons outlive the agent. A restarted agent recognizes them by
 * their pid files and command lines, which name the agent's configuration files.
 */
#ifndef SDN_DHCP_H
#define SDN_DHCP_H

#include "core/plan.h"
#include "io/loop.h"

struct sdn_dhcp;

/* Adopts the running servers. Never returns NULL. If loop is NULL, only sdn_dhcp_stop_all() may be called. */
struct sdn_dhcp *sdn_dhcp_open(struct atl_loop *loop, const struct sdn_dhcp_paths *paths);
void sdn_dhcp_free(struct sdn_dhcp **dhcp); /* the servers keep running */

/* Lists the running and starting servers, in the arena. */
const struct sdn_dhcp_state *sdn_dhcp_states(struct sdn_dhcp *dhcp, struct atl_arena *arena,
                                             size_t *ret_count);

/*
 * Starts a server in the background; sdn_dhcp_states() and the log show the result. Does nothing within 5 s
 * of a failed start. Errors: ATL_E_IO; ATL_E_ABSENT dnsmasq is not installed.
 */
enum atl_code sdn_dhcp_start(struct sdn_dhcp *dhcp, const char *bridge, const char *text,
                             struct atl_error *err);
bool sdn_dhcp_is_starting(struct sdn_dhcp *dhcp, const char *bridge);
/* Makes a running server read its lists of hosts again. */
void sdn_dhcp_reload(const struct sdn_dhcp *dhcp, const char *bridge);
/* Stops the server if it is running, and removes its configuration. Keeps the leases. */
void sdn_dhcp_stop(struct sdn_dhcp *dhcp, const char *bridge);
void sdn_dhcp_stop_all(struct sdn_dhcp *dhcp);

#endif
