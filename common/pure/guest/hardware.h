/* The rules that keep the hardware of a VM from Proxmox VE as its guest knows it. */
#ifndef ATL_PURE_HARDWARE_H
#define ATL_PURE_HARDWARE_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/base/arena.h"

constexpr int ATL_HARDWARE_VERSION = 3; /* the newest `hardware-version` */

#define ATL_QEMU_RELEASE(major, minor) ((major) * 100U + (minor))
/* Returns the release in "7.2.22" or "pc-q35-7.2+pve1". Returns 0 for NULL and for a text without one. */
uint32_t atl_hardware_release(const char *text);

/*
 * Returns the machine type at which a Windows guest stays although its settings name no version, or NULL.
 * meta may be NULL. newest_release is that of the node's QEMU; 0: unknown.
 */
char *atl_hardware_held_machine(const Atoll__Qemu__V1__Config *config,
                                const Atoll__Qemu__V1__MetaProperty *meta, uint32_t newest_release,
                                struct atl_arena *arena);

/*
 * Writes `pci-layout`, `hardware-version` and `machine` into the settings of a guest, or a snapshot, that
 * comes from Proxmox VE. Settings with a `pci-layout` come from Atoll and stay as they are. meta may be NULL.
 * The caller must store it unchanged, also if it is missing, because each start takes the age of the guest
 * from it.
 */
void atl_hardware_adopt(Atoll__Qemu__V1__Config *config, const Atoll__Qemu__V1__MetaProperty *meta,
                        struct atl_arena *arena);

#endif
