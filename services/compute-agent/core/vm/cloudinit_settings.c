/* Finds the cloud-init drive of a VM and the settings that determine its content. */
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "core/guest/traits.h"
#include "core/vm/cloudinit.h"
#include "core/vm/config.h"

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
