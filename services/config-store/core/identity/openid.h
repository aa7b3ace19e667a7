/*
 * The decisions of an OpenID Connect login: the authorization code flow with PKCE. atoll-auth-helper talks to
 * the provider and verifies signatures. All results live in the arena.
 */
#ifndef CONFIG_CORE_IDENTITY_OPENID_H
#define CONFIG_CORE_IDENTITY_OPENID_H

#include "core/identity/realms.h"
#include "core/identity/signed.h"
#include "pure/access/acl.h"

/* One login. Nonce and verifier are derived from the state, so no node stores anything. */
struct config_openid {
    const char *realm;
    const char *redirect_url;
    const char *state;
    const char *nonce;
    const char *verifier;
    int64_t now;
    struct atl_arena *arena;
};

struct config_openid config_openid_begin(const struct config_signer *signer, const char *realm,
                                         const char *redirect_url, const char *random);
/* Returns false if the state is forged, expired or for another redirect_url. */
bool config_openid_resume(const struct config_signer *signer, const char *state, const char *redirect_url,
                          struct config_openid *ret_login);

/* Returns the address to which the browser goes. */
char *config_openid_url(const struct config_openid *login, const Atoll__Access__V1__ServerSettings *server,
                        const char *endpoint);
/* Compares two issuers, ignoring a final slash. */
bool config_openid_same_issuer(const char *a, const char *b);

struct config_openid_account {
    const char *user;  /* with realm */
    const char *email; /* these three may be NULL */
    const char *firstname;
    const char *lastname;
    struct atl_list groups;     /* as the provider names them */
    const char *groups_problem; /* why there are none although the realm has a groups-claim, or NULL */
};

/* Checks the claims of the ID token and of userinfo, and reads the account. Errors: ATL_E_UNAUTHENTICATED. */
enum atl_code config_openid_read_account(const struct config_openid *login,
                                         const Atoll__Access__V1__ServerSettings *server,
                                         const Atoll__Access__V1__HelperReply *reply,
                                         struct config_openid_account *ret_account, struct atl_error *err);

/* Creates the user and sets its groups, as far as the realm asks for it. Returns whether the acl changed. */
bool config_openid_apply(const struct config_openid_account *account, const struct atl_objects *realms,
                         uint64_t stamp, struct atl_acl *acl);
/* Lists the claimed groups that the user has not joined: the ids that do not exist, and the names that give
 * no valid id. */
struct atl_list config_openid_skipped_groups(const struct config_openid_account *account,
                                             const struct atl_objects *realms, const struct atl_acl *acl,
                                             struct atl_arena *arena);

#endif
