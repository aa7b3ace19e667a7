/* Plans the allocation of a volume: name, format, rounded size and path within the storage. */
#ifndef STORAGE_CORE_PLAN_H
#define STORAGE_CORE_PLAN_H

#include "core/config.h"

#define STORAGE_SIZE_MAX ((uint64_t)1 << 50) /* 1 PiB: beyond the limit of the file systems in use */
constexpr int STORAGE_DISKS_MAX = 16384;     /* disk numbers of one guest */

enum storage_purpose { STORAGE_FOR_IMAGES, STORAGE_FOR_ROOTDIR, STORAGE_FOR_CLOUDINIT };

struct storage_alloc_options {
    uint32_t vmid;
    enum storage_purpose purpose;
    const char *format; /* NULL: from the name's extension, or the storage's default */
    const char *name;   /* "vm-100-disk-7.qcow2", extension optional; NULL: next free name */
    uint64_t size_bytes;
    bool takes_base;     /* the name may be that of a base volume */
    bool format_is_wish; /* a storage that lacks the format takes its default */
};

struct storage_plan {
    struct storage_volume volume; /* storage is set; file is empty until a name is chosen */
    uint64_t size_bytes;
    bool next_free;    /* take the lowest free disk number */
    bool may_be_dirty; /* the volume need not read as zeros */
    bool is_streamed;  /* a stream creates the volume, so a slot only reserves its name */
    bool has_no_draft; /* with is_streamed: the volume appears in one step */
};

/*
 * Plans an allocation without accessing the disk.
 * Errors, with the parameter name: ATL_E_INVALID the name does not belong to the guest ("illegal name 'x' -
 * should be 'vm-100-*'"), the format is unsupported, or the size is 0 or too large.
 */
enum atl_code storage_plan_alloc(const struct storage_definition *storage,
                                 const struct storage_alloc_options *options, struct storage_plan *ret_plan,
                                 struct atl_error *err);

/* Names the plan's volume as disk number `disk`. */
void storage_plan_name(struct storage_plan *plan, uint32_t disk);

/* The disk numbers that a guest uses, derived from its file names. */
struct storage_disks {
    uint8_t used_bits[STORAGE_DISKS_MAX / 8];
};
void storage_disks_mark_used(struct storage_disks *disks, uint32_t vmid, const char *file);
/* Finds the lowest free number, starting at `from`. Errors: ATL_E_LIMIT. */
enum atl_code storage_disks_next(const struct storage_disks *disks, uint32_t from, uint32_t *ret_disk,
                                 struct atl_error *err);

/* "1024" (KiB), "512M", "32G". Errors: ATL_E_INVALID. */
enum atl_code storage_size_parse(const char *text, uint64_t *ret_bytes, struct atl_error *err);

/* Rounds up to a multiple of 512 bytes. */
uint64_t storage_size_round(uint64_t size_bytes);

/* Folder of a volume below the storage's path: "images/100", "template/iso". NULL: it has none. */
const char *storage_volume_folder(const struct storage_definition *storage,
                                  const struct storage_volume *volume, struct atl_arena *arena);
/* Absolute path of a volume, or NULL. For a device it is only a text that identifies the volume. */
const char *storage_volume_path(const struct storage_definition *storage, const struct storage_volume *volume,
                                struct atl_arena *arena);

/* Returns the content type for the API. A raw disk is `rootdir` if a container owns it. */
enum storage_content storage_volume_shown_as(const struct storage_volume *volume, bool owner_is_container);

/* True if a new volume takes space only when it is written. is_zeroed: as the storage reports it. */
bool storage_plan_is_thin(const struct storage_definition *storage, bool is_zeroed);

/* The bytes of a new image that are preallocated at a time. A step takes a few seconds on a slow storage. */
uint64_t storage_plan_step(const struct storage_definition *storage, enum storage_format format,
                           uint64_t size_bytes);

#endif
