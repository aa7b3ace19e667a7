/* The settings of ifupdown2 that an interfaces file needs. */
#ifndef SDN_CORE_HOST_IFUPDOWN2_H
#define SDN_CORE_HOST_IFUPDOWN2_H

#include "core/interfaces.h"

#define SDN_IFUPDOWN2_PATH   "/etc/network/ifupdown2/ifupdown2.conf"
#define SDN_IFUPDOWN2_OPTION "multiple_vlan_aware_bridge_support"

/*
 * Without its option, ifupdown2 ignores every VLAN-aware bridge but the first. Returns the settings with that
 * option on, or NULL if they need no change.
 */
const char *sdn_ifupdown2_settings(const char *settings, const struct sdn_file *file,
                                   struct atl_arena *arena);

#endif
