/* The second factors of one user. */
#include "core/identity/factors.h"

#include <openssl/hmac.h>
#include <string.h>

#include "atoll/access/v1/factors.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/totp.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

char *config_factors_path(const char *user, struct atl_arena *arena)
{
    char *name = atl_url_escape(user, arena);
    char *at = strstr(name, "%40");
    return at == NULL ? atl_arena_format(arena, "priv/tfa/%s", name)
                      : atl_arena_format(arena, "priv/tfa/%.*s@%s", (int)(at - name), name, at + 3);
}

static bool is_complete(const Atoll__Access__V1__StoredFactor *factor)
{
    const Atoll__Access__V1__Factor *info = factor->info;
    if (info == NULL || info->id == NULL || info->type == NULL)
        return false;
    if (strcmp(info->type, "totp") == 0)
        return factor->totp != NULL;
    return strcmp(info->type, "webauthn") != 0 || (factor->credential != NULL && factor->public_key != NULL);
}

Atoll__Access__V1__StoredFactors *config_factors_read(const char *text, size_t size, struct atl_arena *arena)
{
    ProtobufCMessage *message = NULL;
    if (size == 0 ||
        atl_json_decode(&atl_msg_access_v1_StoredFactors, text, size, arena, &message, NULL) != ATL_OK ||
        message == NULL)
        return pb_access_stored_factors_new(arena);
    Atoll__Access__V1__StoredFactors *factors = (void *)message;
    for (size_t i = 0; i < factors->n_factor; i++)
        if (!is_complete(factors->factor[i]))
            return pb_access_stored_factors_new(arena);
    return factors;
}

void config_factors_write(const Atoll__Access__V1__StoredFactors *factors, struct atl_buf *out)
{
    atl_json_encode(&atl_msg_access_v1_StoredFactors, &factors->base, out, NULL);
    atl_buf_char(out, '\n');
}

bool config_keys_require_factor(const char *keys)
{
    return keys[0] != '\0' && strcmp(keys, CONFIG_KEYS_PRESENT) != 0;
}

bool config_factors_needed(const char *keys, const Atoll__Access__V1__StoredFactors *factors)
{
    if (keys[0] == '\0')
        return false;
    for (size_t i = 0; i < factors->n_factor; i++)
        if (!factors->factor[i]->info->has_enable || factors->factor[i]->info->enable)
            return true;
    return factors->n_factor == 0 || config_keys_require_factor(keys);
}

bool config_factor_usable(const Atoll__Access__V1__StoredFactor *factor, const char *type)
{
    return factor->info->enable && (type == NULL || strcmp(factor->info->type, type) == 0) &&
           (strcmp(factor->info->type, "recovery") != 0 || factor->n_recovery > 0);
}

bool config_factors_usable(const Atoll__Access__V1__StoredFactors *factors, const char *type)
{
    for (size_t i = 0; i < factors->n_factor; i++)
        if (config_factor_usable(factors->factor[i], type))
            return true;
    return false;
}

bool config_factors_totp_locked(const Atoll__Access__V1__StoredFactors *factors)
{
    return factors->totp_failures >= CONFIG_TOTP_FAILURES_MAX;
}

/* --- changes --- */

Atoll__Access__V1__StoredFactor *config_factors_find(const Atoll__Access__V1__StoredFactors *factors,
                                                     const char *id)
{
    return ATL_FIND_POINTER(factors->factor, factors->n_factor, info->id, id);
}

