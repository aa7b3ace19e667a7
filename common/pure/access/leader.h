/* Says which node does the periodic work of the whole cluster. */
#ifndef ATL_PURE_LEADER_H
#define ATL_PURE_LEADER_H

#include "pure/access/acl.h"

/*
 * Returns true if the own node leads: no node in `online` has an earlier name. Two nodes may believe so for a
 * moment, so the work must compare the state that it changes.
 */
bool atl_node_leads(const char *own, const struct atl_list *online);

#endif
