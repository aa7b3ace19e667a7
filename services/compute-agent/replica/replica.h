/*
 * Replication of guests: the shared code of its workers. All functions block.
 * docs/internals/decisions/0020-replication.md describes the protocol.
 */
#ifndef COMPUTE_REPLICA_REPLICA_H
#define COMPUTE_REPLICA_REPLICA_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/replica/plan.h"
#include "io/block_digest.h"
#include "pure/storage/replica_record.h"
#include "replica/hooks.h"
#include "replica/image.h"

struct compute_module;
extern const struct compute_module compute_replica_module;

/* --- locks.c: locks of one guest on this node. A worker holds each at most once. --- */

enum compute_replica_lock {
    COMPUTE_REPLICA_RUN_LOCK,     /* a run or a migration uses the replicas */
    COMPUTE_REPLICA_CAPTURE_LOCK, /* a run reads the disks; see compute_replica_interrupt() */
    COMPUTE_REPLICA_ADOPT_LOCK,
};

char *compute_replica_lock_path(const char *run_dir, uint32_t vmid, enum compute_replica_lock lock,
                                struct atl_arena *arena);
/* Waits up to `wait`. Closing *ret_fd releases the lock. Errors: ATL_E_CONFLICT. */
enum atl_code compute_replica_lock(struct compute_guest_task *guest, enum compute_replica_lock lock,
                                   atl_ns wait, int *ret_fd, struct atl_error *err);
/* Stops the holder of the lock, unless it ends within `patience`. Errors: ATL_E_CONFLICT. */
enum atl_code compute_replica_evict(struct compute_guest_task *guest, enum compute_replica_lock lock,
                                    atl_ns patience, struct atl_error *err);

/* The file of the capture lock holds one of these, for the clean-up after a killed worker. */
enum compute_replica_phase {
    COMPUTE_REPLICA_IDLE = 'i',
    COMPUTE_REPLICA_COPYING = 'c',
    COMPUTE_REPLICA_PAUSED = 'p', /* the VM is paused, or the container's file systems are frozen */
    COMPUTE_REPLICA_FROZEN = 'f', /* the container's processes are frozen too */
};
enum compute_replica_phase compute_replica_read_phase(int lock);
enum atl_code compute_replica_write_phase(int lock, enum compute_replica_phase phase, struct atl_error *err);
/* True if a capture has begun and not ended. The agent may call it. */
bool compute_replica_is_capturing(const char *run_dir, uint32_t vmid);

/* --- record.c --- */

struct compute_replica_record {
    Atoll__Replication__V1__Record *data; /* if there is no file: empty, and owned by this node */
    bool exists;
    struct atl_revision revision;
    const struct atl_revision
        *guest_revision; /* a write needs this revision of the guest's file; NULL: any */
};

enum atl_code compute_replica_read_record(struct compute_guest_task *guest,
                                          struct compute_replica_record *ret_record, struct atl_error *err);
/*
 * Writes the record, or deletes an empty one. Errors: ATL_E_CONFLICT the record has changed, or the guest is
 * not on the node that the record names as its owner.
 */
enum atl_code compute_replica_write_record(struct compute_guest_task *guest,
                                           struct compute_replica_record *record, struct atl_error *err);

/* --- volumes.c: calls to the storage-agents. node NULL is this node. --- */

/* role, bitmap: see ReplicaRequest; may be NULL. Errors: ATL_E_ABSENT the node lacks the generation. */
struct compute_replica_settling {
    const char *node;
    const char *role;
    char *bitmap;
};
enum atl_code compute_replica_settle(struct compute_guest_task *guest,
                                     const Atoll__Replication__V1__ReplicaDisk *disk,
                                     const struct compute_replica_settling *how, struct atl_error *err);
/* Removes the guest's replicas on the node, except the volumes of `kept` (may be NULL). */
enum atl_code compute_replica_drop(struct compute_guest_task *guest, const char *node,
                                   const Atoll__Replication__V1__Replica *kept, struct atl_error *err);
