/* A guest as a task worker sees it: its file, its tree lock and its volumes. These functions block. */
#ifndef COMPUTE_GUEST_TASK_H
#define COMPUTE_GUEST_TASK_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/guest.h"
#include "pure/base/buf.h"
#include "task/task.h"
#include "tree/cache.h"
#include "tree/treelock.h"

struct compute_guest_task {
    /* The worker sets these. Pointers are borrowed. */
    struct atl_task *task;
    struct atl_arena *arena;
    const struct compute_guest_kind *kind;
    const char *node;
    uint32_t vmid;
    char *const *keep; /* volumes that existed before the guest; see compute_cleanup_keeps() */
    size_t keep_count;
    const char *storage_node;    /* the node that creates, copies and frees its volumes; NULL: this one */
    bool waits_for_quorum;       /* writes complete a change that has begun; the first write also sets it */
    struct compute_check *check; /* the steps of a start only check; see guest/check.h. NULL: they act */

    /* The functions below set these. */
    struct atl_file file; /* bytes of the last read, revision of the last read or write */
    struct atl_treelock lock;
    atl_ns locked_at;
    struct atl_revision
        bin_revision; /* storage-agent must know the entries up to here before it frees a volume */
};

/* --- configuration file (task.c) --- */

/* Reads the file from config-store into guest->file. Errors: ATL_E_ABSENT. */
enum atl_code compute_guest_read_file(struct compute_guest_task *guest, struct atl_error *err);
/* Errors of both: ATL_E_CONFLICT the file has another revision, or the worker has lost its tree lock. */
enum atl_code compute_guest_write_file(struct compute_guest_task *guest, const struct atl_buf *text,
                                       struct atl_error *err);
enum atl_code compute_guest_delete_file(struct compute_guest_task *guest, struct atl_error *err);
/* Writes the file and claims an identity (pure/codec/guest_identity.h). NULL keeps the present one. */
enum atl_code compute_guest_write_with_identity(struct compute_guest_task *guest, const char *text,
                                                const char *identity, struct atl_error *err);
/* Returns the identity in the file that was last read, or NULL. */
char *compute_guest_identity(const struct compute_guest_task *guest);
/* Writes the files of two guests in one transaction. Read them again before the next write. */
enum atl_code compute_guest_write_both(const struct compute_guest_task *guest, const struct atl_buf *text,
                                       const struct compute_guest_task *other,
                                       const struct atl_buf *other_text, struct atl_error *err);
/*
 * Deletes the file of a guest that was complete. If something with its id remains, the same transaction
 * retires the id (pure/access/retired.h). purges_jobs: the caller removes the id from the backup jobs.
 * former: the guest's line for that record (pure/guest/former_guest.h), or NULL.
 */
enum atl_code compute_guest_retire(struct compute_guest_task *guest, bool purges_jobs, const char *former,
                                   struct atl_error *err);

/*
 * A write fails if it exceeds a limit of the guest's pool. These two ask before a step that cannot be undone.
 * Errors: ATL_E_LIMIT.
 */
enum atl_code compute_guest_check_file(struct compute_guest_task *guest, const struct atl_buf *text,
                                       struct atl_error *err);
enum atl_code compute_guest_check_resize(struct compute_guest_task *guest, uint64_t now_bytes,
                                         uint64_t size_bytes, struct atl_error *err);

/* Frees the room that compute_guest_check_resize() has reserved in the pool. */
void compute_guest_end_resize(struct compute_guest_task *guest);

/* Reads the guest's firewall rules into its arena; NULL if it has none. */
enum atl_code compute_guest_read_firewall(const struct compute_guest_task *guest, char **ret_text,
                                          struct atl_error *err);

/* --- tree lock (task.c) --- */

/*
 * Waits up to 10 s for the lock. Without a quorum it fails at once, unless wait_for_quorum is set.
 * Errors: ATL_E_CONFLICT another holder has the lock.
 */
enum atl_code compute_guest_acquire_lock(struct compute_guest_task *guest, bool wait_for_quorum,
                                         struct atl_error *err);
/* Long steps call this regularly: a lock expires after 60 s. Errors: ATL_E_CANCELLED the task was stopped. */
enum atl_code compute_guest_renew_lock(struct compute_guest_task *guest, struct atl_error *err);
/* Does nothing if the lock is not held. */
void compute_guest_release_lock(struct compute_guest_task *guest);
/* For the agent: releases the tree locks that a killed worker has held. Does not block. */
void compute_guest_release_dead_locks(struct atl_bus *bus, const struct atl_task_info *task);

/* --- volumes and unfinished creations (task_remove.c) --- */

/*
 * Removes the volumes, even if the task was stopped. The storage-agent keeps volumes that another guest owns
 * or references. Logs a warning for each volume that remains. Returns false if a removal failed.
 */
bool compute_guest_free_volumes(struct compute_guest_task *guest, const char *const *volumes, size_t count);
/*
 * Removes all volumes with the guest's id, except guest->keep. An unreadable storage or a failed removal logs
 * a warning and sets *ret_complete to false. Errors: the volumes cannot be listed.
 */
enum atl_code compute_guest_free_unreferenced(struct compute_guest_task *guest, bool *ret_complete,
                                              struct atl_error *err);

/* Checks that the file is still a reservation. lock: its `lock` setting. Errors: ATL_E_CONFLICT. */
enum atl_code compute_guest_check_reserved(const struct compute_guest_task *guest, const char *lock,
                                           struct atl_error *err);
/* Undoes a failed creation. If a volume cannot be removed, the file remains and the agent cleans up later. */
void compute_guest_undo_create(struct compute_guest_task *guest, const char *const *volumes, size_t count);
/*
 * Removes the leftovers of an interrupted creation: its volumes, then the reserved file, which the caller has
 * read. Errors: ATL_E_UNAVAILABLE volumes may remain; the file keeps the id reserved until a retry succeeds.
 */
enum atl_code compute_guest_remove_leftovers(struct compute_guest_task *guest, bool may_have_volumes,
                                             struct atl_error *err);

/* Lines of a text, in the arena; NULL-terminated. */
const char **compute_guest_split_lines(const char *text, struct atl_arena *arena);

/* Tells from the result of a write whether the file may have changed. A pool's limit refuses it for sure. */
bool compute_guest_may_be_written(enum atl_code code);

/* Logs whether storage-agent has removed the volume, has kept it, or has not found it. node may be NULL. */
void compute_guest_log_freed(struct atl_task *task, const char *volid, const char *node,
                             const Atoll__Storage__V1__FreeReply *reply);

#endif
