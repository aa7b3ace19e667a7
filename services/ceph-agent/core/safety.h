/* Decides whether a step leaves enough copies and space, in the cases that Ceph has no command for. */
#ifndef CEPH_CORE_SAFETY_H
#define CEPH_CORE_SAFETY_H

#include "atoll/ceph/v1/osd.pb-c.h"
#include "core/state.h"

#define CEPH_NEAR_FULL 0.85 /* Ceph's default for its warning */

/*
 * Returns how full the OSDs would be after Ceph has recovered from the loss of a host, in the worst case.
 * Returns 0 if the other hosts are too few to take the copies of any pool, because then no data moves.
 */
double ceph_share_without_host(const struct ceph_state *state, const Atoll__Ceph__V1__OsdList *osds,
                               const char **ret_host);

/*
 * Checks that the OSD can be marked "out". Needs CEPH_FOR_OSDS.
 * Errors: ATL_E_ABSENT; ATL_E_STATE the other OSDs would become too full.
 */
enum atl_code ceph_check_out(const struct ceph_state *state, uint32_t id, struct atl_error *err);
/* Says why the copies on an OSD that is out cannot leave it, or returns NULL. Needs CEPH_FOR_OSDS. */
const char *ceph_why_stuck(const struct ceph_state *state);

/*
 * Checks that Ceph is healthy enough for restarts. Needs CEPH_HEALTH.
 * Errors: ATL_E_STATE Ceph has an error, or lacks a daemon or copies.
 */
enum atl_code ceph_check_sound(const struct ceph_state *state, struct atl_error *err);

/*
 * Returns the command that asks Ceph whether daemons may be stopped or destroyed, or NULL if that is always
 * safe. `ids` is a comma-separated list of one kind. To stop OSDs it needs CEPH_OSD_MAP, because the command
 * also names the OSDs that are down.
 */
Atoll__Ceph__V1__Command *ceph_ask_safety(const struct ceph_state *state, const char *kind, const char *ids,
                                          bool destroys);
/* Returns the comma-separated ids of a node's daemons of one kind, or NULL if it has none. */
const char *ceph_daemons_of(const struct ceph_state *state, const char *node, const char *kind);

#endif
