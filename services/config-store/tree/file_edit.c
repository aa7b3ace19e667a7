/* Edits user.cfg, its secrets and other files in one transaction. */
#include "tree/file_edit.h"

#include <string.h>

#include "core/identity/administrators.h"
#include "core/identity/rights.h"
#include "core/identity/secrets.h"
#include "core/tree/foreseen.h"
#include "core/tree/removed.h"
#include "pure/base/array.h"

/* For user.cfg and its secrets together. The tree allows a little more, for guests that join pools. */
constexpr int ACCOUNTS_MIB_MAX = 7;

void config_edit_begin(struct config_edit *edit, struct config_service *config, struct atl_request *request)
{
    *edit = (struct config_edit){.config = config, .request = request};
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_USERS, &size);
    edit->acl = atl_acl_parse(text, size, atl_request_arena(request), NULL);

    const struct atl_acl *acl = edit->acl;
    for (size_t i = 0; i < acl->user_count; i++)
        ATL_PUSH(acl->arena, &edit->named,
                 (struct atl_object){.kind = ATL_OBJECT_USER, .name = acl->users[i].id});
    for (size_t i = 0; i < acl->pool_count; i++)
        ATL_PUSH(acl->arena, &edit->named,
                 (struct atl_object){.kind = ATL_OBJECT_POOL, .name = acl->pools[i].id});
    for (size_t i = 0; i < acl->group_count; i++)
        ATL_PUSH(acl->arena, &edit->named,
                 (struct atl_object){.kind = ATL_OBJECT_GROUP, .name = acl->groups[i].id});
    for (size_t i = 0; i < acl->token_count; i++)
        ATL_PUSH(acl->arena, &edit->named,
                 (struct atl_object){.kind = ATL_OBJECT_TOKEN, .name = acl->tokens[i].id});
}

static bool attempt_edit(void *user)
{
    struct config_edit *edit = user;
    const struct config_edit previous = *edit;
    config_edit_begin(edit, previous.config, previous.request);
    edit->fn = previous.fn;
    edit->params = previous.params;
    edit->retry = previous.retry;
    return edit->fn(edit, edit->params);
}

static void on_done(const struct config_store_result *result, void *user)
{
    const struct config_edit *edit = user;
    for (size_t i = 0; result->code == ATL_OK && i < edit->notes.count; i++)
        atl_request_warn(edit->request, "%s", edit->notes.items[i]);
    edit->done(result, edit->user); /* frees the edit with its request */
}

void config_edit_run(struct config_service *config, struct atl_request *request, config_edit_fn *fn,
                     const void *params)
{
    struct config_edit *edit = atl_arena_new(atl_request_arena(request), struct config_edit);
    *edit = (struct config_edit){.config = config, .request = request, .fn = fn, .params = params};
    edit->retry = (struct config_retry){
        .store = config->store, .request = request, .attempt = attempt_edit, .done = on_done, .user = edit};
    bool writable = true;
    (void)config_store_age(config->store, &writable);
    if (config_store_change_queue(config->store) != NULL &&
        writable) /* on a read-only store, fail without queueing */
        config_retry_enqueue(&edit->retry);
    else
        config_retry_run(&edit->retry);
}

bool config_edit_refuse(struct config_edit *edit, const struct atl_error *error)
{
    atl_request_fail(edit->request, error, NULL);
    return false;
}

struct atl_subject config_edit_caller(const struct config_edit *edit, const struct atl_acl *acl)
{
    const struct atl_principal *principal = atl_request_principal(edit->request);
    struct atl_arena *arena = atl_request_arena(edit->request);
    const char *id = principal->user ?: "";
    if (principal->token != NULL)
        id = atl_arena_format(arena, "%s!%s", id, principal->token);
    struct atl_subject caller;
    atl_subject_assume(&caller, acl, id, arena);
    return caller;
}

bool config_edit_may_manage(struct config_edit *edit, const char *user)
{
    /* A new password or token would also open the user's desktops. */
    const struct atl_acl *present = atl_authorizer_acl(edit->config->authorizer);
    struct atl_acl acl = *edit->acl;
    acl.seats = present->seats;
    acl.seat_count = present->seat_count;
    struct atl_subject caller = config_edit_caller(edit, &acl);
    struct atl_error error;
    return config_rights_check_account(&caller, user, &error) == ATL_OK || config_edit_refuse(edit, &error);
}

