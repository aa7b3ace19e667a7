/* VM migration: shared state of task_vm_source.c and vm_transfer.c. */
#ifndef COMPUTE_MOVE_TASK_VM_SOURCE_H
#define COMPUTE_MOVE_TASK_VM_SOURCE_H

#include "move/move.h"
#include "move/tunnel.h"

struct compute_move_source {
    struct compute_vm_task worker;
    struct compute_move_input input;
    struct atl_stream_offer offer;
    struct compute_move_link link;
    struct compute_move_tunnel *ram;
    struct compute_move_tunnel *nbd;
    const Atoll__Qemu__V1__MigrationMessage *ready; /* lists the target's new volumes */
    struct compute_move_jobs jobs;                  /* running volume copies */
    bool was_running;                               /* neither stopped nor paused */
    bool locked;                                    /* the file may have `lock: migrate` */
    bool committed;
    atl_ns stopped_at; /* start of the downtime; 0: none */
};

/*
 * Waits for a message of this kind. Errors: those of compute_move_receive_message(); ATL_E_STATE the target
 * refused; ATL_E_CANCELLED the task was stopped, unless to_the_end is set.
 */
ATL_MUST_CHECK enum atl_code compute_move_source_receive_message(
    struct compute_move_source *source, const char *kind, bool to_the_end,
    const Atoll__Qemu__V1__MigrationMessage **ret_message, struct atl_error *err);

/* Bytes/s; 0: no limit. */
uint64_t compute_move_source_limit(const struct compute_move_source *source);

/* Starts mirroring a volume to the target's QEMU: all of it, or only new writes if it has a replica. */
ATL_MUST_CHECK enum atl_code compute_move_start_mirror(struct compute_move_source *source,
                                                       const struct compute_move_volume *volume,
                                                       const char *socket, struct atl_error *err);

/* Sends the disks and memory of a running guest. On success the guest is paused here. */
ATL_MUST_CHECK enum atl_code compute_move_source_transfer(struct compute_move_source *source,
                                                          struct atl_error *err);

#endif
