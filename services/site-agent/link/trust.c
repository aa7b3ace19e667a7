/* Decides whether a certificate belongs to a site, and learns at the first contact how to decide later. */
#include <string.h>

#include "atoll/site/v1/site.msg.h"
#include "core/release.h"
#include "io/random.h"
#include "link/link.h"
#include "pure/access/site_proof.h"
#include "pure/formats/base64.h"
#include "pure/formats/url.h"
#include "service/service.h"

constexpr int AUTHORITY_MAX_BYTES = 6000;

static bool is_signed_by_site(const struct site_link *link, const struct site_state *state,
                              struct atl_arena *arena)
{
    char nonce[ATL_UUID_SIZE];
    const char *path = atl_arena_format(arena, "/cluster/sites/identity?nonce=%s", atl_random_uuid(nonce));
    const struct atl_http_policy policy = site_link_policy(link, state->fingerprint);
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    if (atl_http_send(client, &(struct atl_http_call){.url = site_link_url(link, state, path, arena)},
                      NULL) != ATL_OK)
        return false;

    const struct atl_buf *body = &atl_http_client_reply(client)->body;
    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(body->data, body->length);
    json_object *proof = atl_json_get(answer, "data");
    const char *fingerprints = atl_json_text(proof, "fingerprints");
    return strcasestr(fingerprints, state->fingerprint) != NULL &&
           atl_site_proof_verify(link->site->key, nonce, fingerprints, atl_json_text(proof, "signature"));
}

/* authority NULL: those of the system, which must also vouch for the name. */
static bool is_issued_by(const struct site_link *link, const struct site_state *state, const char *authority,
                         struct atl_arena *arena)
{
    struct atl_http_policy policy = site_link_policy(link, NULL);
    policy.own_authority = authority;
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    int fd = -1;
    return atl_http_connect(client, site_link_url(link, state, "/", arena), &fd, NULL) == ATL_OK &&
           strcmp(atl_http_client_fingerprint(client), state->fingerprint) == 0;
}

enum atl_code site_link_trust(const struct site_link *link, const struct site_state *state,
                              struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf authority = {0};
    const Atoll__Site__V1__Site *site = link->site;
    if (state->fingerprint[0] == '\0')
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the server shows no certificate");

    if (strcasestr(site->settings->fingerprints ?: "", state->fingerprint) != NULL)
        return ATL_OK;
    if (site->key != NULL && is_signed_by_site(link, state, &arena))
        return ATL_OK;
    if (atl_base64_decode(site->authority, &authority) && is_issued_by(link, state, authority.data, &arena))
        return ATL_OK;
    if (is_issued_by(link, state, NULL, &arena))
        return ATL_OK;
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                    "the certificate %s is not trusted; if it is that of the site, add it to 'fingerprints'",
                    state->fingerprint);
}

static char *read_authority(struct site_link *link, const char *node, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *files = NULL;
    if (site_link_get(link,
                      atl_arena_format(arena, "/nodes/%s/certificates/info", atl_url_escape(node, arena)),
                      &files, NULL) != ATL_OK)
        return NULL;
    const char *pem = atl_json_text(atl_json_find(files, "filename", "pve-root-ca.pem"), "pem");
    return pem[0] != '\0' && strlen(pem) < AUTHORITY_MAX_BYTES ? atl_base64_encode(pem, strlen(pem), arena)
                                                               : NULL;
}

enum atl_code site_link_check_release(struct site_link *link, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *data = NULL;
    struct atl_error cause = {0};
    if (site_link_get(link, "/nodes/localhost/version", &data, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot read the release of the site: %s", cause.text);
    return site_release_check(atl_version(), atl_json_text(data, "repoid"), err);
}

enum atl_code site_link_probe(struct site_link *link, Atoll__Site__V1__Site *site, struct atl_arena *arena,
                              struct atl_error *err)
{
    if (link->token == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", site_link_state(link).error);
    ATL_JSON_AT_EXIT json_object *nodes = NULL;
    struct atl_error first = {0};
    for (size_t i = 0; site_link_get(link, "/nodes", &nodes, i == 0 ? &first : NULL) != ATL_OK;
         site_link_use_next_address(link))
        if (++i == link->addresses.count)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot reach site '%s': %s%s", site->site, first.text,
                            first.code == ATL_E_UNAVAILABLE || first.code == ATL_E_DEADLINE
                                ? ". If it has another address, set 'addresses'"
                                : "");

    ATL_JSON_AT_EXIT json_object *data = NULL;
    if (site_link_get(link, "/cluster/status", &data, NULL) == ATL_E_DENIED)
        return atl_fail(
            err, ATL_E_INVALID, "token",
            "the token lacks Sys.Audit on /; give it a role, or create it without privilege separation");
    const enum atl_code code = site_link_get(link, "/cluster/events?wait=0", &data, &first);
    if (code != ATL_OK && code != ATL_E_UNIMPLEMENTED)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot reach site '%s': %s", site->site, first.text);
    if (code == ATL_OK)
        ATL_TRY(site_link_check_release(link, err));

    pb_site_site_set_type(site, code == ATL_OK ? "atoll" : "pve");
    if (site->key == NULL)
        site->authority =
            read_authority(link, atl_json_text(atl_json_find(nodes, "status", "online"), "node"), arena)
                ?: site->authority;
    return ATL_OK;
}
