/*
 * The driver interface. There is one driver for folders, one for mounted folders, one for devices, and one
 * for backup servers. A new type needs a line in core/types.c, and a driver in storage-worker.
 *
 * All functions block. They run in pool threads, concurrently even for one storage.
 * `storage` is borrowed and has passed storage_check_usable().
 */
#ifndef STORAGE_DRIVERS_DRIVER_H
#define STORAGE_DRIVERS_DRIVER_H

#include "atoll/backup/v1/place.pb-c.h"
#include "atoll/storage/v1/volume.pb-c.h"
#include "core/image.h"
#include "core/plan.h"
#include "core/usage.h"
#include "files/files.h"
#include "process/process.h"
#include "pure/codec/guest_identity.h"
#include "tools/folder_copy.h"
#include "tools/image.h"

struct storage_info {
    uint64_t size_bytes; /* as a guest sees it; 0 for a subvol */
    uint64_t used_bytes; /* on the disk */
    uint64_t held_bytes; /* what a removal frees; 0: the storage does not tell */
    uint64_t file_bytes; /* the length of its file; 0 if it is no file in a folder */
    int64_t ctime;       /* wall clock, seconds */
    bool protected;
    char notes[1024];                       /* empty except for backups */
    char identity[ATL_GUEST_IDENTITY_SIZE]; /* of a backup's guest; empty: unknown */
    /* Backups in a store; each is empty if it does not apply. */
    char encrypted[96]; /* fingerprint of the key, or "1" */
    char verified[16];  /* "ok" or "failed" */
    char verify_upid[256];
    char path[512];        /* of a device, or of the highest layer; empty: see locate() */
    char backing[256];     /* the file on which an image in a folder depends, or empty */
    bool holds_subvolumes; /* see VolumeInfo */
    bool is_chain; /* an image in a folder that has or would get layers, although locate() says "internal" */
};

/* A volume being created. Its name is reserved, but its data becomes visible only with the commit. */
struct storage_slot {
    struct storage_volume volume;
    char folder[STORAGE_PATH_MAX];       /* below the storage's path */
    char temporary[STORAGE_ID_MAX + 64]; /* file name in that folder */
    int fd;                              /* the file, open for reading and writing, or a subvol's folder */
    uint64_t quota_bytes; /* of a folder on a device storage, which gets it at the commit; 0: none */
    bool reserved;        /* the name is reserved on disk */
    /* A device has its size already, and it may hold old data. */
    uint64_t device_bytes; /* 0: not a device */
    bool is_zeroed;
    bool may_be_dirty; /* fill() need not zero it */
    bool is_replica;   /* `temporary` is a replica or its successor, which the commit leaves as it is */
    int claim;         /* locks the name, while it is reserved */
};

/* Return false to stop the listing. info is NULL if the volume could not be inspected. */
typedef bool storage_list_fn(const struct storage_volume *volume, const struct storage_info *info,
                             void *user);

struct storage_fs_options {
    const char *filesystem; /* "ext4", or NULL: none */
    uint32_t root_id;
    int content_fd; /* >0: a folder whose files it gets */
};

/* Makes an ext4 file system, after it has cleared a device that is not zeroed. control gives cancellation,
 * and may be NULL. */
enum atl_code storage_make_file_system(int fd, const struct storage_fs_options *fs, bool is_zeroed,
                                       const struct storage_folder_copy *control, struct atl_error *err);

/* The input and the result of prepare(); see PathRequest in volume.proto. */
struct storage_preparation {
    const char *snapshot;
    uint32_t holder_pid;
    bool for_qemu;
    bool only_reads;
    bool for_windows;
    struct atl_arena *arena;
    bool is_full;     /* the path accepts no writes now */
    const char *path; /* NULL: the volume's usual path */
    Atoll__Storage__V1__NetworkSource *network;
    Atoll__Storage__V1__VolumeLayer **layers;
    size_t layer_count;
};

/* How guests reach a volume, and what it supports; see VolumeInfo in volume.proto. */
struct storage_location {
    const char *path;
    const char *kind;       /* "file", "block", "folder", "network" */
    const char *snapshots;  /* "internal", "copy", "native"; NULL: none */
    bool snapshots_need_vm; /* the volume of a container has none */
    bool linkable;
    bool grows_outside;
    bool freezes;
};

struct storage_snapshot {
    const struct storage_definition *storage;
    const struct storage_volume *volume;
    const char *name;
    struct storage_folder_copy *folder_copy; /* cancellation and progress */
    uint64_t quota_bytes; /* a rollback lowers the quota of a folder to this; 0: it stays */
};

/* A volume that is open for a copy. The caller sets the descriptors to -1, and closes them in any case. */
struct storage_source {
    int fd;
    int base_fd; /* the base of a linked clone, if the image needs it */
    enum storage_format base_format;
    const char *snapshot; /* the internal snapshot to read, or NULL */
    /* The layers below fd, the lowest first. A caller that can read them gives room for STORAGE_LAYERS_MAX.
     */
    int *lower_fds;
    size_t lower_count;
    uint64_t image_bytes; /* of a chain; otherwise 0 */
};

