/* Parses and formats container values: volumes, sizes, paths and MAC addresses. Pure. */
#ifndef COMPUTE_CORE_CT_VOLUME_H
#define COMPUTE_CORE_CT_VOLUME_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

enum compute_ct_volume_kind {
    COMPUTE_CT_VOLUME_NEW,      /* "local:8": a new volume of 8 GiB; "local:0": a folder without a limit */
    COMPUTE_CT_VOLUME_EXISTING, /* "local:101/vm-101-disk-0.raw", "lvm:vm-101-disk-0" */
    COMPUTE_CT_HOST_PATH,       /* "/srv/data" */
    COMPUTE_CT_VOLUME_BAD,
};

enum compute_ct_volume_kind compute_ct_volume_kind(const char *volume);

/*
 * "STORE:SIZE" -> store and size in bytes, rounded up to MiB. SIZE is in GiB and may have a fraction.
 * Errors: ATL_E_INVALID, field names the parameter.
 */
enum atl_code compute_ct_volume_new(const char *volume, const char *field, struct atl_arena *arena,
                                    const char **ret_store, uint64_t *ret_bytes, struct atl_error *err);

/* The inverse: returns "STORE:SIZE". */
char *compute_ct_volume_request(const char *storage, uint64_t bytes, struct atl_arena *arena);

/* The store of a volume id ("local"), or NULL. */
const char *compute_ct_volume_store(const char *volume, struct atl_arena *arena);

/* Does the volume belong to that guest by its name (vm-101-..., subvol-101-..., base-101-...)? */
bool compute_ct_volume_owned(const char *volume, uint32_t vmid);

/* Converts "8G", "512M" or "100" (bytes) to bytes. Returns 0 if the text is invalid. */
uint64_t compute_ct_size_bytes(const char *text);
/* The shortest exact form: "8G", "512M", "1000K". */
char *compute_ct_size_text(uint64_t bytes, struct atl_arena *arena);

/*
 * Computes the size after a resize: "+2G" is relative to now_bytes, "10G" is absolute. A number without a
 * unit means bytes. Errors: ATL_E_INVALID (field "size") invalid, too large or smaller than now_bytes.
 */
enum atl_code compute_ct_resize_bytes(const char *text, uint64_t now_bytes, uint64_t *ret_bytes,
                                      struct atl_error *err);

/*
 * True for an absolute path of at most 1024 bytes without control bytes, empty, "." or ".." components, or a
 * trailing slash (except "/").
 */
bool compute_ct_path_is_clean(const char *path);
/* Returns the path with a slash in front, none at the end, and no repeated ones. */
char *compute_ct_path_tidy(const char *path, struct atl_arena *arena);
/* True if `inner` lies below `outer`, so that a later mount of `outer` would hide it. Each may be NULL. */
bool compute_ct_mount_covers(const Atoll__Lxc__V1__Mp *outer, const Atoll__Lxc__V1__Mp *inner);
/* Returns the mount points by their numbers, but each before those that it covers. NULL ends the list. */
const Atoll__Lxc__V1__MpSlot *const *compute_ct_order_mounts(const Atoll__Lxc__V1__Config *config,
                                                             struct atl_arena *arena);

constexpr int COMPUTE_MAC_TEXT = 18;
/* Generates "BC:24:11:xx:xx:xx" from random bytes. A prefix of up to three bytes replaces the default. */
void compute_mac_text(const char *prefix, const uint8_t random[6], char ret_mac[COMPUTE_MAC_TEXT]);

/* True if `path` is the folder or lies below it. Both are tidy. */
bool compute_ct_path_covers(const char *folder, const char *path);

#endif
