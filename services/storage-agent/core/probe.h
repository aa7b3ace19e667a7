/*
 * Finds the format of a file by its content.
 *
 * The result never decides how a guest's own disk is opened: a guest can write any header into its raw disk.
 */
#ifndef STORAGE_CORE_PROBE_H
#define STORAGE_CORE_PROBE_H

#include "core/volume.h"

constexpr int STORAGE_SECTOR = 512;

/* Both ends of a file. Bytes that the file does not have are zero. */
struct storage_ends {
    uint8_t head[STORAGE_SECTOR];
    uint8_t tail[STORAGE_SECTOR];
    uint64_t length;
};

/* The name of the format that begins with this sector ("qcow2", "gzip", "zip"), or NULL for plain data. */
const char *storage_probe_head(const uint8_t head[STORAGE_SECTOR]);

/*
 * Detects the disk image or compression format of an imported file. A signature overrides the name. A file
 * without a signature is raw if it has a raw extension, or no known extension and a boot sector.
 *
 * Errors: ATL_E_INVALID the format is unsupported or unknown.
 */
enum atl_code storage_probe(const struct storage_ends *ends, const char *name,
                            enum storage_format *ret_format, struct atl_error *err);

/* True if the sector has the checksum of a tar header. Old archives have no signature. */
bool storage_probe_is_tar(const uint8_t head[STORAGE_SECTOR]);

bool storage_format_is_compressed(enum storage_format format);

/* True if an absolute path has the form of a guest's disk, ".../100/vm-100-disk-0.raw". */
bool storage_path_is_guest_disk(const char *path, enum storage_format *ret_format);

#endif
