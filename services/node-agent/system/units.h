/* The supervisors of a node's services. Unit names have no ".service". */
#ifndef NODE_SYSTEM_UNITS_H
#define NODE_SYSTEM_UNITS_H

#include "program/host.h"

struct node_supervisor {
    /* Sets the three states of the row, or leaves them if it cannot tell. */
    void (*describe)(struct atl_oneshot *call, const char *unit, Atoll__Node__V1__Service *row);
    /* method: as in systemd's manager, such as "RestartUnit". Waits for the result. */
    enum atl_code (*control)(struct atl_oneshot *call, const char *unit, const char *method,
                             struct atl_error *err);
};

extern const struct node_supervisor node_systemd;
extern const struct node_supervisor node_runit;

#endif
