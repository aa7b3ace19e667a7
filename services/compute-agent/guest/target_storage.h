/* Checks the storage that a clone or a move is to write to, before the method starts its task. */
#ifndef COMPUTE_GUEST_TARGET_STORAGE_H
#define COMPUTE_GUEST_TARGET_STORAGE_H

#include "compute.h"

/* The struct is copied. The data that it points to must live as long as the request. */
struct compute_target_storage {
    const struct compute_agent *compute;
    struct atl_request *request;
    const char *storage; /* the parameter `storage`; NULL: not given */
    const char *content; /* "images", "rootdir" */
    void (*then)(void *user);
    void *user;
};

/*
 * Fails the request if the storage does not exist or does not take the content, and otherwise calls `then`.
 * All other faults are left to the task, which may use the storage from another node.
 */
void compute_check_target_storage(const struct compute_target_storage *target);

#endif
