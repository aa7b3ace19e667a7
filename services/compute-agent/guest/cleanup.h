/* Finds the reservations whose create task has failed or never started, for guest/repairs.h. */
#ifndef COMPUTE_GUEST_CLEANUP_H
#define COMPUTE_GUEST_CLEANUP_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/cleanup.h"
#include "guest/repairs.h"

/* A reservation that must be removed. */
struct compute_leftover {
    uint32_t vmid;
    const struct atl_file *file;
    const char *upid;             /* the newest create task with this id; NULL: none */
    const ProtobufCMessage *spec; /* its specification, or NULL */
};

struct compute_creations {
    const struct compute_guest_kind *kind;
    const struct atl_message *spec_type;
    /* Finds the newest task that has reserved the id. NULL: only the kind's create task does that. */
    bool (*find_creation)(const struct compute_agent *compute, uint32_t vmid, struct atl_task_info *ret_info);
    /* Returns the revision at which the task of this specification has reserved the id, or NULL. */
    const Atoll__Bus__V1__Revision *(*reserved_at)(const ProtobufCMessage *spec);
    /* Returns the specification of the destroy task, in the arena. */
    const ProtobufCMessage *(*build_spec)(const struct compute_leftover *leftover, struct atl_arena *arena,
                                          void *user);
};

/* The finder for a file with `lock: create`. `user` goes to build_spec(). */
enum compute_finding compute_cleanup_find(const struct compute_creations *creations, void *user,
                                          const struct compute_survey *survey,
                                          struct compute_repair *ret_repair);

/*
 * Returns whether a reservation is so old that no task can start for it any more. A transaction that has
 * timed out may still commit, and its reservation never gets a task.
 */
bool compute_cleanup_is_overdue(const struct compute_survey *survey);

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
