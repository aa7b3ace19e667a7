/*
 * The second factors of one user, in priv/tfa/USER.
 *
 * The field `keys` in user.cfg says whether that file counts. Empty: it does not. "x": the user has factors.
 * Any other text: the user must have one.
 */
#ifndef CONFIG_CORE_IDENTITY_FACTORS_H
#define CONFIG_CORE_IDENTITY_FACTORS_H

#include "atoll/access/v1/factors.pb-c.h"
#include "pure/access/ticket.h"
#include "pure/base/buf.h"

#define CONFIG_KEYS_PRESENT  "x"
#define CONFIG_KEYS_REQUIRED "x!required"
/* An imported recovery key is this prefix, a secret, a colon, and the HMAC-SHA256 of the key in hexadecimal.
 */
#define CONFIG_RECOVERY_HMAC "hmac:"

constexpr int CONFIG_FACTORS_MAX = 16;
constexpr int CONFIG_TOTP_FAILURES_MAX = 8;
constexpr int CONFIG_FACTOR_FAILURES_MAX = 100;
constexpr int CONFIG_FACTOR_LOCK_S = 3600;
constexpr int CONFIG_RECOVERY_KEYS = 10;

char *config_factors_path(const char *user, struct atl_arena *arena);
/* Returns no factors for a text that cannot be read, so that the login fails. */
Atoll__Access__V1__StoredFactors *config_factors_read(const char *text, size_t size, struct atl_arena *arena);
void config_factors_write(const Atoll__Access__V1__StoredFactors *factors, struct atl_buf *out);

bool config_keys_require_factor(const char *keys);
/* Returns whether the user's own settings make a password insufficient. */
bool config_factors_needed(const char *keys, const Atoll__Access__V1__StoredFactors *factors);
/* Returns whether the factor is enabled, is not used up and has this type. NULL: any type. */
bool config_factor_usable(const Atoll__Access__V1__StoredFactor *factor, const char *type);
bool config_factors_usable(const Atoll__Access__V1__StoredFactors *factors, const char *type);
bool config_factors_totp_locked(const Atoll__Access__V1__StoredFactors *factors);

/* Returns NULL if there is no such factor. */
Atoll__Access__V1__StoredFactor *config_factors_find(const Atoll__Access__V1__StoredFactors *factors,
                                                     const char *id);
/* Borrows the factor. Errors: ATL_E_INVALID too many; ATL_E_EXISTS the same secret, key or id. */
enum atl_code config_factors_add(Atoll__Access__V1__StoredFactors *factors,
                                 Atoll__Access__V1__StoredFactor *factor, struct atl_arena *arena,
                                 struct atl_error *err);
void config_factors_remove(Atoll__Access__V1__StoredFactors *factors, const char *id);
/* Forgets the wrong answers. Returns whether anything was locked. */
bool config_factors_unlock(Atoll__Access__V1__StoredFactors *factors, int64_t now);

struct config_recovery_random {
    uint8_t keys[CONFIG_RECOVERY_KEYS][8];
    uint8_t salt[ATL_TOKEN_SALT_SIZE];
};
/* Stores the hashes of new keys in the factor, and returns the CONFIG_RECOVERY_KEYS keys. */
char **config_recovery_create(Atoll__Access__V1__StoredFactor *factor,
                              const struct config_recovery_random *random, struct atl_arena *arena);

struct config_answer {
    const char *text;       /* "totp:CODE", "recovery:KEY" or "webauthn:JSON" */
    const char *credential; /* the WebAuthn key whose signature was valid, or NULL */
    uint32_t counter;       /* its signature counter */
    int64_t now;
};

/*
 * Checks the answer, and uses it up or counts the failure. The caller must store the factors before it
 * reveals the result.
 * Errors: ATL_E_UNAUTHENTICATED the answer is wrong; ATL_E_STATE locked, and nothing has changed.
 */
enum atl_code config_factors_answer(Atoll__Access__V1__StoredFactors *factors,
                                    const struct config_answer *answer, struct atl_error *err);

#endif
