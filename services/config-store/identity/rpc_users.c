/* /access/users and /access/password. */
#include "identity/rpc_users.h"

#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "core/identity/names.h"
#include "core/identity/rights.h"
#include "identity/factor_files.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/password.h"
#include "identity/shadow.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/formats/warnings.h"
#include "tree/file_edit.h"

void config_report_users(struct config_service *config, struct atl_request *request,
                         struct atl_subject *caller)
{
    if (!atl_subject_may(caller, "/access", atl_priv_from_text("Sys.Audit"), 0))
        return;
    struct atl_warnings warnings = {.arena = atl_request_arena(request), .file = CONFIG_USERS};
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_USERS, &size);
    atl_acl_check_text(text, size, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        atl_request_warn(request, "%s", warnings.items[i].text);
}

static char *dup_or_null(struct atl_arena *arena, const char *text)
{
    return text != NULL && text[0] != '\0' ? atl_arena_strdup(arena, text) : NULL;
}

/* --- listing
 * ------------------------------------------------------------------------------------------------ */

static void add_tokens(Atoll__Access__V1__UsersRow *row, const struct atl_acl *acl, struct atl_arena *arena)
{
    size_t count = 0;
    const struct atl_token *tokens = atl_acl_tokens_of(acl, row->userid, &count);
    row->tokens = atl_arena_array(arena, Atoll__Access__V1__UsersRowTokensEntry *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct atl_token *token = &tokens[i];
        auto entry = pb_access_users_row_tokens_entry_new(arena);
        entry->tokenid = atl_arena_strdup(arena, strchr(token->id, '!') + 1);
        entry->comment = dup_or_null(arena, token->comment);
        pb_access_users_row_tokens_entry_set_expire(entry, token->expire);
        pb_access_users_row_tokens_entry_set_privsep(entry, token->separate);
        row->tokens[row->n_tokens++] = entry;
    }
}

/* groups is NULL for the short form. */
static Atoll__Access__V1__UsersRow *user_row(const struct atl_acl *acl, const struct atl_user *user,
                                             const struct atl_list *groups, struct atl_arena *arena)
{
    auto row = pb_access_users_row_new(arena);
    row->userid = atl_arena_strdup(arena, user->id);
    pb_access_users_row_set_enable(row, user->enabled);
    pb_access_users_row_set_expire(row, user->expire);
    row->firstname = dup_or_null(arena, user->firstname);
    row->lastname = dup_or_null(arena, user->lastname);
    row->email = dup_or_null(arena, user->email);
    row->comment = dup_or_null(arena, user->comment);
    row->keys = dup_or_null(arena, user->keys);
    if (config_keys_require_factor(user->keys))
        pb_access_users_row_set_tfa_required(row, true);
    if (groups != NULL) {
        row->groups = atl_list_to_text(groups, arena);
        add_tokens(row, acl, arena);
    }
    return row;
}

/* Returns the groups of each user of the acl. */
static struct atl_list *list_memberships(const struct atl_acl *acl, struct atl_arena *arena)
{
    struct atl_list *all = atl_arena_array(arena, struct atl_list, acl->user_count + 1);
    for (size_t i = 0; i < acl->group_count; i++) {
        const struct atl_group *group = &acl->groups[i];
        for (size_t k = 0; k < group->members.count; k++) {
            const struct atl_user *user = atl_acl_user(acl, group->members.items[k]);
            if (user != NULL)
                atl_list_append(&all[user - acl->users], group->id, arena);
        }
    }
    return all;
}

