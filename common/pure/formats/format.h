/*
 * The named checks of parameters ("pve-node", "CIDR", "disk-size"), under the names the API gives them.
 * `X-list` is a list of X separated by comma, semicolon or blank, `X-opt` is X or nothing; both exist for
 * each X.
 */
#ifndef ATL_PURE_FORMAT_H
#define ATL_PURE_FORMAT_H

#include "pure/base/base.h"

/* Whether that name can be checked. */
bool atl_format_known(const char *name);

/*
 * Checks `length` bytes of value against a format, which must be known. On failure, *ret_expected is a static
 * description ("a unicast MAC address, such as BC:24:11:00:00:01").
 */
bool atl_format_matches(const char *name, const char *value, size_t length, const char **ret_expected);

/* Whether values of that format are lists, whose items a comma may separate. name may be NULL. */
bool atl_format_is_list(const char *name);

/* The checks that no pattern can express; for format.c. */
bool atl_format_ipv4(const char *value, size_t length);
bool atl_format_ipv6(const char *value, size_t length);
bool atl_format_ip(const char *value, size_t length);
bool atl_format_ipv4_mask(const char *value, size_t length);
bool atl_format_ip_or_ll(const char *value, size_t length);
bool atl_format_cidr(const char *value, size_t length);
bool atl_format_cidr_any(const char *value, size_t length);
bool atl_format_cidr4(const char *value, size_t length);
bool atl_format_cidr6(const char *value, size_t length);
bool atl_format_ip_or_cidr(const char *value, size_t length);
bool atl_format_download_target(const char *value, size_t length);
bool atl_format_dns_name(const char *value, size_t length);
bool atl_format_address(const char *value, size_t length);
bool atl_format_portal(const char *value, size_t length);
bool atl_format_ipv4_config(const char *value, size_t length);
bool atl_format_ipv6_config(const char *value, size_t length);

#endif
