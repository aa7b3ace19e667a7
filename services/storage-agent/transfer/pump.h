/* A request to storage-worker, which runs while the caller uses the other end of its pipe. */
#ifndef STORAGE_TRANSFER_PUMP_H
#define STORAGE_TRANSFER_PUMP_H

#include "io/thread.h"
#include "worker/worker.h"

struct storage_pump {
    const struct storage_definition *storage;
    struct storage_worker_call call;
    pthread_t thread;
    int fd; /* the caller's end */
    struct atl_error err;
};

/* sends: the worker writes, and the caller reads. */
enum atl_code storage_pump_start(struct storage_pump *pump, enum atl_worker_verb verb, bool sends,
                                 struct atl_error *err);
/* `code` is the result of the caller's work. The worker's error counts if it may be the cause. */
enum atl_code storage_pump_end(struct storage_pump *pump, enum atl_code code, bool is_cause,
                               struct atl_error *err);

#endif
