/* The second step of a login: the challenge, and the check of its answer. */
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "identity/factor_files.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/login.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "pure/formats/url.h"

/* Clients read the JSON between this text and the next colon. */
#define CHALLENGE_PREFIX "PVE:!tfa!"
#define WEBAUTHN_PREFIX  "webauthn:"

static const char no_factor[] = "a second factor is required, and the user has none; an administrator can "
                                "create recovery keys";

static Atoll__Access__V1__StoredFactors *load_factors(const struct config_login *login)
{
    return config_factors_load(login->config, atl_authorizer_acl(login->config->authorizer), login->user,
                               atl_request_arena(login->request));
}

static bool needs_factor(const struct config_login *login, const Atoll__Access__V1__StoredFactors *factors)
{
    const struct atl_user *entry = atl_acl_user(atl_authorizer_acl(login->config->authorizer), login->user);
    return (entry != NULL && config_factors_needed(entry->keys, factors)) ||
           config_factor_of_realm(login->config, login->user, atl_request_arena(login->request)) != NULL;
}

/* --- the challenge --- */

/* A new password or a completed login ends all challenges of the user. */
static const char *challenge_purpose(const struct config_login *login,
                                     const Atoll__Access__V1__StoredFactors *factors)
{
    return atl_arena_format(atl_request_arena(login->request), "challenge %s %" PRIu64 " %" PRIu64,
                            login->user, login->stamp, factors->logins);
}

static const char *read_challenge(const struct config_login *login,
                                  const Atoll__Access__V1__StoredFactors *factors)
{
    const struct config_signer signer =
        config_identity_signer(login->config->identity, atl_request_arena(login->request));
    const char *payload = config_signed_read(&signer, challenge_purpose(login, factors), login->challenge);
    return payload != NULL ? config_url_unescape(payload + strlen(CHALLENGE_PREFIX), signer.arena) : NULL;
}

/* Returns the JSON that tells the client which answers are possible. */
static const char *list_offers(const struct config_login *login,
                               const Atoll__Access__V1__StoredFactors *factors)
{
    struct atl_arena *arena = atl_request_arena(login->request);
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    struct config_ceremony ceremony;
    atl_json_add(&out, "{'totp':%s", atl_json_bool(config_factors_usable(factors, "totp")));
    if (config_factors_usable(factors, "recovery")) {
        atl_buf_text(&out, ",\"recovery\":[0");
        for (size_t i = 1; i < config_factors_find(factors, "recovery")->n_recovery; i++)
            atl_buf_printf(&out, ",%zu", i);
        atl_buf_char(&out, ']');
    }
    if (config_factors_usable(factors, "webauthn") &&
        config_ceremony_load(login->config, &ceremony, arena, NULL) == ATL_OK) {
        ceremony.challenge = config_new_nonce(arena);
        atl_json_add(&out, ",'webauthn':%s", config_webauthn_get_options(&ceremony, factors));
    }
    return atl_arena_format(arena, "%s}", out.data);
}

static void send_challenge(const struct config_login *login, const Atoll__Access__V1__StoredFactors *factors)
{
    struct atl_arena *arena = atl_request_arena(login->request);
    const struct config_signer signer = config_identity_signer(login->config->identity, arena);
    const char *payload =
        atl_arena_format(arena, CHALLENGE_PREFIX "%s", atl_url_escape(list_offers(login, factors), arena));
    auto reply = pb_access_login_reply();
    pb_access_login_reply_set_need_tfa(&reply, true);
    pb_access_login_reply_set_username(&reply, login->user);
    reply.ticket = config_signed_create(&signer, challenge_purpose(login, factors), payload);
    /* Clients read the token before they look at NeedTFA. It is useless without a ticket. */
    reply.csrfpreventiontoken = config_identity_csrf(login->config->identity, login->user, arena);
    (void)atl_request_reply(login->request, &reply.base);
}

/* --- the answer --- */

struct answer_op { /* lives as long as the request */
    const struct config_login *login;
    struct config_answer answer;
    struct atl_error verdict;
    const char *key_fault; /* why a WebAuthn answer was not verified, or NULL */
};

/* A failed write hides the verdict, because the attempt was not counted. */
static void on_recorded(const struct config_store_result *result, void *user)
{
    const struct answer_op *op = user;
    if (result->code != ATL_OK)
        config_login_fail(op->login, &result->error);
    else if (result->repeated)
        config_login_refuse(op->login, "the request was repeated");
    else if (op->verdict.code != ATL_OK)
        config_login_explain(op->login, op->key_fault ?: op->verdict.text);
    else
        config_login_finish(op->login);
}

