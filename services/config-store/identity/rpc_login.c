/* POST /access/ticket: logging in and renewing a ticket. */
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "core/identity/rights.h"
#include "core/identity/spelling.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "identity/login.h"
#include "identity/password.h"
#include "identity/rpc_users.h"
#include "identity/shadow.h"
#include "io/log.h"
#include "member/member.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "tree/file_edit.h"

static void log_failure(const struct config_login *login, const char *why)
{
    /* An invalid user id may be a password typed into the wrong field. */
    const char *user = atl_userid_valid(login->user) ? login->user : "?";
    const struct atl_log_field fields[] = {{"ATOLL_USER", user}};
    atl_log_event(ATL_WARNING, "login-failed", fields, ATL_COUNT(fields), "login failed for %s: %s", user,
                  why);
}

void config_login_refuse(const struct config_login *login, const char *why)
{
    struct atl_error error;
    log_failure(login, why);
    /* One reason for all causes, so that the answer tells nothing about the account. */
    (void)atl_fail_for(&error, ATL_REASON_WRONG_PASSWORD, NULL,
                       ATL_CODED("login-failed", "authentication failure"));
    atl_request_fail(login->request, &error, NULL);
}

void config_login_explain(const struct config_login *login, const char *why)
{
    log_failure(login, why);
    config_refuse(login->request, ATL_E_UNAUTHENTICATED, NULL, "authentication failure: %s", why);
}

void config_login_fail(const struct config_login *login, const struct atl_error *error)
{
    log_failure(login, error->text);
    atl_request_fail(login->request, error, NULL);
}

static bool has_any_prefix(const char *name, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++)
        if (strncmp(name, *prefixes, strlen(*prefixes)) == 0)
            return true;
    return false;
}

/* Returns the privileges on the path and on any path below it. */
static atl_privs granted_below(struct atl_subject *subject, const char *top)
{
    const struct atl_acl *acl = subject->acl;
    atl_privs privs = atl_subject_granted(subject, top).privs;
    for (size_t i = 0; i < acl->rule_count; i++) {
        const char *rest = atl_text_after(acl->rules[i].path, top);
        if (rest != NULL && rest[0] == '/')
            privs |= atl_subject_granted(subject, acl->rules[i].path).privs;
    }
    size_t seat_count = 0;
    const struct atl_seat *seats = atl_acl_seats_of(acl, subject->user, &seat_count);
    for (size_t i = 0; i < seat_count && strcmp(top, "/vms") == 0; i++)
        privs |= atl_subject_granted(subject, seats[i].path).privs;
    return privs;
}

/* Builds "cap", from which a web interface learns which sections the user can use. */
static char *build_capabilities(struct atl_subject *subject, struct atl_arena *arena)
{
    static const struct {
        const char *name;
        const char *path;
        const char *prefixes[5];
        bool has_pools;
    } parts[] = {
        {"access", "/access", {"User.", "Group.", "Permissions.", "Realm.", NULL}, false},
        {"dc", "/", {"Sys.", "SDN.", NULL}, false},
        {"mapping", "/mapping", {"Mapping.", "Permissions.", NULL}, false},
        {"nodes", "/nodes", {"Sys.", "Permissions.", NULL}, false},
        {"sdn", "/sdn", {"SDN.", "Permissions.", NULL}, false},
        {"storage", "/storage", {"Datastore.", "Permissions.", NULL}, true},
        {"vms", "/vms", {"VM.", "Permissions.", NULL}, true},
    };
    const atl_privs on_pools = granted_below(subject, "/pool");
    struct atl_buf text = {0};
    atl_buf_char(&text, '{');
    for (size_t i = 0; i < ATL_COUNT(parts); i++) {
        const atl_privs privs = granted_below(subject, parts[i].path) | (parts[i].has_pools ? on_pools : 0);
        atl_json_add(&text, "%s'%s':{", i > 0 ? "," : "", parts[i].name);
        bool first = true;
        for (size_t bit = 0; bit < atl_priv_count; bit++) {
            if ((privs >> bit & 1) == 0 || !has_any_prefix(atl_priv_names[bit], parts[i].prefixes))
                continue;
            atl_json_add(&text, "%s'%s':1", first ? "" : ",", atl_priv_names[bit]);
            first = false;
        }
        atl_buf_char(&text, '}');
    }
    atl_buf_char(&text, '}');
    char *copy = atl_arena_strdup(arena, text.data);
    atl_buf_done(&text);
    return copy;
}

