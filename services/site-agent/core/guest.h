/* The settings of a guest, from an answer or from its file. The results live in the arena. */
#ifndef SITE_CORE_GUEST_H
#define SITE_CORE_GUEST_H

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/codec/remote.h"

struct site_guest_settings {
    const Atoll__Qemu__V1__Config *vm; /* NULL for a container */
    const Atoll__Lxc__V1__Config *ct;  /* NULL for a VM */
    bool has_raw_lxc;                  /* only an answer tells */
    const char *tags;                  /* never NULL */
    bool onboot;
    bool protection;
    struct atl_params all; /* as text, also those that this version cannot decode */
};

/* Returns the table of a guest's file. type: "qemu" or "lxc". */
const struct atl_message *site_guest_table(const char *type);
/* Reads the GetConfigReply of a VM or of a container. */
struct site_guest_settings site_guest_settings_from_reply(const ProtobufCMessage *reply,
                                                          struct atl_arena *arena);
/* Reads the current settings in a guest's file. Errors: ATL_E_STATE the text is no such file. */
enum atl_code site_guest_settings_from_file(const char *type, const char *file, struct atl_arena *arena,
                                            struct site_guest_settings *ret_settings, struct atl_error *err);
/* Writes the settings that this version knows as the file of a guest without a lock or snapshots. */
char *site_guest_settings_to_file(const struct site_guest_settings *settings, struct atl_arena *arena);
/* Returns the whole text of a setting, or NULL. */
const char *site_guest_setting(const struct atl_params *all, const char *name);
/* Makes the Config of that type out of texts. Errors: ATL_E_STATE, with the setting and the cause. */
enum atl_code site_guest_decode(const char *type, const struct atl_params *texts, struct atl_arena *arena,
                                ProtobufCMessage **ret_config, struct atl_error *err);

#endif
