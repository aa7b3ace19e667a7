/*
 * Keys and signatures with cjose. cjose includes jansson, which clashes with json-c, so this file must not
 * include json-c.
 */
#include "certificate/jws.h"

#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "pure/codec/json_write.h"

/* Returns the key as JSON, and releases it. A NULL key gives NULL. */
static char *export_key(cjose_jwk_t *key, bool with_secret, struct atl_arena *arena)
{
    if (key == NULL)
        return NULL;
    ATL_FREE_AT_EXIT char *text = cjose_jwk_to_json(key, with_secret, NULL);
    (void)cjose_jwk_release(key);
    return atl_arena_copy_text(arena, text);
}

char *node_create_jwk(struct atl_arena *arena)
{
    char *jwk = export_key(cjose_jwk_create_EC_random(CJOSE_JWK_EC_P_256, NULL), true, arena);
    atl_assert(jwk != NULL);
    return jwk;
}

char *node_public_jwk(const char *jwk, struct atl_arena *arena)
{
    return export_key(cjose_jwk_import(jwk, strlen(jwk), NULL), false, arena);
}

/* Hashes the sorted members of the public key, as RFC 7638 requires. */
char *node_thumbprint(const char *jwk, struct atl_arena *arena)
{
    const char *public_jwk = node_public_jwk(jwk, arena);
    json_auto_t *key = public_jwk != NULL ? json_loads(public_jwk, 0, NULL) : NULL;
    if (key == NULL)
        return NULL;

    (void)json_object_del(key, "kid");
    ATL_FREE_AT_EXIT char *text = json_dumps(key, JSON_COMPACT | JSON_SORT_KEYS);
    ATL_FREE_AT_EXIT char *encoded = NULL;
    uint8_t hash[SHA256_DIGEST_LENGTH];
    size_t length = 0;
    if (text == NULL || !cjose_base64url_encode(SHA256((const uint8_t *)text, strlen(text), hash),
                                                sizeof hash, &encoded, &length, NULL))
        return NULL;
    return atl_arena_strndup(arena, encoded, length);
}

static char *flatten(cjose_jws_t *jws, struct atl_arena *arena)
{
    const char *compact = NULL;
    if (!cjose_jws_export(jws, &compact, NULL))
        return NULL;
    char *rest = atl_arena_strdup(arena, compact);
    const char *header = strsep(&rest, ".");
    const char *payload = strsep(&rest, ".");
    return atl_json_format(arena, "{'protected':'%s','payload':'%s','signature':'%s'}", header, payload,
                           rest);
}

char *node_sign(const char *jwk, const char *header, const char *payload, struct atl_arena *arena)
{
    json_auto_t *members = json_loads(header, 0, NULL);
    cjose_jwk_t *key = members != NULL ? cjose_jwk_import(jwk, strlen(jwk), NULL) : NULL;
    if (key == NULL)
        return NULL;
    cjose_jws_t *jws = cjose_jws_sign(key, members, (const uint8_t *)payload, strlen(payload), NULL);
    char *text = jws != NULL ? flatten(jws, arena) : NULL;
    cjose_jws_release(jws);
    (void)cjose_jwk_release(key);
    return text;
}
