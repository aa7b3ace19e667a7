/* Turns the names of a directory or provider into the ids of users and groups. Results live in the arena. */
#ifndef CONFIG_CORE_IDENTITY_SPELLING_H
#define CONFIG_CORE_IDENTITY_SPELLING_H

#include "core/identity/realms.h"

/* Compares like strcasecmp(), but also knows the Latin, Greek, Cyrillic and Armenian letters beyond ASCII. */
int config_compare_without_case(const char *a, const char *b);

/* Returns NAME@REALM for a new user: in lower case if the realm ignores case, and with "+" for a blank of an
 * Active Directory account. The id may be invalid. */
char *config_user_id_of(const Atoll__Access__V1__Realm *realm, const char *name, struct atl_arena *arena);
/* Returns the name by which the directory knows the part of an id before its realm. */
char *config_account_name_of(const Atoll__Access__V1__Realm *realm, const char *name,
                             struct atl_arena *arena);

/*
 * Returns the name with only the characters of a group id. A blank becomes "_", a slash ".", and any other
 * character its code between two "_". A leading slash is dropped. Returns "" for a text that is not UTF-8.
 */
char *config_spell_group(const char *name, struct atl_arena *arena);

#endif
