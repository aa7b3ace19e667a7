/* Turns a preset (launch/presets.cfg) into the settings of a new guest. Results live in the arena. */
#ifndef COMPUTE_CORE_LAUNCH_PRESET_H
#define COMPUTE_CORE_LAUNCH_PRESET_H

#include "atoll/qemu/v1/launch.pb-c.h"
#include "pure/codec/codec.h"

/* The facts that a preset refers to. Each text but `storage`, `bridge` and `kind` may be NULL. */
struct compute_launch_facts {
    const char *kind; /* "vm" or "ct" */
    const char *preset;
    const char *storage;
    const char *format;
    const char *bridge;
    const char *cpu;
    const char *disk_image;
    const char *iso;
    const char *drivers;
    const char *user;
    const Atoll__Guest__V1__FirstInterface *interface; /* may be NULL */
    bool has_password;
    bool sata_trims_safely;
    uint32_t disk_gib; /* 0: that of the preset */
};

struct compute_launch_plan {
    ProtobufCMessage *config; /* of a VM or of a container */
    const char *drive;        /* the setting that holds the disk */
    uint32_t disk_gib;
};

Atoll__Qemu__V1__PresetsReply *compute_presets_read(const char *text, struct atl_arena *arena);

/*
 * The settings in `given` (may be NULL) replace those of the preset.
 * Errors: ATL_E_INVALID there is no such preset, a setting would displace the image, or the VLAN or the
 * address would have no effect.
 */
enum atl_code compute_preset_apply(const Atoll__Qemu__V1__PresetsReply *presets,
                                   const struct compute_launch_facts *facts, const ProtobufCMessage *given,
                                   struct atl_arena *arena, struct compute_launch_plan *ret_plan,
                                   struct atl_error *err);

#endif
