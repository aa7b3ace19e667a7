/* Finds reservations whose create task has failed or never started, and starts tasks that remove them. */
#ifndef COMPUTE_GUEST_CLEANUP_H
#define COMPUTE_GUEST_CLEANUP_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/cleanup.h"
#include "guest/guest.h"
#include "guest/guest_info.h"

struct compute_cleanup;

/* A reservation that must be removed. */
struct compute_leftover {
    uint32_t vmid;
    const struct atl_file *file;
    const char *upid;             /* the newest create task with this id; NULL: none */
    const ProtobufCMessage *spec; /* its specification, or NULL */
};

struct compute_cleanup_options {
    struct compute_agent *compute;
    const struct compute_guest_kind *kind;
    const struct compute_guest_info_table *infos;
    const struct atl_message *spec_type;
    /* Finds the newest task that has reserved the id. NULL: only the kind's create task does that. */
    bool (*find_creation)(const struct compute_agent *compute, uint32_t vmid, struct atl_task_info *ret_info);
    /* Returns the specification of the destroy task, in the arena. */
    const ProtobufCMessage *(*build_spec)(const struct compute_leftover *leftover, struct atl_arena *arena,
                                          void *user);
    /* Starts the repair of a locked guest, if its file has a journal. */
    void (*repair)(uint32_t vmid, void *user);
    /* Checks a file with `lock: clone`, which may also be a reservation. May be NULL. */
    void (*check_clone)(uint32_t vmid, void *user);
    void *user;
};

/* Never returns NULL. Close it before the tree cache and the info table. */
struct compute_cleanup *compute_cleanup_open(const struct compute_cleanup_options *options);
void compute_cleanup_close(struct compute_cleanup **cleanup);

/*
 * Checks all reservations. Call it once, when the tree cache and the task spool are ready. From then on, each
 * new reservation is checked after COMPUTE_GUEST_RESERVE_S: a transaction that timed out may still commit,
 * and its reservation has no task. The same check repeats the repairs that have failed.
 */
void compute_cleanup_start(struct compute_cleanup *cleanup);

/*
 * Call it for every task that ends. A failed create task starts a clean-up. A failed clean-up is retried
 * while the file is unchanged, up to COMPUTE_CLEANUP_TRIES times, and again when the agent restarts.
 */
void compute_cleanup_task_ended(struct compute_cleanup *cleanup, const struct atl_task_info *info);
/* The same for a task of another type that has reserved this id. */
void compute_cleanup_creation_ended(struct compute_cleanup *cleanup, const struct atl_task_info *info,
                                    uint32_t vmid);

/*
 * Returns whether the file is the reservation that a create task recorded in `reserved`, not that of a later
 * guest with the same id. A task without a reservation (NULL) matches any file.
 */
bool compute_cleanup_is_reservation(const struct atl_file *file, const Atoll__Bus__V1__Revision *reserved);

/* Builds the list for compute_cleanup_keeps() from the volumes that exist before a creation or a copy. It is
 * NULL-terminated, in the arena. */
char **compute_cleanup_keep_list(const Atoll__Storage__V1__ListOfGuestReply *list, struct atl_arena *arena,
                                 size_t *ret_count);

#endif