void storage_source_close(struct storage_source *source);
/* Returns the JSON with which qemu-img opens its descriptor `fd`. backing: "", or from the next function. */
const char *storage_image_options(enum storage_format format, int fd, const char *backing,
                                  struct atl_arena *arena);
/* Appends the base and the lower layers to the descriptors for storage_run(), and returns their options. */
const char *storage_source_add_backing(const struct storage_source *source, int *fds, unsigned int *fd_count,
                                       struct atl_arena *arena);

struct storage_replica_driver; /* drivers/replica.h */

struct storage_driver {
    const struct storage_replica_driver *replicas; /* NULL: its volumes cannot be replicated */
    /*
     * It asks a backup server and holds only backups (storage_volume_is_store_backup()). Such a driver lacks
     * the functions that create or change disks and files.
     */
    bool is_backup_server;
    /* It lists the machines of another hypervisor, and has only activate(), read_usage(), list() and sweep().
     */
    bool is_import_server;
    /*
     * Creates missing folders if the storage is configured to.
     * Errors: ATL_E_STATE "storage 'x' is not active: ..."
     */
    enum atl_code (*activate)(const struct storage_definition *storage, struct atl_error *err);
    /* Creates the folders of a new storage, if activate() does not. May be NULL. */
    enum atl_code (*set_up)(const struct storage_definition *storage, struct atl_error *err);
    enum atl_code (*read_usage)(const struct storage_definition *storage, struct storage_usage *ret_usage,
                                struct atl_error *err);
    /* vmid 0 matches any owner, and STORAGE_CONTENTS any content type. */
    enum atl_code (*list)(const struct storage_definition *storage, enum storage_content content,
                          uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err);
    /* Errors: ATL_E_ABSENT. */
    enum atl_code (*inspect)(const struct storage_definition *storage, const struct storage_volume *volume,
                             struct storage_info *ret_info, struct atl_error *err);
    /* Opens the volume (or a subvol's folder) for reading. The caller closes it. Errors: ATL_E_ABSENT. */
    enum atl_code (*open)(const struct storage_definition *storage, const struct storage_volume *volume,
                          int *ret_fd, struct atl_error *err);
    /* Creates an empty volume and returns its name. Errors: ATL_E_EXISTS, ATL_E_LIMIT no space, ATL_E_IO. */
    enum atl_code (*alloc)(const struct storage_definition *storage, const struct storage_plan *plan,
                           const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                           struct atl_error *err);
    /* Reserves the planned name and opens a temporary file (a folder for a subvol) for the data. */
    enum atl_code (*reserve)(const struct storage_definition *storage, const struct storage_plan *plan,
                             struct storage_slot *ret_slot, struct atl_error *err);
    /* Grows the device of a slot that has no data yet. NULL for files. */
    enum atl_code (*fit)(const struct storage_definition *storage, struct storage_slot *slot,
                         uint64_t size_bytes, struct atl_error *err);
    /* Makes an empty image of a reserved slot. control gives cancellation and progress, and may be NULL. */
    enum atl_code (*fill)(const struct storage_definition *storage, const struct storage_slot *slot,
                          uint64_t size_bytes, const struct storage_fs_options *fs,
                          const struct storage_folder_copy *control, struct atl_error *err);
    /* Opens a temporary file for data that has no volume name yet. */
    enum atl_code (*receive)(const struct storage_definition *storage, struct storage_slot *ret_slot,
                             struct atl_error *err);
    /* Reopens a received file in a task worker and locks it against sweep(). Errors: ATL_E_ABSENT. */
    enum atl_code (*resume)(const struct storage_definition *storage, struct storage_slot *slot,
                            struct atl_error *err);
    /* Like receive(), in a task worker. sweep_downloads() removes such a file once its worker is dead. */
    enum atl_code (*begin_download)(const struct storage_definition *storage, struct storage_slot *ret_slot,
                                    struct atl_error *err);
    void (*sweep_downloads)(const struct storage_definition *storage);
    /*
     * Syncs the data, publishes it as slot->volume and closes the slot. For a received file, set slot->volume
     * first; it replaces an existing volume. After a failure, call discard().
     */
    enum atl_code (*commit)(const struct storage_definition *storage, struct storage_slot *slot,
                            struct atl_error *err);
    /* Removes the slot's files and closes it. */
    void (*discard)(const struct storage_definition *storage, struct storage_slot *slot);
    /* Also removes its snapshots. Succeeds if it is missing. Errors: STATE it is protected; CONFLICT a server
     * refuses. */
    enum atl_code (*remove)(const struct storage_definition *storage, const struct storage_volume *volume,
                            bool *ret_existed, struct atl_error *err);
    /* Fails as remove() would if the storage's account may not delete the backup. May be NULL. */
    enum atl_code (*check_removal)(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct atl_error *err);
    enum atl_code (*grow)(const struct storage_definition *storage, const struct storage_volume *volume,
                          uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err);
    /* Replaces grow() while a guest has the volume open, and leaves an image in it alone. May be NULL. */
    enum atl_code (*make_room)(const struct storage_definition *storage, const struct storage_volume *volume,
                               uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err);