static bool same_text(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

enum atl_code config_factors_add(Atoll__Access__V1__StoredFactors *factors,
                                 Atoll__Access__V1__StoredFactor *factor, struct atl_arena *arena,
                                 struct atl_error *err)
{
    if (factors->n_factor >= CONFIG_FACTORS_MAX)
        return atl_fail(err, ATL_E_INVALID, "userid",
                        ATL_CODED("factors-max", "a user has at most %d factors; remove one first"),
                        CONFIG_FACTORS_MAX);
    if (config_factors_find(factors, factor->info->id) != NULL)
        return atl_fail(
            err, ATL_E_EXISTS, "type",
            ATL_CODED("has-recovery-keys", "the user already has recovery keys; remove them first"));
    for (size_t i = 0; i < factors->n_factor; i++)
        if (same_text(factors->factor[i]->totp, factor->totp) ||
            same_text(factors->factor[i]->credential, factor->credential))
            return atl_fail(err, ATL_E_EXISTS, "value",
                            ATL_CODED("has-factor", "the user already has this factor, as '%s'"),
                            factors->factor[i]->info->id);
    pb_access_stored_factors_add_factor(factors, arena, NULL, factor);
    return ATL_OK;
}

void config_factors_remove(Atoll__Access__V1__StoredFactors *factors, const char *id)
{
    size_t kept = 0;
    for (size_t i = 0; i < factors->n_factor; i++)
        if (strcmp(factors->factor[i]->info->id, id) != 0)
            factors->factor[kept++] = factors->factor[i];
    factors->n_factor = kept;
}

bool config_factors_unlock(Atoll__Access__V1__StoredFactors *factors, int64_t now)
{
    bool was_locked = config_factors_totp_locked(factors) || factors->locked_until > now;
    pb_access_stored_factors_set_totp_failures(factors, 0);
    pb_access_stored_factors_set_failures(factors, 0);
    pb_access_stored_factors_set_locked_until(factors, 0);
    return was_locked;
}

char **config_recovery_create(Atoll__Access__V1__StoredFactor *factor,
                              const struct config_recovery_random *random, struct atl_arena *arena)
{
    char **keys = atl_arena_array(arena, char *, CONFIG_RECOVERY_KEYS);
    for (size_t i = 0; i < CONFIG_RECOVERY_KEYS; i++) {
        const uint8_t *bytes = random->keys[i];
        keys[i] = atl_arena_format(arena, "%02x%02x-%02x%02x-%02x%02x-%02x%02x", bytes[0], bytes[1], bytes[2],
                                   bytes[3], bytes[4], bytes[5], bytes[6], bytes[7]);
        pb_access_stored_factor_add_recovery(factor, arena, NULL,
                                             atl_token_hash(keys[i], random->salt, arena));
    }
    return keys;
}

/* --- answers --- */

/* A code works once. Two factors may share a secret, so one that has seen the code refuses it for all. */
static bool use_totp(Atoll__Access__V1__StoredFactors *factors, const char *code, int64_t now)
{
    bool accepted = false;
    for (size_t i = 0; i < factors->n_factor; i++) {
        Atoll__Access__V1__StoredFactor *factor = factors->factor[i];
        uint64_t step = 0;
        if (!config_factor_usable(factor, "totp") ||
            config_totp_check(factor->totp, code, now, &step, NULL) != ATL_OK)
            continue;
        if (step <= factor->counter)
            return false;
        pb_access_stored_factor_set_counter(factor, step);
        accepted = true;
    }
    return accepted;
}

static bool matches_recovery_key(const char *kept, const char *key)
{
    if (!atl_text_begins(kept, CONFIG_RECOVERY_HMAC))
        return atl_token_matches(kept, key);
    const char *secret = kept + strlen(CONFIG_RECOVERY_HMAC);
    const char *colon = strrchr(secret, ':');
    struct atl_buf hex ATL_BUF_AT_EXIT = {0};
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    if (colon == NULL || HMAC(EVP_sha256(), secret, (int)(colon - secret), (const uint8_t *)key, strlen(key),
                              hash, &size) == NULL)
        return false;
    for (unsigned int i = 0; i < size; i++)
        atl_buf_printf(&hex, "%02x", hash[i]);
    return strlen(colon + 1) == hex.length && atl_equal_secret(colon + 1, hex.data, hex.length);
}

static bool use_recovery_key(Atoll__Access__V1__StoredFactors *factors, const char *typed)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *key = atl_text_lower(atl_text_trim(atl_arena_strdup(&arena, typed)));
    Atoll__Access__V1__StoredFactor *factor = config_factors_find(factors, "recovery");
    if (factor == NULL || !config_factor_usable(factor, "recovery"))
        return false;
    for (size_t i = 0; i < factor->n_recovery; i++) {
        if (!matches_recovery_key(factor->recovery[i], key))
            continue;
        factor->recovery[i] = factor->recovery[--factor->n_recovery];
        pb_access_stored_factors_set_totp_failures(factors, 0);
        return true;
    }
    return false;
}

/* A counter that does not grow shows a copied key. Keys without a counter always send 0. */
static bool use_security_key(Atoll__Access__V1__StoredFactors *factors, const struct config_answer *answer)
{
    for (size_t i = 0; i < factors->n_factor; i++) {
        Atoll__Access__V1__StoredFactor *factor = factors->factor[i];
        if (!config_factor_usable(factor, "webauthn") || !same_text(factor->credential, answer->credential))
            continue;
        if (factor->counter != 0 && answer->counter <= factor->counter)
            return false;
        pb_access_stored_factor_set_counter(factor, answer->counter);
        return true;
    }
    return false;
}

static bool answer_totp(Atoll__Access__V1__StoredFactors *factors, const char *code, int64_t now)
{
    bool right = use_totp(factors, code, now);
    pb_access_stored_factors_set_totp_failures(factors, right ? 0 : factors->totp_failures + 1);
    return right;
}

static bool answer_other(Atoll__Access__V1__StoredFactors *factors, const struct config_answer *answer)
{
    static const char recovery[] = "recovery:";
    bool right = atl_text_begins(answer->text, recovery)
                     ? use_recovery_key(factors, answer->text + sizeof recovery - 1)
                     : use_security_key(factors, answer);
    pb_access_stored_factors_set_failures(factors, right ? 0 : factors->failures + 1);
    if (factors->failures >= CONFIG_FACTOR_FAILURES_MAX) {
        pb_access_stored_factors_set_failures(factors, 0);
        pb_access_stored_factors_set_locked_until(factors, answer->now + CONFIG_FACTOR_LOCK_S);
    }
    return right;
}

enum atl_code config_factors_answer(Atoll__Access__V1__StoredFactors *factors,
                                    const struct config_answer *answer, struct atl_error *err)
{
    static const char totp[] = "totp:";
    bool is_totp = atl_text_begins(answer->text, totp);
    if (factors->locked_until > answer->now)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("factors-locked",
                                  "the second factors are locked for an hour after too many wrong answers"));
    if (is_totp && config_factors_totp_locked(factors))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("totp-locked", "TOTP is locked after too many wrong codes; use a recovery "
                                                 "key, or ask an administrator to unlock it"));
    if (!(is_totp ? answer_totp(factors, answer->text + sizeof totp - 1, answer->now)
                  : answer_other(factors, answer)))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        ATL_CODED("factor-wrong", "the second factor is wrong or was already used"));
    pb_access_stored_factors_set_logins(factors, factors->logins + 1);
    return ATL_OK;
}
