/* VM migration: shared state of task_vm_source.c, vm_transfer.c and task_remote_source.c. */
#ifndef COMPUTE_MIGRATION_TASK_VM_SOURCE_H
#define COMPUTE_MIGRATION_TASK_VM_SOURCE_H

#include "migration/move.h"
#include "migration/tunnel.h"

struct compute_move_source {
    struct compute_vm_task worker;
    struct compute_move_input input;
    Atoll__Qemu__V1__Processor *cpu; /* NULL unless an x86 guest runs */
    struct atl_stream_offer offer;
    struct compute_move_link link;
    struct compute_move_tunnel *ram;
    struct compute_move_tunnel *nbd;
    const Atoll__Qemu__V1__Prepare *prepare;
    const Atoll__Qemu__V1__MigrationMessage *ready; /* lists the target's new volumes */
    struct compute_move_jobs jobs;                  /* running volume copies */
    bool was_running;                               /* neither stopped nor paused */
    bool locked;                                    /* the file may have `lock: migrate` */
    struct compute_qemu_traits qemu;                /* of the running guest; read when the transfer begins */
    bool awaits_blocking; /* the mirrors have been switched from the background mode */
    bool is_held;         /* the guest is paused for the whole copy of its memory */
    bool committed;
    bool is_resuming;                  /* the target has sent `owned`, but not `committed` */
    int64_t replica_time;              /* of the last update of the replica */
    atl_ns stopped_at;                 /* start of the downtime; 0: none */
    atl_ns resumed_at;                 /* its end; 0: unknown */
    Atoll__Qemu__V1__Rename **renames; /* only between clusters */
    size_t rename_count;
};

#define COMPUTE_MOVE_SOURCE_AT_EXIT ATL_CLEANUP(compute_move_source_done)
void compute_move_source_done(struct compute_move_source *source);

/*
 * The steps of a move to another cluster. _lock() plans the move and sets `lock: migrate`. _send() connects
 * to source->offer and returns when the guest is paused here and the target has all its data. _hand_over()
 * asks the target to take the guest. _disconnect() makes the target roll back, unless it has taken the guest.
 */
enum atl_code compute_move_source_lock(struct compute_move_source *source, struct atl_error *err);
enum atl_code compute_move_source_send(struct compute_move_source *source, struct atl_error *err);
enum atl_code compute_move_source_hand_over(struct compute_move_source *source, struct atl_error *err);
void compute_move_source_disconnect(struct compute_move_source *source);
/* Continues and unlocks a guest that the target will never have. Returns `why`, or ATL_E_IO. */
enum atl_code compute_move_source_roll_back(struct compute_move_source *source, enum atl_code why,
                                            struct atl_error *err);

/*
 * Waits for a message of this step. Errors: those of compute_move_receive_message(); ATL_E_STATE the target
 * refused; ATL_E_CANCELLED the task was stopped, unless to_the_end is set.
 */
enum atl_code compute_move_source_receive_message(struct compute_move_source *source,
                                                  enum compute_move_step step, bool to_the_end,
                                                  const Atoll__Qemu__V1__MigrationMessage **ret_message,
                                                  struct atl_error *err);

/* Returns the bandwidth limit in bytes per second, or 0 for none. */
uint64_t compute_move_source_limit(const struct compute_move_source *source);

/* Starts mirroring a volume to the target's QEMU: all of it, or only new writes if the target has a copy. */
enum atl_code compute_move_start_mirror(struct compute_move_source *source,
                                        const struct compute_move_volume *volume, struct atl_error *err);

/*
 * vm_changes.c handles the writes of a running guest since the target got its copy of a disk, as a replica or
 * a stream. This function tells whether a mirrored disk has such a copy.
 */
bool compute_move_has_copy(const struct compute_move_volume *volume);
/* Starts to record the writes to the streamed disks. Call it before the streams begin. */
enum atl_code compute_move_track_changes(struct compute_move_source *source, struct atl_error *err);
void compute_move_forget_changes(struct compute_move_source *source);
/* Sends the changes to the target's QEMU, and starts the mirrors of these disks. */
enum atl_code compute_move_mirror_copies(struct compute_move_source *source, struct atl_error *err);

/* Sets QEMU's options for the transfer of a running guest. */
enum atl_code compute_move_source_configure(struct compute_move_source *source, struct atl_error *err);
/* Sends the disks and memory of a running guest. On success the guest is paused here. */
enum atl_code compute_move_source_transfer(struct compute_move_source *source, struct atl_error *err);

#endif
