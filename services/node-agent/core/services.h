/* The services that the API can control, and the names that clients of Proxmox VE know. */
#ifndef NODE_CORE_SERVICES_H
#define NODE_CORE_SERVICES_H

#include "pure/base/base.h"

struct node_service {
    const char *name;
    const char *unit;        /* without ".service" */
    const char *description; /* NULL: an alias of the first service with this unit */
    bool is_essential;       /* a stop would cut off the API, or reset the node */
};

/* Ends with an empty entry. */
extern const struct node_service node_services[];

/* Returns NULL for an unknown name. */
const struct node_service *node_find_service(const char *name);
/* Returns the service that an alias stands for, or the service itself. */
const struct node_service *node_resolve_service(const struct node_service *service);

#endif
