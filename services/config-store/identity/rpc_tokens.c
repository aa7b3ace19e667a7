/* /access/users/{userid}/token: API tokens. */
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "core/identity/rights.h"
#include "identity/identity.h"
#include "identity/rpc_users.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "tree/file_edit.h"

static char *dup_or_null(struct atl_arena *arena, const char *text)
{
    return text != NULL && text[0] != '\0' ? atl_arena_strdup(arena, text) : NULL;
}

static const char *full_id(struct atl_request *request, const char *userid, const char *tokenid)
{
    return atl_arena_format(atl_request_arena(request), "%s!%s", userid, tokenid);
}

static void no_such_token(struct atl_request *request, const char *id)
{
    config_refuse(request, ATL_E_ABSENT, "tokenid", ATL_CODED("no-such-token", "no such token '%s'"), id);
}

/* The rule of the method also admits each token that has all privileges of the user. */
static enum atl_code check_token_may_list(struct config_service *config, struct atl_request *request,
                                          const char *userid, struct atl_error *err)
{
    static const char *const modify[] = {"User.Modify", NULL};
    struct atl_subject caller;
    ATL_TRY(atl_authorizer_subject(config->authorizer, atl_request_principal(request), &caller, err));
    if (caller.token == NULL)
        return ATL_OK;
    for (size_t i = 0; i < caller.acl->group_count; i++) {
        const struct atl_group *group = &caller.acl->groups[i];
        if (atl_list_has(&group->members, userid) &&
            atl_subject_need(&caller,
                             atl_arena_format(atl_request_arena(request), "/access/groups/%s", group->id),
                             modify, NULL) == ATL_OK)
            return ATL_OK;
    }
    return atl_subject_need(&caller, "/access/groups", modify, err);
}

enum atl_code config_handle_list_tokens(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__ListTokensRequest *params,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    (void)config_store_tree(config->store);
    const struct atl_acl *acl = atl_authorizer_acl(config->authorizer);
    if (strcmp(atl_request_principal(request)->user, params->userid) == 0)
        ATL_TRY(check_token_may_list(config, request, params->userid, err));
    if (atl_acl_user(acl, params->userid) == NULL && strcmp(params->userid, "root@pam") != 0)
        return atl_fail(err, ATL_E_ABSENT, "userid", ATL_CODED("user-absent", "no such user ('%s')"),
                        params->userid);
    const char *prefix = full_id(request, params->userid, "");
    auto reply = pb_access_list_tokens_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__TokensRow *, acl->token_count + 1);
    for (size_t i = 0; i < acl->token_count; i++) {
        const struct atl_token *token = &acl->tokens[i];
        if (!atl_text_begins(token->id, prefix))
            continue;
        auto row = pb_access_tokens_row_new(arena);
        row->tokenid = atl_arena_strdup(arena, token->id + strlen(prefix));
        row->comment = dup_or_null(arena, token->comment);
        pb_access_tokens_row_set_expire(row, token->expire);
        pb_access_tokens_row_set_privsep(row, token->separate);
        reply.entry[reply.n_entry++] = row;
    }
    return atl_request_reply(request, &reply.base);
}

void config_handle_get_token(struct config_service *config, struct atl_request *request,
                             const Atoll__Access__V1__GetTokenRequest *params)
{
    (void)config_store_tree(config->store);
    const char *id = full_id(request, params->userid, params->tokenid);
    const struct atl_token *token = atl_acl_token(atl_authorizer_acl(config->authorizer), id);
    if (token == NULL) {
        no_such_token(request, id);
        return;
    }
    auto reply = pb_access_get_token_reply();
    reply.comment = dup_or_null(atl_request_arena(request), token->comment);
    pb_access_get_token_reply_set_expire(&reply, token->expire);
    pb_access_get_token_reply_set_privsep(&reply, token->separate);
    (void)atl_request_reply(request, &reply.base);
}

