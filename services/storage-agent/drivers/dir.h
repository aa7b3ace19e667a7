/*
 * Internals of the dir driver. It works with folder descriptors, so that symbolic links cannot lead out of
 * the storage.
 *
 * Files being created or removed have temporary names that begin with ".atoll-NODE-". A symbolic link to such
 * a file reserves the volume's name until the data is complete. A file system without links gets a small file
 * that names it.
 */
#ifndef STORAGE_DRIVERS_DIR_H
#define STORAGE_DRIVERS_DIR_H

#include <dirent.h>
#include <sys/stat.h>

#include "drivers/driver.h"
#include "files/tree.h"

constexpr int DIR_VOLUME_MODE = 0640;

/* For qemu-img: the qcow2 image in descriptor 3, without the base of a linked clone. */
extern const char dir_qcow2_alone[];

/* Opens the storage's top folder. Errors: ATL_E_STATE. */
enum atl_code dir_open_root(const struct storage_definition *storage, int *ret_fd, struct atl_error *err);

/*
 * Opens a folder below root and rejects links that lead outside. create: also create missing folders.
 * Errors: ATL_E_ABSENT, ATL_E_IO.
 */
enum atl_code dir_open_folder(int root, const char *folder, bool create, int *ret_fd, struct atl_error *err);

/* Opens the folder that contains the volume. Errors: as above. */
enum atl_code dir_open_parent(const struct storage_definition *storage, const struct storage_volume *volume,
                              bool create, int *ret_fd, struct atl_error *err);

/*
 * Sets the mode of a guest's folder. Only its owner and root may enter a folder with the files of a
 * container; QEMU's user must enter one with the disks of a VM.
 */
void dir_protect_folder(int folder, bool adds_subvol);

/* Renames without replacing the target. Returns -1 and sets errno on failure. */
int dir_rename_new(int from_folder, const char *from, int to_folder, const char *to);

/* True for a temporary name of this node's agent. */
bool dir_temporary_ours(const char *name);

/* Reads the temporary name for which `name` is reserved. Returns false if it is no placeholder. */
bool dir_read_placeholder(int folder, const char *name, char *ret_temporary, size_t size);
/* st: the status of `name`. Every symbolic link counts. */
bool dir_is_placeholder(int folder, const char *name, const struct stat *st);

/* Removes a temporary file or folder. Skips a locked file, which a task worker is still using. */
void dir_remove_leftover(int folder, const char *name);

/* These two block as long as the folder hangs. */
enum atl_code dir_create_folders(const struct storage_definition *storage, struct atl_error *err);
enum atl_code dir_read_space(const struct storage_definition *storage, struct storage_usage *ret_usage,
                             struct atl_error *err);

/* dir_probe.c: the same with a deadline. While the folder is slow, they give its last answer. */
enum atl_code dir_activate(const struct storage_definition *storage, struct atl_error *err);
enum atl_code dir_read_usage(const struct storage_definition *storage, struct storage_usage *ret_usage,
                             struct atl_error *err);
/* Waits for any answer of the folder, even an error. Errors: ATL_E_STATE it hangs. */
enum atl_code dir_check_alive(const struct storage_definition *storage, struct atl_error *err);

/* dir_mount.c. Errors: ATL_E_STATE the disk on which this node has seen the folder is not mounted. */
enum atl_code dir_check_noticed_mount(const struct storage_definition *storage, struct atl_error *err);
/* Remembers the mount of an active folder. */
void dir_notice_mount(const struct storage_definition *storage);
/* For a new storage, which may have the id and the path of an earlier one. */
void dir_forget_mount(const struct storage_definition *storage);

/* Driver functions in dir_download.c. */
enum atl_code dir_begin_download(const struct storage_definition *storage, struct storage_slot *ret_slot,
                                 struct atl_error *err);
void dir_sweep_downloads(const struct storage_definition *storage);

/* Driver functions in dir_create.c and dir_remove.c. */
enum atl_code dir_alloc(const struct storage_definition *storage, const struct storage_plan *plan,
                        const struct storage_fs_options *fs, struct storage_volume *ret_volume,
                        struct atl_error *err);
enum atl_code dir_reserve(const struct storage_definition *storage, const struct storage_plan *plan,
                          struct storage_slot *ret_slot, struct atl_error *err);
/* Opens a temporary file next to a volume, which dir_commit() then replaces. */
enum atl_code dir_begin_successor(const struct storage_definition *storage,
                                  const struct storage_volume *volume, struct storage_slot *ret_slot,
                                  struct atl_error *err);
enum atl_code dir_fill(const struct storage_definition *storage, const struct storage_slot *slot,
                       uint64_t size_bytes, const struct storage_fs_options *fs,
                       const struct storage_folder_copy *control, struct atl_error *err);
enum atl_code dir_receive(const struct storage_definition *storage, struct storage_slot *ret_slot,
                          struct atl_error *err);
enum atl_code dir_resume(const struct storage_definition *storage, struct storage_slot *slot,
                         struct atl_error *err);