static bool record_answer(struct config_edit *edit, const void *params)
{
    struct answer_op *op = *(struct answer_op *const *)params;
    const struct config_login *login = op->login;
    Atoll__Access__V1__StoredFactors *factors =
        config_factors_load(edit->config, edit->acl, login->user, atl_request_arena(edit->request));
    if (factors->n_factor == 0 || (login->challenge != NULL && read_challenge(login, factors) == NULL)) {
        config_login_refuse(login, "the challenge was already used");
        return false;
    }
    op->answer.now = atl_clock_wall_seconds();
    op->verdict.code = config_factors_answer(factors, &op->answer, &op->verdict);
    if (op->verdict.code == ATL_E_STATE) {
        config_login_explain(login, op->verdict.text);
        return false;
    }
    config_factors_store(edit, login->user, factors);
    config_edit_commit(edit, on_recorded, op);
    return true;
}

static void record(struct answer_op *op)
{
    struct atl_request *request = op->login->request;
    config_edit_run(op->login->config, request, record_answer,
                    atl_arena_copy(atl_request_arena(request), &op, sizeof(struct answer_op *)));
}

static void on_key_verified(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                            void *user)
{
    struct answer_op *op = user;
    if (reply == NULL && error->code != ATL_E_UNAUTHENTICATED) {
        config_login_fail(op->login, error);
        return;
    }
    if (reply != NULL) {
        op->answer.credential = reply->proof->credential;
        op->answer.counter = reply->proof->counter;
    }
    record(op);
}

static void verify_key(struct answer_op *op, const Atoll__Access__V1__StoredFactors *factors,
                       const char *offers)
{
    const struct config_login *login = op->login;
    struct atl_arena *arena = atl_request_arena(login->request);
    json_object *parsed ATL_JSON_AT_EXIT = atl_json_parse(offers, strlen(offers));
    char *nonce =
        atl_json_trimmed(atl_json_get(atl_json_get(parsed, "webauthn"), "publicKey"), "challenge", arena);
    auto input = pb_access_helper_request();
    struct config_ceremony ceremony;
    struct atl_error error = {0};
    if (nonce == NULL || config_ceremony_load(login->config, &ceremony, arena, NULL) != ATL_OK) {
        config_login_explain(login, "the challenge offers no security key");
        return;
    }
    ceremony.challenge = nonce;
    if (config_webauthn_read(&ceremony, login->answer + strlen(WEBAUTHN_PREFIX), factors, &input.proof,
                             &error) != ATL_OK) {
        op->key_fault = atl_arena_format(arena, "the answer of the security key %s", error.text);
        record(op);
        return;
    }
    pb_access_helper_request_set_job(&input, "key-verify");
    config_helper_call(login->config, login->request, &input, on_key_verified, op);
}

static struct answer_op *new_answer(const struct config_login *login)
{
    struct answer_op *op = atl_arena_new(atl_request_arena(login->request), struct answer_op);
    *op = (struct answer_op){.login = login, .answer = {.text = login->answer}};
    return op;
}

void config_login_answer(struct config_login *login)
{
    const Atoll__Access__V1__StoredFactors *factors = load_factors(login);
    const char *offers = read_challenge(login, factors);
    if (offers == NULL)
        config_login_refuse(login, "the challenge is invalid, used or expired");
    else if (atl_text_begins(login->answer, WEBAUTHN_PREFIX))
        verify_key(new_answer(login), factors, offers);
    else
        record(new_answer(login));
}

/* --- which step comes next --- */

void config_login_continue(struct config_login *login)
{
    struct atl_subject subject;
    if (!config_login_check_account(login, &subject))
        return;
    const Atoll__Access__V1__StoredFactors *factors = load_factors(login);
    if (!needs_factor(login, factors))
        config_login_finish(login);
    else if (!config_factors_usable(factors, NULL))
        config_login_explain(login, no_factor);
    else if (login->answer != NULL)
        record(new_answer(login));
    else if (login->path != NULL) /* such a caller takes the status 200 as a yes */
        config_login_explain(login, "a second factor is required; give otp, or a ticket as the password");
    else
        send_challenge(login, factors);
}

static bool had_factor(const Atoll__Access__V1__StoredFactors *factors, int64_t time)
{
    for (size_t i = 0; i < factors->n_factor; i++)
        if (factors->factor[i]->info->created <= time)
            return true;
    return false;
}

void config_login_renew(const struct config_login *login, int64_t issued_at)
{
    const Atoll__Access__V1__StoredFactors *factors = load_factors(login);
    if (!needs_factor(login, factors) || had_factor(factors, issued_at))
        config_login_finish(login);
    else
        config_login_explain(login, factors->n_factor == 0 ? no_factor
                                                           : "the ticket is older than the second factor");
}
