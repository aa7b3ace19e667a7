/* The jobs of atoll-auth-helper. Each reads the request and fills in the reply. */
#ifndef CONFIG_IDENTITY_AUTH_HELPER_HELPER_H
#define CONFIG_IDENTITY_AUTH_HELPER_HELPER_H

#include "atoll/access/v1/realms.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

struct config_auth_job {
    const Atoll__Access__V1__HelperRequest *request;
    const Atoll__Access__V1__ServerSettings *server; /* of the request's realm, or NULL */
    Atoll__Access__V1__HelperReply *reply;
    struct atl_arena *arena;
};

/*
 * Errors: ATL_E_UNAUTHENTICATED the user's password, code or signature is wrong; ATL_E_UNAVAILABLE the server
 * does not answer; ATL_E_INVALID a setting of the realm is wrong; ATL_E_STATE the server's answer is
 * unusable.
 */
typedef enum atl_code config_auth_job_fn(const struct config_auth_job *job, struct atl_error *err);

config_auth_job_fn config_ldap_check;
config_auth_job_fn config_ldap_login;
config_auth_job_fn config_ldap_list;
config_auth_job_fn config_provider_discover;
config_auth_job_fn config_provider_login;
config_auth_job_fn config_key_register;
config_auth_job_fn config_key_verify;

/*
 * Verifies the signature of a token with a JSON Web Key Set, and returns its payload in the arena. Accepts
 * only algorithms with public keys. Errors: ATL_E_UNAUTHENTICATED.
 */
enum atl_code config_token_verify(const char *token, const char *key_set, struct atl_arena *arena,
                                  char **ret_claims, struct atl_error *err);

#endif
