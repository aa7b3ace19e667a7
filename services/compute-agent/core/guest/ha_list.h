/* Looks up guests in ha/resources.cfg. Pure. */
#ifndef COMPUTE_CORE_GUEST_HA_LIST_H
#define COMPUTE_CORE_GUEST_HA_LIST_H

#include "pure/base/base.h"

struct compute_ha_entry {
    char state[16]; /* desired state; default: "started" */
    char group[64]; /* or empty */
};

/*
 * Returns whether the text has a section `TYPE: VMID` (type "vm" or "ct"). text: from atl_file_plain(), or
 * NULL. Always writes ret_entry.
 */
bool compute_ha_listed(const char *text, const char *type, uint32_t vmid, struct compute_ha_entry *ret_entry);

#endif
