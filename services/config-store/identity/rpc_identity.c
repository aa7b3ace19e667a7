/* The Identity service: Authenticate, LocalAssertion and SetPassword. */
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/identity.msg.h"
#include "bus/handlers.h"
#include "core/identity/names.h"
#include "core/identity/rights.h"
#include "core/identity/secrets.h"
#include "identity/identity.h"
#include "io/log.h"
#include "pure/codec/codec.h"
#include "tree/file_edit.h"

static void reply_assertion(struct config_service *config, struct atl_request *request,
                            struct atl_assertion caller)
{
    struct atl_arena *arena = atl_request_arena(request);
    size_t size = 0;
    const uint8_t *packed = config_identity_assert(config->identity, &caller, arena, &size);
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    auto reply = pb_store_authenticate_reply();
    reply.assertion = atoll__bus__v1__signed_assertion__unpack(&allocator, size, packed);
    reply.user = atl_arena_strdup(arena, caller.user);
    reply.token = atl_arena_copy_text(arena, caller.token);
    reply.expires = caller.expires;
    (void)atl_request_reply(request, &reply.base);
}

/*
 * Checks that the user exists, is enabled and has not expired. This also applies to remote logins of
 * root@pam.
 */
static enum atl_code check_user(const struct config_service *config, const char *user, const char *token,
                                struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_acl *acl = atl_authorizer_acl(config->authorizer);
    if (config_rights_locked_out(acl, user, atl_clock_wall_seconds()))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        ATL_CODED("login-failed", "authentication failure"));
    struct atl_subject subject;
    return atl_subject_init(&subject, acl, user, token, atl_clock_wall_seconds(), arena, err);
}

static enum atl_code authenticate_ticket(const struct config_service *config,
                                         const Atoll__Store__V1__AuthenticateRequest *input,
                                         struct atl_arena *arena, const char **ret_user,
                                         struct atl_error *err)
{
    const char *user = NULL;
    ATL_TRY(config_identity_ticket_user(config->identity, input->ticket, arena, &user, err));
    ATL_TRY(check_user(config, user, NULL, arena, err));
    bool write = !input->has_write || input->write;
    if (write && (input->csrf == NULL || !config_identity_csrf_valid(config->identity, input->csrf, user)))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "Permission denied - invalid csrf token");
    *ret_user = user;
    return ATL_OK;
}

static enum atl_code authenticate_token(const struct config_service *config, const char *text,
                                        struct atl_arena *arena, struct atl_token_text *ret_token,
                                        struct atl_error *err)
{
    ATL_TRY(atl_token_split(text, arena, ret_token, err));
    size_t size = 0;
    const char *file = config_text_ahead(config, CONFIG_TOKENS, &size);
    const char *id = atl_arena_format(arena, "%s!%s", ret_token->user, ret_token->id);
    const char *stored_hash = config_secret_get(file, id, ' ', arena);
    /* Do the same work for an unknown token. */
    static const char none[] = "sha256:00000000000000000000000000000000:"
                               "0000000000000000000000000000000000000000000000000000000000000000";
    bool matches = atl_token_matches(stored_hash ?: none, ret_token->secret);
    if (!matches || stored_hash == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "invalid token value!");
    return check_user(config, ret_token->user, ret_token->id, arena, err);
}

static enum atl_code handle_authenticate(struct config_service *config, struct atl_request *request,
                                         const Atoll__Store__V1__AuthenticateRequest *params,
                                         struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_token_text token = {0};
    const char *caller = NULL;
    uint64_t session = 0;
    (void)config_store_tree(config->store); /* authenticate only against committed data */
    enum atl_code code = ATL_OK;
    if (params->token != NULL) {
        code = authenticate_token(config, params->token, arena, &token, err);
        caller = token.user;
    } else if (params->ticket != NULL) {
        code = authenticate_ticket(config, params, arena, &caller, err);
        session = atl_ticket_logout_id(params->ticket);
    } else {
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "No ticket");
    }
    if (code != ATL_OK)
        return code;
    reply_assertion(
        config, request,
        (struct atl_assertion){.user = caller, .token = token.id, .has_stamp = true, .session = session});
    return ATL_OK;
}

