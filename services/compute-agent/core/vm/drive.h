/* The disks and drives of a virtual machine, over all its buses. */
#ifndef COMPUTE_CORE_VM_DRIVE_H
#define COMPUTE_CORE_VM_DRIVE_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

enum compute_bus { COMPUTE_IDE, COMPUTE_SATA, COMPUTE_SCSI, COMPUTE_VIRTIO, COMPUTE_BUSES };

/* As in parameters: "ide", "sata", "scsi", "virtio". */
const char *compute_bus_to_text(enum compute_bus bus);

struct compute_drive {
    enum compute_bus bus;
    uint32_t index;
    char name[12];                 /* "scsi0" */
    Atoll__Qemu__V1__Drive *drive; /* borrowed from the configuration */
};

/* All drives, in the order ide, sata, scsi, virtio, each by index. The array lives in the arena. */
struct compute_drive *compute_drives(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                     size_t *ret_count);

/*
 * Like compute_drives(), followed by efidisk0 and tpmstate0. These two have the bus COMPUTE_BUSES, and their
 * `drive` is a copy with file, format, import_from and size.
 */
struct compute_drive *compute_drives_and_state(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                               size_t *ret_count);
/* Writes such a copy back to the configuration. Does nothing for other drives. */
void compute_state_disk_store(Atoll__Qemu__V1__Config *config, const struct compute_drive *item);
/* The size of a new efidisk0 or tpmstate0. */
uint64_t compute_state_disk_bytes(const Atoll__Qemu__V1__Config *config, const char *name);

/* The drive of that name ("scsi0"), or NULL. */
Atoll__Qemu__V1__Drive *compute_drive_find(const Atoll__Qemu__V1__Config *config, const char *name);

/* Splits "scsi12" into bus and index. Returns false if it is not a drive name. */
bool compute_drive_name(const char *name, enum compute_bus *ret_bus, uint32_t *ret_index);

bool compute_drive_is_cdrom(const Atoll__Qemu__V1__Drive *drive);
/* Does it name a volume that is not a guest's disk: an ISO image, a template, a file to import, a backup? A
 * guest never writes, grows or removes such a volume. */
bool compute_drive_is_content(const Atoll__Qemu__V1__Drive *drive);
/* True for the cloud-init drive: "STORE:cloudinit" before allocation, "...vm-100-cloudinit" after it. */
bool compute_drive_is_cloudinit(const Atoll__Qemu__V1__Drive *drive);
/* Does it name a volume of a storage ("STORE:NAME")? Not "none", "cdrom" or a path. */
bool compute_drive_has_volume(const Atoll__Qemu__V1__Drive *drive);

/* A request for a new volume: "STORE:SIZE" (GiB), "STORE:0,import-from=X" or "STORE:cloudinit". */
struct compute_new_volume {
    char storage[101];
    uint64_t size_bytes; /* 0: import or cloudinit */
    bool cloudinit;
    const char *import_from; /* borrowed, or NULL */
};
bool compute_drive_is_new(const Atoll__Qemu__V1__Drive *drive, struct compute_new_volume *ret_volume);
/* Does any drive ask for a new volume? config may be NULL. */
bool compute_has_new_volumes(const Atoll__Qemu__V1__Config *config);

/* Copies the storage name, the part before the colon. Returns false if the text is not a volume id. */
bool compute_volume_storage(const char *volid, char *storage, size_t size);

/*
 * "32G", "512M", "1.5T", "1024" (bytes) -> bytes. Errors: ATL_E_INVALID naming field; ATL_E_RANGE past 1 EiB.
 */
enum atl_code compute_size_parse(const char *text, const char *field, uint64_t *ret_bytes,
                                 struct atl_error *err);
/* The shortest exact text ("32G", "528K", "1000"); 24 bytes are enough. */
void compute_size_format(uint64_t bytes, char *text, size_t size);

#endif