bool config_edit_may_grant(struct config_edit *edit, const char *path)
{
    struct atl_subject caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    if (config_rights_grants_all(&caller, path))
        return true;
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    size_t size = 0;
    const char *text = config_text_ahead(edit->config, CONFIG_USERS, &size);
    caller = config_edit_caller(edit, atl_acl_parse(text, size, &scratch, NULL));
    atl_acl_build_index(edit->acl);
    struct atl_error error;
    return config_rights_check_change(&caller, edit->acl, &error) == ATL_OK ||
           config_edit_refuse(edit, &error);
}

void config_edit_file(struct config_edit *edit, const char *path, struct atl_buf *text)
{
    atl_assert(edit->op_count < CONFIG_EDIT_FILES);
    struct atl_arena *arena = atl_request_arena(edit->request);
    edit->ops[edit->op_count++] =
        (struct config_op){.kind = CONFIG_PUT,
                           .path = path,
                           .bytes = atl_arena_copy(arena, text->data ?: "", text->length),
                           .size = text->length};
    if (text->data != NULL)
        explicit_bzero(text->data, text->capacity);
    atl_buf_done(text);
}

void config_edit_delete(struct config_edit *edit, const char *path)
{
    atl_assert(edit->op_count < CONFIG_EDIT_FILES);
    if (config_tree_get(config_store_ahead(edit->config->store), path) != NULL)
        edit->ops[edit->op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = path};
}

void config_edit_users(struct config_edit *edit)
{
    struct atl_buf text = {0};
    atl_acl_write(edit->acl, &text);
    config_edit_file(edit, CONFIG_USERS, &text);
}

void config_edit_password(struct config_edit *edit, const char *user, const char *hash)
{
    size_t size = 0;
    const char *old = config_text_ahead(edit->config, CONFIG_SHADOW, &size);
    const char *name =
        atl_arena_strndup(atl_request_arena(edit->request), user, (size_t)(strrchr(user, '@') - user));
    struct atl_buf text = {0};
    config_secret_set(old, name, ':', hash, &text);
    config_edit_file(edit, CONFIG_SHADOW, &text);
}

void config_edit_token(struct config_edit *edit, const char *id, const char *stored_hash)
{
    size_t size = 0;
    const char *old = config_text_ahead(edit->config, CONFIG_TOKENS, &size);
    struct atl_buf text = {0};
    config_secret_set(old, id, ' ', stored_hash, &text);
    config_edit_file(edit, CONFIG_TOKENS, &text);
}

void config_edit_remove_tokens(struct config_edit *edit, const char *user)
{
    size_t size = 0;
    const char *old = config_text_ahead(edit->config, CONFIG_TOKENS, &size);
    struct atl_buf text = {0};
    config_secret_remove_prefix(old, atl_arena_format(atl_request_arena(edit->request), "%s!", user), &text);
    config_edit_file(edit, CONFIG_TOKENS, &text);
}

static bool grows_past_limit(const struct config_edit *edit)
{
    static const char *const paths[] = {CONFIG_USERS, CONFIG_SHADOW, CONFIG_TOKENS};
    size_t before = 0;
    size_t after = 0;
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        size_t size = 0;
        (void)config_text_ahead(edit->config, paths[i], &size);
        before += size;
        for (size_t k = 0; k < edit->op_count; k++)
            if (strcmp(edit->ops[k].path, paths[i]) == 0)
                size = edit->ops[k].size;
        after += size;
    }
    return after > before && after > (size_t)ACCOUNTS_MIB_MAX << 20;
}

static bool has_named(const struct atl_acl *acl, const struct atl_object *object)
{
    if (object->kind == ATL_OBJECT_USER)
        return atl_acl_user(acl, object->name) != NULL;
    if (object->kind == ATL_OBJECT_GROUP)
        return atl_acl_group(acl, object->name) != NULL;
    if (object->kind == ATL_OBJECT_TOKEN)
        return atl_acl_token(acl, object->name) != NULL;
    return atl_acl_pool(acl, object->name) != NULL;
}

static struct config_removal removal_of(const struct config_edit *edit)
{
    struct config_removal removal = {
        .tree = config_store_ahead(edit->config->store),
        .arena = edit->acl->arena,
        .ops = atl_arena_array(edit->acl->arena, struct config_op, CONFIG_TXN_OPS_MAX),
        .op_count = edit->op_count,
        .notes = edit->notes};
    memcpy(removal.ops, edit->ops, edit->op_count * sizeof *edit->ops);
    for (size_t i = 0; i < edit->named.count; i++) {
        const struct atl_object *object = &edit->named.items[i];
        if (!has_named(edit->acl, object))
            ATL_PUSH(removal.arena, &removal.gone, *object);
    }
    return removal;
}

