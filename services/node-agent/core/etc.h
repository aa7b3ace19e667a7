/* The texts of a host's settings and of its report. Results live in the arena. */
#ifndef NODE_CORE_ETC_H
#define NODE_CORE_ETC_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * Checks a new /etc/hosts, and returns it with Unix line ends. If the old text resolves the node's name, the
 * new one must too, and not only to loopback if the old text had another address.
 * Errors: ATL_E_INVALID for "data", with the line number.
 */
enum atl_code node_check_hosts(const char *text, const char *old_text, const char *node,
                               struct atl_arena *arena, char **ret_text, struct atl_error *err);

/* Replaces the search domains and the servers of a resolv.conf, and keeps its other lines. servers: separated
 * by blanks. */
char *node_edit_resolver(const char *old_text, const char *search, const char *servers,
                         struct atl_arena *arena);

constexpr int NODE_WAKE_BYTES = 102;
/* Builds a wake-on-LAN packet. Returns false if `mac` is not a MAC address. */
bool node_build_wake_packet(const char *mac, uint8_t ret_packet[NODE_WAKE_BYTES]);

/* Removes comments, credentials in URLs, and the rest of each line after a word such as "password". */
char *node_remove_secrets(const char *text, struct atl_arena *arena);
/* Replaces IP and MAC addresses. Equal addresses get the same number. */
char *node_hide_addresses(const char *text, struct atl_arena *arena);

#endif
