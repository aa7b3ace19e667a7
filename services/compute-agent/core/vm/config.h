/*
 * The configuration file of a VM: current settings and pending changes. Pure; all results live in the given
 * arena.
 */
#ifndef COMPUTE_CORE_VM_CONFIG_H
#define COMPUTE_CORE_VM_CONFIG_H

#include "core/vm/drive.h"
#include "pure/codec/codec.h"
#include "pure/formats/digest.h"

constexpr int COMPUTE_MAC_SIZE = 18;
constexpr int COMPUTE_UUID_SIZE = 37;

struct compute_file {
    struct atl_arena *arena;
    struct atl_section *sections; /* [0] always exists and is the current configuration */
    size_t count;
    Atoll__Qemu__V1__File *main;    /* the first section */
    Atoll__Qemu__V1__File *pending; /* the [PENDING] section; empty if it is missing */
    const char *pending_delete;     /* "net1,scsi2": deleted at the next start; "": none */
};

/* Parses a guest file and keeps unknown lines. main and pending are never NULL. Errors: ATL_E_INTERNAL. */
enum atl_code compute_file_read(const char *text, size_t size, struct atl_arena *arena,
                                struct compute_file *ret_file, struct atl_error *err);
/* An empty file. */
void compute_file_new(struct atl_arena *arena, struct compute_file *ret_file);
/* Writes the file. Omits an empty [PENDING] section, and drops the journal of an unlocked guest. */
void compute_file_write(const struct compute_file *file, struct atl_buf *out);

/* One parameter of a configuration. */
struct compute_setting {
    const char *name;
    const char *value;
};
/* Lists the settings that are present, in canonical order. */
struct compute_setting *compute_settings(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                         size_t *ret_count);
/* Sets one parameter from its text. Errors: ATL_E_INVALID. */
enum atl_code compute_setting_set(Atoll__Qemu__V1__Config *config, const char *name, const char *value,
                                  struct atl_arena *arena, struct atl_error *err);
const char *compute_setting_get(const Atoll__Qemu__V1__Config *config, const char *name,
                                struct atl_arena *arena);
bool compute_setting_given(const Atoll__Qemu__V1__Config *config, const char *name);
void compute_setting_clear(Atoll__Qemu__V1__Config *config, const char *name);

/* The configuration as it will be at the next start: pending changes on top. */
Atoll__Qemu__V1__Config *compute_config_next(const struct compute_file *file, struct atl_arena *arena);

/* Is the name in a list "a,b;c"? */
bool compute_list_has(const char *list, const char *name);
/* Return the list with the name added (unless present) or removed. */
const char *compute_list_add(const char *list, const char *name, struct atl_arena *arena);
const char *compute_list_remove(const char *list, const char *name, struct atl_arena *arena);

/*
 * Checks for conflicts between settings, such as options that a bus does not support, a balloon larger than
 * the memory.
 * Errors: ATL_E_INVALID, with each fault in `errors`.
 */
enum atl_code compute_config_check(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors);

/* Adds an error for each missing boot device. A VM can start without them, and may get its disks later. */
void compute_config_check_boot(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors);

/* The part of compute_config_check() for firmware, memory and the devices of the host. */
void compute_config_check_devices(const Atoll__Qemu__V1__Config *config, struct atl_errors *errors);

/* Inputs for the generated settings of a new VM. */
struct compute_defaults {
    const uint8_t *random;  /* COMPUTE_DEFAULTS_RANDOM bytes */
    int64_t now;            /* wall clock, seconds */
    const char *mac_prefix; /* "BC:24:11" */
    const char *qemu_version;
};
constexpr int COMPUTE_DEFAULTS_RANDOM = 32 * 3 + 32;

/* Gives each interface of `set` without a MAC address its present one, unless `set` gives that to another. */
void compute_keep_macs(Atoll__Qemu__V1__Config *set, const struct compute_file *file);
/* Assigns MAC addresses to interfaces that have none. */
void compute_fill_macs(Atoll__Qemu__V1__Config *config, const uint8_t *random, const char *mac_prefix,
                       struct atl_arena *arena);
/* Generates MAC addresses, system UUID, generation id, boot order and creation metadata. */
void compute_fill_defaults(struct compute_file *file, const struct compute_defaults *defaults);
/* A random (version 4) UUID out of 16 bytes. */
void compute_uuid(const uint8_t random[16], char uuid[COMPUTE_UUID_SIZE]);

/*
 * Returns the disk that determines the guest's reported size: the first boot disk, or otherwise the first
 * disk. NULL if the guest has no disk.
 */
const Atoll__Qemu__V1__Drive *compute_main_disk(const Atoll__Qemu__V1__Config *config,
                                                struct atl_arena *arena);

#endif
