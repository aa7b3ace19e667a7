/* Counts the instances and watches of inotify, for which the kernel shows no totals. */
#ifndef NODE_HEALTH_INOTIFY_H
#define NODE_HEALTH_INOTIFY_H

#include "pure/base/error.h"

struct node_inotify_use {
    int64_t instances;
    int64_t watches;
};

/*
 * Returns the highest counts of any user. It visits each descriptor of each process, and counts an instance
 * once for each descriptor. Errors: ATL_E_IO.
 */
enum atl_code node_measure_inotify(struct node_inotify_use *ret_use, struct atl_error *err);

#endif