bool *config_visible_users(struct atl_subject *subject, struct atl_arena *arena)
{
    atl_privs any = atl_priv_from_text("User.Modify") | atl_priv_from_text("Sys.Audit");
    const struct atl_acl *acl = subject->acl;
    bool *visible = atl_arena_array(arena, bool, acl->user_count + 1);
    bool all = atl_subject_may(subject, "/access/groups", any, 0);
    for (size_t i = 0; i < acl->user_count; i++)
        visible[i] = all || strcmp(subject->user, acl->users[i].id) == 0;
    for (size_t i = 0; i < acl->group_count && !all; i++) {
        const struct atl_group *group = &acl->groups[i];
        if (!atl_subject_may(subject, atl_arena_format(arena, "/access/groups/%s", group->id), any, 0))
            continue;
        for (size_t k = 0; k < group->members.count; k++) {
            const struct atl_user *user = atl_acl_user(acl, group->members.items[k]);
            if (user != NULL)
                visible[user - acl->users] = true;
        }
    }
    return visible;
}

static void add_login_state(const struct config_service *config, const struct atl_objects *realms,
                            Atoll__Access__V1__UsersRow *row)
{
    const Atoll__Access__V1__Realm *realm = config_realms_find(realms, strrchr(row->userid, '@') + 1);
    row->realm_type = realm != NULL ? realm->type : NULL;
    if (row->keys == NULL)
        return;
    const Atoll__Access__V1__StoredFactors *factors =
        config_factors_load(config, atl_authorizer_acl(config->authorizer), row->userid, realms->arena);
    if (config_factors_totp_locked(factors))
        pb_access_users_row_set_totp_locked(row, true);
    if (factors->locked_until > atl_clock_wall_seconds())
        pb_access_users_row_set_tfa_locked_until(row, factors->locked_until);
}

void config_handle_list_users(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ListUsersRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const struct atl_acl *acl = subject.acl;
    const struct atl_list *groups = list_memberships(acl, arena);
    const bool *visible = config_visible_users(&subject, arena);
    const struct atl_objects realms = config_current_realms(config, arena);
    config_report_users(config, request, &subject);
    auto reply = pb_access_list_users_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__UsersRow *, acl->user_count + 1);
    for (size_t i = 0; i < acl->user_count; i++) {
        const struct atl_user *row = &acl->users[i];
        if ((params->has_enabled && (params->enabled != 0) != row->enabled) || !visible[i])
            continue;
        reply.entry[reply.n_entry] =
            user_row(acl, row, params->has_full && params->full ? &groups[i] : NULL, arena);
        add_login_state(config, &realms, reply.entry[reply.n_entry++]);
    }
    (void)atl_request_reply(request, &reply.base);
}

static void append_json_token(struct atl_buf *text, const struct atl_token *token, bool first)
{
    const char *name = strchr(token->id, '!') + 1;
    if (!first)
        atl_buf_char(text, ',');
    atl_json_string(text, name, strlen(name));
    atl_json_add(text, ":{'expire':%" PRId64 ",'privsep':%d", token->expire, token->separate);
    if (token->comment[0] != '\0') {
        atl_json_add(text, ",'comment':'%s'", token->comment);
    }
    atl_buf_char(text, '}');
}

/* Returns the user's tokens as JSON text, because the map has arbitrary keys. NULL: no tokens. */
static char *tokens_json(const struct atl_acl *acl, const char *userid, struct atl_arena *arena)
{
    struct atl_buf text = {0};
    atl_buf_char(&text, '{');
    size_t count = 0;
    const struct atl_token *tokens = atl_acl_tokens_of(acl, userid, &count);
    for (size_t i = 0; i < count; i++)
        append_json_token(&text, &tokens[i], i == 0);
    atl_buf_char(&text, '}');
    char *copy = text.length > 2 ? atl_arena_strdup(arena, text.data) : NULL;
    atl_buf_done(&text);
    return copy;
}

