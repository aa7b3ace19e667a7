/*
 * The frame of operations on a guest's volumes that take several steps. For task workers.
 *
 * An operation checks, sets `lock` in the guest's file, works, and then settles: it reads the file again,
 * completes or undoes the work, and unlocks. The locked file has a line `journal`. If the worker or its node
 * dies, another task builds the same operation from that line and only settles.
 *
 * operations.c has the table of all operations. VMs and containers differ in their files, so
 * vm/volumes/operation.h and ct/journal.h each provide a compute_op_kind.
 */
#ifndef COMPUTE_OPERATION_FRAME_H
#define COMPUTE_OPERATION_FRAME_H

#include "core/guest/journal.h"
#include "guest/task_volumes.h"

struct compute_op;
typedef enum atl_code compute_op_step_fn(struct compute_op *op, struct atl_error *err);

struct compute_operation {
    const char *name; /* "snapshot"; its crash points begin with "vm-snapshot-" or "ct-snapshot-" */
    const char *lock;
    compute_op_step_fn *check;   /* may change the file, which is then written */
    compute_op_step_fn *work;    /* NULL: settle does the work */
    compute_op_step_fn *settle;  /* must be idempotent */
    compute_op_step_fn *release; /* lets the guest go on before a repair needs the storage; may be NULL */
    bool unlocks_itself;         /* settle also reads and unlocks the file, and waits for no service */
    bool creates_volumes;        /* new volumes that the file does not name in the end are freed */
};

struct compute_op_volume {
    const char *name; /* of the setting; NULL ends a list */
    const char *volid;
    void *setting;        /* for the kind */
    uint64_t quota_bytes; /* the size in the setting of a container; 0: none */
};

/* The frame reaches a guest's file and volumes through these functions. */
struct compute_op_kind {
    compute_op_step_fn *read, *write; /* the guest's file */
    compute_op_step_fn *begin;        /* keeps other tasks away, and refuses a locked guest */
    compute_op_step_fn *lock;         /* writes the file with the operation's lock and journal */
    compute_op_step_fn *unlock;       /* frees what the operation has left, and writes the file */
    const char *(*lock_of)(struct compute_op *op);
    bool (*is_stalled)(struct compute_op *op); /* the guest hangs, so nothing can settle; may be NULL */
    struct compute_snapshots (*snapshots)(struct compute_op *op);
    /* Lists each volume with data of the guest once. snapname: NULL for the current settings. */
    struct compute_op_volume *(*volumes)(struct compute_op *op, const char *snapname);
    const struct compute_snapshot_hooks *snapshot_hooks;
    const struct compute_volume_hooks *volume_hooks;
    const char *repair_command; /* takes the guest's id; may be NULL */
};

/* One operation on one guest. Pointers are borrowed. */
struct compute_op {
    const struct compute_operation *operation;
    const struct compute_op_kind *kind;
    struct compute_guest_task *guest;
    void *worker;                             /* struct compute_vm_task or struct compute_ct_task */
    bool is_repair;                           /* another worker began the operation */
    const Atoll__Guest__V1__Journal *journal; /* set by compute_op_repair() */
    /* The request. A repair has only snapname, disk and force. */
    const char *snapname, *description, *display_name, *disk;
    bool force;
    char *storage, *format;
    uint64_t limit_kib_s;

    bool has_non_native;      /* the check of a VM has found a volume without "native" snapshots */
    bool has_failed;          /* the work did not end well */
    struct atl_error failure; /* settle sets it to unlock the guest and still fail the task */
};

enum atl_code compute_op_run(struct compute_op *op, struct atl_error *err);
/* The first step of compute_op_run(). In a preview, it takes no lock and writes nothing. */
enum atl_code compute_op_check(struct compute_op *op, struct atl_error *err);
/* All other steps of compute_op_run(). */
enum atl_code compute_op_run_checked(struct compute_op *op, struct atl_error *err);
/* Settles an operation whose work has failed with this code, and returns the code. */
enum atl_code compute_op_undo(struct compute_op *op, enum atl_code code);
/* The last step of compute_op_run(), and all of a repair. It waits for a service that is restarting. */
enum atl_code compute_op_settle(struct compute_op *op, struct atl_error *err);

/* Completes or undoes the operation of the guest's journal. Errors: ATL_E_STATE the table lacks the
 * operation. */
enum atl_code compute_op_repair(struct compute_op *op, const Atoll__Guest__V1__Journal *journal,
                                struct atl_error *err);
/* Returns a journal that names the task, and this operation with the kind of the guest. It lives in the
 * guest's arena. */
Atoll__Guest__V1__Journal *compute_op_new_journal(const struct compute_guest_task *guest,
                                                  const struct compute_operation *operation);
/* Returns the row of the table for the name in a journal, or NULL. */
const struct compute_operation *compute_find_operation(const char *name);

/* Returns the name with the kind of the guest: "vm-snapshot". */
const char *compute_op_name(const struct compute_op *op);
bool compute_op_is_stalled(struct compute_op *op);
bool compute_op_owns(const struct compute_op *op, const struct compute_op_volume *volume);
/* The crash point "vm-snapshot-STEP". */
void compute_op_crash_at(const struct compute_op *op, const char *step);

#endif
