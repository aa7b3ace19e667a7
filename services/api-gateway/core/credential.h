/* Reads the credential from a request's headers, without verifying it. */
#ifndef GATEWAY_CORE_CREDENTIAL_H
#define GATEWAY_CORE_CREDENTIAL_H

#include "http/core/head.h"

constexpr int GATEWAY_CREDENTIAL_MAX = 4096;

enum gateway_credential_kind {
    GATEWAY_NO_CREDENTIAL,
    GATEWAY_TICKET, /* cookie PVEAuthCookie, or Authorization: PVEAuthCookie=... */
    GATEWAY_TOKEN,  /* Authorization: PVEAPIToken=user@realm!name=secret */
};

struct gateway_credential {
    enum gateway_credential_kind kind;
    const char *value; /* decoded, in the arena; NULL without one */
    const char *csrf;  /* header CSRFPreventionToken, or NULL */
};

/* Never fails: a malformed credential counts as none. An API token takes precedence over a cookie. */
void gateway_credential_find(const struct atl_http_head *head, struct atl_arena *arena,
                             struct gateway_credential *ret);

/* Returns the value of a Set-Cookie header that stores the ticket. ticket NULL: one that removes the cookie.
 */
const char *gateway_credential_cookie(const char *ticket, struct atl_arena *arena);

#endif
