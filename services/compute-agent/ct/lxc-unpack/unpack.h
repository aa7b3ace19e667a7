/* Shared functions of atoll-lxc-unpack. All of them run inside the sandbox. */
#ifndef COMPUTE_CT_LXC_UNPACK_UNPACK_H
#define COMPUTE_CT_LXC_UNPACK_UNPACK_H

#include <archive.h>
#include <archive_entry.h>

#include "ct/helper/helper.h"
#include "pure/base/arena.h"

constexpr int COMPUTE_CT_BLOCK_BYTES = 1 << 18;

struct compute_ct_unpack {
    const Atoll__Lxc__V1__UnpackSpec *spec;
    unsigned long entries;
    unsigned long skipped; /* entries that could not be written, with ignore_errors */
    uint64_t written_bytes;
    atl_ns started;
    bool is_layer; /* whiteout files are skipped, and entries replace those of lower layers */
};

#define COMPUTE_CT_ARCHIVE_AT_EXIT ATL_CLEANUP(compute_ct_archive_free)
/* Returns a reader for plain and compressed tar archives that is not open yet. */
struct archive *compute_ct_archive_new(void);
void compute_ct_archive_free(struct archive **archive);
/* Opens the template at its beginning. Returns NULL with ATL_E_INVALID if it is not an archive. */
struct archive *compute_ct_template_open(struct atl_error *err);

/* Returns the name of an entry without a leading "./" or "/"; "" if it has none. */
const char *compute_ct_entry_name(struct archive_entry *entry);
/* Removes a file, or a folder with its content. Does not follow links. */
void compute_ct_remove_tree(const char *path);
/* Writes all entries of the archive to the root folder. */
enum atl_code compute_ct_extract(struct compute_ct_unpack *unpack, struct archive *in, struct atl_error *err);

/* True if the template is an OCI or Docker image. */
bool compute_ct_template_is_image(void);
/* Applies the layers of the image and returns compute_ct_image_settings(), or NULL with an error. */
const char *compute_ct_extract_image(struct compute_ct_unpack *unpack, struct atl_arena *arena,
                                     struct atl_error *err);

#endif
