/* The JSON of WebAuthn. */
#include "core/identity/webauthn.h"

#include <openssl/sha.h>
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/factors.h"
#include "core/tree/datacenter.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/lines.h"

#define HTTPS "https://"

/* Returns "host:port" without the scheme, the default port and a final slash. */
static char *authority_of(const char *origin, struct atl_arena *arena)
{
    const char *start = origin + strlen(HTTPS);
    char *authority = atl_text_lower(atl_arena_strndup(arena, start, strcspn(start, "/")));
    char *port = strchr(authority, ':');
    if (port != NULL && strcmp(port, ":443") == 0)
        *port = '\0';
    return authority;
}

static char *host_of(const char *authority, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, authority, strcspn(authority, ":"));
}

enum atl_code config_ceremony_init(struct config_ceremony *ceremony, const char *datacenter, size_t size,
                                   struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Cluster__V1__WebauthnOptions *options =
        config_datacenter_read(datacenter, size, arena)->webauthn;
    if (options == NULL || (options->id == NULL && options->origin == NULL))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED(
                "webauthn-needs-name",
                "WebAuthn needs the DNS name of the web page; set the cluster option webauthn to id=NAME"));
    *ceremony = (struct config_ceremony){
        .site_name = options->rp ?: "Atoll",
        .origin = options->origin != NULL ? authority_of(options->origin, arena) : NULL,
        .allows_subdomains = !options->has_allow_subdomains || options->allow_subdomains,
        .arena = arena,
    };
    ceremony->relying_party = options->id != NULL ? atl_text_lower(options->id)
                                                  : host_of(authority_of(options->origin, arena), arena);
    return ATL_OK;
}

/* --- options --- */

static void add_text(struct atl_buf *out, const char *before, const char *text)
{
    atl_buf_text(out, before);
    atl_json_string(out, text, strlen(text));
}

/* Writes the list of keys, closes the object, and frees the buffer. */
static char *finish_options(struct atl_buf *out, const struct config_ceremony *ceremony,
                            const Atoll__Access__V1__StoredFactors *factors)
{
    bool first = true;
    atl_buf_char(out, '[');
    for (size_t i = 0; i < factors->n_factor; i++) {
        if (!config_factor_usable(factors->factor[i], "webauthn"))
            continue;
        atl_buf_text(out, first ? "" : ",");
        add_text(out, "{\"type\":\"public-key\",\"id\":", factors->factor[i]->credential);
        atl_buf_char(out, '}');
        first = false;
    }
    add_text(out, "],\"timeout\":120000,\"challenge\":", ceremony->challenge);
    atl_buf_text(out, "}}");
    char *text = atl_arena_strdup(ceremony->arena, out->data);
    atl_buf_done(out);
    return text;
}

char *config_webauthn_create_options(const struct config_ceremony *ceremony, const char *user,
                                     const Atoll__Access__V1__StoredFactors *factors)
{
    struct atl_buf out = {0};
    uint8_t handle[SHA256_DIGEST_LENGTH];
    (void)SHA256((const uint8_t *)user, strlen(user), handle); /* returns its third argument */
    add_text(&out, "{\"publicKey\":{\"rp\":{\"id\":", ceremony->relying_party);
    add_text(&out, ",\"name\":", ceremony->site_name);
    add_text(&out, "},\"user\":{\"id\":", config_base64url(handle, sizeof handle, ceremony->arena));
    add_text(&out, ",\"name\":", user);
    add_text(&out, ",\"displayName\":", user);
    atl_buf_text(&out, "},\"pubKeyCredParams\":[{\"type\":\"public-key\",\"alg\":-7},"
                       "{\"type\":\"public-key\",\"alg\":-8},{\"type\":\"public-key\",\"alg\":-257}],"
                       "\"attestation\":\"none\",\"authenticatorSelection\":{\"userVerification\":"
                       "\"discouraged\"},\"excludeCredentials\":");
    return finish_options(&out, ceremony, factors);
}