/* Checks that the node's storage-agent answers. */
enum atl_code compute_replica_ping(struct compute_guest_task *guest, const char *node, struct atl_error *err);
/* Errors: ATL_E_STATE a linked clone on the node depends on that node's volume. */
enum atl_code compute_replica_check_no_clones(struct compute_guest_task *guest, const char *node,
                                              const char *volid, struct atl_error *err);
void compute_replica_unstage(struct compute_guest_task *guest, char *volid);
/* Like Volumes.Path, with the snapshots and generations of a volume that has streams. */
enum atl_code compute_replica_describe(struct compute_guest_task *guest, const char *volid,
                                       const Atoll__Storage__V1__VolumeInfo **ret_info,
                                       struct atl_error *err);

/* --- a run --- */

struct compute_replica_sync {
    /* The caller sets these. */
    struct compute_guest_task *guest;
    struct compute_vm_task *vm; /* one of these is NULL; the other contains `guest` */
    struct compute_ct_task *ct;
    const char *target;
    char *network; /* of the target's address; may be NULL */
    uint64_t limit_kib_s;
    const char *const *selected; /* by a migration, which has locked the guest; NULL-terminated. NULL: all */
    bool tracks_changes; /* a live migration follows, which needs dirty bitmaps also for disks with streams */

    struct compute_replica_record record;
    struct compute_replica_disk *disks;
    size_t disk_count;
    const char *disk_list; /* see atl_replica_disk_list() */
    char generation[17];
    int64_t time;        /* of the capture */
    uint64_t sent_bytes; /* size of the staged images and the streams */
    bool postponed;      /* the error is not a failure */
    atl_ns room_checked_at;
};

/* sync.c: brings the replica on the target up to date. The caller holds the run lock. */
enum atl_code compute_replica_sync(struct compute_replica_sync *sync, struct atl_error *err);
/* sync.c: locks the guest, and fills sync->disks. */
enum atl_code compute_replica_lock_disks(struct compute_replica_sync *sync, struct atl_error *err);
/* sync.c: for each turn of a long copy. Errors: ATL_E_CANCELLED; ATL_E_LIMIT a thin pool is nearly full. */
enum atl_code compute_replica_check_copy(struct compute_replica_sync *sync, struct atl_error *err);
/* device.c: converts the errno of a write to the staged image. */
enum atl_code compute_replica_fail_staging(const struct compute_replica_disk *disk, struct atl_error *err);
/* sync.c: sets and logs disk->method. */
void compute_replica_choose_method(const struct compute_replica_sync *sync,
                                   struct compute_replica_disk *disk);
/* sync.c: returns a text that changes with each write to the file, or NULL. */
char *compute_replica_stamp(const struct compute_guest_task *guest, const char *path);
/* volumes.c */
enum atl_code compute_replica_stage(struct compute_replica_sync *sync, struct compute_replica_disk *disk,
                                    struct atl_error *err);
enum atl_code compute_replica_send(struct compute_replica_sync *sync, const struct compute_replica_disk *disk,
                                   struct atl_error *err);

/* volumes.c: takes the snapshots of the disks that have streams, and chooses their methods. */
enum atl_code compute_replica_snapshot_disks(struct compute_replica_sync *sync, struct atl_error *err);
/* volumes.c: removes those snapshots, except the generations that the record names now. */
void compute_replica_prune_snapshots(struct compute_replica_sync *sync);
/* True if the run takes the snapshot of a disk, and that must show the same instant as other disks. */
bool compute_replica_needs_pause(const struct compute_replica_sync *sync);

/* --- device.c: the staged image of a device --- */

struct compute_replica_server {
    struct atl_process *process; /* NULL after its end; the caller frees it */
    bool has_failed;
};

