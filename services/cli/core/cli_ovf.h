/* `qm importovf`: reads the name, processors, memory, firmware and disks of a VM from an OVF file. */
#ifndef CLI_CORE_CLI_OVF_H
#define CLI_CORE_CLI_OVF_H

#include "pure/codec.h"

enum { CLI_OVF_SETTINGS_MAX = 5, CLI_OVF_DISKS_MAX = 4 + 6 + 31 };

struct cli_ovf_disk {
    const char *drive; /* "scsi0" */
    const char *file;  /* relative, and never above the folder of the OVF file; NULL: an empty disk */
    uint64_t size_gib; /* of an empty disk */
};

struct cli_ovf {
    struct atl_param settings[CLI_OVF_SETTINGS_MAX];
    size_t setting_count;
    struct cli_ovf_disk disks[CLI_OVF_DISKS_MAX];
    size_t disk_count;
};

/* The texts live in the arena. Errors: ATL_E_INVALID; *ovf is then incomplete. */
ATL_MUST_CHECK enum atl_code cli_ovf_read(const char *text, struct atl_arena *arena, struct cli_ovf *ovf,
                                          struct atl_error *err);

#endif
