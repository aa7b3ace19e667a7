/* Answers the methods that list the subpaths of a REST path; see Index in options.proto. */
#ifndef ATL_BUS_INDEX_H
#define ATL_BUS_INDEX_H

#include "bus/bus.h"

/* Returns the answer of an index, in the arena. Only the handler of a guarded index needs it. */
ProtobufCMessage *atl_index_answer(const struct atl_rpc *rpc, struct atl_arena *arena);

/* Serves a service that has only indexes, and therefore no handlers. */
void atl_bus_serve_indexes(struct atl_bus *bus, const struct atl_service *service);

#endif
