/*
 * Generates the files of a cloud-init drive: user data, network and identity. The formats are NoCloud (label
 * "cidata"), OpenStack's config drive ("config-2"), the default for Windows guests, OpenNebula's context
 * ("CONTEXT"), and the OVF environment ("OVF ENV").
 */
#ifndef COMPUTE_CORE_VM_CLOUDINIT_H
#define COMPUTE_CORE_VM_CLOUDINIT_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "core/vm/drive.h"
#include "pure/base/arena.h"

enum compute_cloudinit_role {
    COMPUTE_CLOUDINIT_USER,
    COMPUTE_CLOUDINIT_NETWORK,
    COMPUTE_CLOUDINIT_META,
    COMPUTE_CLOUDINIT_VENDOR,
    COMPUTE_CLOUDINIT_FILES,
};

struct compute_cloudinit_info {
    uint32_t vmid;
    const char *nameserver;   /* the host's setting, used as the default; may be NULL */
    const char *searchdomain; /* like nameserver */
    const char
        *custom[COMPUTE_CLOUDINIT_FILES]; /* texts of the cicustom snippets, by role; NULL: generated */
};

struct compute_cloudinit {
    const char *label; /* volume label */
    struct {
        const char *path; /* "user-data", "openstack/latest/user_data" */
        const char *text;
    } files[COMPUTE_CLOUDINIT_FILES];
    size_t count;
    const char *parts[COMPUTE_CLOUDINIT_FILES]; /* the text of each role; NULL: none */
    const char *warning;                        /* a setting that does not reach the guest; NULL: none */
};

/* Everything lives in the arena. The password is a hash already, except for Windows. The identity changes
 * with the rest, so that cloud-init runs again after each change. */
void compute_cloudinit_build(const Atoll__Qemu__V1__Config *config, const struct compute_cloudinit_info *info,
                             struct atl_arena *arena, struct compute_cloudinit *ret_cloudinit);

/* Returns ovf-env.xml for lines KEY=VALUE. The first line of a key counts. */
const char *compute_ovf_environment(const char *properties, struct atl_arena *arena);

/* Returns the cloud-init drive, or NULL. */
const struct compute_drive *compute_cloudinit_drive(const Atoll__Qemu__V1__Config *config,
                                                    struct atl_arena *arena);
/*
 * Returns the settings that determine the drive, as the text of a guest file. It has a digest in place of the
 * password.
 */
const char *compute_cloudinit_settings(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);

/* Is it a complete crypt(3) hash: MD5, bcrypt, SHA-256, SHA-512, scrypt or yescrypt? */
bool compute_is_password_hash(const char *text);

/*
 * Follows a request that changes `ostype` without a new password. If the guest stops being Windows, `set`
 * gets the stored clear text, for the caller to hash. Errors: ATL_E_INVALID the guest becomes Windows, and
 * has a hash.
 */
enum atl_code compute_password_follow_ostype(Atoll__Qemu__V1__Config *set,
                                             const Atoll__Qemu__V1__Config *present, struct atl_arena *arena,
                                             struct atl_error *err);

#endif
