/* Asks the proto options of a guest's settings: when a change applies, and which copies have the setting. */
#ifndef COMPUTE_CORE_GUEST_TRAITS_H
#define COMPUTE_CORE_GUEST_TRAITS_H

#include "pure/codec/contract.h"

/* True if a setting such as "net0" has one of these traits (ATL_S_...). An unknown name has none. */
bool compute_setting_has(const struct atl_message *table, const char *name, unsigned int traits);

/* Removes the settings that have one of these traits, with all their slots. */
void compute_settings_drop(const struct atl_message *table, ProtobufCMessage *settings, unsigned int traits);

/* Removes all other settings. */
void compute_settings_keep(const struct atl_message *table, ProtobufCMessage *settings, unsigned int traits);

#endif
