/* Fills the file system of a new container: the common part of atoll-lxc-unpack and atoll-lxc-setup. */
#ifndef COMPUTE_CT_HELPER_FILL_H
#define COMPUTE_CT_HELPER_FILL_H

#include "ct/helper/helper.h"
#include "pure/base/arena.h"

/* Runs in the sandbox, with the archive as descriptor 4. Sets *ret_settings for an OCI image. */
typedef enum atl_code compute_ct_extract_fn(const Atoll__Lxc__V1__UnpackSpec *spec, struct atl_arena *arena,
                                            const char **ret_settings, struct atl_error *err);

/* Returns the program's exit status. extract may be NULL if the specification has no archive. */
int compute_ct_fill_main(int argc, char **argv, compute_ct_extract_fn *extract);

/* Replaces the SSH host keys of a new container that has /etc/ssh. Call it outside the sandbox. */
enum atl_code compute_ct_renew_host_keys(const Atoll__Lxc__V1__UnpackSpec *spec, const char *root,
                                         struct atl_error *err);

#endif