static bool writes_users(const struct config_edit *edit)
{
    for (size_t i = 0; i < edit->op_count; i++)
        if (strcmp(edit->ops[i].path, CONFIG_USERS) == 0)
            return true;
    return false;
}

/* Root on a node needs no account, so no change can lock root out there. */
static enum atl_code check_administrators(const struct config_edit *edit, struct atl_error *err)
{
    const struct atl_principal *caller = atl_request_principal(edit->request);
    if (caller->user == NULL || edit->follows_directory || !writes_users(edit) ||
        (strcmp(caller->user, "root@pam") == 0 && caller->token == NULL && caller->session == 0))
        return ATL_OK;
    size_t size = 0;
    const struct config_login_facts facts = {.caller = caller->user,
                                             .shadow = config_text_ahead(edit->config, CONFIG_SHADOW, &size),
                                             .now = atl_clock_wall_seconds()};
    atl_acl_build_index(edit->acl);
    const enum config_administrators after = config_administrators_of(edit->acl, &facts);
    if (after == CONFIG_ADMINISTRATORS_LASTING)
        return ATL_OK;

    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    const char *text = config_text_ahead(edit->config, CONFIG_USERS, &size);
    const struct atl_acl *before = atl_acl_parse(text, size, &scratch, NULL);
    return config_administrators_check(config_administrators_of(before, &facts), after, err);
}

static enum atl_code check_token_caller(const struct config_edit *edit, struct atl_error *err)
{
    if (atl_request_principal(edit->request)->token == NULL || !writes_users(edit))
        return ATL_OK;
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    size_t size = 0;
    const char *text = config_text_ahead(edit->config, CONFIG_USERS, &size);
    atl_acl_build_index(edit->acl);
    return config_rights_check_change_by_token(atl_acl_parse(text, size, &scratch, NULL), edit->acl, err);
}

bool config_edit_may_set_login(struct config_edit *edit, const char *login)
{
    const struct atl_subject caller = config_edit_caller(edit, edit->acl);
    struct atl_error error;
    return caller.token == NULL || strcmp(caller.token, login) == 0 ||
           config_rights_check_login_by_token(edit->acl, login, &error) == ATL_OK ||
           config_edit_refuse(edit, &error);
}

void config_edit_commit(struct config_edit *edit, config_store_done_fn *fn, void *user)
{
    struct config_removal removal = removal_of(edit);
    struct config_store_result result = {0};
    edit->done = fn;
    edit->user = user;
    if (!edit->urgent && grows_past_limit(edit))
        result.code = atl_fail(&result.error, ATL_E_INVALID, NULL,
                               "users, tokens, groups, pools and permissions have reached their limit of %d "
                               "MiB; remove some first",
                               ACCOUNTS_MIB_MAX);
    else
        result.code = check_token_caller(edit, &result.error) ?: check_administrators(edit, &result.error);
    if (result.code == ATL_OK)
        result.code = config_removal_complete(&removal, &result.error);
    if (result.code != ATL_OK) {
        config_retry_finish(&edit->retry, &result);
        return;
    }

    if (atl_rpc_is_preview(atl_request_rpc(edit->request))) {
        edit->notes = (struct atl_list){0};
        edit->reply = &config_removal_preview(&removal)->base;
        config_retry_finish(&edit->retry, &result);
        return;
    }
    edit->notes = removal.notes;
    config_retry_submit(&edit->retry,
                        &(const struct config_txn){.ops = removal.ops, .op_count = removal.op_count});
}

static void send_reply(const struct config_store_result *result, void *user)
{
    const struct config_edit *edit = user;
    if (result->code != ATL_OK)
        atl_request_fail(edit->request, &result->error, NULL);
    else if (edit->reply != NULL)
        (void)atl_request_reply(edit->request, edit->reply);
    else
        config_reply_nothing(edit->request);
}

void config_edit_reply(struct config_edit *edit, const ProtobufCMessage *reply)
{
    edit->reply = reply;
    config_edit_commit(edit, send_reply, edit);
}

void config_edit_finish(struct config_edit *edit)
{
    config_edit_reply(edit, NULL);
}

bool config_edit_finish_users(struct config_edit *edit)
{
    config_edit_users(edit);
    config_edit_finish(edit);
    return true;
}
