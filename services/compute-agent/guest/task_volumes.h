/*
 * Snapshots, copies and renames of volumes, for task workers; see volume.proto. These functions block. They
 * renew the tree lock, report progress, and cancel their job if the task is stopped.
 */
#ifndef COMPUTE_GUEST_TASK_VOLUMES_H
#define COMPUTE_GUEST_TASK_VOLUMES_H

#include "atoll/bin/v1/record.pb-c.h"
#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/snapshots.h"
#include "guest/task.h"

enum compute_volume_step {
    COMPUTE_VOLUME_DRAFT, /* copies the data while the guest runs; does nothing on other storages */
    COMPUTE_VOLUME_SNAPSHOT,
    COMPUTE_VOLUME_FIND_SNAPSHOT, /* changes nothing */
    COMPUTE_VOLUME_ROLLBACK,
    COMPUTE_VOLUME_DELETE_SNAPSHOT, /* also runs in a stopped task */
};
enum atl_code compute_guest_snapshot_volume(struct compute_guest_task *guest, enum compute_volume_step step,
                                            const char *volid, const char *name, struct atl_error *err);

/* The step ROLLBACK, which also lowers the quota of a folder, unless quota_bytes is 0. */
enum atl_code compute_guest_roll_back_volume(struct compute_guest_task *guest, const char *volid,
                                             const char *name, uint64_t quota_bytes, struct atl_error *err);

/* Runs BinVolumes.Overwrite. It also runs in a stopped task, because half of the data would be of no use. */
enum atl_code compute_guest_overwrite_volume(struct compute_guest_task *guest, Atoll__Bin__V1__Volume *volume,
                                             struct atl_error *err);

/* Errors: ATL_E_EXISTS another guest uses the volume or a linked clone of it. */
enum atl_code compute_guest_check_no_clones(struct compute_guest_task *guest, const char *volid,
                                            struct atl_error *err);

/*
 * True if the value of a setting names a volume of the guest that this node lacks. A pending disk is not
 * replicated, so a guest that has failed over may have left it behind.
 */
bool compute_guest_lacks_volume(struct compute_guest_task *guest, const char *value);

/* Runs Volumes.Alloc, and waits for the preallocation. */
enum atl_code compute_guest_alloc_volume(struct compute_guest_task *guest,
                                         const Atoll__Storage__V1__AllocRequest *request,
                                         const Atoll__Storage__V1__AllocatedVolume **ret_volume,
                                         struct atl_error *err);

/* Runs Volumes.Copy. The results of all functions live in the guest's arena. */
enum atl_code compute_guest_copy_volume(struct compute_guest_task *guest,
                                        const Atoll__Storage__V1__CopyVolumeRequest *request,
                                        const char **ret_volid, struct atl_error *err);

/* Calls a method that takes a PathRequest and returns a VolumeInfo: Path, Prepare or Template. */
enum atl_code compute_guest_call_volume(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                        const char *volid, const Atoll__Storage__V1__VolumeInfo **ret_info,
                                        struct atl_error *err);

/* Asks a node about a storage. node: NULL for the guest's storage_node. */
enum atl_code compute_guest_check_storage(struct compute_guest_task *guest, const char *storage,
                                          const char *node, const Atoll__Storage__V1__CheckReply **ret_status,
                                          struct atl_error *err);
/*
 * Checks that a storage that is encrypted on this node is also encrypted on the other node. A copy there
 * would otherwise be readable, although nobody has chosen another storage. Errors: ATL_E_STATE.
 */
enum atl_code compute_guest_check_encryption(struct compute_guest_task *guest, const char *storage,
                                             const char *node, struct atl_error *err);
/* Returns the free bytes that scratch space may take. Guests' thin disks may share the space. */
uint64_t compute_scratch_room(uint64_t avail_bytes, uint64_t total_bytes);
/* True if the storage has no such room. A thick device has its space already. Waits at most a second. */
bool compute_scratch_lacks_room(struct compute_guest_task *guest, const char *storage, bool is_device);
/* Lists the volumes with the guest's id. */
enum atl_code compute_guest_list_volumes(struct compute_guest_task *guest,
                                         const Atoll__Storage__V1__ListOfGuestReply **ret_list,
                                         struct atl_error *err);
/* Creates a linked clone of a base volume for the guest `vmid`, on this node. */
enum atl_code compute_guest_link_volume(struct compute_guest_task *guest, const char *base, uint32_t vmid,
                                        const char **ret_volid, struct atl_error *err);
/* Gives a volume to the guest `vmid`, as *new_volid. If that is NULL, it only finds a free id. */
enum atl_code compute_guest_rename_volume(struct compute_guest_task *guest, const char *volid, uint32_t vmid,
                                          const char **new_volid, struct atl_error *err);
/* The storage may round *size_bytes up. is_open: QEMU has the volume open. */
enum atl_code compute_guest_resize_volume(struct compute_guest_task *guest, const char *volid, bool is_open,
                                          uint64_t *size_bytes, struct atl_error *err);
/* Lowers the quota of a folder to *size_bytes, or as far as its files allow, and stores the result there. */
enum atl_code compute_guest_fit_quota(struct compute_guest_task *guest, const char *volid,
                                      uint64_t *size_bytes, struct atl_error *err);

/* A copy job of the local storage-agent, and its part of the task's progress. */
struct compute_volume_copy {
    const char *job;
    const char *name; /* of the drive */
    double progress_from, progress_span;
};
/* Waits until the job has succeeded. Does not cancel it. Errors: ATL_E_IO it failed; ATL_E_CANCELLED. */
enum atl_code compute_guest_wait_copy(struct compute_guest_task *guest,
                                      const struct compute_volume_copy *copy, struct atl_error *err);
/* Also works in a stopped task. A failure is only logged. */
void compute_guest_cancel_copy(struct compute_guest_task *guest, const char *job);

/* Cancels the storage jobs that a killed worker started for this guest, and waits until they have ended. */
enum atl_code compute_guest_stop_volume_jobs(struct compute_guest_task *guest, struct atl_error *err);

/* Gives this task access to the data of a volume, or of its snapshot (may be NULL), until the task ends. */
enum atl_code compute_guest_prepare_volume(struct compute_guest_task *guest, const char *volid,
                                           const char *snapshot,
                                           const Atoll__Storage__V1__VolumeInfo **ret_info,
                                           struct atl_error *err);
/* The same for a volume that the task only reads. It also works on a full storage. */
enum atl_code compute_guest_prepare_source(struct compute_guest_task *guest, const char *volid,
                                           struct atl_error *err);

#endif
