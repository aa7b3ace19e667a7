/* The settings of a guest that a rollback or a restore changes. Pure. */
#ifndef COMPUTE_CORE_GUEST_REVERTS_H
#define COMPUTE_CORE_GUEST_REVERTS_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/codec/preview.h"
#include "pure/codec/remote.h"

struct compute_reverts {
    uint32_t vmid;
    const struct atl_message *table; /* of the settings */
    struct atl_params before, after;
    bool replaces_volumes; /* so the settings of the disks always differ */
    bool is_from_template; /* the template, which may be an OCI image, fills in some settings that `after`
                              lacks */
};

/* Returns the settings as texts, in the arena. */
struct atl_params compute_reverts_texts(const struct atl_message *table, const ProtobufCMessage *config,
                                        struct atl_arena *arena);
/* Adds the changes. Interfaces that lose their firewall come first, and then the settings that rules use. */
void compute_reverts_describe(const struct compute_reverts *reverts, struct atl_preview *preview);

/* --- keep-firewall --- */

/* The setting `firewall` of the interfaces, as one bit for each N of netN. */
struct compute_net_switches {
    uint64_t on;
    uint64_t off;
    uint64_t unset;
};
/* `config` may be NULL. */
struct compute_net_switches compute_vm_net_switches(const Atoll__Qemu__V1__Config *config);
struct compute_net_switches compute_ct_net_switches(const Atoll__Lxc__V1__Config *config);
/* Returns the present switches without those of the interfaces that a request turns off. */
struct compute_net_switches compute_net_switches_except(struct compute_net_switches present,
                                                        struct compute_net_switches given);
/* Keep each interface filtered that is so with the present switches. */
void compute_vm_keep_firewall(Atoll__Qemu__V1__Config *config, struct compute_net_switches present);
void compute_ct_keep_firewall(Atoll__Lxc__V1__Config *config, struct compute_net_switches present);

#endif
