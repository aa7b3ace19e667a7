/* POST /access/tfa/USER: the challenge for a new factor, and the factor itself. */
#include <string.h>

#include "atoll/access/v1/factors.msg.h"
#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/totp.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/password.h"
#include "identity/rpc_factors.h"
#include "io/random.h"
#include "pure/formats/json_read.h"

struct add_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Access__V1__AddFactorRequest *input;
    Atoll__Access__V1__StoredFactor *factor;
    Atoll__Access__V1__AddFactorReply *reply;
};

static bool has_type(const struct add_op *op, const char *type)
{
    return strcmp(op->input->type, type) == 0;
}

/* --- challenges --- */

static const char *challenge_purpose(const struct add_op *op)
{
    return atl_arena_format(op->arena, "register %s by %s", op->input->userid,
                            atl_request_principal(op->request)->user);
}

static enum atl_code create_key_challenge(const struct add_op *op, struct atl_error *err)
{
    struct config_ceremony ceremony;
    ATL_TRY(config_ceremony_load(op->config, &ceremony, op->arena, err));
    const struct config_signer signer = config_identity_signer(op->config->identity, op->arena);
    const char *text = config_signed_create(&signer, challenge_purpose(op), config_new_nonce(op->arena));
    ceremony.challenge = config_base64url(text, strlen(text), op->arena);
    op->reply->challenge = config_webauthn_create_options(
        &ceremony, op->input->userid,
        config_factors_load(op->config, atl_authorizer_acl(op->config->authorizer), op->input->userid,
                            op->arena));
    return ATL_OK;
}

static void send_challenge(void *user)
{
    const struct add_op *op = user;
    uint8_t secret[CONFIG_TOTP_SECRET_SIZE];
    struct atl_error error;
    if (has_type(op, "totp")) {
        atl_random_bytes_or_abort(secret, sizeof secret);
        op->reply->challenge = config_totp_uri(op->input->userid, secret, op->arena);
    } else if (create_key_challenge(op, &error) != ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    (void)atl_request_reply(op->request, &op->reply->base);
}

/* Clients send back either the options that they got, or only the challenge in them. */
static const char *read_key_challenge(const struct add_op *op)
{
    const char *given = op->input->challenge ?: "";
    json_object *options ATL_JSON_AT_EXIT = atl_json_parse(given, strlen(given));
    if (options != NULL)
        given = atl_arena_strdup(op->arena, atl_json_text(atl_json_get(options, "publicKey"), "challenge"));
    const struct config_signer signer = config_identity_signer(op->config->identity, op->arena);
    const char *text = (const char *)config_base64url_decode(given, op->arena).data;
    return text != NULL && config_signed_read(&signer, challenge_purpose(op), text) != NULL ? given : NULL;
}

/* --- factors --- */

static bool store_factor(struct config_edit *edit, const void *params)
{
    const struct add_op *op = params;
    struct atl_error error;
    Atoll__Access__V1__StoredFactors *factors = config_factors_begin_change(edit, op->input->userid);
    if (factors == NULL)
        return false;
    if (config_factors_add(factors, op->factor, op->arena, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_factors_end_change(edit, op->input->userid, factors);
    config_edit_reply(edit, &op->reply->base);
    return true;
}

static void on_key_read(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                        void *user)
{
    const struct add_op *op = user;
    if (reply == NULL) {
        atl_request_fail(op->request, error, NULL);
        return;
    }
    op->factor->credential = reply->proof->credential;
    op->factor->public_key = reply->proof->public_key;
    pb_access_stored_factor_set_algorithm(op->factor, reply->proof->algorithm);
    pb_access_stored_factor_set_counter(op->factor, reply->proof->counter);
    config_edit_run(op->config, op->request, store_factor, op);
}

/* These three answer the request later, unless they return an error. */
static enum atl_code add_key(struct add_op *op, struct atl_error *err)
{
    auto call = pb_access_helper_request();
    struct config_ceremony ceremony;
    ATL_TRY(config_ceremony_load(op->config, &ceremony, op->arena, err));
    ceremony.challenge = read_key_challenge(op);
    if (ceremony.challenge == NULL)
        return atl_fail(err, ATL_E_INVALID, "challenge", "is missing, invalid or expired; ask for a new one");
    ATL_TRY(config_webauthn_read(&ceremony, op->input->value, NULL, &call.proof, err));
    pb_access_helper_request_set_job(&call, "key-register");
    config_helper_call(op->config, op->request, &call, on_key_read, op);
    return ATL_OK;
}

static enum atl_code add_totp(struct add_op *op, struct atl_error *err)
{
    uint64_t step = 0;
    if (op->input->totp == NULL)
        return atl_fail(err, ATL_E_INVALID, "totp", "is required with a code");
    ATL_TRY(config_totp_check(op->input->totp, op->input->value, atl_clock_wall_seconds(), &step, err));
    op->factor->totp = op->input->totp;
    pb_access_stored_factor_set_counter(op->factor, step); /* this code is used up */
    config_edit_run(op->config, op->request, store_factor, op);
    return ATL_OK;
}

static enum atl_code add_recovery_keys(struct add_op *op, struct atl_error *err)
{
    struct config_recovery_random random;
    if (op->input->value != NULL)
        return atl_fail(err, ATL_E_INVALID, "value", "does not apply to recovery keys");
    atl_random_bytes_or_abort(&random, sizeof random);
    op->reply->recovery = config_recovery_create(op->factor, &random, op->arena);
    op->reply->n_recovery = CONFIG_RECOVERY_KEYS;
    config_edit_run(op->config, op->request, store_factor, op);
    return ATL_OK;
}

static void add_factor(void *user)
{
    struct add_op *op = user;
    struct atl_error error = {0};
    auto info = pb_access_factor_new(op->arena);
    char uuid[ATL_UUID_SIZE];
    info->type = op->input->type;
    info->id = has_type(op, "recovery") ? info->type : atl_arena_strdup(op->arena, atl_random_uuid(uuid));
    pb_access_factor_set_description(info, op->input->description ?: "");
    pb_access_factor_set_created(info, atl_clock_wall_seconds());
    pb_access_factor_set_enable(info, true);
    op->factor = pb_access_stored_factor_new(op->arena);
    op->factor->info = info;
    op->reply->id = info->id;
    enum atl_code (*add)(struct add_op *, struct atl_error *) = has_type(op, "totp") ? add_totp : add_key;
    if ((has_type(op, "recovery") ? add_recovery_keys : add)(op, &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
}

enum atl_code config_handle_add_factor(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__AddFactorRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct add_op *op = atl_arena_new(arena, struct add_op);
    *op = (struct add_op){.config = config,
                          .request = request,
                          .arena = arena,
                          .input = in,
                          .reply = pb_access_add_factor_reply_new(arena)};
    if (has_type(op, "u2f") || has_type(op, "yubico"))
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "type",
                        "%s is not implemented; register the key as webauthn", op->input->type);
    if (has_type(op, "recovery") || op->input->value != NULL)
        config_factors_confirm(config, request, op->input->password, add_factor, op);
    else if (strcmp(atl_request_principal(request)->user, "root@pam") == 0)
        send_challenge(op);
    else /* a wrong password shows before the user touches the key */
        config_password_confirm(config, request, "password", op->input->password, send_challenge, op);
    return ATL_OK;
}
