/* Tells a preview which settings of a guest a rollback or a restore changes. Pure. */
#ifndef COMPUTE_CORE_GUEST_REVERTS_H
#define COMPUTE_CORE_GUEST_REVERTS_H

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

#endif
