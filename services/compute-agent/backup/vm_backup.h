/* Backups and restores of VMs: declarations for their methods and workers (docs/guides/backup-guests.md). */
#ifndef COMPUTE_BACKUP_VM_BACKUP_H
#define COMPUTE_BACKUP_VM_BACKUP_H

#include "atoll/backup/v1/config.atl.h"
#include "backup/backup.h"
#include "backup/scratch.h"
#include "core/vm/backup.h"
#include "io/process.h"
#include "vm/sockets.h"
#include "vm/vm.h"
#include "vm/volumes/operation.h"

struct json_object;

constexpr int COMPUTE_VM_BACKUP_DISKS_MAX = 64;

atl_task_fn compute_vm_task_backup, compute_vm_task_restore;

/* --- vm_scratch.c --- */

/* Records a scratch volume, or the path of a scratch file, for the end of the operation. name may be NULL. */
void compute_vm_note_scratch(struct compute_vm_task *worker, const char *name);
/* Removes them. QEMU should have closed them. */
void compute_vm_free_scratch(struct compute_vm_task *worker);

/* --- vm_contents.c; for methods --- */

typedef void compute_vm_contents_fn(const Atoll__Backup__V1__BackupPlace *place,
                                    const Atoll__Backup__V1__ImageContents *contents, void *user);
/*
 * Checks that the caller may read the backup, and reads its configuration and its list of disks. Then calls
 * fn. Its arguments live as long as the request. After an error, it answers the request instead.
 * restored_id: the id of the restored VM. Its former owners may read its backups.
 */
void compute_vm_read_contents(struct compute_agent *compute, struct atl_request *request,
                              uint32_t restored_id, const char *archive, compute_vm_contents_fn *fn,
                              void *user);
/* The same check for `in-place-base`. fn gets no contents, and no place if the backup cannot be found. */
void compute_vm_locate_base(struct compute_agent *compute, struct atl_request *request, uint32_t restored_id,
                            const char *volid, compute_vm_contents_fn *fn, void *user);
void compute_vm_extract_config(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Backup__V1__ExtractConfigRequest *in);

/* --- vm_mover.c: atoll-backup-image and the servers of its disks --- */

/* These describe the process for a job, in the arena. The program lies beside this one. */
struct atl_process_options compute_vm_helper_options(const char *program, const ProtobufCMessage *job,
                                                     struct atl_arena *arena);
struct atl_process_options compute_vm_mover_options(const Atoll__Backup__V1__ImageJob *job,
                                                    struct atl_arena *arena);

struct compute_vm_helper {
    struct atl_process *process; /* NULL after its end */
    struct atl_error error;
};

struct compute_vm_mover {
    struct compute_vm_task *worker;
    Atoll__Backup__V1__ImageJob *job;
    int fds[2 * COMPUTE_VM_BACKUP_DISKS_MAX + 1]; /* the archive; each disk and its scratch file */
    size_t fd_count;
    struct compute_vm_helper main;
    struct compute_vm_helper servers[COMPUTE_VM_BACKUP_DISKS_MAX]; /* qemu-nbd */
    size_t server_count;
    int output_fd;
    struct atl_watch *watch;
    struct atl_buf output;
    atl_ns logged_at;
    uint64_t read_bytes; /* of a backup */
    bool is_ready;
    bool is_untouched; /* a restore in place has failed before its first write */
};

#define COMPUTE_VM_MOVER_AT_EXIT ATL_CLEANUP(compute_vm_mover_done)
void compute_vm_mover_init(struct compute_vm_mover *mover, struct compute_vm_task *worker, const char *action,
                           const Atoll__Backup__V1__BackupPlace *place);
/* Kills the processes that still run. */
void compute_vm_mover_done(struct compute_vm_mover *mover);
/* Takes a descriptor, and returns its number in the helper. */
int compute_vm_mover_pass(struct compute_vm_mover *mover, int fd);
Atoll__Backup__V1__ImageDisk *compute_vm_mover_add_disk(struct compute_vm_mover *mover, const char *drive,
                                                        uint64_t size_bytes);
/* Gives the helper an image that no guest has open: directly if it is raw, otherwise through qemu-nbd. */
enum atl_code compute_vm_mover_open_image(struct compute_vm_mover *mover, Atoll__Backup__V1__ImageDisk *disk,
                                          const char *path, const char *format, struct atl_error *err);
