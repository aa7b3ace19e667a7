/*
 * VM migration: shared code of the source worker (task_vm_source.c), the target worker (task_vm_target.c) and
 * the recovery task (task_vm_recover.c). Decision 0011 describes the protocol and why no failure loses
 * or duplicates a guest.
 */
#ifndef COMPUTE_MIGRATION_MOVE_H
#define COMPUTE_MIGRATION_MOVE_H

#include "atoll/qemu/v1/migrate.pb-c.h"
#include "core/migration/step.h"
#include "core/migration/vm.h"
#include "guest/handover.h"
#include "stream/stream.h"
#include "vm/qmp.h"

/* --- messages on the channel "control" --- */

struct compute_move_link {
    struct atl_stream *stream; /* NULL: not connected */
    uint8_t *bytes;            /* partly received message */
    size_t size;
    size_t got;
};
void compute_move_link_done(struct compute_move_link *link);

/* Sends the message as this step. It sets `kind`; the caller has set the other fields. */
enum atl_code compute_move_send_message(struct compute_move_link *link, enum compute_move_step step,
                                        Atoll__Qemu__V1__MigrationMessage *message, struct atl_error *err);
/*
 * Reads the next message into the arena.
 * Errors: ATL_E_DEADLINE no complete message yet, call again; ATL_E_UNAVAILABLE the peer disconnected.
 */
enum atl_code compute_move_receive_message(struct compute_move_link *link, atl_ns deadline,
                                           struct atl_arena *arena,
                                           const Atoll__Qemu__V1__MigrationMessage **ret_message,
                                           struct atl_error *err);

/* --- handover --- */

/* Prepares the handover of a VM between two nodes, which `source` and `target` name. */
void compute_move_handover_init(struct compute_vm_task *worker, const char *source, const char *target,
                                struct compute_handover *handover);
/* Returns whether the file has `lock: migrate`. */
bool compute_move_locked(const struct atl_file *file, struct atl_arena *arena);

/* --- steps that are retried --- */

/* An idempotent step that must eventually succeed; see compute_move_retry(). */
typedef enum atl_code compute_move_action_fn(struct compute_vm_task *worker, struct atl_error *err);

/* Removes `lock: migrate` as the last step of a rollback on the source. */
compute_move_action_fn compute_move_unlock;

/* Repeats fn until it succeeds or `limit` has passed. Reconnects to the hypervisor between attempts. */
enum atl_code compute_move_retry(struct compute_vm_task *worker, compute_move_action_fn *fn, atl_ns limit,
                                 struct atl_error *err);
constexpr atl_ns COMPUTE_MOVE_RETRY_TIME = 600 * ATL_SECOND;
#define COMPUTE_MOVE_FOREVER INT64_MAX

/*
 * Waits until libvirt has cleaned up after a killed QEMU, or `limit` has passed. *ret_state is
 * COMPUTE_STOPPED in the first case.
 */
enum atl_code compute_move_wait_for_exit(struct compute_vm_task *worker, atl_ns limit,
                                         enum compute_state *ret_state, struct atl_error *err);

/* --- the dirty bitmaps of backups (vm_bitmaps.c) --- */

/*
 * On the source: copies the bitmaps that must travel, and lists them in `prepare`. A limit_bytes_s of 0 means
 * no limit.
 */
void compute_move_offer_bitmaps(struct compute_vm_task *worker, const struct compute_move_input *input,
                                uint64_t limit_bytes_s, Atoll__Qemu__V1__Prepare *prepare);
/* On both nodes, before the memory moves: gives the copies their names in the stream. */
enum atl_code compute_move_map_bitmaps(struct compute_vm_task *worker,
                                       const Atoll__Qemu__V1__Prepare *prepare, struct atl_error *err);
/* On the target, before the guest resumes: turns the copies that have arrived into the bitmaps. */
void compute_move_accept_bitmaps(struct compute_vm_task *worker, const Atoll__Qemu__V1__Prepare *prepare);

/* --- the firewall's open connections --- */

/*
 * On the source, once the guest is paused: reads its open connections. Returns NULL if there are none to
 * copy.
 */
Atoll__Network__V1__Connections *compute_move_read_connections(struct compute_vm_task *worker);
/* On the target, before the guest resumes: adds them to the firewall. `connections` may be NULL. */
void compute_move_accept_connections(struct compute_vm_task *worker,
                                     Atoll__Network__V1__Connections *connections);

/* --- volumes --- */

constexpr int COMPUTE_MOVE_JOBS_MAX = 16;

/* Volume copy jobs of the local storage-agent. */
struct compute_move_jobs {
    char *ids[COMPUTE_MOVE_JOBS_MAX]; /* in the worker's arena */
    const char *names[COMPUTE_MOVE_JOBS_MAX];
    size_t count;
};

bool compute_move_has_mode(const Atoll__Qemu__V1__Moving *planned, enum compute_move move);
/*
 * On the target: compute_move_alloc_volume() creates an empty volume. compute_move_receive_volume() creates
 * one that the source's storage-agent fills, and records the job for recovery. Both fill in ret_moved.
 */
enum atl_code compute_move_alloc_volume(struct compute_vm_task *worker,
                                        const Atoll__Qemu__V1__Moving *planned, bool cloudinit,
                                        Atoll__Qemu__V1__Moved *ret_moved, struct atl_error *err);
enum atl_code compute_move_receive_volume(struct compute_vm_task *worker,
                                          const Atoll__Qemu__V1__Moving *planned,
                                          Atoll__Qemu__V1__Moved *ret_moved, struct compute_move_jobs *jobs,
                                          struct atl_error *err);
/* At the source: begins to send a volume. */
enum atl_code compute_move_send_volume(struct compute_vm_task *worker,
                                       const struct compute_move_volume *volume,
                                       const Atoll__Bus__V1__StreamOffer *offer, uint64_t limit_kib_s,
                                       struct compute_move_jobs *jobs, struct atl_error *err);
/* At the source, after the volume has arrived as to_volid: copies the snapshots that lie next to it. */
enum atl_code compute_move_send_snapshots(struct compute_vm_task *worker,
                                          const struct compute_move_volume *volume, const char *to_volid,
                                          uint64_t limit_kib_s, struct atl_error *err);
/* Waits until all jobs succeed. Errors: the first failure, with its drive name; ATL_E_CANCELLED. */
enum atl_code compute_move_jobs_done(struct compute_vm_task *worker, const struct compute_move_jobs *jobs,
                                     struct atl_error *err);
void compute_move_jobs_cancel(struct compute_vm_task *worker, const struct compute_move_jobs *jobs);

/* --- host information --- */

/* The accelerator of this node. Valid as long as the worker's arena. */
const char *compute_move_accel(struct compute_vm_task *worker);

/* Lists the guest's volumes on local storages, NULL-terminated. Errors: the volumes cannot be listed. */
enum atl_code compute_move_own_volumes(struct compute_vm_task *worker, const char ***ret_volumes,
                                       struct atl_error *err);

/* Recovery after an interrupted "qmigrate" or "qmreceive" task (`upid` in the specification). */
compute_move_action_fn compute_move_recover_source, compute_move_recover_target;

#endif