char *config_webauthn_get_options(const struct config_ceremony *ceremony,
                                  const Atoll__Access__V1__StoredFactors *factors)
{
    struct atl_buf out = {0};
    add_text(&out, "{\"publicKey\":{\"rpId\":", ceremony->relying_party);
    atl_buf_text(&out, ",\"userVerification\":\"discouraged\",\"allowCredentials\":");
    return finish_options(&out, ceremony, factors);
}

/* --- answers --- */

static bool origin_allowed(const struct config_ceremony *ceremony, const char *origin)
{
    if (!atl_text_begins(origin, HTTPS))
        return false;
    const char *authority = authority_of(origin, ceremony->arena);
    const char *given = ceremony->origin != NULL ? authority : host_of(authority, ceremony->arena);
    const char *allowed = ceremony->origin ?: ceremony->relying_party;
    if (strlen(given) <= strlen(allowed))
        return strcmp(given, allowed) == 0;
    const char *tail = given + strlen(given) - strlen(allowed);
    return ceremony->allows_subdomains && tail[-1] == '.' && strcmp(tail, allowed) == 0;
}

static enum atl_code check_client_data(const struct config_ceremony *ceremony, const char *encoded,
                                       const char *type, struct atl_error *err)
{
    struct atl_bytes bytes = config_base64url_decode(encoded, ceremony->arena);
    json_object *data ATL_JSON_AT_EXIT =
        bytes.data != NULL ? atl_json_parse((const char *)bytes.data, bytes.size) : NULL;
    if (strcmp(atl_json_text(data, "type"), type) != 0)
        return atl_fail(err, ATL_E_INVALID, "value", "is not a browser's answer of the type %s", type);
    if (strcmp(atl_json_text(data, "challenge"), ceremony->challenge) != 0)
        return atl_fail(err, ATL_E_INVALID, "value", "answers another challenge");
    if (atl_json_number(data, "crossOrigin") != 0 || !origin_allowed(ceremony, atl_json_text(data, "origin")))
        return atl_fail(err, ATL_E_INVALID, "value",
                        "comes from '%.100s', which the cluster option webauthn does not allow",
                        atl_json_text(data, "origin"));
    return ATL_OK;
}

static bool add_stored_key(Atoll__Access__V1__KeyProof *proof, const char *credential,
                           const Atoll__Access__V1__StoredFactors *factors)
{
    for (size_t i = 0; i < factors->n_factor; i++) {
        const Atoll__Access__V1__StoredFactor *factor = factors->factor[i];
        if (!config_factor_usable(factor, "webauthn") || strcmp(factor->credential, credential) != 0)
            continue;
        proof->credential = factor->credential;
        proof->public_key = factor->public_key;
        pb_access_key_proof_set_algorithm(proof, factor->algorithm);
        return true;
    }
    return false;
}

enum atl_code config_webauthn_read(const struct config_ceremony *ceremony, const char *answer,
                                   const Atoll__Access__V1__StoredFactors *factors,
                                   Atoll__Access__V1__KeyProof **ret_proof, struct atl_error *err)
{
    struct atl_arena *arena = ceremony->arena;
    json_object *root ATL_JSON_AT_EXIT = atl_json_parse(answer, strlen(answer));
    json_object *response = atl_json_get(root, "response");
    auto proof = pb_access_key_proof_new(arena);
    proof->relying_party = atl_arena_strdup(arena, ceremony->relying_party);
    proof->client_data = atl_json_trimmed(response, "clientDataJSON", arena);
    proof->attestation = atl_json_trimmed(response, "attestationObject", arena);
    proof->authenticator_data = atl_json_trimmed(response, "authenticatorData", arena);
    proof->signature = atl_json_trimmed(response, "signature", arena);
    ATL_TRY(check_client_data(ceremony, proof->client_data,
                              factors != NULL ? "webauthn.get" : "webauthn.create", err));
    if (factors != NULL && !add_stored_key(proof, atl_json_text(root, "id"), factors))
        return atl_fail(err, ATL_E_INVALID, "value", "comes from a key that is not registered");
    *ret_proof = proof;
    return ATL_OK;
}
