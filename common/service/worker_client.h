/* Sends requests to the node's storage-worker (proto/atoll/storage/v1/worker.proto). All functions block. */
#ifndef ATL_SERVICE_WORKER_CLIENT_H
#define ATL_SERVICE_WORKER_CLIENT_H

#include <stdatomic.h>

#include "atoll/storage/v1/worker.msg.h"
#include "pure/base/error.h"

/* Connects to a socket of the worker, and waits for a worker that restarts. Returns -1 if that fails. */
int atl_worker_connect(const char *run_dir, const char *name, int type);

/* Returns the request as the line that is sent. */
char *atl_worker_encode(const Atoll__Storage__V1__WorkerRequest *request, struct atl_arena *arena);

struct atl_worker_exchange {
    const char *run_dir;
    const char *line;
    int descriptor;        /* >0: the driver gets a copy */
    atomic_uint *progress; /* receives 0 to 10,000; may be NULL */
};

/*
 * Sends the line, and waits for the reply as long as the worker reports progress.
 * Errors: those of the reply; ATL_E_UNAVAILABLE the worker is down; ATL_E_DEADLINE it is silent.
 */
enum atl_code atl_worker_send(const struct atl_worker_exchange *exchange, struct atl_arena *arena,
                              Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err);

/* The same for a job about Ceph. The report is empty after a failure. */
enum atl_code atl_worker_send_ceph(const char *run_dir, Atoll__Ceph__V1__Job *job, struct atl_arena *arena,
                                   Atoll__Ceph__V1__Report **ret_report, struct atl_error *err);
/* The same for a job about the node's disks. */
enum atl_code atl_worker_send_disks(const char *run_dir, Atoll__Disk__V1__Job *job, struct atl_arena *arena,
                                    Atoll__Disk__V1__Report **ret_report, struct atl_error *err);

#endif
