/* Copies the users and groups of a directory into user.cfg. */
#ifndef CONFIG_CORE_IDENTITY_SYNC_H
#define CONFIG_CORE_IDENTITY_SYNC_H

#include "core/identity/realms.h"
#include "pure/access/acl.h"

/*
 * Completes the options of a request or job, which may be NULL, with the realm's defaults.
 * Errors: ATL_E_INVALID the realm has no directory, or neither gives a scope.
 */
enum atl_code config_sync_options(const Atoll__Access__V1__Realm *realm,
                                  const Atoll__Access__V1__SyncOptions *given, struct atl_arena *arena,
                                  Atoll__Access__V1__SyncOptions **ret_options, struct atl_error *err);
/* Translates Proxmox VE's options full and purge into a value of remove-vanished. */
char *config_sync_older_options(bool full, bool purge, struct atl_arena *arena);

struct config_sync {
    const struct atl_objects *realms;
    const Atoll__Access__V1__Realm *realm;
    const Atoll__Access__V1__SyncOptions *options; /* from config_sync_options() */
    const Atoll__Access__V1__Listing *listing;     /* borrowed by the acl */
    uint64_t stamp;                                /* for new users */
};

/*
 * Changes the acl in O(n log n), and returns the report in its arena. Nothing is removed if the listing has
 * no users or refers to another server.
 */
Atoll__Access__V1__SyncReport *config_sync_apply(const struct config_sync *sync, struct atl_acl *acl);

/* Lists the realm's users and groups that have a permission, a token, a second factor or a local group. */
struct atl_list config_sync_list_holders(const struct atl_acl *acl, const char *realm);
/* Removes the users of a realm, and its groups NAME-REALM that are empty then. False: it had none. */
bool config_sync_forget_realm(struct atl_acl *acl, const char *realm);

/*
 * Returns the id of the realm's copy of a group: NAME-REALM, with the name as config_spell_group() writes it.
 * Returns NULL if that is not a valid id of this realm.
 */
const char *config_sync_group_id(const struct atl_objects *realms, const char *realm, const char *name,
                                 struct atl_arena *arena);
/* Returns the value if user.cfg can hold it as "email", "firstname", "lastname" or "comment", else NULL. */
const char *config_sync_property(const char *property, const char *value);

/* The attributes with which directories close an account; NULL: the entry lacks it. */
struct config_account_state {
    const char *control; /* userAccountControl of Active Directory */
    const char *expires; /* its accountExpires */
    const char *lock;    /* nsAccountLock of 389 Directory Server and FreeIPA */
};
bool config_account_is_disabled(const struct config_account_state *state, int64_t now);

#endif