enum atl_code dir_commit(const struct storage_definition *storage, struct storage_slot *slot,
                         struct atl_error *err);
void dir_discard(const struct storage_definition *storage, struct storage_slot *slot);
enum atl_code dir_grow(const struct storage_definition *storage, const struct storage_volume *volume,
                       uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err);
enum atl_code dir_remove(const struct storage_definition *storage, const struct storage_volume *volume,
                         bool *ret_existed, struct atl_error *err);
enum atl_code dir_mark(const struct storage_definition *storage, const struct storage_volume *volume,
                       const char *notes, const bool *protected, struct atl_error *err);
void dir_sweep(const struct storage_definition *storage);
/* Sweeps a storage that was away when dir_sweep() ran. */
void dir_tidy(const struct storage_definition *storage);
/* Sidecar files of backups: fills notes and protected. */
void dir_read_marks(int folder, const struct storage_volume *volume, struct storage_info *info);
/* Finds the guest's lowest free disk number, starting at `from`. */
enum atl_code dir_find_disk(int folder, const struct storage_plan *plan, uint32_t from, uint32_t *ret_disk,
                            struct atl_error *err);

/* dir_backup.c. True while a task of this node writes an archive. It accepts a storage of any type. */
bool dir_receives_backup(const struct storage_definition *storage);
enum atl_code dir_plan_backup(const struct storage_definition *storage,
                              const Atoll__Backup__V1__PlanRequest *plan, struct storage_volume *ret_volume,
                              struct atl_error *err);
enum atl_code dir_place_backup(const struct storage_definition *storage, const struct storage_volume *volume,
                               const struct storage_info *info, struct atl_arena *arena,
                               Atoll__Backup__V1__BackupPlace *place, struct atl_error *err);
enum atl_code dir_write_log(const struct storage_definition *storage, const struct storage_volume *volume,
                            const void *bytes, size_t size, struct atl_error *err);
void dir_remove_log(int folder, const struct storage_volume *volume);
/* Returns the time in the name of an archive, or `fallback`. */
int64_t dir_backup_time(const struct storage_volume *volume, int64_t fallback);

/* dir_snapshot.c */
enum atl_code dir_snapshot(const struct storage_snapshot *snapshot, bool draft, struct atl_error *err);
enum atl_code dir_roll_back(const struct storage_snapshot *snapshot, struct atl_error *err);
enum atl_code dir_find_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err);
enum atl_code dir_delete_snapshot(const struct storage_snapshot *snapshot, struct atl_error *err);
enum atl_code dir_adopt_snapshot(const struct storage_snapshot *snapshot, const struct storage_slot *slot,
                                 struct atl_error *err);
/* The snapshots of a qcow2 image in the order of their creation; NULL-terminated. */
const char *const *dir_internal_snapshots(int fd, struct atl_arena *arena);
/* Errors: ATL_E_LIMIT, with the needed and the free space. */
enum atl_code dir_check_space(const struct storage_definition *storage, uint64_t bytes,
                              struct atl_error *err);
/* The following functions handle the snapshots that are copies. */
enum atl_code dir_open_snapshot(const struct storage_definition *storage, const struct storage_volume *volume,
                                const char *name, int *ret_fd, struct atl_error *err);
bool dir_has_snapshot_copies(int folder, const struct storage_volume *volume);
enum atl_code dir_remove_snapshot_copies(int folder, const struct storage_volume *volume,
                                         struct atl_error *err);

/* dir_bitmap.c. QEMU refuses to roll back a qcow2 image with bitmaps, and to grow one with invalid bitmaps.
 */
enum atl_code dir_remove_bitmaps(int fd, struct atl_error *err);
/* Replaces or adds each bitmap of `from` in `to`. `to` lacks a bitmap that cannot be copied. */
enum atl_code dir_copy_bitmaps(int from, int to, struct atl_error *err);

/* dir_flatten.c */
enum atl_code dir_flatten(const struct storage_definition *storage, const struct storage_volume *volume,
                          const struct storage_folder_copy *control, struct storage_slot *ret_slot,
                          struct atl_error *err);

/* dir_clone.c */
struct storage_location dir_locate(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct atl_arena *arena);
enum atl_code dir_make_base(const struct storage_definition *storage, const struct storage_volume *volume,
                            const struct storage_volume *base, struct atl_error *err);
enum atl_code dir_link(const struct storage_definition *storage, const struct storage_volume *base,
                       uint32_t vmid, struct storage_volume *ret_volume, struct storage_info *ret_info,
                       struct atl_error *err);
enum atl_code dir_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                            struct atl_error *err);
enum atl_code dir_rename(const struct storage_definition *storage, const struct storage_volume *from,
                         const struct storage_volume *to, struct atl_error *err);
enum atl_code dir_open_source(const struct storage_definition *storage, const struct storage_volume *volume,
                              const char *snapshot, struct storage_source *source, struct atl_error *err);
enum atl_code dir_check_copy(const struct storage_definition *storage, int source, uint64_t bytes,
                             struct atl_error *err);

#endif