static atl_privs privs_of_list(const char *names, struct atl_arena *arena)
{
    atl_privs privs = 0;
    char *rest = atl_arena_strdup(arena, names);
    char *next = NULL;
    for (char *name = strtok_r(rest, ",; ", &next); name != NULL; name = strtok_r(NULL, ",; ", &next)) {
        atl_privs one = atl_priv_from_text(name);
        if (one == 0)
            return 0; /* unknown privilege: deny */
        privs |= one;
    }
    return privs;
}

static char *sign_ticket(const struct config_login *login, struct atl_arena *arena)
{
    struct config_service *config = login->config;
    uint64_t session = login->session == 0 && login->begins_session ? config_new_stamp() : login->session;
    char *ticket = config_identity_ticket(config->identity, login->user, session, arena);
    /* Without a session id, a user's tickets of the same second are equal, and a logout may have ended it. */
    if (ticket != NULL && session == 0 &&
        atl_authorizer_is_logged_out(config->authorizer, atl_ticket_logout_id(ticket)))
        return config_identity_ticket(config->identity, login->user, config_new_stamp(), arena);
    return ticket;
}

bool config_login_check_account(const struct config_login *login, struct atl_subject *ret_subject)
{
    (void)config_store_tree(login->config->store);
    struct atl_arena *arena = atl_request_arena(login->request);
    const struct atl_acl *acl = atl_authorizer_acl(login->config->authorizer);
    if (atl_acl_stamp(acl, login->user) != login->stamp) {
        config_login_refuse(login, "the password was changed during the login");
        return false;
    }
    if (config_rights_locked_out(acl, login->user, atl_clock_wall_seconds()) ||
        atl_subject_init(ret_subject, acl, login->user, NULL, atl_clock_wall_seconds(), arena, NULL) !=
            ATL_OK) {
        config_login_refuse(login, "the user is unknown, disabled or expired");
        return false;
    }
    return true;
}

