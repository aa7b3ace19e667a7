/* Reads and checks a request of storage-agent. Its texts become arguments of programs that run as root. */
#ifndef WORKER_CORE_REQUEST_H
#define WORKER_CORE_REQUEST_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"
#include "pure/storage/worker_verb.h"

/* True for 1 to 200 letters, digits and _.:+- that do not begin with a dot or a dash. */
bool worker_name_ok(const char *name);

/*
 * The request has `settings`, and either a job in `ceph` or `disks`, or a type, a verb and the fields that
 * the verb needs. Errors: ATL_E_INVALID; ATL_E_UNIMPLEMENTED.
 */
enum atl_code worker_request_read(const char *text, size_t length, struct atl_arena *arena,
                                  Atoll__Storage__V1__WorkerRequest **ret_request, struct atl_error *err);

/* True if the job only sends commands to Ceph. Its driver keeps the connection for the next one. */
bool worker_request_is_ceph_command(const Atoll__Storage__V1__WorkerRequest *request);

/* True if the verb changes or activates a volume. */
bool worker_verb_changes(enum atl_worker_verb verb);
/* True if the descriptor that comes with the request carries a stream. */
bool worker_verb_has_pipe(enum atl_worker_verb verb);

#endif