enum atl_code compute_vm_mover_start(struct compute_vm_mover *mover, struct atl_error *err);
/* Waits briefly, and copies the helper's lines to the log. Errors: it has failed; ATL_E_CANCELLED. */
enum atl_code compute_vm_mover_step(struct compute_vm_mover *mover, struct atl_error *err);
/* Waits until the servers have closed their images. The helper must no longer use them. */
enum atl_code compute_vm_mover_close_images(struct compute_vm_mover *mover, struct atl_error *err);

/* Starts the helper of a restore, and waits until all images are complete and closed. */
enum atl_code compute_vm_mover_fill(struct compute_vm_mover *mover, struct atl_error *err);

/* A socket in the guest's run folder. AppArmor lets QEMU use "nbd.sock" and "nbd-out.sock". */
const char *compute_vm_socket_path(struct compute_vm_task *worker, const char *name);

/* --- the disks of one backup --- */

struct compute_vm_source {
    const struct compute_disk *disk;
    const char *path;
    const char *format;
    bool is_local;    /* a file of a storage that only this node uses */
    const char *stem; /* of its bitmaps; NULL: it has none */
    Atoll__Backup__V1__ImageDisk *image;
    /* While QEMU has the disk open: */
    const char *node;
    const char *device;              /* QOM path */
    struct compute_scratch *scratch; /* may be that of several disks; NULL: none */
    int scratch_fd;                  /* -1: none */
};

/* vm_scratch.c: the scratch files of the sources that QEMU can write. */

/* is_paused: the guest stays paused. Call compute_vm_close_scratch() in any case. */
enum atl_code compute_vm_open_scratch(struct compute_vm_task *worker, struct compute_vm_source *sources,
                                      size_t count, bool is_paused, struct atl_error *err);
/* Errors: ATL_E_LIMIT the space is nearly full. */
enum atl_code compute_vm_check_scratch(const struct compute_vm_source *source, struct atl_error *err);
void compute_vm_close_scratch(struct compute_vm_source *source);

/* vm_bitmap.c. `bitmaps` is a list as QEMU or qemu-img prints it, or NULL. */

/* Sets the bitmap and the base time of the source's image, if the list has a usable bitmap. */
void compute_vm_choose_bitmap(struct compute_vm_task *worker, struct compute_vm_source *source,
                              struct json_object *bitmaps);
const char *compute_vm_new_bitmap(struct compute_vm_task *worker, const struct compute_vm_source *source);
/* Lists the bitmaps that the end of this backup makes obsolete; NULL-terminated. */
const char **compute_vm_obsolete_bitmaps(struct compute_vm_task *worker, struct json_object *bitmaps,
                                         bool is_complete);
/* For an image that is neither raw nor open: reads its size and chooses its bitmap. */
enum atl_code compute_vm_inspect_image(struct compute_vm_task *worker, struct compute_vm_source *source,
                                       struct atl_error *err);
/* Replaces the bitmap of such an image after a complete backup. A failure is a warning. */
void compute_vm_renew_bitmap(struct compute_vm_task *worker, const struct compute_vm_source *source);
/* Removes all bitmaps of such an image, also those of replication. The source needs only its path and format.
 */
enum atl_code compute_vm_drop_bitmaps(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                      struct atl_error *err);

/* vm_export.c: the disks of a running guest, as they were at one moment. */

/* Finds the disk in QEMU, and reads its size and bitmaps. Waits while another job uses the disk. */
enum atl_code compute_vm_export_find(struct compute_vm_task *worker, struct compute_vm_source *source,
                                     struct atl_error *err);
/* Starts the NBD server. */
compute_vm_step_fn compute_vm_export_begin;
/* Fixes the disk's state and exports it. The guest must be paused. */
enum atl_code compute_vm_export_add(struct compute_vm_task *worker, struct compute_vm_source *source,
                                    struct atl_error *err);
enum atl_code compute_vm_export_connect(struct compute_vm_mover *mover,
                                        const struct compute_vm_source *source, struct atl_error *err);
/* Removes the exports, the nodes and the obsolete bitmaps. Idempotent. */
enum atl_code compute_vm_export_end(struct compute_vm_task *worker, bool is_complete, struct atl_error *err);

/* Closes the descriptors that QEMU has received. Call it last, when the guest runs again. */
void compute_vm_export_close_files(struct compute_vm_task *worker);

/* --- vm_live.c: a VM that runs while QEMU fills its volumes from an NBD server --- */