enum atl_code config_handle_get_user(struct config_service *config, struct atl_request *request,
                                     const Atoll__Access__V1__GetUserRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    (void)config_store_tree(config->store);
    const struct atl_acl *acl = atl_authorizer_acl(config->authorizer);
    const struct atl_user *found = atl_acl_user(acl, params->userid);
    if (found == NULL)
        return atl_fail(err, ATL_E_ABSENT, "userid", ATL_CODED("user-absent", "no such user ('%s')"),
                        params->userid);
    auto reply = pb_access_get_user_reply();
    pb_access_get_user_reply_set_enable(&reply, found->enabled);
    pb_access_get_user_reply_set_expire(&reply, found->expire);
    reply.firstname = dup_or_null(arena, found->firstname);
    reply.lastname = dup_or_null(arena, found->lastname);
    reply.email = dup_or_null(arena, found->email);
    reply.comment = dup_or_null(arena, found->comment);
    reply.keys = dup_or_null(arena, found->keys);
    if (config_keys_require_factor(found->keys))
        pb_access_get_user_reply_set_tfa_required(&reply, true);
    reply.groups = atl_arena_array(arena, char *, acl->group_count + 1);
    for (size_t i = 0; i < acl->group_count; i++)
        if (atl_list_has(&acl->groups[i].members, params->userid))
            reply.groups[reply.n_groups++] = atl_arena_strdup(arena, acl->groups[i].id);
    reply.tokens = tokens_json(acl, params->userid, arena);
    return atl_request_reply(request, &reply.base);
}

/* --- changing
 * ----------------------------------------------------------------------------------------------- */

/* The caller needs User.Modify on each group that the user joins or leaves. False: the request was refused.
 */
static bool set_groups(struct config_edit *edit, const char *userid, const char *groups, bool append)
{
    struct atl_acl *acl = edit->acl;
    struct atl_subject caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    const char *const modify[] = {"User.Modify", NULL};
    bool all = atl_subject_need(&caller, "/access/groups", modify, NULL) == ATL_OK;
    struct atl_list requested = atl_list_from_text(groups, acl->arena);
    struct atl_error error;
    for (size_t i = 0; i < requested.count; i++)
        if (atl_acl_group(acl, requested.items[i]) == NULL) {
            config_refuse(edit->request, ATL_E_INVALID, "groups",
                          ATL_CODED("no-such-group", "no such group '%s'"), requested.items[i]);
            return false;
        }
    for (size_t i = 0; i < acl->group_count; i++) {
        struct atl_group *group = &acl->groups[i];
        bool member = atl_list_has(&group->members, userid);
        if (member == atl_list_has(&requested, group->id) || (member && append))
            continue;
        const char *path = atl_arena_format(acl->arena, "/access/groups/%s", group->id);
        if (!all && atl_subject_need(&caller, path, modify, &error) != ATL_OK)
            return config_edit_refuse(edit, &error);
        if (member)
            atl_list_remove(&group->members, userid);
        else
            atl_list_add(&group->members, userid, acl->arena);
    }
    return config_edit_may_grant(edit, "/");
}

static void set_text(struct atl_acl *acl, const char **field, const char *value)
{
    if (value != NULL)
        *field = atl_arena_strdup(acl->arena, value);
}

/*
 * `keys` cannot take factors or their duty away, because clients send it with every change. required may be
 * NULL. False: the request was refused.
 */
static bool set_keys(struct config_edit *edit, struct atl_user *user, const char *keys,
                     const protobuf_c_boolean *required)
{
    const struct atl_principal *caller = atl_request_principal(edit->request);
    const Atoll__Access__V1__StoredFactors *factors =
        config_factors_load(edit->config, edit->acl, user->id, edit->acl->arena);
    const char *before = user->keys;
    if (before[0] == '\0') /* a removed user of this name may have left a file */
        config_factors_store(edit, user->id, NULL);
    if (factors->n_factor == 0 && strcmp(before, CONFIG_KEYS_REQUIRED) != 0)
        set_text(edit->acl, &user->keys, keys);
    if (required != NULL)
        user->keys = factors->n_factor > 0 ? CONFIG_KEYS_PRESENT : "";
    if (required != NULL && *required)
        user->keys = CONFIG_KEYS_REQUIRED;
    if (strcmp(before, user->keys) == 0 || !config_factors_needed(user->keys, factors) ||
        config_factors_usable(factors, NULL))
        return true;
    if (caller->session != 0 && strcmp(caller->user, user->id) == 0) {
        config_refuse(
            edit->request, ATL_E_INVALID, required != NULL ? "tfa-required" : "keys",
            ATL_CODED("would-need-factor", "you could not log in any more; add a second factor first"));
        return false;
    }
    atl_request_warn(
        edit->request,
        ATL_CODED("needs-factor-yet", "%s needs a second factor and cannot log in yet; create recovery keys"),
        user->id);
    return true;
}

