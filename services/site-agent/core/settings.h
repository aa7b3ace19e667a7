/* The settings of a site: its section, addresses, token and invitation. */
#ifndef SITE_CORE_SETTINGS_H
#define SITE_CORE_SETTINGS_H

#include "atoll/site/v1/site.pb-c.h"
#include "pure/config/collection.h"

#define SITE_LOCAL  "local" /* names this cluster */
#define SITE_TOKENS "priv/sites/"

constexpr int SITE_SITES_MAX = 64;
constexpr int SITE_ADDRESSES_MAX = 16;

extern const struct atl_collection site_collection;

struct site_address {
    const char *host; /* without brackets */
    unsigned int port;
    const char *authority; /* HOST:PORT, for a URL */
};

struct site_addresses {
    struct site_address items[SITE_ADDRESSES_MAX];
    size_t count;
};

/* Reads HOST, HOST:PORT, an IPv6 address, or the URL of a page. Errors: ATL_E_INVALID for `field`. */
enum atl_code site_address_read(const char *text, const char *field, struct atl_arena *arena,
                                struct site_address *ret_address, struct atl_error *err);
/* Reads a list of at least one. text may be NULL. */
enum atl_code site_addresses_read(const char *text, struct atl_arena *arena,
                                  struct site_addresses *ret_addresses, struct atl_error *err);

/* Returns USER@REALM!NAME=SECRET without the blanks and the prefix around it, or NULL. */
char *site_token_read(const char *text, struct atl_arena *arena);

char *site_invitation_write(const Atoll__Site__V1__Invitation *invitation, struct atl_arena *arena);
/* Ignores blanks and line breaks, which a mail may add, and the quotes of JSON. Errors: ATL_E_INVALID. */
enum atl_code site_invitation_read(const char *text, struct atl_arena *arena,
                                   Atoll__Site__V1__Invitation **ret_invitation, struct atl_error *err);

#endif
