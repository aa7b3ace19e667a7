/* Judges the backup stores of a node and their jobs. */
#ifndef NODE_CORE_STORES_H
#define NODE_CORE_STORES_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "core/warnings.h"
#include "pure/formats/calendar.h"

/* zone: that of the schedules; NULL is UTC. */
void node_judge_store(struct node_findings *findings, const Atoll__Datastore__V1__Store *store,
                      atl_zone_fn *zone);
void node_judge_sync(struct node_findings *findings, const char *store,
                     const Atoll__Datastore__V1__Sync *sync, atl_zone_fn *zone);

#endif