/* Creates an empty image on disk->scratch, and sets disk->image and disk->held_fd. */
enum atl_code compute_replica_create_image(struct compute_replica_sync *sync,
                                           struct compute_replica_disk *disk, struct atl_error *err);
/* Flushes and checks the complete image, and returns its length. */
enum atl_code compute_replica_measure_image(const struct compute_replica_disk *disk, uint64_t *ret_bytes,
                                            struct atl_error *err);
/* Serves the image over NBD until the returned socket and its copies are closed. */
enum atl_code compute_replica_start_server(struct compute_vm_task *worker, const char *image,
                                           struct compute_replica_server *server, int *ret_fd,
                                           struct atl_error *err);
/* Also accepts a zeroed struct. */
enum atl_code compute_replica_wait_server(struct compute_vm_task *worker,
                                          struct compute_replica_server *server, struct atl_error *err);

/* --- the capture --- */

/* capture.c: stages all disks as of one instant. Releases the guest's tree lock once the copy has begun. */
enum atl_code compute_replica_capture(struct compute_replica_sync *sync, struct atl_error *err);
/* capture.c: removes the bitmaps that sync->record does not need. */
enum atl_code compute_replica_prune_bitmaps(struct compute_replica_sync *sync, struct atl_error *err);
/* capture.c: ends the capture of a killed worker, and resumes the guest. */
enum atl_code compute_replica_clean_capture(struct compute_vm_task *worker, struct atl_error *err);

/* ct_capture.c: the same for a container. _lock_ct() takes its lock, and reads and checks its file. */
enum atl_code compute_replica_lock_ct(struct compute_ct_task *ct, struct atl_error *err);
enum atl_code compute_replica_capture_ct(struct compute_replica_sync *sync, struct atl_error *err);
enum atl_code compute_replica_clean_ct_capture(struct compute_replica_sync *sync, struct atl_error *err);

/* --- compare.c: stages the blocks of a raw volume that differ from the replica. Call these in order. --- */

struct compute_replica_comparison {
    struct compute_replica_sync *sync;
    struct compute_replica_disk *disk;
    size_t block_bytes;
    size_t block_count;
    struct atl_block_digest *digests; /* of the replica after it has received `image` */
    struct compute_replica_image image;
};

/* Gets the digests from the target for COMPUTE_REPLICA_COMPARE. If that fails, the method becomes _WHOLE. */
void compute_replica_comparison_init(struct compute_replica_comparison *comparison,
                                     struct compute_replica_sync *sync, struct compute_replica_disk *disk);
/* Opens the image of compute_replica_stage(). */
enum atl_code compute_replica_comparison_begin(struct compute_replica_comparison *comparison,
                                               struct atl_error *err);
/* Reads the volume from fd, which may change meanwhile. A later pass corrects the earlier ones. */
enum atl_code compute_replica_comparison_pass(struct compute_replica_comparison *comparison, int fd,
                                              struct atl_error *err);
enum atl_code compute_replica_comparison_finish(struct compute_replica_comparison *comparison,
                                                struct atl_error *err);
/* Also accepts a zeroed struct. */
void compute_replica_comparison_done(struct compute_replica_comparison *comparison);
/* direct: bypass the page cache, which a writer with O_DIRECT can leave outdated. */
enum atl_code compute_replica_open_volume(const struct compute_replica_disk *disk, bool direct, int *ret_fd,
                                          struct atl_error *err);

/* --- migrate.c: for both kinds of guests --- */

/* Deletes the replica on the target of a migration that cannot use it. */
enum atl_code compute_replica_discard(struct compute_guest_task *guest, const char *target,
                                      struct atl_error *err);
/* After the handover: makes this node's volumes with the ids and generations of `moved` the replica. */
void compute_replica_leave(struct compute_guest_task *guest, const char *target,
                           const Atoll__Replication__V1__Replica *moved);

/* The tasks. */
atl_task_fn compute_replica_task_run, compute_replica_task_clean, compute_replica_task_adopt,
    compute_replica_task_recover;

#endif
