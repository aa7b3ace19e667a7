/*
 * atoll-lxc-unpack SPEC_FILE: unpacks a template into the file system of a new container.
 *
 * The archive is untrusted. The child that reads it has the new volume as its root, the container's ids, no
 * network and few capabilities, so even an exploit of the reader can write only to that volume. Prints a
 * report with the lines "ostype NAME", "undetected", "skipped COUNT" and, for an OCI image, "image SETTINGS".
 * On failure, prints one line on stderr and exits with 1.
 */
/*
 * Security of lxc-unpack. User: root; the child that reads the files has the container's ids, no network and
 * only its volumes. Outside input: templates, and the files of containers.
 */
#include <stdio.h>

#include "ct/helper/fill.h"
#include "ct/lxc-unpack/unpack.h"

static enum atl_code extract_template(const Atoll__Lxc__V1__UnpackSpec *spec, struct atl_arena *arena,
                                      const char **ret_settings, struct atl_error *err)
{
    struct compute_ct_unpack unpack = {.spec = spec};
    enum atl_code code = ATL_E_INVALID;
    if (compute_ct_template_is_image()) {
        *ret_settings = compute_ct_extract_image(&unpack, arena, err);
        code = *ret_settings != NULL ? ATL_OK : ATL_E_INVALID;
    } else {
        COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *in = compute_ct_template_open(err);
        if (in != NULL)
            code = compute_ct_extract(&unpack, in, err);
    }
    if (code == ATL_OK && unpack.entries == 0)
        return atl_fail(err, ATL_E_INVALID, "ostemplate", "the template is empty");
    if (unpack.skipped > 0)
        (void)printf("skipped %lu\n", unpack.skipped);
    return code;
}

int main(int argc, char **argv)
{
    return compute_ct_fill_main(argc, argv, extract_template);
}
