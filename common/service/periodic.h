/* Calls the periodic methods of a worker. It belongs to forward.c. */
#ifndef ATL_SERVICE_PERIODIC_H
#define ATL_SERVICE_PERIODIC_H

#include "service/forward.h"

struct atl_periodic;

/* Both arguments are borrowed. Returns NULL if the worker has no periodic method. */
struct atl_periodic *atl_periodic_new(struct atl_forwarder *forwarder,
                                      const struct atl_forwarder_options *options);
void atl_periodic_free(struct atl_periodic **periodic);
/* Calls the method of this name soon, or when its running call has ended. periodic may be NULL. */
void atl_periodic_hasten(struct atl_periodic *periodic, const char *name);

#endif
