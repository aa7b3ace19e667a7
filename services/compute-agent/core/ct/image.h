/* Reads the metadata of an OCI or Docker image archive. Pure; all texts are untrusted. */
#ifndef COMPUTE_CORE_CT_IMAGE_H
#define COMPUTE_CORE_CT_IMAGE_H

#include "core/ct/doc.h"

constexpr int COMPUTE_CT_IMAGE_LAYERS_MAX = 256;
constexpr int COMPUTE_CT_IMAGE_JSON_MAX = 4 << 20;

/* True if an archive that begins with this regular file is an image and not a root file system. */
bool compute_ct_image_is_member(const char *name);

struct compute_ct_image {
    const char *config;  /* JSON text */
    const char **layers; /* member names, lowest layer first */
    size_t layer_count;
    const char **diff_ids; /* the digest of each uncompressed layer, "sha256:HEX"; "": none is given */
    const char *reference; /* under which it was pulled; NULL: unknown */
    const char *digest;    /* of the manifest, or in an older archive of the configuration; may be NULL */
};

/* Returns the text of an archive member, or NULL if it is missing or too large. */
typedef const char *compute_ct_image_read_fn(const char *name, void *user);

/*
 * Finds the image for `arch` (as in a container's configuration). The result lives in the arena.
 * Errors: ATL_E_INVALID for the field ostemplate.
 */
enum atl_code compute_ct_image_find(const char *arch, compute_ct_image_read_fn *read_member, void *user,
                                    struct atl_arena *arena, struct compute_ct_image *ret_image,
                                    struct atl_error *err);

/* Creates a folder of the image with its parents. Returns its path without links, or NULL. */
typedef const char *compute_ct_image_folder_fn(const char *path, struct atl_arena *arena);

/*
 * Reduces an image's configuration to one line for the next two functions, in the arena, and creates its
 * working folder and the folders of its volumes. passwd and group are the image's files. Returns NULL and
 * sets ATL_E_INVALID if they lack its user.
 */
const char *compute_ct_image_settings(const struct compute_ct_image *image, const char *passwd,
                                      const char *group, compute_ct_image_folder_fn *make_folder,
                                      struct atl_arena *arena, struct atl_error *err);

/*
 * Replaces the settings `oci` and `oci-*`. archive names an image that does not know its reference.
 * Errors: ATL_E_INVALID a value cannot be stored.
 */
enum atl_code compute_ct_image_apply(Atoll__Lxc__V1__Config *config, const char *settings,
                                     const char *archive, struct atl_arena *arena, struct atl_error *err);

/*
 * Adds a mount point with `volume` (STORAGE:SIZE) for each volume of the image that is on no mount point yet.
 * pending may be NULL. Errors: ATL_E_INVALID, ATL_E_LIMIT.
 */
enum atl_code compute_ct_image_add_volumes(Atoll__Lxc__V1__Config *config,
                                           const Atoll__Lxc__V1__Config *pending, const char *settings,
                                           const char *volume, struct atl_arena *arena,
                                           struct atl_error *err);

#endif
