/* A virtual machine as another hypervisor describes it, and its translation into the settings of a VM. */
#ifndef ATL_IMPORT_FORMAT_MACHINE_H
#define ATL_IMPORT_FORMAT_MACHINE_H

#include "atoll/storage/v1/import.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int ATL_MACHINE_DISKS_MAX = 41;
constexpr int ATL_MACHINE_NICS_MAX = 32;
constexpr int ATL_MACHINE_WARNINGS_MAX = 64;
constexpr int ATL_MACHINE_SIZES_MAX = 32;

enum atl_machine_bus { ATL_MACHINE_IDE, ATL_MACHINE_SATA, ATL_MACHINE_SCSI, ATL_MACHINE_NVME };

struct atl_machine_disk {
    enum atl_machine_bus bus;
    const char *model; /* of a SCSI controller, as the source names it */
    uint32_t controller;
    uint32_t unit;
    const char *file;       /* NULL: an empty disk */
    uint64_t size_bytes;    /* 0: unknown */
    uint32_t boot_position; /* from 1; 0: after those that have one */
};

struct atl_machine_nic {
    const char *model;
    const char *mac;
    const char *network;
};

/* Each text may be NULL or empty. A number 0 is unknown. */
struct atl_machine {
    struct atl_arena *arena;
    const char *name;
    const char *description;
    const char *ostype; /* a result of atl_machine_ostype() */
    const char *uuid;   /* 32 hexadecimal digits, with any separators */
    uint64_t processors;
    uint64_t cores_per_socket;
    uint64_t memory_mib;
    bool has_uefi;
    bool has_secure_boot;
    size_t serial_count;
    struct atl_machine_disk disks[ATL_MACHINE_DISKS_MAX];
    size_t disk_count;
    struct atl_machine_nic nics[ATL_MACHINE_NICS_MAX];
    size_t nic_count;
    const char *configuration; /* the size of an OVF file that offers several */
    const char *configurations[ATL_MACHINE_SIZES_MAX];
    size_t configuration_count;
    struct atl_machine_disk other_disks[ATL_MACHINE_DISKS_MAX]; /* files that this size does not attach */
    size_t other_disk_count;
    Atoll__Storage__V1__ImportWarning *warnings[ATL_MACHINE_WARNINGS_MAX];
    size_t warning_count;
};

/* Errors: ATL_E_INVALID there are too many. */
enum atl_code atl_machine_add_disk(struct atl_machine *machine, struct atl_machine_disk disk,
                                   struct atl_error *err);
enum atl_code atl_machine_add_nic(struct atl_machine *machine, struct atl_machine_nic nic,
                                  struct atl_error *err);

/* type: see ImportWarning in import.proto. key and value may be NULL. The texts are borrowed. */
Atoll__Storage__V1__ImportWarning *atl_machine_warning(const char *type, const char *key, const char *value,
                                                       struct atl_arena *arena);
void atl_machine_warn(struct atl_machine *machine, const char *type, const char *key, const char *value);

/*
 * Returns the file of a VM with these settings, for the check of its start. Its drives name volumes that do
 * not exist, and its interfaces have no bridge.
 */
const char *atl_machine_guest_file(const Atoll__Storage__V1__ImportMetadata *metadata,
                                   struct atl_arena *arena);

/* Maps a name such as "windows2019srv-64", "ubuntu64Guest" or "Windows10_64". Returns NULL if it is unknown.
 */
const char *atl_machine_ostype(const char *name);

/*
 * Chooses settings and drives with which the guest is likely to boot. The result lives in the machine's
 * arena, and the volid of each disk is its `file`. Errors: ATL_E_INVALID.
 */
enum atl_code atl_machine_translate(struct atl_machine *machine, const char *source,
                                    Atoll__Storage__V1__ImportMetadata **ret_metadata, struct atl_error *err);
/* The part of it that sets `disks`, `scsihw` and `boot`. */
enum atl_code atl_machine_assign_drives(struct atl_machine *machine,
                                        Atoll__Storage__V1__ImportMetadata *metadata, struct atl_error *err);

#endif