void config_login_finish(const struct config_login *login)
{
    struct config_service *config = login->config;
    struct atl_arena *arena = atl_request_arena(login->request);
    struct atl_subject subject;
    if (!config_login_check_account(login, &subject))
        return;
    auto reply = pb_access_login_reply();
    reply.username = atl_arena_strdup(arena, login->user);
    if (login->path != NULL && login->privs != NULL) {
        atl_privs requested = privs_of_list(login->privs, arena);
        if (requested == 0 || !atl_subject_may(&subject, login->path, 0, requested)) {
            config_refuse(login->request, ATL_E_DENIED, NULL,
                          ATL_CODED("denied", "Permission check failed (%s, %s)"), login->path, login->privs);
            return;
        }
        (void)atl_request_reply(login->request, &reply.base);
        return;
    }
    reply.ticket = sign_ticket(login, arena);
    reply.csrfpreventiontoken = config_identity_csrf(config->identity, login->user, arena);
    reply.cap = build_capabilities(&subject, arena);
    const struct atl_membership *cluster = config_membership(config);
    if (cluster != NULL && atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Audit"), 0))
        reply.clustername = atl_arena_strdup(arena, cluster->cluster_name);
    if (reply.ticket == NULL) {
        config_refuse(login->request, ATL_E_INTERNAL, NULL, "the key that signs tickets does not work");
        return;
    }
    (void)atl_request_reply(login->request, &reply.base);
}

static void on_hash_upgraded(const struct config_store_result *result, void *)
{
    if (result->code != ATL_OK)
        atl_log(ATL_WARNING, "hash-not-replaced", "%s", result->error.text);
}

/* Replaces an imported crypt hash with Argon2id after a successful login. */
static void upgrade_hash(const struct config_login *login, const char *hash)
{
    struct config_edit edit;
    config_edit_begin(&edit, login->config, login->request);
    config_edit_password(&edit, login->user, hash);
    const struct config_txn txn = {.ops = edit.ops, .op_count = edit.op_count};
    config_store_txn(login->config->store, &txn, NULL, on_hash_upgraded, NULL);
}

static void on_checked(const struct config_check_result *result, void *user)
{
    struct config_login *login = user;
    struct atl_subject subject;
    if (result->code == ATL_E_UNAUTHENTICATED) {
        config_login_refuse(login, result->error.reason == ATL_REASON_WRONG_PASSWORD
                                       ? "wrong password or unknown user"
                                       : result->error.text);
    } else if (result->code != ATL_OK) {
        config_login_fail(login, &result->error);
    } else if (config_login_check_account(login, &subject)) {
        if (result->hash[0] != '\0')
            upgrade_hash(login, result->hash);
        config_login_continue(login);
    }
}

static const char *full_name(const Atoll__Access__V1__LoginRequest *input, struct atl_arena *arena)
{
    const char *at = strrchr(input->username, '@');
    if (input->realm != NULL && input->realm[0] != '\0' && (at == NULL || strcmp(at + 1, input->realm) != 0))
        return atl_arena_format(arena, "%s@%s", input->username, input->realm);
    return atl_arena_strdup(arena, input->username);
}

static void renew_ticket(struct config_login *login, const char *ticket)
{
    struct atl_arena *arena = atl_request_arena(login->request);
    const char *owner = NULL;
    enum atl_code code = config_identity_ticket_user(login->config->identity, ticket, arena, &owner, NULL);
    login->session = atl_ticket_session(ticket);
    if (code != ATL_OK || strcmp(owner, login->user) != 0)
        config_login_refuse(login, "the ticket is invalid or expired");
    else
        config_login_renew(login, atl_ticket_time(ticket));
}

/* Returns the id as user.cfg spells it. */
static const char *find_spelling(const struct atl_acl *acl, const char *id, struct atl_arena *arena)
{
    if (atl_acl_user(acl, id) != NULL)
        return id;
    for (size_t i = 0; i < acl->user_count; i++)
        if (config_compare_without_case(acl->users[i].id, id) == 0 &&
            strcmp(strrchr(acl->users[i].id, '@'), strrchr(id, '@')) == 0)
            return atl_arena_strdup(arena, acl->users[i].id);
    return id;
}

struct deferred_login {
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Access__V1__LoginRequest *params;
};

static void on_shadow_compared(void *user)
{
    const struct deferred_login *login = user;
    config_handle_login(login->config, login->request, login->params);
}

void config_handle_login(struct config_service *config, struct atl_request *request,
                         const Atoll__Access__V1__LoginRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct config_login *login = atl_arena_new(arena, struct config_login);
    *login = (struct config_login){.config = config,
                                   .request = request,
                                   .user = full_name(params, arena),
                                   .begins_session = params->session,
                                   .path = params->path,
                                   .privs = params->privs,
                                   .challenge = params->tfa_challenge};
    const struct deferred_login deferred = {config, request, params};
    if (atl_text_ends(login->user, "@pam") &&
        config_shadow_defer(config_identity_shadow(config->identity), arena, on_shadow_compared,
                            atl_arena_copy(arena, &deferred, sizeof deferred)))
        return;
    (void)config_store_tree(config->store);
    const struct atl_acl *acl = atl_authorizer_acl(config->authorizer);
    const struct atl_objects realms = config_current_realms(config, arena);
    const char *at = strrchr(login->user, '@');
    const Atoll__Access__V1__Realm *realm = at != NULL ? config_realms_find(&realms, at + 1) : NULL;
    if (realm != NULL && atl_acl_user(acl, login->user) == NULL)
        login->user = config_user_id_of(
            realm, atl_arena_strndup(arena, login->user, (size_t)(at - login->user)), arena);
    if (realm == NULL || !atl_userid_valid(login->user)) {
        config_login_refuse(login, "the name is not USER@REALM of a realm that exists");
        return;
    }
    if (config_realm_ignores_case(realm))
        login->user = find_spelling(acl, login->user, arena);
    login->stamp = atl_acl_stamp(acl, login->user);
    if (params->otp != NULL && params->otp[0] != '\0')
        login->answer = atl_arena_format(arena, "totp:%s", params->otp);
    if (login->challenge != NULL) {
        login->answer = params->password;
        config_login_answer(login);
    } else if (atl_ticket_shaped(params->password)) {
        renew_ticket(login, params->password);
    } else {
        config_password_check(config, request, login->user, params->password, on_checked, login);
    }
}
