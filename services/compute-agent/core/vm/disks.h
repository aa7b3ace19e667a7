/* All volumes of a VM in one list: drives, EFI variables, TPM state and unused disks. Pure. */
#ifndef COMPUTE_CORE_VM_DISKS_H
#define COMPUTE_CORE_VM_DISKS_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/guest/snapshots.h"
#include "core/vm/config.h"

enum compute_disk_role {
    COMPUTE_DISK_DATA,
    COMPUTE_DISK_FIRMWARE, /* EFI variables or TPM state: small, and not a drive of QEMU */
    COMPUTE_DISK_CLOUDINIT,
    COMPUTE_DISK_MEDIUM, /* an ISO image, other read-only content, or an empty drive */
    COMPUTE_DISK_UNUSED,
};

/* The pointers lead into the configuration. */
struct compute_disk {
    const char *name; /* "scsi0", "efidisk0", "unused1" */
    enum compute_disk_role role;
    const char *volid;
    char **file;
    char **format;                 /* NULL for an unused disk */
    Atoll__Qemu__V1__Drive *drive; /* NULL unless it is a drive */
};

/* The list ends with an entry without a name, and lives in the arena. config may be NULL. */
struct compute_disk *compute_disks(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
/* Returns the entry with this name, or NULL. */
struct compute_disk *compute_disk_find(const Atoll__Qemu__V1__Config *config, const char *name,
                                       struct atl_arena *arena);
/* True for the disks that snapshots and clones include. */
bool compute_disk_has_state(const struct compute_disk *disk);
void compute_disk_set_volume(struct compute_disk *disk, const char *volid, struct atl_arena *arena);
/* method: VolumeInfo.snapshots. A large disk cannot use copies, because the guest would stand still too long.
 */
bool compute_disk_can_snapshot(const struct compute_disk *disk, const char *method);
bool compute_is_disk_name(const char *name);
/* Returns `vmstatestorage`, or the storage of the first disk, or "local". */
char *compute_memory_storage(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
/* A digest of the settings, in the arena. */
char *compute_config_digest(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);

/* Removes a disk from the settings and from the boot order. */
void compute_config_drop_disk(Atoll__Qemu__V1__Config *config, const char *name, struct atl_arena *arena);
/*
 * Adds the disk `from_name` of another guest to the file, as `name` and with the id of `volume`. A drive gets
 * the size of its volume, which an unused disk lacks. For a running guest the change is pending. Errors:
 * ATL_E_INVALID the name is in use, or does not suit the disk.
 */
enum atl_code compute_file_take_disk(struct compute_file *file, const char *name,
                                     const Atoll__Qemu__V1__Config *from, const char *from_name,
                                     const Atoll__Storage__V1__VolumeInfo *volume, bool running,
                                     struct atl_error *err);

struct compute_snapshots compute_file_snapshots(struct compute_file *file);
/* Returns the settings of a section. Its config and state are never NULL. */
Atoll__Qemu__V1__File *compute_section_settings(const struct atl_section *section, struct atl_arena *arena);
/* Lists the volumes that the guest owns in a section, with the saved memory; NULL-terminated. */
const char **compute_section_volumes(const struct atl_section *section, uint32_t vmid,
                                     struct atl_arena *arena);
/* The same for all sections, without duplicates. */
const char **compute_file_volumes(const struct compute_file *file, uint32_t vmid);
/* Do the ids name a template's base volume, or a linked clone? */
bool compute_volume_is_base(const char *volid);
bool compute_volume_is_linked(const char *volid);
/* Returns the name of a snapshot that includes the volume, or NULL. */
const char *compute_file_snapshot_of(const struct compute_file *file, const char *volid);

/* compute_snapshots_roll_back(), which also turns the disks that the snapshot lacks into unused disks. */
void compute_file_roll_back(struct compute_file *file, uint32_t vmid, const char *name);
/* Builds the file of a clone. It still names the source's volumes and lacks the MAC addresses. */
void compute_file_clone(struct compute_file *source, const struct atl_section *section,
                        const uint8_t random[32], struct compute_file *ret_clone);

/*
 * Checks that a disk can move. With loses_volume, the guest will no longer have the old volume. A LUN has no
 * owner, so it can only be copied. Errors: ATL_E_STATE.
 */
enum atl_code compute_disk_check_move(const struct compute_file *file, uint32_t vmid,
                                      const struct compute_disk *disk, bool loses_volume,
                                      struct atl_error *err);
/*
 * Refuses a move of an image file that would change nothing. storage and format may be NULL. Only its storage
 * knows whether another volume is a linked clone, so the task checks those.
 */
enum atl_code compute_disk_check_new_place(const struct compute_disk *disk, const char *storage,
                                           const char *format, struct atl_error *err);
enum atl_code compute_disk_refuse_same_place(struct atl_error *err);

#endif