    /* Does not block and does not check that the volume exists. The texts live in the arena. */
    struct storage_location (*locate)(const struct storage_definition *storage,
                                      const struct storage_volume *volume, struct atl_arena *arena);
    /* Activate and deactivate a volume on this node. Each may be NULL. */
    enum atl_code (*prepare)(const struct storage_definition *storage, const struct storage_volume *volume,
                             struct storage_preparation *preparation, struct atl_error *err);
    enum atl_code (*release)(const struct storage_definition *storage, const struct storage_volume *volume,
                             struct atl_error *err);
    /* volume.proto describes these three. With `draft`, snapshot() may only check the free space. */
    enum atl_code (*snapshot)(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err);
    enum atl_code (*roll_back)(const struct storage_snapshot *snapshot, struct atl_error *err);
    /* Also works while a guest has the volume open. Errors: ATL_E_ABSENT. */
    enum atl_code (*find_snapshot)(const struct storage_snapshot *snapshot, struct atl_error *err);
    enum atl_code (*delete_snapshot)(const struct storage_snapshot *snapshot, struct atl_error *err);
    /* Turns a filled slot from reserve() into the snapshot. Call discard() afterwards. NULL: not supported.
     */
    enum atl_code (*adopt_snapshot)(const struct storage_snapshot *snapshot, const struct storage_slot *slot,
                                    struct atl_error *err);
    /* Renames the volume to `base` and protects it. Like rename(), it succeeds if only the new name exists.
     */
    enum atl_code (*make_base)(const struct storage_definition *storage, const struct storage_volume *volume,
                               const struct storage_volume *base, struct atl_error *err);
    /* Creates a linked clone for the guest, and describes it as inspect() does. Errors: ATL_E_LIMIT no space.
     */
    enum atl_code (*link)(const struct storage_definition *storage, const struct storage_volume *base,
                          uint32_t vmid, struct storage_volume *ret_volume, struct storage_info *ret_info,
                          struct atl_error *err);
    /* Gives the plan the guest's next free name, without reserving it. */
    enum atl_code (*find_name)(const struct storage_definition *storage, struct storage_plan *plan,
                               struct atl_error *err);
    /* Errors: ATL_E_EXISTS; ATL_E_STATE the volume has snapshots. */
    enum atl_code (*rename)(const struct storage_definition *storage, const struct storage_volume *volume,
                            const struct storage_volume *to, struct atl_error *err);
    /* Opens the volume, or its snapshot, as the source of a copy. The target is a slot from reserve(). */
    enum atl_code (*open_source)(const struct storage_definition *storage,
                                 const struct storage_volume *volume, const char *snapshot,
                                 struct storage_source *source, struct atl_error *err);
    /* Copies a linked clone and its snapshots into a qcow2 image without a base. Always discard() the slot.
     */
    enum atl_code (*flatten)(const struct storage_definition *storage, const struct storage_volume *volume,
                             const struct storage_folder_copy *control, struct storage_slot *ret_slot,
                             struct atl_error *err);
    /* Checks the space for a copy. source: the data if it is copied unchanged, or -1. Errors: ATL_E_LIMIT. */
    enum atl_code (*check_copy)(const struct storage_definition *storage, int source, uint64_t bytes,
                                struct atl_error *err);

    /* Sets the notes and protection of a backup. NULL keeps the current value. */
    enum atl_code (*mark)(const struct storage_definition *storage, const struct storage_volume *volume,
                          const char *notes, const bool *protected, struct atl_error *err);
    /* Names a new backup and creates its folder. */
    enum atl_code (*plan_backup)(const struct storage_definition *storage,
                                 const Atoll__Backup__V1__PlanRequest *plan,
                                 struct storage_volume *ret_volume, struct atl_error *err);
    /* Sets `path` or `repository`, in the arena. info is NULL for a new backup. Does not block. */
    enum atl_code (*place_backup)(const struct storage_definition *storage,
                                  const struct storage_volume *volume, const struct storage_info *info,
                                  struct atl_arena *arena, Atoll__Backup__V1__BackupPlace *place,
                                  struct atl_error *err);
    /* Stores the log of a backup. */
    enum atl_code (*write_log)(const struct storage_definition *storage, const struct storage_volume *volume,
                               const void *bytes, size_t size, struct atl_error *err);
    /* Removes the temporary files that a killed agent of this node left behind. */
    void (*sweep)(const struct storage_definition *storage);
    /* Runs every few seconds. May be NULL. */
    void (*tidy)(const struct storage_definition *storage);
};

/* Returns the driver for this type, or NULL. */
const struct storage_driver *storage_driver_find(const char *type);

/* The driver for a storage. Errors: ATL_E_UNIMPLEMENTED. */
enum atl_code storage_driver_require(const struct storage_definition *storage,
                                     const struct storage_driver **ret_driver, struct atl_error *err);

extern const struct storage_driver storage_driver_dir; /* it sees only the lowest layer of a chain */
const struct storage_driver *storage_driver_dir_with_chains(void);

#endif