/* Checks the token as it would be written. False: the request was refused. */
static bool may_write(struct config_edit *edit, const struct atl_token *token)
{
    const struct atl_principal *principal = atl_request_principal(edit->request);
    if (principal->token == NULL)
        return true;
    const char *id = full_id(edit->request, principal->user, principal->token);
    const struct atl_token *own = atl_acl_token(atl_authorizer_acl(edit->config->authorizer), id);
    if (own == NULL) {
        config_refuse(edit->request, ATL_E_UNAUTHENTICATED, NULL,
                      ATL_CODED("no-such-token", "no such token '%s'"), id);
        return false;
    }
    struct atl_error error;
    return config_rights_check_token(own, token, &error) == ATL_OK || config_edit_refuse(edit, &error);
}

/* Generates a secret and stores only its salted hash. */
static void new_secret(struct config_edit *edit, const char *id, char secret[ATL_TOKEN_SECRET_SIZE + 1])
{
    uint8_t random[16];
    uint8_t salt[ATL_TOKEN_SALT_SIZE];
    atl_random_bytes_or_abort(random, sizeof random);
    atl_random_bytes_or_abort(salt, sizeof salt);
    atl_token_secret(random, secret);
    atl_acl_token(edit->acl, id)->stamp = config_new_stamp();
    config_edit_token(edit, id, atl_token_hash(secret, salt, atl_request_arena(edit->request)));
    explicit_bzero(random, sizeof random);
}

struct token_result { /* lives as long as the request */
    struct atl_request *request;
    const char *id;
    const char *comment;
    int64_t expire;
    bool separate;
    char secret[ATL_TOKEN_SECRET_SIZE + 1]; /* "": unchanged */
};

static struct token_result *new_token_result(struct atl_request *request, const struct atl_token *token)
{
    struct token_result *token_result = atl_arena_new(atl_request_arena(request), struct token_result);
    *token_result = (struct token_result){.request = request,
                                          .id = token->id,
                                          .comment = token->comment,
                                          .expire = token->expire,
                                          .separate = token->separate};
    return token_result;
}

static void reply_created(const struct config_store_result *result, void *user)
{
    struct token_result *token_result = user;
    if (result->code != ATL_OK) {
        atl_request_fail(token_result->request, &result->error, NULL);
        return;
    }
    if (result->repeated) {
        config_refuse(token_result->request, ATL_E_EXISTS, "tokenid",
                      "Token already exists; its secret was shown when it was created");
        return;
    }
    struct atl_arena *arena = atl_request_arena(token_result->request);
    auto info = pb_access_create_token_reply_info();
    info.comment = dup_or_null(arena, token_result->comment);
    pb_access_create_token_reply_info_set_expire(&info, token_result->expire);
    pb_access_create_token_reply_info_set_privsep(&info, token_result->separate);
    auto reply = pb_access_create_token_reply();
    reply.full_tokenid = atl_arena_strdup(arena, token_result->id);
    reply.info = &info;
    reply.value = token_result->secret;
    (void)atl_request_reply(token_result->request, &reply.base);
}

static bool create_token(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__CreateTokenRequest *params = input;
    if (!config_edit_may_manage(edit, params->userid))
        return false;
    struct atl_request *request = edit->request;
    const char *id = full_id(request, params->userid, params->tokenid);
    if (atl_acl_user(edit->acl, params->userid) == NULL) {
        config_refuse(request, ATL_E_ABSENT, "userid", ATL_CODED("user-absent", "no such user ('%s')"),
                      params->userid);
        return false;
    }
    if (!atl_tokenid_valid(id)) {
        config_refuse(request, ATL_E_INVALID, "tokenid",
                      ATL_CODED("token-name-form",
                                "must begin with a letter and have 2 to 32 letters, digits, ., _, -"));
        return false;
    }
    if (atl_acl_token(edit->acl, id) != NULL) {
        config_refuse(request, ATL_E_EXISTS, "tokenid", ATL_CODED("token-exists", "Token already exists."));
        return false;
    }
    struct atl_token *token = atl_acl_add_token(edit->acl, id);
    token->separate = !params->has_privsep || params->privsep;
    token->expire = params->has_expire ? params->expire : 0;
    token->comment =
        params->comment != NULL ? atl_arena_strdup(atl_request_arena(request), params->comment) : "";
    if (!may_write(edit, token))
        return false;
    struct token_result *token_result = new_token_result(request, token);
    new_secret(edit, id, token_result->secret);
    config_edit_users(edit);
    config_edit_commit(edit, reply_created, token_result);
    return true;
}

