/* The rules that keep the hardware of a VM from Proxmox VE; see hardware.h. */
#include "pure/guest/hardware.h"

#include <stdlib.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "pure/base/text.h"

uint32_t atl_hardware_release(const char *text)
{
    constexpr int PART_MAX = 99;
    if (text == NULL)
        return 0;
    const char *dash = strrchr(text, '-');
    char *rest = NULL;
    const unsigned long major = strtoul(dash != NULL ? dash + 1 : text, &rest, 10);
    const unsigned long minor = rest[0] == '.' ? strtoul(rest + 1, NULL, 10) : 0;
    return major <= PART_MAX && minor <= PART_MAX ? (uint32_t)ATL_QEMU_RELEASE(major, minor) : 0;
}

/*
 * The ACPI layout of 5.2 shows Windows new devices, so Proxmox VE stays at 5.1. Since QEMU 9.1, it takes the
 * version of the guest's creation instead.
 */
char *atl_hardware_held_machine(const Atoll__Qemu__V1__Config *config,
                                const Atoll__Qemu__V1__MetaProperty *meta, uint32_t newest_release,
                                struct atl_arena *arena)
{
    const char *type = (config->machine != NULL ? config->machine->type : NULL) ?: "pc";
    const char *family = strcmp(type, "q35") == 0 ? "pc-q35" : "pc-i440fx";
    const uint32_t created = atl_hardware_release(meta != NULL ? meta->creation_qemu : NULL);
    if (config->ostype == NULL || config->ostype[0] != 'w' || atl_text_is(config->arch, "aarch64") ||
        (strcmp(type, "pc") != 0 && strcmp(type, "q35") != 0))
        return NULL;
    if (created < ATL_QEMU_RELEASE(9, 1))
        return atl_arena_format(arena, "%s-5.1", family);
    if (created > newest_release)
        return NULL;
    return atl_arena_format(arena, "%s-%" PRIu32 ".%" PRIu32, family, created / 100, created % 100);
}

void atl_hardware_adopt(Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__MetaProperty *meta,
                        struct atl_arena *arena)
{
    if (config->pci_layout != NULL)
        return;
    pb_qemu_config_copy_pci_layout(config, arena, "fixed");
    if (config->has_hardware_version && config->hardware_version < ATL_HARDWARE_VERSION)
        return;
    if (!config->has_hardware_version && !atl_text_is(config->arch, "aarch64"))
        pb_qemu_config_set_hardware_version(config, ATL_HARDWARE_VERSION);

    char *type = atl_hardware_held_machine(config, meta, 0, arena);
    if (type == NULL)
        return;
    if (config->machine == NULL)
        config->machine = pb_qemu_machine_new(arena);
    config->machine->type = type;
}
