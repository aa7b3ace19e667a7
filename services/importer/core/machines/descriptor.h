/*
 * Reads the text that describes a disk on an ESXi host. QEMU never sees this text, so it cannot make QEMU
 * open a file.
 */
#ifndef IMPORTER_CORE_MACHINES_DESCRIPTOR_H
#define IMPORTER_CORE_MACHINES_DESCRIPTOR_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int IMPORTER_DESCRIPTOR_MAX = 64 << 10;

struct importer_descriptor {
    const char *flat_file; /* holds the disk's data, and lies beside the descriptor */
    uint64_t size_bytes;
    const char *content_id; /* changes when a machine writes to the disk; may be "" */
};

/*
 * Parses a descriptor. It accepts only a disk that is one flat file. The texts live in the arena.
 * Errors: ATL_E_INVALID, with advice.
 */
enum atl_code importer_descriptor_read(const void *bytes, size_t size, struct atl_arena *arena,
                                       struct importer_descriptor *ret_descriptor, struct atl_error *err);

#endif
