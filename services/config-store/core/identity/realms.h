/* The login realms in domains.cfg. */
#ifndef CONFIG_CORE_IDENTITY_REALMS_H
#define CONFIG_CORE_IDENTITY_REALMS_H

#include "atoll/access/v1/realms.pb-c.h"
#include "pure/config/collection.h"

#define CONFIG_DOMAINS "domains.cfg"

constexpr int CONFIG_REALMS_MAX = 64;

/* A change leaves a realm with all that its type needs, and nothing else. A new default replaces the old one.
 */
extern const struct atl_collection config_realms;

/*
 * Reads domains.cfg ("" if there is none), and adds pam and pve if they are missing. Faulty lines and
 * sections are named in warnings, which may be NULL. A line that may have meant a second factor counts as
 * one.
 */
struct atl_objects config_realms_read(const char *text, size_t length, struct atl_arena *arena,
                                      struct atl_warnings *warnings);
/* Collects only the warnings. */
void config_realms_check(const char *text, size_t length, struct atl_warnings *warnings);

/* These two return NULL for a section that is ignored. A realm has `settings` and `settings->server`. */
Atoll__Access__V1__Realm *config_realms_at(const struct atl_objects *realms, size_t index);
Atoll__Access__V1__Realm *config_realms_find(const struct atl_objects *realms, const char *name);

/* Checks a realm from a file that a person may have written. Errors: ATL_E_INVALID, naming the setting. */
enum atl_code config_realm_check_complete(const Atoll__Access__V1__Realm *realm, struct atl_error *err);

bool config_realm_is_builtin(const Atoll__Access__V1__Realm *realm);
bool config_realm_is_directory(const Atoll__Access__V1__Realm *realm); /* ldap or ad */
bool config_realm_is_openid(const Atoll__Access__V1__Realm *realm);
bool config_realm_ignores_case(const Atoll__Access__V1__Realm *realm);

/*
 * Returns a copy of a directory's realm in which `mode`, `verify` and `disable-vanished` are set. Their
 * defaults depend on the format of the tree. The copy borrows the realm's texts.
 */
Atoll__Access__V1__Realm *config_realm_with_defaults(const Atoll__Access__V1__Realm *realm, uint32_t format,
                                                     struct atl_arena *arena);

/* Returns the file with the bind password or the client key. */
char *config_realm_secret_path(const char *name, struct atl_arena *arena);
/* Returns the directory's attribute for "email", "firstname", "lastname" or "comment". */
const char *config_realm_attribute(const Atoll__Access__V1__Realm *realm, const char *property,
                                   struct atl_arena *arena);

/* Returns "oath" or "yubico" for a setting such as "type=oath,step=30", and NULL for NULL. */
char *config_realm_factor_type(const char *setting, struct atl_arena *arena);

#endif
