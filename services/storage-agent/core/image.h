/*
 * Parses the header of a disk image: its virtual size, and whether it refers to other files.
 *
 * An untrusted image may name a backing or data file such as "/etc/shadow", which QEMU would then read.
 * Images are therefore checked here before any other program opens them.
 */
#ifndef STORAGE_CORE_IMAGE_H
#define STORAGE_CORE_IMAGE_H

#include "core/volume.h"

constexpr int STORAGE_IMAGE_HEAD = 65536; /* how much of a file to read for storage_image_read() */

struct storage_image {
    uint64_t size_bytes;     /* virtual size; 0 for raw and VHDX, where the header has none */
    bool has_external_files; /* has a backing, data, extent or parent file */
    char backing[256];       /* the backing file of a qcow2 image if it has no other external file, or "" */
};

/*
 * head    borrowed; the first `size` bytes of the file: STORAGE_IMAGE_HEAD, unless the file is shorter
 * format  the declared format; it is never guessed
 *
 * Errors: ATL_E_INVALID wrong format, or an unsupported image (encrypted, too large).
 */
enum atl_code storage_image_read(enum storage_format format, const void *head, size_t size,
                                 struct storage_image *ret_image, struct atl_error *err);

constexpr int STORAGE_EXT4_HEAD = 2048;
/* True if a copy of its files loses nothing: it needs no recovery, and has no encrypted or caseless names. */
bool storage_image_is_plain_ext4(const uint8_t head[STORAGE_EXT4_HEAD]);

#endif
