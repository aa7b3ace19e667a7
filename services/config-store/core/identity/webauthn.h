/*
 * The JSON of WebAuthn: the options for the browser, and the checks of its answer that need no cryptography.
 * atoll-auth-helper verifies the rest. All results live in the arena.
 */
#ifndef CONFIG_CORE_IDENTITY_WEBAUTHN_H
#define CONFIG_CORE_IDENTITY_WEBAUTHN_H

#include "atoll/access/v1/factors.pb-c.h"
#include "atoll/access/v1/realms.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* One registration or login. */
struct config_ceremony {
    const char *relying_party; /* a DNS name */
    const char *site_name;
    const char *origin; /* NULL: any port of the relying party */
    bool allows_subdomains;
    const char *challenge; /* base64url; the caller sets it */
    struct atl_arena *arena;
};

/* Reads the option `webauthn` of datacenter.cfg. Errors: ATL_E_STATE it is not set. */
enum atl_code config_ceremony_init(struct config_ceremony *ceremony, const char *datacenter, size_t size,
                                   struct atl_arena *arena, struct atl_error *err);

/* These two return the argument of navigator.credentials.create() and get(). */
char *config_webauthn_create_options(const struct config_ceremony *ceremony, const char *user,
                                     const Atoll__Access__V1__StoredFactors *factors);
char *config_webauthn_get_options(const struct config_ceremony *ceremony,
                                  const Atoll__Access__V1__StoredFactors *factors);

/*
 * Checks type, challenge and origin of the browser's answer. factors: the keys that may answer a login, or
 * NULL for a registration.
 * Errors: ATL_E_INVALID for the field "value".
 */
enum atl_code config_webauthn_read(const struct config_ceremony *ceremony, const char *answer,
                                   const Atoll__Access__V1__StoredFactors *factors,
                                   Atoll__Access__V1__KeyProof **ret_proof, struct atl_error *err);

#endif