bool config_edit_add_user(struct config_edit *edit, const struct config_new_user *new_user)
{
    const Atoll__Access__V1__CreateUserRequest *input = new_user->input;
    if (atl_acl_user(edit->acl, input->userid) != NULL) {
        config_refuse(edit->request, ATL_E_EXISTS, "userid",
                      "create user failed: " CONFIG_USERS_LOCKED "user '%s' already exists", input->userid);
        return false;
    }
    /* A group in a file that a person wrote may already list the name. */
    if (!config_edit_may_manage(edit, input->userid))
        return false;
    struct atl_user *created = atl_acl_add_user(edit->acl, input->userid);
    created->stamp = config_new_stamp();
    created->enabled = !input->has_enable || input->enable;
    created->expire = input->has_expire ? input->expire : 0;
    set_text(edit->acl, &created->firstname, input->firstname);
    set_text(edit->acl, &created->lastname, input->lastname);
    set_text(edit->acl, &created->email, input->email);
    set_text(edit->acl, &created->comment, input->comment);
    if (!set_keys(edit, created, input->keys, input->has_tfa_required ? &input->tfa_required : NULL))
        return false;
    if (input->groups != NULL && !set_groups(edit, input->userid, input->groups, true))
        return false;
    /* Without a hash, this deletes a leftover password. */
    if (strcmp(strrchr(input->userid, '@'), "@pve") == 0)
        config_edit_password(edit, input->userid, new_user->hash);
    return true;
}

static void on_created_hash(const struct config_check_result *result, void *user)
{
    struct config_new_user *new_user = user;
    if (result->code != ATL_OK) {
        atl_request_fail(new_user->request, &result->error, NULL);
        return;
    }
    new_user->hash = atl_arena_strdup(atl_request_arena(new_user->request), result->hash);
    config_edit_run(new_user->config, new_user->request, new_user->edit, new_user);
}

enum atl_code config_new_user_begin(struct config_new_user *new_user, struct atl_error *err)
{
    struct config_service *config = new_user->config;
    struct atl_request *request = new_user->request;
    const Atoll__Access__V1__CreateUserRequest *params = new_user->input;
    const char *realm = strrchr(params->userid, '@');
    const struct atl_objects realms = config_current_realms(config, atl_request_arena(request));
    if (realm == NULL || config_realms_find(&realms, realm + 1) == NULL)
        return atl_fail(err, ATL_E_INVALID, "userid",
                        ATL_CODED("user-realm-absent", "'%s' is not NAME@REALM of a realm that exists"),
                        params->userid);
    ATL_TRY(config_name_check_user(params->userid, err));
    if (params->password == NULL) {
        config_edit_run(config, request, new_user->edit, new_user);
        return ATL_OK;
    }
    if (strcmp(realm, "@pve") != 0)
        return atl_fail(err, ATL_E_INVALID, "password",
                        ATL_CODED("realm-own-passwords", "realm '%s' manages its own passwords"), realm + 1);
    const struct config_check check = {.user = params->userid, .hash_new = params->password};
    return config_checker_run(config_identity_checker(config->identity), &check, on_created_hash, new_user,
                              err);
}

static bool create_user(struct config_edit *edit, const void *new_user)
{
    return config_edit_add_user(edit, new_user) && config_edit_finish_users(edit);
}

enum atl_code config_handle_create_user(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__CreateUserRequest *params,
                                        struct atl_error *err)
{
    const struct config_new_user new_user = {
        .config = config, .request = request, .input = params, .edit = create_user};
    return config_new_user_begin(atl_arena_copy(atl_request_arena(request), &new_user, sizeof new_user), err);
}

