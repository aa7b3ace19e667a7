/* Container migration: shared state of task_ct.c and ct_volumes.c. */
#ifndef COMPUTE_MIGRATION_TASK_CT_H
#define COMPUTE_MIGRATION_TASK_CT_H

#include "atoll/replication/v1/replica.pb-c.h"
#include "core/migration/ct.h"
#include "ct/task.h"
#include "guest/handover.h"

struct compute_ct_move_op {
    struct compute_ct_task *worker;
    const Atoll__Lxc__V1__MoveSpec *spec;
    const char *target;
    struct compute_handover handover;
    struct compute_ct_move *moves;
    size_t count;
    uint64_t total_bytes; /* to copy */
    uint64_t done_bytes;
    bool was_running;
    const char **replicated;                        /* volumes that use their replica; NULL-terminated */
    const Atoll__Replication__V1__Replica *replica; /* their final state; NULL: none */
    /* Saved in the task's folder for recovery. */
    const char **keep; /* volumes with the guest's id that the target had before; NULL-terminated */
    const char *job;   /* current receive job on the target, or NULL */
};

/* Calls the target node. to_the_end: continues even if the task is stopped. */
enum atl_code compute_ct_move_call_target(struct compute_ct_move_op *move_op, const struct atl_rpc *rpc,
                                          const ProtobufCMessage *input, bool to_the_end,
                                          const ProtobufCMessage **ret_output, struct atl_error *err);

/* Saves the state that a recovery task needs. */
enum atl_code compute_ct_move_save_notes(struct compute_ct_move_op *move_op, struct atl_error *err);
/* Loads the notes of an interrupted task. Returns false if it left none. */
bool compute_ct_move_load_notes(struct compute_ct_move_op *move_op, const char *upid);

/* Lists the volumes with the guest's id on the target's local storages. */
enum atl_code compute_ct_move_list_target(struct compute_ct_move_op *move_op, const char ***ret_volumes,
                                          struct atl_error *err);

/* Copies the planned volumes and records their new ids. */
enum atl_code compute_ct_move_send(struct compute_ct_move_op *move_op, struct atl_error *err);
/* Removes the copies from the target. A failure is a warning. */
void compute_ct_move_clean_target(struct compute_ct_move_op *move_op);

#endif