enum atl_code config_identity_name_caller(const struct config_service *config, const char *authid,
                                          struct atl_arena *arena, struct atl_assertion *ret_caller,
                                          struct atl_error *err)
{
    const char *token = strchr(authid, '!');
    *ret_caller = (struct atl_assertion){.user = atl_arena_strndup(arena, authid, strcspn(authid, "!")),
                                         .token = token != NULL ? token + 1 : NULL,
                                         .has_stamp = strcmp(authid, "root@pam") != 0};
    if (ret_caller->has_stamp &&
        check_user(config, ret_caller->user, ret_caller->token, arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_DENIED, NULL, "%s is disabled, expired or deleted", authid);
    return ATL_OK;
}

static enum atl_code handle_local(struct config_service *config, struct atl_request *request,
                                  const Atoll__Store__V1__LocalAssertionRequest *in, struct atl_error *err)
{
    struct atl_assertion caller;
    ATL_TRY(config_identity_name_caller(config, in->authid ?: "root@pam", atl_request_arena(request), &caller,
                                        err));
    reply_assertion(config, request, caller);
    return ATL_OK;
}

/* --- SetPassword
 * -------------------------------------------------------------------------------------------- */

struct set_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__SetPasswordRequest *input;
    const char *hash;
};

static void reply_set(const struct config_store_result *result, void *user)
{
    struct atl_request *request = user;
    auto reply = pb_store_set_password_reply();
    if (result->code != ATL_OK)
        atl_request_fail(request, &result->error, NULL);
    else
        (void)atl_request_reply(request, &reply.base);
}

static bool store_password(struct config_edit *edit, const void *params)
{
    const struct set_op *set_op = params;
    const Atoll__Store__V1__SetPasswordRequest *input = set_op->input;
    if (atl_acl_user(edit->acl, input->userid) == NULL) {
        if (!input->has_create || !input->create) {
            config_refuse(edit->request, ATL_E_ABSENT, "userid",
                          ATL_CODED("user-absent", "no such user ('%s')"), input->userid);
            return false;
        }
        struct atl_error error;
        if (config_name_check_user(input->userid, &error) != ATL_OK)
            return config_edit_refuse(edit, &error);
    }
    atl_acl_add_user(edit->acl, input->userid)->stamp = config_new_stamp();
    edit->urgent = true;
    if (input->has_administrator && input->administrator)
        atl_acl_add_rule(edit->acl, &(const struct atl_rule){.path = "/",
                                                             .subject = input->userid,
                                                             .role = "Administrator",
                                                             .kind = ATL_SUBJECT_USER,
                                                             .propagate = true});
    config_edit_users(edit);
    config_edit_password(edit, input->userid, set_op->hash);
    config_edit_commit(edit, reply_set, edit->request);
    return true;
}

static void on_hashed(const struct config_check_result *result, void *user)
{
    struct set_op *set_op = user;
    if (result->code != ATL_OK) {
        atl_request_fail(set_op->request, &result->error, NULL);
        return;
    }
    set_op->hash = atl_arena_strdup(atl_request_arena(set_op->request), result->hash);
    config_edit_run(set_op->config, set_op->request, store_password, set_op);
}

static enum atl_code handle_set_password(struct config_service *config, struct atl_request *request,
                                         const Atoll__Store__V1__SetPasswordRequest *params,
                                         struct atl_error *err)
{
    size_t length = strlen(params->userid);
    if (!atl_userid_valid(params->userid) || length < 4 || strcmp(params->userid + length - 4, "@pve") != 0)
        return atl_fail(err, ATL_E_INVALID, "userid",
                        "must be NAME@pve: Atoll does not store the passwords of other realms");
    struct set_op *set_op = atl_arena_new(atl_request_arena(request), struct set_op);
    *set_op = (struct set_op){.config = config, .request = request, .input = params};
    const struct config_check check = {.user = params->userid, .hash_new = params->password};
    return config_checker_run(config_identity_checker(config->identity), &check, on_hashed, set_op, err);
}

ATL_HANDLERS(store_v1_Identity, struct config_service, .Authenticate_try = handle_authenticate,
             .LocalAssertion_try = handle_local, .SetPassword_try = handle_set_password);

void config_serve_identity(struct config_service *config)
{
    ATL_SERVE(config->bus, store_v1_Identity, config);
}
