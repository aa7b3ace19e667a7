/* The agent's side of storage-worker: requests, the last status of each storage, and active volumes. */
#ifndef STORAGE_WORKER_WORKER_H
#define STORAGE_WORKER_WORKER_H

#include <stdatomic.h>

#include "atoll/storage/v1/worker.msg.h"
#include "core/plan.h"
#include "core/usage.h"
#include "files/files.h"
#include "io/fs.h"
#include "process/process.h"
#include "pure/storage/worker_verb.h"
#include "service/worker_client.h"

/* --- client.c --- */

/* Returns a request with the storage's settings, in the arena. */
Atoll__Storage__V1__WorkerRequest *storage_worker_request(const struct storage_definition *storage,
                                                          enum atl_worker_verb verb, struct atl_arena *arena);

/*
 * Sends the line and blocks for the reply, while the worker reports progress. `progress` may be NULL.
 * Errors: those of the reply; ATL_E_UNAVAILABLE the worker is down; ATL_E_DEADLINE it is silent.
 */
enum atl_code storage_worker_send(const char *line, atomic_uint *progress, struct atl_arena *arena,
                                  Atoll__Storage__V1__WorkerReply **ret_reply, struct atl_error *err);

struct storage_worker_call {
    enum atl_worker_verb verb;
    const char *volume;
    const char *snapshot;
    const char *to;
    const char *since;
    const char *template_key;
    int pipe; /* >0: carries a stream; borrowed */
    bool folder;
    bool sparse;
    bool with_snapshots;
    uint64_t size_bytes;
    uint32_t vmid;
    bool read_only;
    bool for_qemu;
    bool only_reads;
    bool for_windows;
    atomic_uint *progress;
    struct atl_arena *arena;                /* gets the reply; NULL: the caller needs none */
    Atoll__Storage__V1__WorkerReply *reply; /* set on success */
};
/* Fails at once if the storage is not active. Errors: as above, and ATL_E_STATE. */
enum atl_code storage_worker_call(const struct storage_definition *storage, struct storage_worker_call *call,
                                  struct atl_error *err);

/* --- health.c: one thread at a time asks for the status of a storage, and all callers share its answer ---
 */

enum storage_freshness {
    STORAGE_LAST,  /* the last answer; waits only for the first one */
    STORAGE_FRESH, /* an answer of the last second, unless the storage is known to hang */
};
/* ret_usage may be NULL. Errors: ATL_E_STATE "storage 'x' is not active: ...". */
enum atl_code storage_health_read(const struct storage_definition *storage, enum storage_freshness freshness,
                                  struct storage_usage *ret_usage, struct atl_error *err);
/* Never waits. Returns false unless the last answer was good. */
bool storage_health_peek(const struct storage_definition *storage, struct storage_usage *ret_usage);
/* The next read waits for a new answer. */
void storage_health_forget(const char *id);
/* For a report: fails if the first answer of a storage with devices takes longer than a request may wait. */
enum atl_code storage_health_require_answer(const struct storage_definition *storage, struct atl_error *err);
/* For a task that needs nothing from the status: counts the storage as active, without a probe. */
void storage_health_assume(const struct storage_definition *storage);

/* --- holders.c: a volume stays active while it has a holder --- */

struct storage_hold {
    const char *snapshot; /* may be NULL */
    uint32_t pid;         /* this process holds it until it exits; 0: the guest holds it */
    bool for_qemu;
    bool only_reads;
    bool for_windows;
    bool is_brief; /* nobody holds it; the caller opens it at once */
};
/* Activates the volume. The reply lives in the arena. */
enum atl_code storage_holders_add(const struct storage_definition *storage,
                                  const struct storage_volume *volume, const struct storage_hold *hold,
                                  struct atl_arena *arena, Atoll__Storage__V1__WorkerReply **ret_reply,
                                  struct atl_error *err);
/* Activates the volume, and opens it for reading. The descriptor is the holder. snapshot may be NULL. */
enum atl_code storage_holders_open(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const char *snapshot, int *ret_fd,
                                   struct atl_error *err);
/* The guest no longer holds the volume. */
void storage_holders_release(const struct storage_volume *volume);
/* The guest no longer holds the layers of the volume (core/chain.h). */
void storage_holders_release_layers(const struct storage_volume *volume);
/* Adds a holder to a volume that the caller has open. */
enum atl_code storage_holders_keep(const struct storage_volume *volume, const struct storage_hold *hold,
                                   struct atl_error *err);
/* Deactivates the volume now. Errors: ATL_E_CONFLICT it is open. */
enum atl_code storage_holders_evict(const struct storage_definition *storage,
                                    const struct storage_volume *volume, const char *snapshot,
                                    struct atl_error *err);
/* Deactivates at once those snapshots of the volume that have no holder. */
void storage_holders_collect_snapshots(const struct storage_definition *storage,
                                       const struct storage_volume *volume);
/* Deactivates the volumes that have no holder. */
void storage_holders_collect(const struct storage_definition *storage);

#endif
