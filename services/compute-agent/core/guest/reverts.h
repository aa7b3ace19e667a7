/* The settings of a guest that a rollback or a restore changes. Pure. */
#ifndef COMPUTE_CORE_GUEST_REVERTS_H
#define COMPUTE_CORE_GUEST_REVERTS_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/preview.h"
#include "pure/remote.h"

struct compute_reverts {
    uint32_t vmid;
    const struct atl_message *table; /* of the settings */
    struct atl_params before, after;
    bool replaces_volumes; /* so the settings of the disks always differ */
};

/* Returns the settings as texts, in the arena. */
struct atl_params compute_reverts_texts(const struct atl_message *table, const ProtobufCMessage *config,
                                        struct atl_arena *arena);
/* Adds the changes. Interfaces that lose their firewall come first, and then the settings that rules use. */
void compute_reverts_describe(const struct compute_reverts *reverts, struct atl_preview *preview);

/* --- keep-firewall --- */

/* Return a bit for each interface that has the firewall on. */
uint64_t compute_vm_filtered_nets(const Atoll__Qemu__V1__Config *config);
uint64_t compute_ct_filtered_nets(const Atoll__Lxc__V1__Config *config);
/* Turn the firewall on for each interface that has a bit. */
void compute_vm_filter_nets(Atoll__Qemu__V1__Config *config, uint64_t bits);
void compute_ct_filter_nets(Atoll__Lxc__V1__Config *config, uint64_t bits);

#endif