void config_handle_create_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__CreateTokenRequest *in)
{
    config_edit_run(config, request, create_token, &in->base);
}

static void reply_updated(const struct config_store_result *result, void *user)
{
    struct token_result *token_result = user;
    if (result->code != ATL_OK) {
        atl_request_fail(token_result->request, &result->error, NULL);
        return;
    }
    struct atl_arena *arena = atl_request_arena(token_result->request);
    auto reply = pb_access_update_token_reply();
    reply.comment = dup_or_null(arena, token_result->comment);
    pb_access_update_token_reply_set_expire(&reply, token_result->expire);
    pb_access_update_token_reply_set_privsep(&reply, token_result->separate);
    if (token_result->secret[0] != '\0' && !result->repeated) {
        reply.full_tokenid = atl_arena_strdup(arena, token_result->id);
        reply.value = token_result->secret;
    }
    (void)atl_request_reply(token_result->request, &reply.base);
}

/* False: the request was refused. */
static bool delete_settings(struct atl_request *request, struct atl_token *token, const char *names)
{
    struct atl_list list = atl_list_from_text(names, atl_request_arena(request));
    for (size_t i = 0; i < list.count; i++) {
        const bool is_comment = strcmp(list.items[i], "comment") == 0;
        const struct atl_deletion deletion = {.name = list.items[i],
                                              .is_known = is_comment || strcmp(list.items[i], "expire") == 0};
        struct atl_error error;
        if (atl_deletion_check(deletion, &error) != ATL_OK) {
            atl_request_fail(request, &error, NULL);
            return false;
        }
        if (is_comment)
            token->comment = "";
        else
            token->expire = 0;
    }
    return true;
}

static bool update_token(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__UpdateTokenRequest *params = input;
    if (!config_edit_may_manage(edit, params->userid))
        return false;
    struct atl_request *request = edit->request;
    const char *id = full_id(request, params->userid, params->tokenid);
    struct atl_token *token = atl_acl_token(edit->acl, id);
    if (token == NULL) {
        no_such_token(request, id);
        return false;
    }
    if (params->regenerate && !config_edit_may_set_login(edit, id))
        return false;
    if (params->has_privsep)
        token->separate = params->privsep;
    if (params->has_expire)
        token->expire = params->expire;
    if (params->comment != NULL)
        token->comment = atl_arena_strdup(atl_request_arena(request), params->comment);
    if (!delete_settings(request, token, params->delete_) || !may_write(edit, token))
        return false;
    struct token_result *token_result = new_token_result(request, token);
    if (params->has_regenerate && params->regenerate) {
        new_secret(edit, id, token_result->secret);
        edit->urgent = params->comment == NULL;
    }
    config_edit_users(edit);
    config_edit_commit(edit, reply_updated, token_result);
    return true;
}

void config_handle_update_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__UpdateTokenRequest *in)
{
    config_edit_run(config, request, update_token, &in->base);
}

static bool delete_token(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__DeleteTokenRequest *params = input;
    if (!config_edit_may_manage(edit, params->userid))
        return false;
    const char *id = full_id(edit->request, params->userid, params->tokenid);
    if (atl_acl_token(edit->acl, id) == NULL) {
        no_such_token(edit->request, id);
        return false;
    }
    atl_acl_remove_token(edit->acl, id);
    config_edit_users(edit);
    config_edit_token(edit, id, NULL);
    config_edit_finish(edit);
    return true;
}

void config_handle_delete_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__DeleteTokenRequest *in)
{
    config_edit_run(config, request, delete_token, &in->base);
}
