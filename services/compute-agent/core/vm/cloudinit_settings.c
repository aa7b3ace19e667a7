/* Finds the cloud-init drive of a VM and the settings that determine its content. */
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "core/guest/traits.h"
#include "core/vm/cloudinit.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"

const struct compute_drive *compute_cloudinit_drive(const Atoll__Qemu__V1__Config *config,
                                                    struct atl_arena *arena)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (compute_drive_is_cloudinit(drives[i].drive))
            return &drives[i];
    return NULL;
}

const char *compute_cloudinit_settings(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    struct compute_file file;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char digest[ATL_DIGEST_SIZE];
    compute_file_new(arena, &file);
    Atoll__Qemu__V1__Config *only = file.main->config;
    *only = *config;
    compute_settings_keep(&atl_msg_qemu_v1_Config, &only->base, ATL_S_IN_CLOUD_INIT);
    if (config->cipassword != NULL) {
        atl_digest(config->cipassword, strlen(config->cipassword), digest);
        only->cipassword = atl_arena_strdup(arena, digest);
    }
    compute_file_write(&file, &text);
    return atl_arena_strdup(arena, text.data ?: "");
}

enum atl_code compute_password_follow_ostype(Atoll__Qemu__V1__Config *set,
                                             const Atoll__Qemu__V1__Config *present, struct atl_arena *arena,
                                             struct atl_error *err)
{
    const bool is_windows = compute_is_windows(set);
    if (present->cipassword == NULL || is_windows == compute_is_windows(present) ||
        (set->cipassword != NULL && strcmp(set->cipassword, ATL_SECRET_MASK) != 0))
        return ATL_OK;
    if (is_windows && compute_is_password_hash(present->cipassword))
        return atl_fail(err, ATL_E_INVALID, "ostype",
                        "cipassword is stored as a hash, which Windows cannot use; send the password again "
                        "with this change, or delete it");
    if (!is_windows && !compute_is_password_hash(present->cipassword))
        set->cipassword = atl_arena_strdup(arena, present->cipassword);
    return ATL_OK;
}