static bool update_user(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__UpdateUserRequest *params = input;
    struct atl_user *entry = atl_acl_user(edit->acl, params->userid);
    if (entry == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "userid", "update user failed: no such user ('%s')",
                      params->userid);
        return false;
    }
    if (!config_edit_may_manage(edit, params->userid))
        return false;
    const int64_t now = atl_clock_wall_seconds();
    const bool was_locked_out = config_rights_locked_out(edit->acl, params->userid, now);
    if (params->has_enable)
        entry->enabled = params->enable;
    if (params->has_expire)
        entry->expire = params->expire;
    /* A new stamp ends the tickets for good. An expiry writes none, so the return needs one too. */
    if (was_locked_out != config_rights_locked_out(edit->acl, params->userid, now))
        entry->stamp = config_new_stamp();
    set_text(edit->acl, &entry->firstname, params->firstname);
    set_text(edit->acl, &entry->lastname, params->lastname);
    set_text(edit->acl, &entry->email, params->email);
    set_text(edit->acl, &entry->comment, params->comment);
    if (!set_keys(edit, entry, params->keys, params->has_tfa_required ? &params->tfa_required : NULL))
        return false;
    if (params->groups != NULL &&
        !set_groups(edit, params->userid, params->groups, params->has_append && params->append))
        return false;
    return config_edit_finish_users(edit);
}

void config_handle_update_user(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__UpdateUserRequest *in)
{
    config_edit_run(config, request, update_user, &in->base);
}

static bool delete_user(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__DeleteUserRequest *params = input;
    if (atl_acl_user(edit->acl, params->userid) == NULL) {
        atl_request_warn(edit->request, "user '%s' did not exist", params->userid);
        return config_edit_finish_users(edit);
    }
    if (!config_edit_may_manage(edit, params->userid))
        return false;
    atl_acl_remove_user(edit->acl, params->userid);
    config_edit_users(edit);
    config_edit_remove_tokens(edit, params->userid);
    config_factors_store(edit, params->userid, NULL);
    if (strcmp(strrchr(params->userid, '@'), "@pve") == 0)
        config_edit_password(edit, params->userid, NULL);
    config_edit_finish(edit);
    return true;
}

enum atl_code config_handle_delete_user(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__DeleteUserRequest *params,
                                        struct atl_error *err)
{
    if (strcmp(params->userid, "root@pam") == 0)
        return atl_fail(err, ATL_E_STATE, "userid",
                        ATL_CODED("root-stays", "delete user failed: root@pam cannot be deleted"));
    config_edit_run(config, request, delete_user, params);
    return ATL_OK;
}

/* --- passwords
 * ---------------------------------------------------------------------------------------------- */

struct update_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const char *userid;
    const char *password;
    const char *hash;
    bool by_pam; /* PAM has already changed the password */
    bool keeps_login;
};

/* The ticket begins a new session, so a stolen copy of the caller's ticket ends with the old password too. */
static void reply_with_ticket(void *user)
{
    struct update_op *update_op = user;
    struct config_service *config = update_op->config;
    struct atl_arena *arena = atl_request_arena(update_op->request);
    auto reply = pb_access_change_password_reply();
    if (update_op->keeps_login && update_op->by_pam &&
        config_shadow_defer(config_identity_shadow(config->identity), arena, reply_with_ticket, update_op))
        return;
    if (update_op->keeps_login)
        reply.ticket = config_identity_ticket(config->identity, update_op->userid, config_new_stamp(), arena);
    (void)atl_request_reply(update_op->request, &reply.base);
}

static void on_password_stored(const struct config_store_result *result, void *user)
{
    struct update_op *update_op = user;
    if (result->code == ATL_OK)
        reply_with_ticket(update_op);
    else
        atl_request_fail(update_op->request, &result->error, NULL);
}

