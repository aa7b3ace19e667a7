/* The targets and matchers of notifications.cfg, with the secrets of priv/notifications.cfg. All lives in the
 * arena. */
#ifndef NODE_CORE_ENTRIES_H
#define NODE_CORE_ENTRIES_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/collection.h"

/* Copy it, and set the type, to change the entries of one type. The change's `user` points to a bool: whether
 * the caller is privileged. Without that, stored secrets cannot follow a target to another address. */
extern const struct atl_collection node_entry_collection;

/* Adds the built-in entries that the file lacks, and sets each entry's origin. Errors: ATL_E_STATE. */
ATL_MUST_CHECK enum atl_code node_parse_entries(const char *text, const char *private_text,
                                                struct atl_arena *arena, struct atl_objects *ret_entries,
                                                struct atl_error *err);
/* Takes the secrets out of the entries. */
void node_format_entries(struct atl_objects *entries, struct atl_arena *arena, char **ret_text,
                         char **ret_private_text);

/* Checks what the contract cannot: required settings, templates, rules and targets. Errors: ATL_E_INVALID. */
ATL_MUST_CHECK enum atl_code node_check_entry(const struct atl_objects *entries,
                                              const Atoll__Notification__V1__Entry *entry,
                                              struct atl_arena *arena, struct atl_error *err);
/* Removes passwords and tokens, and the values of secrets. */
void node_hide_secrets(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena);
/* For a reader who may not change the entry: masks the password in its address, and the headers that log in.
 */
void node_mask_passwords(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena);
/* Returns the enabled targets of all matchers that take the message. A matcher with an invalid rule takes
 * everything. */
struct atl_list node_choose_targets(const struct atl_objects *entries,
                                    const Atoll__Notification__V1__Message *message, int64_t local_time,
                                    struct atl_arena *arena);

#endif
