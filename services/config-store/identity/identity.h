/* Signing keys, and the tickets, CSRF tokens and assertions that they sign. */
#ifndef CONFIG_IDENTITY_IDENTITY_H
#define CONFIG_IDENTITY_IDENTITY_H

#include "config.h"
#include "core/identity/signed.h"
#include "identity/checker.h"
#include "pure/access/assertion.h"
#include "pure/access/ticket.h"
#include "pure/base/throttle.h"

#define CONFIG_TICKET_KEY "priv/authkey.key"
#define CONFIG_TICKET_PUB "authkey.pub"
#define CONFIG_CSRF_KEY   "priv/csrf.key"

/*
 * Creates missing keys and user.cfg, then loads the keys. Blocks for about a second at the first start.
 * Errors: ATL_E_IO the node key; ATL_E_INVALID a key in the tree is malformed.
 */
enum atl_code config_identity_open(struct config_service *config, const char *pam_helper,
                                   struct config_identity **ret_identity, struct atl_error *err);
void config_identity_free(struct config_identity **identity);

struct config_checker *config_identity_checker(struct config_identity *identity);
struct atl_throttle *config_identity_confirmations(struct config_identity *identity);
struct config_shadow *config_identity_shadow(struct config_identity *identity);
struct config_helpers *config_identity_helpers(struct config_identity *identity);
/* Returns a signer for the current time. It is valid until the next round of the loop. */
struct config_signer config_identity_signer(const struct config_identity *identity, struct atl_arena *arena);

/* Signs a ticket. session 0: none. Returns NULL if the key does not work. */
char *config_identity_ticket(struct config_identity *identity, const char *user, uint64_t session,
                             struct atl_arena *arena);
char *config_identity_csrf(struct config_identity *identity, const char *user, struct atl_arena *arena);
bool config_identity_csrf_valid(struct config_identity *identity, const char *text, const char *user);
/* Verifies a ticket and returns its user. Errors: ATL_E_UNAUTHENTICATED, also after a logout. */
enum atl_code config_identity_ticket_user(struct config_identity *identity, const char *ticket,
                                          struct atl_arena *arena, const char **ret_user,
                                          struct atl_error *err);
/* Prepares the assertion of a user or token that has not logged in. Errors: ATL_E_DENIED it is not active. */
enum atl_code config_identity_name_caller(const struct config_service *config, const char *authid,
                                          struct atl_arena *arena, struct atl_assertion *ret_caller,
                                          struct atl_error *err);
/* Signs an assertion. The caller sets user, token, session and has_stamp; this function fills in the rest. */
const uint8_t *config_identity_assert(struct config_identity *identity, struct atl_assertion *assertion,
                                      struct atl_arena *arena, size_t *ret_size);

/* Returns a random stamp for a user or token in user.cfg, or a session id; never 0. */
uint64_t config_new_stamp(void);
/* Returns 32 random bytes in base64url. */
char *config_new_nonce(struct atl_arena *arena);

/*
 * Builds the operations that store new keys for tickets and CSRF tokens. These invalidate the old signatures
 * on every node. ops needs space for three. Blocks while it generates an RSA key.
 * Errors: ATL_E_INTERNAL.
 */
enum atl_code config_identity_new_keys(struct atl_arena *arena, struct config_op *ops, size_t *ret_count,
                                       struct atl_error *err);

#endif