/* A drive whose volume cannot have a backing image. */
struct compute_vm_overlay {
    struct compute_volume image; /* has the drive's name */
    bool is_file;
    bool is_on_root_disk;
    const char *scratch_storage;                /* NULL: none is thin; then the volume may hold old data */
    const Atoll__Storage__V1__VolumeInfo *info; /* of the prepared volume */
    uint64_t backup_bytes;
};

struct compute_vm_live {
    struct compute_vm_task *worker;
    const char *drives;                        /* a list; their volumes are empty qcow2 images */
    const struct compute_vm_overlay *overlays; /* further drives */
    size_t overlay_count;
    const char *source; /* for the log: "the backup" */
    uint64_t limit_bytes_s;
    bool keeps_writes;
    /* Waits briefly. Errors: the server has ended; ATL_E_CANCELLED. */
    enum atl_code (*step)(void *user, struct atl_error *err);
    void *user;
};

/* Returns the format if the storage offers it. NULL selects the storage's default. */
char *compute_vm_offered_format(struct compute_vm_task *worker, char *storage, const char *format);
enum atl_code compute_vm_remove_preallocation(struct compute_vm_task *worker,
                                              const Atoll__Storage__V1__VolumeInfo *info,
                                              struct atl_error *err);
/* Listens on "nbd-out.sock", where QEMU asks for the exports "drive-scsi0" and so on. The caller removes it.
 */
enum atl_code compute_vm_offer_socket(struct compute_vm_task *worker, int *ret_fd, struct atl_error *err);
enum atl_code compute_vm_live_start(const struct compute_vm_live *live, struct atl_error *err);
/* Returns when the volumes are complete and flushed. */
enum atl_code compute_vm_live_fill(const struct compute_vm_live *live, struct atl_error *err);

/* --- vm_import_live.c: the hooks of vm/hooks.h --- */

enum atl_code compute_vm_plan_live_import(struct compute_vm_task *worker,
                                          struct compute_vm_created_volumes *created,
                                          struct compute_vm_live_import *import, struct atl_error *err);
enum atl_code compute_vm_run_live_import(struct compute_vm_task *worker,
                                         const struct compute_vm_live_import *import, struct atl_error *err);

/* --- vm_overlay.c --- */

/* Creates the image. compute_vm_free_scratch() removes it. */
enum atl_code compute_vm_create_overlay(struct compute_vm_task *worker, struct compute_vm_overlay *overlay,
                                        struct atl_error *err);
/* Fills the volumes of the overlays, and switches the running guest to them. */
enum atl_code compute_vm_leave_overlays(const struct compute_vm_live *live,
                                        const Atoll__Backup__V1__BackupPlace *place, struct atl_error *err);

/* --- vm_restore_live.c --- */

/* The drives that get their data while the guest runs; see compute_vm_live. */
struct compute_vm_live_drives {
    const char *names;
    struct compute_vm_overlay *overlays;
    size_t overlay_count;
    compute_vm_step_fn *before_start; /* runs when all other drives are complete; may be NULL */
};

/* Starts the guest on the backup, and copies the drives. The mover's job has all disks. */
enum atl_code compute_vm_restore_live(struct compute_vm_mover *mover,
                                      const struct compute_vm_live_drives *drives, struct atl_error *err);

/* --- vm_in_place.c --- */

/* The settings that the plan of a restore in place replaces. */
struct compute_vm_old_state {
    char *unfinished_restore;
    char *unfinished_drives;
    char *tags;
};
/*
 * Returns a volume for each disk of the restore; it is NULL for firmware. Also marks worker->file as
 * unfinished. Logs the reason and returns NULL if the restore needs new volumes.
 */
const Atoll__Storage__V1__VolumeInfo **compute_vm_plan_in_place(struct compute_vm_task *worker,
                                                                struct compute_vm_old_state *ret_old);
/*
 * Writes the differences into these volumes, and puts them into the new settings. If the backup cannot
 * deliver a difference, the disks stay unchanged, and the file gets its old state back.
 */
enum atl_code compute_vm_restore_in_place(struct compute_vm_task *worker,
                                          const Atoll__Backup__V1__BackupPlace *place,
                                          const Atoll__Storage__V1__VolumeInfo *const *volumes,
                                          const struct compute_vm_old_state *old, struct atl_error *err);

/* The part of the method Create that restores a backup. */
void compute_vm_restore(struct compute_vm_module *qemu, struct atl_request *request,
                        const Atoll__Qemu__V1__CreateRequest *in);

atl_task_fn compute_vm_preview_restore;

#endif
