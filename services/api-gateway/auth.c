/*
 * Authentication: exchanges a credential for config-store's signed assertion, and caches it until it expires.
 */
#include <openssl/evp.h>
#include <string.h>

#include "atoll/store/v1/identity.msg.h"
#include "gateway.h"
#include "pure/base/text.h"

constexpr int RENEW_BEFORE = 20; /* renew an assertion this many seconds before it expires */

static void hash_secret(const char *first, const char *text, uint8_t ret[GATEWAY_DIGEST_SIZE])
{
    static const EVP_MD *sha256;
    static EVP_MD_CTX *context;
    if (context == NULL) {
        sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
        context = EVP_MD_CTX_new();
        atl_assert(sha256 != NULL);
        atl_assert(context != NULL);
    }
    unsigned int size = 0;
    bool ok = EVP_DigestInit_ex(context, sha256, NULL) == 1 && EVP_DigestUpdate(context, first, 1) == 1 &&
              EVP_DigestUpdate(context, text, strlen(text)) == 1 &&
              EVP_DigestFinal_ex(context, ret, &size) == 1;
    atl_assert(ok);
    atl_assert(size == GATEWAY_DIGEST_SIZE);
}

/*
 * A change made with a ticket needs the CSRF token. Uploads are exempt because their clients do not send it.
 */
static bool needs_csrf(const struct gateway_call *call)
{
    return call->credential.kind == GATEWAY_TICKET && call->verb != ATL_GET &&
           !(call->match.rpc->flags & ATL_R_UPLOAD);
}

static void use_session(struct gateway_call *call, const struct gateway_session *session)
{
    call->user = atl_arena_strdup(&call->request->arena, session->user);
    call->assertion = atl_arena_copy(&call->request->arena, session->assertion, session->assertion_size);
    call->assertion_size = session->assertion_size;
}

static void cache_session(struct gateway_call *call, const Atoll__Store__V1__AuthenticateReply *reply)
{
    struct gateway_session *session = gateway_sessions_put(call->gateway->sessions, call->key);
    session->assertion_size = protobuf_c_message_pack(&reply->assertion->base, session->assertion);
    session->expires = reply->expires;
    (void)atl_copy(session->user, sizeof session->user, reply->user); /* may truncate; log only */
    if (reply->token != NULL) {
        size_t length = strlen(session->user);
        (void)atl_copy(session->user + length, sizeof session->user - length, "!");
        length = strlen(session->user);
        (void)atl_copy(session->user + length, sizeof session->user - length, reply->token);
    }
    if (needs_csrf(call))
        hash_secret("c", call->credential.csrf ?: "", session->csrf);
    use_session(call, session);
}

static void on_authenticated(struct gateway_call *call, const struct atl_reply *reply)
{
    if (reply->code == ATL_E_UNAUTHENTICATED)
        gateway_sessions_remove(call->gateway->sessions, call->key);
    if (reply->code != ATL_OK) {
        gateway_fail_reply(call, reply);
        return;
    }
    const Atoll__Store__V1__AuthenticateReply *answer =
        (const Atoll__Store__V1__AuthenticateReply *)reply->output;
    if (protobuf_c_message_get_packed_size(&answer->assertion->base) > GATEWAY_ASSERTION_MAX) {
        gateway_fail_text(call, 500, "the assertion of config-store is too large");
        return;
    }
    cache_session(call, answer);
    call->then(call);
}

static void request_assertion(struct gateway_call *call)
{
    auto input = pb_store_authenticate_request();
    if (call->credential.kind == GATEWAY_TOKEN)
        pb_store_authenticate_request_set_token(&input, call->credential.value);
    else
        pb_store_authenticate_request_set_ticket(&input, call->credential.value);
    pb_store_authenticate_request_set_write(&input, needs_csrf(call));
    if (input.write)
        pb_store_authenticate_request_set_csrf(&input, call->credential.csrf);
    gateway_call_own(call, &atl_rpc_store_v1_Identity_Authenticate, &input.base, on_authenticated);
}

bool gateway_is_login(const struct gateway_call *call)
{
    const struct atl_rpc *rpc = call->match.rpc;
    return rpc != NULL && rpc->perm != NULL && rpc->perm->world && call->verb != ATL_GET;
}

void gateway_propagate_revision(const struct gateway_call *call, const struct atl_reply *reply)
{
    const char *path = call->match.rpc->path;
    if (call->verb == ATL_GET || gateway_is_login(call))
        return;
    if (atl_text_begins(path, "/access/") || atl_text_begins(path, "/pools"))
        gateway_sessions_advance_all(call->gateway->sessions, reply->revision);
}

/* For methods that need no login. Notes the user's name for the log and the count of failures. */
static void admit_world(struct gateway_call *call)
{
    const char *name = gateway_params_find(&call->params, "username");
    const char *realm = gateway_params_find(&call->params, "realm");
    call->user = name ?: "-";
    if (name != NULL && realm != NULL && strchr(name, '@') == NULL)
        call->user = atl_arena_format(&call->request->arena, "%s@%s", name, realm);
    call->then(call);
}

bool gateway_authenticate_again(struct gateway_call *call, const struct atl_reply *reply,
                                void (*then)(struct gateway_call *call))
{
    if (reply->code != ATL_E_UNAUTHENTICATED || !call->was_cached || call->retried)
        return false;
    call->retried = true;
    gateway_lane_leave(call);
    struct gateway_session *session = gateway_sessions_find(call->gateway->sessions, call->key);
    if (session != NULL)
        session->expires = 0;
    gateway_authenticate(call, then);
    return true;
}

void gateway_authenticate(struct gateway_call *call, void (*then)(struct gateway_call *call))
{
    const struct atl_rpc *rpc = call->match.rpc;
    call->then = then;
    call->was_cached = false;
    gateway_credential_find(&call->request->head, &call->request->arena, &call->credential);
    enum gateway_credential_kind kind = call->credential.kind;
    if (kind == GATEWAY_TOKEN && (rpc->flags & ATL_R_NO_TOKEN)) {
        gateway_fail_text(call, 403, "Permission check failed - API tokens are not allowed here");
        return;
    }
    if (rpc->perm != NULL && rpc->perm->world && !gateway_cookie_is_renewal(call)) {
        admit_world(call);
        return;
    }
    if (kind == GATEWAY_NO_CREDENTIAL) {
        gateway_fail_text(call, 401, "No ticket");
        return;
    }
    hash_secret(kind == GATEWAY_TOKEN ? "t" : "k", call->credential.value, call->key);
    const struct gateway_session *session = gateway_sessions_find(call->gateway->sessions, call->key);
    bool valid = session != NULL && session->expires > atl_clock_wall_seconds() + RENEW_BEFORE;
    if (valid && needs_csrf(call)) {
        uint8_t csrf[GATEWAY_DIGEST_SIZE];
        hash_secret("c", call->credential.csrf ?: "", csrf);
        valid = atl_equal_secret(csrf, session->csrf, sizeof csrf);
    }
    if (!valid) {
        request_assertion(call);
        return;
    }
    call->was_cached = true;
    use_session(call, session);
    call->then(call);
}