static bool change_password(struct config_edit *edit, const void *params)
{
    const struct update_op *update_op = params;
    if (strcmp(update_op->userid, "root@pam") != 0 && atl_acl_user(edit->acl, update_op->userid) == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "userid", ATL_CODED("user-absent", "no such user ('%s')"),
                      update_op->userid);
        return false;
    }
    if (!config_edit_may_manage(edit, update_op->userid))
        return false;
    atl_acl_add_user(edit->acl, update_op->userid)->stamp = config_new_stamp();
    edit->urgent = true;
    if (!update_op->by_pam)
        config_edit_password(edit, update_op->userid, update_op->hash);
    config_edit_users(edit);
    config_edit_commit(edit, on_password_stored,
                       atl_arena_copy(edit->acl->arena, update_op, sizeof *update_op));
    return true;
}

static void on_changed_hash(const struct config_check_result *result, void *user)
{
    struct update_op *update_op = user;
    if (update_op->by_pam &&
        !config_confirmation_end(update_op->config, update_op->request, "confirmation-password", result))
        return;
    if (result->code != ATL_OK) {
        atl_request_fail(update_op->request, &result->error, NULL);
        return;
    }
    update_op->hash = atl_arena_strdup(atl_request_arena(update_op->request), result->hash);
    config_edit_run(update_op->config, update_op->request, change_password, update_op);
}

static void run_checker(struct update_op *update_op, const struct config_check *check)
{
    struct config_check_result result = {0};
    if (update_op->by_pam &&
        !config_confirmation_begin(update_op->config, update_op->request, "confirmation-password"))
        return;
    result.code = config_checker_run(config_identity_checker(update_op->config->identity), check,
                                     on_changed_hash, update_op, &result.error);
    if (result.code != ATL_OK)
        on_changed_hash(&result, update_op);
}

static void on_confirmed(void *user)
{
    struct update_op *update_op = user;
    run_checker(update_op,
                &(const struct config_check){.user = update_op->userid, .hash_new = update_op->password});
}

/* PAM always needs the current password, so config-store cannot set one without the user. */
static bool may_change_by_pam(struct atl_request *request,
                              const Atoll__Access__V1__ChangePasswordRequest *params)
{
    const char *caller = atl_request_principal(request)->user;
    if (caller == NULL || strcmp(caller, params->userid) != 0) {
        config_refuse(request, ATL_E_DENIED, "userid",
                      ATL_CODED("pam-password-owner", "only its owner can change a password of realm pam; "
                                                      "root can set it on the node with passwd"));
        return false;
    }
    return true;
}

enum atl_code config_handle_change_password(struct config_service *config, struct atl_request *request,
                                            const Atoll__Access__V1__ChangePasswordRequest *params,
                                            struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *caller = atl_request_principal(request)->user;
    const char *realm = strrchr(params->userid, '@');
    struct update_op *update_op = atl_arena_new(arena, struct update_op);
    *update_op = (struct update_op){
        .config = config, .request = request, .userid = params->userid, .password = params->password};
    update_op->by_pam = realm != NULL && strcmp(realm, "@pam") == 0;
    if (update_op->by_pam && !may_change_by_pam(request, params))
        return ATL_OK;
    if (!update_op->by_pam && (realm == NULL || strcmp(realm, "@pve") != 0))
        return atl_fail(err, ATL_E_INVALID, "userid", "'%s' is not in a realm with passwords (pam, pve)",
                        params->userid);
    bool own = caller != NULL && strcmp(caller, params->userid) == 0;
    if (own && params->confirmation_password == NULL)
        return atl_fail(err, ATL_E_INVALID, "confirmation-password",
                        ATL_CODED("password-required", "is required: give your current password"));
    if (params->keep_login && (!own || atl_request_principal(request)->session == 0))
        return atl_fail(
            err, ATL_E_INVALID, "keep-login",
            ATL_CODED("keep-login-own", "only for your own password, and for a login with a ticket"));
    update_op->keeps_login = params->keep_login;
    if (update_op->by_pam)
        run_checker(update_op, &(const struct config_check){.user = caller,
                                                            .password = params->confirmation_password,
                                                            .pam = true,
                                                            .pam_new = params->password});
    else
        config_password_confirm(config, request, "confirmation-password", params->confirmation_password,
                                on_confirmed, update_op);
    return ATL_OK;
}
