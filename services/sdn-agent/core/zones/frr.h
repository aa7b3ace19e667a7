/* Writes the configuration of FRR, and reads the answers of its daemons. */
#ifndef SDN_CORE_ZONES_FRR_H
#define SDN_CORE_ZONES_FRR_H

#include "atoll/sdn/v1/root.pb-c.h"
#include "atoll/sdn/v1/status.pb-c.h"
#include "core/zones/config.h"

/* The second line of every file that Atoll writes. */
#define SDN_FRR_MARK "! Atoll writes this file. Put your own lines into frr.conf.local."

/* True if the node has a controller or a fabric. */
bool sdn_routing_is_needed(const Atoll__Sdn__V1__Routing *routing);

/*
 * Checks the request again, because the program that writes the file trusts no caller.
 * Errors: ATL_E_INVALID; those of sdn_config_check().
 */
enum atl_code sdn_frr_text(const Atoll__Sdn__V1__Routing *routing, struct atl_arena *arena,
                           const char **ret_text, struct atl_error *err);

/* True if Atoll may replace this content of frr.conf: it is Atoll's, or has no more than Debian's default. */
bool sdn_frr_may_replace(const char *text);

/*
 * FRR drops the line `ip router` of a link that is missing when it reads its file. Returns the first link
 * that exists now, and for which `running` lacks such a line of `wanted`; or returns NULL.
 */
const char *sdn_frr_find_unrouted_link(const char *wanted, const char *running,
                                       bool (*exists)(const char *link), struct atl_arena *arena);

/* Returns FRR's file `daemons`, with those enabled that the configuration uses. It disables none. */
const char *sdn_frr_daemons(const char *daemons, const char *config, struct atl_arena *arena);

/* --- frr_answers.c; a text that is not JSON adds no rows --- */

void sdn_frr_read_zone_routes(const char *json, struct atl_arena *arena, Atoll__Sdn__V1__ZoneRouteList *list);
/* `local` is the address of this node's tunnels. */
void sdn_frr_read_hosts(const char *json, const char *local, struct atl_arena *arena,
                        Atoll__Sdn__V1__VnetHostList *list);
/* Both keep the rows that concern an interface of this node of a fabric. */
void sdn_frr_read_neighbors(const char *json, const Atoll__Sdn__V1__MemberSettings *member,
                            struct atl_arena *arena, Atoll__Sdn__V1__NeighborList *list);
void sdn_frr_read_fabric_routes(const char *json, const Atoll__Sdn__V1__MemberSettings *member,
                                struct atl_arena *arena, Atoll__Sdn__V1__FabricRouteList *list);

#endif
