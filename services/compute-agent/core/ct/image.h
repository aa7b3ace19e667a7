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

/*
 * Reduces an image's configuration to one line for compute_ct_image_apply(), in the arena. passwd and group
 * are the image's files, which resolve the name of its user. Returns NULL and sets ATL_E_INVALID for an
 * unknown name.
 */
const char *compute_ct_image_settings(const char *config, const char *passwd, const char *group,
                                      struct atl_arena *arena, struct atl_error *err);

/*
 * Adds the image's command, environment, user, working folder and stop signal to a new container. The
 * container's own settings take precedence. Errors: ATL_E_INVALID a value cannot be stored.
 */
enum atl_code compute_ct_image_apply(struct compute_ct_doc *doc, const char *settings, struct atl_error *err);

#endif
