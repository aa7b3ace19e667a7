/*
 * The one check of settings: compares the settings that a guest has with those that it would get, and names
 * the privileges on the host, storages, bridges and mappings that the difference needs. Pure.
 *
 * Creation, change, clone, restore and rollback all call it, through compute_check_settings(). The privileges
 * on the guest itself belong to the methods, and the protos name them.
 */
#ifndef COMPUTE_CORE_GUEST_NEEDS_H
#define COMPUTE_CORE_GUEST_NEEDS_H

#include "core/guest/guest.h"
#include "pure/codec/codec.h"
#include "pure/guest/tags.h"

/* The texts of sdn/running/vnets.cfg and sdn/vnets.cfg; NULL: no such file. */
struct compute_vnets {
    const char *applied;
    const char *pending;
};

/* Returns the path of the permissions of a vnet or a plain bridge. */
const char *compute_bridge_path(const struct compute_vnets *vnets, const char *bridge,
                                struct atl_arena *arena);

/* Everything is borrowed. The messages are the Config of the guest's kind. */
struct compute_difference {
    const struct compute_guest_kind *kind;
    uint32_t vmid;
    const char *new_pool;           /* that a new guest joins; may be NULL */
    const ProtobufCMessage *before; /* NULL: a new guest */
    const ProtobufCMessage *after;
    const struct atl_section *raw_before; /* the sections with a container's lxc.* lines; NULL: none */
    const struct atl_section *raw_after;
    struct compute_vnets vnets; /* compute_check_settings() fills it, and the next four */
    struct atl_tag_policy tag_policy;
    const char *existing_tags; /* of the guests that the caller may see; only for ATL_TAGS_EXISTING */
    const char *trusted_tags;  /* named by firewall rules that the caller may not change; may be NULL */
    const char *trusted_pool;  /* the guest's pool, if such a rule names it; otherwise NULL */
    bool brings_files;         /* a template, a backup or another guest fills the volumes */
    bool owns_volumes;         /* the guest's existing volumes need no privilege, as in a rollback */
};

struct compute_need {
    const char *path;       /* NULL ends a list */
    const char *const *any; /* one of these privileges is enough; NULL-terminated */
    const char *field;      /* the setting */
    const char *reason;     /* "a hook script"; NULL: the path explains it */
};

/* Returns the list, in the arena. */
const struct compute_need *compute_settings_needs(const struct compute_difference *difference,
                                                  struct atl_arena *arena);

/* A change as its request gives it. All but `table` and `next` may be NULL. */
struct compute_settings_change {
    const struct atl_message *table;
    const ProtobufCMessage *current;
    const ProtobufCMessage *next; /* with the pending changes */
    const ProtobufCMessage *set;
    const char *remove; /* lists of names */
    const char *revert;
};
/* Returns the settings of the next start after the change. They share parts with the arguments. */
const ProtobufCMessage *compute_settings_after(const struct compute_settings_change *change,
                                               struct atl_arena *arena);

/* --- for the rules of each kind (core/vm/needs.c, core/ct/needs.c) --- */

struct compute_needs {
    const struct compute_difference *difference;
    const struct atl_message *table;
    struct atl_arena *arena;
    struct compute_need *items;
    size_t count;
    size_t capacity;
};

/* True if the setting is added, changed or removed. */
bool compute_needs_differs(const struct compute_needs *needs, const char *name);
/* Returns the name of a numbered setting if it differs, otherwise NULL. */
const char *compute_needs_slot(const struct compute_needs *needs, const char *prefix, uint32_t index);

/* The texts are borrowed. */
void compute_needs_add(struct compute_needs *needs, const char *field, const char *path,
                       const char *const *any);
void compute_needs_host(struct compute_needs *needs, const char *field, const char *reason);
/* storage: its name, or a volume on it. */
void compute_needs_storage(struct compute_needs *needs, const char *field, const char *storage,
                           const char *const *any);
/* Each VLAN of `trunks` (may be NULL) needs its own permission; more than 64 need that of the bridge. */
void compute_needs_bridge(struct compute_needs *needs, const char *field, const char *bridge, int64_t tag,
                          const char *trunks);

void compute_vm_needs(struct compute_needs *needs);
void compute_ct_needs(struct compute_needs *needs);

/* --- volumes outside the settings --- */

/* Lists what the use of a volume or a path of the host needs, as in a resize. */
const struct compute_need *compute_volume_needs(const struct compute_guest_kind *kind, uint32_t vmid,
                                                const char *field, const char *volume,
                                                struct atl_arena *arena);
void compute_vm_volume_needs(struct compute_needs *needs, const char *field, const char *volume, bool reads);
void compute_ct_volume_needs(struct compute_needs *needs, const char *field, const char *volume);

#endif
