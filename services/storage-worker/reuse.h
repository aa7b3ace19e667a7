/*
 * Passes further connections to a driver that has answered a request of the same storage. The worker and the
 * driver share a pair of sockets. The driver sends a byte when it is free, and the worker answers with a
 * descriptor.
 */
#ifndef WORKER_REUSE_H
#define WORKER_REUSE_H

#include "pure/base/base.h"

/* A driver with this variable in its environment has its socket as this descriptor. */
#define WORKER_REUSE_VARIABLE "ATOLL_REUSE"
constexpr int WORKER_REUSE_FD = 3;

/* For the worker; it never blocks. Returns false if the driver is busy or has ended. */
bool worker_reuse_pass(int control, int connection);

/* For the driver. Returns false if the worker has ended. */
bool worker_reuse_offer(int control);
/* Follows an offer. Returns the connection, or -1 after the timeout or the end of the worker. */
int worker_reuse_wait(int control, int timeout_ms);

#endif
