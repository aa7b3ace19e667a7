/*
 * Tickets, CSRF tokens and API token secrets, in the formats that clients of the Proxmox VE API use.
 *
 * A ticket is "PVE:user@realm:6565A1B2::BASE64": user, time (hexadecimal seconds) and signature. Keys are in
 * DER. The signature also covers the user's stamp in user.cfg, so changing the password or removing the
 * account invalidates the ticket.
 *
 * A ticket of a session has the session id after the time: "6565A1B2.0123456789ABCDEF". Renewals keep the id,
 * so a logout ends all of them.
 */
#ifndef ATL_PURE_TICKET_H
#define ATL_PURE_TICKET_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int ATL_TICKET_LIFE = 2 * 3600; /* seconds */
constexpr int ATL_TICKET_GRACE = 300;     /* a clock may be that far behind the one that signed */
constexpr int ATL_TICKET_MAX = 4096;
constexpr int ATL_CSRF_KEY_SIZE = 32;
constexpr int ATL_TOKEN_SALT_SIZE = 16;
constexpr int ATL_TOKEN_SECRET_SIZE = 36; /* a UUID as text */

struct atl_bytes {
    const uint8_t *data;
    size_t size;
};

struct atl_acl;

struct atl_ticket_key {
    struct atl_bytes der;
    const struct atl_acl *acl; /* has the stamps */
    uint64_t session;          /* for atl_ticket_create(); 0: none */
};

/* Signs a ticket in about 1 ms. Returns NULL if the key is not an RSA private key (PKCS#8 or PKCS#1 DER). */
char *atl_ticket_create(const char *prefix, const char *user, int64_t now, struct atl_ticket_key key,
                        struct atl_arena *arena);

/*
 * Verifies a ticket with this prefix ("PVE") and returns its user, in the arena. key.der is a
 * SubjectPublicKeyInfo.
 * Errors: ATL_E_UNAUTHENTICATED, with the same text for every cause.
 */
enum atl_code atl_ticket_check(const char *ticket, const char *prefix, int64_t now, struct atl_ticket_key key,
                               struct atl_arena *arena, const char **ret_user, struct atl_error *err);

/* Returns the session id that a verified ticket carries, or 0. */
uint64_t atl_ticket_session(const char *ticket);
/* Returns the time at which a verified ticket was issued. */
int64_t atl_ticket_time(const char *ticket);
/* Returns the id under which a logout lists a verified ticket: its session id, or else its hash. Never 0. */
uint64_t atl_ticket_logout_id(const char *ticket);

/* Does the text look like a ticket at all (a renewal sends one as password)? */
bool atl_ticket_shaped(const char *text);

/* "6565A1B2:BASE64": HMAC-SHA256 over time and user. */
char *atl_csrf_create(const char *user, int64_t now, const uint8_t key[ATL_CSRF_KEY_SIZE],
                      struct atl_arena *arena);
bool atl_csrf_valid(const char *text, const char *user, int64_t now, const uint8_t key[ATL_CSRF_KEY_SIZE]);

/* Splits "user@realm!id=secret"; texts live in the arena. Errors: ATL_E_UNAUTHENTICATED "invalid token
 * value!". */
struct atl_token_text {
    const char *user;
    const char *id;
    const char *secret;
};
enum atl_code atl_token_split(const char *text, struct atl_arena *arena, struct atl_token_text *ret,
                              struct atl_error *err);

/* The secret of a token as a UUID (version 4) out of 16 random bytes. */
void atl_token_secret(const uint8_t random[16], char ret_text[ATL_TOKEN_SECRET_SIZE + 1]);

/* How priv/token.cfg keeps a secret: "sha256:SALT:HASH", hexadecimal. */
char *atl_token_hash(const char *secret, const uint8_t salt[ATL_TOKEN_SALT_SIZE], struct atl_arena *arena);
/* Compares in constant time; a kept text without "sha256:" is the secret itself (an imported file). */
bool atl_token_matches(const char *kept, const char *secret);

#endif
