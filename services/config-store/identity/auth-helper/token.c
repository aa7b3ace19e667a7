/* Verifies the signature of an ID token with cjose. */
#include <cjose/cjose.h>
#include <string.h>

#include "core/identity/encoding.h"
#include "identity/auth-helper/helper.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int KEYS_MAX = 32;

/* Returns the type of key for an algorithm, or NULL for "none" and for shared secrets. */
static const char *key_type_of(const char *algorithm)
{
    if (atl_text_begins(algorithm, "RS") || atl_text_begins(algorithm, "PS"))
        return "RSA";
    return atl_text_begins(algorithm, "ES") ? "EC" : NULL;
}

static bool signed_with(cjose_jws_t *token, json_object *entry, const char *type)
{
    const char *wanted = cjose_header_get(cjose_jws_get_protected(token), CJOSE_HDR_KID, NULL);
    if (strcmp(atl_json_text(entry, "kty"), type) != 0 || strcmp(atl_json_text(entry, "use"), "enc") == 0 ||
        (wanted != NULL && strcmp(atl_json_text(entry, "kid"), wanted) != 0))
        return false;
    const char *text = json_object_to_json_string_ext(entry, JSON_C_TO_STRING_PLAIN);
    cjose_jwk_t *key = cjose_jwk_import(text, strlen(text), NULL);
    if (key == NULL)
        return false;
    bool holds = cjose_jws_verify(token, key, NULL);
    (void)cjose_jwk_release(key);
    return holds;
}

/* cjose refuses an algorithm that it does not know like a damaged token, so this reads the header first. */
static enum atl_code read_key_type(const char *token, struct atl_arena *arena, const char **ret_type,
                                   struct atl_error *err)
{
    const struct atl_bytes bytes =
        config_base64url_decode(atl_arena_strndup(arena, token, strcspn(token, ".")), arena);
    json_object *header ATL_JSON_AT_EXIT =
        bytes.data != NULL ? atl_json_parse((const char *)bytes.data, bytes.size) : NULL;
    const char *algorithm = atl_json_text(header, "alg");
    if (algorithm[0] == '\0')
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the provider sent no signed ID token");
    if (atl_json_get(header, "enc") != NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the provider must not encrypt ID tokens");
    const char *type = key_type_of(algorithm);
    if (type == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the provider must sign ID tokens with RSA or ECDSA, such as RS256, not with '%.20s'",
                        algorithm);
    *ret_type = type;
    return ATL_OK;
}

static enum atl_code check_signature(cjose_jws_t *token, const char *type, const char *key_set,
                                     struct atl_error *err)
{
    json_object *keys ATL_JSON_AT_EXIT = atl_json_parse(key_set, strlen(key_set));
    for (size_t i = 0; i < KEYS_MAX && atl_json_item(keys, "keys", i) != NULL; i++)
        if (signed_with(token, atl_json_item(keys, "keys", i), type))
            return ATL_OK;
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "no key of the provider has signed the ID token");
}

enum atl_code config_token_verify(const char *token, const char *key_set, struct atl_arena *arena,
                                  char **ret_claims, struct atl_error *err)
{
    const char *type = "";
    ATL_TRY(read_key_type(token, arena, &type, err));
    cjose_jws_t *parsed = cjose_jws_import(token, strlen(token), NULL);
    if (parsed == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the ID token is damaged");
    uint8_t *payload = NULL;
    size_t size = 0;
    enum atl_code code = check_signature(parsed, type, key_set, err);
    if (code == ATL_OK && !cjose_jws_get_plaintext(parsed, &payload, &size, NULL))
        code = atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the ID token is empty");
    if (code == ATL_OK)
        *ret_claims = atl_arena_strndup(arena, (const char *)payload, size);
    cjose_jws_release(parsed);
    return code;
}
