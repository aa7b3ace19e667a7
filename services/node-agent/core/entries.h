/*
 * The targets and matchers of notifications.cfg, with the secrets of priv/notifications.cfg. Everything lives
 * in the arena.
 */
#ifndef NODE_CORE_ENTRIES_H
#define NODE_CORE_ENTRIES_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/config/collection.h"

/*
 * The collection of all entries. To change the entries of one type, copy it and set the type. The change's
 * `user` points to a bool that is true for a privileged caller. Other callers must give the secrets again
 * when they change a target's address.
 */
extern const struct atl_collection node_entry_collection;

/* Parses both files, adds the missing built-in entries, and sets each entry's origin. Errors: ATL_E_STATE. */
enum atl_code node_parse_entries(const char *text, const char *private_text, struct atl_arena *arena,
                                 struct atl_objects *ret_entries, struct atl_error *err);
/* Returns the texts of both files. It changes `entries`: their secrets move to the private text. */
void node_format_entries(struct atl_objects *entries, struct atl_arena *arena, char **ret_text,
                         char **ret_private_text);

/* Checks what the contract cannot: required settings, templates, rules and targets. Errors: ATL_E_INVALID. */
enum atl_code node_check_entry(const struct atl_objects *entries, const Atoll__Notification__V1__Entry *entry,
                               struct atl_arena *arena, struct atl_error *err);
/* Removes passwords and tokens, and the values of secrets. */
void node_hide_secrets(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena);
/*
 * Masks the password in the entry's address, and the headers that carry credentials. Use it for a reader who
 * may not change the entry.
 */
void node_mask_passwords(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena);
/*
 * Returns the enabled targets of all matchers that match the message. A matcher with an invalid rule matches
 * every message.
 */
struct atl_list node_choose_targets(const struct atl_objects *entries,
                                    const Atoll__Notification__V1__Message *message, int64_t local_time,
                                    struct atl_arena *arena);

#endif
