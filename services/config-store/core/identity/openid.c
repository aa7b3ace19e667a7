/* The state, the claims and the account of an OpenID Connect login. */
#include "core/identity/openid.h"

#include <openssl/sha.h>
#include <string.h>

#include "core/identity/encoding.h"
#include "core/identity/names.h"
#include "core/identity/sync.h"
#include "pure/formats/json_read.h"
#include "pure/formats/url.h"

constexpr int CLOCK_SKEW_S = 60;
constexpr int GROUPS_MAX = 1000;

/* --- the request --- */

static const char *state_purpose(const struct config_signer *signer, const char *redirect_url)
{
    return atl_arena_format(signer->arena, "openid state %s", redirect_url);
}

static struct config_openid login_of(const struct config_signer *signer, const char *state,
                                     const char *redirect_url)
{
    return (struct config_openid){.realm = atl_arena_strndup(signer->arena, state, strcspn(state, ":")),
                                  .redirect_url = redirect_url,
                                  .state = state,
                                  .nonce = config_signer_derive(signer, "openid nonce", state),
                                  .verifier = config_signer_derive(signer, "openid verifier", state),
                                  .now = signer->now,
                                  .arena = signer->arena};
}

struct config_openid config_openid_begin(const struct config_signer *signer, const char *realm,
                                         const char *redirect_url, const char *random)
{
    const char *payload = atl_arena_format(signer->arena, "%s:%s", realm, random);
    return login_of(signer, config_signed_create(signer, state_purpose(signer, redirect_url), payload),
                    redirect_url);
}

bool config_openid_resume(const struct config_signer *signer, const char *state, const char *redirect_url,
                          struct config_openid *ret_login)
{
    if (config_signed_read(signer, state_purpose(signer, redirect_url), state) == NULL)
        return false;
    *ret_login = login_of(signer, state, redirect_url);
    return true;
}

/* Joins the words of a list with blanks. Returns NULL if there are none. */
static const char *join_words(const char *words, struct atl_arena *arena)
{
    const struct atl_list list = atl_list_from_text(words, arena);
    char *text = atl_list_to_text(&list, arena);
    for (char *comma = strchr(text, ','); comma != NULL; comma = strchr(comma, ','))
        *comma = ' ';
    return list.count > 0 ? text : NULL;
}

char *config_openid_url(const struct config_openid *login, const Atoll__Access__V1__ServerSettings *server,
                        const char *endpoint)
{
    struct atl_arena *arena = login->arena;
    uint8_t hash[SHA256_DIGEST_LENGTH];
    (void)SHA256((const uint8_t *)login->verifier, strlen(login->verifier), hash); /* returns `hash` */
    const char *scopes = atl_arena_format(arena, "openid %s", server->scopes ?: "email profile");
    const struct atl_param params[] = {
        {"client_id", server->client_id},
        {"redirect_uri", login->redirect_url},
        {"scope", join_words(scopes, arena)},
        {"state", login->state},
        {"nonce", login->nonce},
        {"code_challenge", config_base64url(hash, sizeof hash, arena)},
        {"code_challenge_method", "S256"},
        {"prompt", server->prompt},
        {"acr_values", join_words(server->acr_values, arena)},
    };
    char *url = atl_arena_format(arena, "%s%cresponse_type=code", endpoint,
                                 strchr(endpoint, '?') != NULL ? '&' : '?');
    for (size_t i = 0; i < ATL_COUNT(params); i++)
        if (params[i].value != NULL)
            url = atl_arena_format(arena, "%s&%s=%s", url, params[i].name,
                                   atl_url_escape(params[i].value, arena));
    return url;
}

/* --- the claims --- */

static size_t length_without_slash(const char *url)
{
    size_t length = strlen(url);
    return length > 0 && url[length - 1] == '/' ? length - 1 : length;
}

bool config_openid_same_issuer(const char *a, const char *b)
{
    return length_without_slash(a) == length_without_slash(b) && strncmp(a, b, length_without_slash(a)) == 0;
}

/* Returns NULL unless the value is a string without a NUL, which would cut a name short. */
static const char *text_of(json_object *value, struct atl_arena *arena)
{
    if (!json_object_is_type(value, json_type_string))
        return NULL;
    const char *text = json_object_get_string(value);
    return strlen(text) == (size_t)json_object_get_string_len(value) ? atl_arena_strdup(arena, text) : NULL;
}

/* Reads a string or an array of strings. */
static struct atl_list texts_of(json_object *value, struct atl_arena *arena)
{
    struct atl_list list = {0};
    bool is_array = json_object_is_type(value, json_type_array);
    for (size_t i = 0; i < (is_array ? atl_json_length(value) : 1) && list.count < GROUPS_MAX; i++) {
        const char *text = text_of(is_array ? atl_json_at(value, i) : value, arena);
        if (text != NULL)
            atl_list_append(&list, text, arena);
    }
    atl_list_sort(&list);
    return list;
}

static enum atl_code check_audience(json_object *claims, const Atoll__Access__V1__ServerSettings *server,
                                    struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_list named = texts_of(atl_json_get(claims, "aud"), arena);
    const struct atl_list trusted = atl_list_from_text(server->audiences, arena);
    const char *party = atl_json_text(claims, "azp");
    if (!atl_list_has(&named, server->client_id) ||
        (party[0] != '\0' && strcmp(party, server->client_id) != 0))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the ID token is for '%.100s', not for client-id",
                        party[0] != '\0' ? party : atl_list_to_text(&named, arena));
    for (size_t i = 0; i < named.count; i++)
        if (strcmp(named.items[i], server->client_id) != 0 && !atl_list_has(&trusted, named.items[i]))
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                            "the ID token is also for '%.100s'; add it to the realm's audiences",
                            named.items[i]);
    return ATL_OK;
}

static enum atl_code check_token(const struct config_openid *login, json_object *claims,
                                 const Atoll__Access__V1__ServerSettings *server, struct atl_error *err)
{
    const struct atl_list classes = atl_list_from_text(server->acr_values, login->arena);
    if (!config_openid_same_issuer(atl_json_text(claims, "iss"), server->issuer_url))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the ID token is from '%.100s', not from issuer-url", atl_json_text(claims, "iss"));
    if (!(atl_json_real(claims, "exp") > (double)(login->now - CLOCK_SKEW_S)) ||
        atl_json_real(claims, "nbf") > (double)(login->now + CLOCK_SKEW_S))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the ID token is not valid now; check the clocks of the node and the provider");
    if (strcmp(atl_json_text(claims, "nonce"), login->nonce) != 0)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the ID token belongs to another login");
    if (atl_json_text(claims, "sub")[0] == '\0')
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the ID token has no subject");
    if (classes.count > 0 && !atl_list_has(&classes, atl_json_text(claims, "acr")))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the ID token names none of the realm's acr-values");
    return check_audience(claims, server, login->arena, err);
}

/* Adds the claims that the ID token lacks. */
static enum atl_code add_userinfo(json_object *claims, const char *text, struct atl_error *err)
{
    json_object *userinfo ATL_JSON_AT_EXIT = atl_json_parse(text, strlen(text));
    if (!json_object_is_type(userinfo, json_type_object))
        return atl_fail(
            err, ATL_E_UNAUTHENTICATED, NULL,
            "userinfo is not JSON, and Atoll does not support signed or encrypted userinfo; switch "
            "that off at the provider, or set query-userinfo to 0");
    if (strcmp(atl_json_text(userinfo, "sub"), atl_json_text(claims, "sub")) != 0)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "userinfo does not describe the subject of the ID token; set query-userinfo to 0 to "
                        "do without it");
    json_object_object_foreach(userinfo, name, value)
    {
        if (atl_json_get(claims, name) == NULL)
            (void)json_object_object_add(claims, name, json_object_get(value));
    }
    return ATL_OK;
}

static const char *list_claims(json_object *claims, struct atl_arena *arena)
{
    struct atl_list names = {0};
    json_object_object_foreach(claims, name, value)
    {
        if (value != NULL)
            atl_list_append(&names, name, arena);
    }
    atl_list_sort(&names);
    return atl_list_to_text(&names, arena);
}

static enum atl_code read_user(const struct config_openid *login, json_object *claims, const char *setting,
                               const char **ret_user, struct atl_error *err)
{
    const char *claim = setting == NULL || strcmp(setting, "subject") == 0 ? "sub" : setting;
    if (strcmp(claim, "username") == 0)
        claim = "preferred_username";
    const char *name = text_of(atl_json_get(claims, claim), login->arena);
    if (name == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the provider sent no claim '%s', only %s", claim,
                        list_claims(claims, login->arena));
    json_object *verified = atl_json_get(claims, "email_verified");
    if (strcmp(claim, "email") == 0 && verified != NULL &&
        strcasecmp(json_object_get_string(verified), "true") != 0)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                        "the provider has not verified the email address; let it send email_verified as "
                        "true, or choose another username-claim");
    const char *user = atl_arena_format(login->arena, "%s@%s", name, login->realm);
    struct atl_error cause;
    if (config_name_check_user(user, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the claim '%s' cannot be a user name: %s", claim,
                        cause.text);
    *ret_user = user;
    return ATL_OK;
}

/* A claim whose own name has the dots comes first. */
static json_object *find_nested_claim(json_object *claims, const char *name, struct atl_arena *arena)
{
    if (atl_json_get(claims, name) != NULL)
        return atl_json_get(claims, name);
    char *rest = atl_arena_strdup(arena, name);
    while (rest != NULL && claims != NULL)
        claims = atl_json_get(claims, strsep(&rest, "."));
    return claims;
}

static void read_groups(json_object *claims, const char *name, struct config_openid_account *account,
                        struct atl_arena *arena)
{
    json_object *groups = find_nested_claim(claims, name, arena);
    account->groups = texts_of(groups, arena);
    if (!json_object_is_type(groups, json_type_array) && !json_object_is_type(groups, json_type_string))
        account->groups_problem =
            atl_arena_format(arena, "the provider sent no list of groups in '%s'; its claims are %.300s",
                             name, list_claims(claims, arena));
}

enum atl_code config_openid_read_account(const struct config_openid *login,
                                         const Atoll__Access__V1__ServerSettings *server,
                                         const Atoll__Access__V1__HelperReply *reply,
                                         struct config_openid_account *ret_account, struct atl_error *err)
{
    struct atl_arena *arena = login->arena;
    struct config_openid_account account = {0};
    json_object *claims ATL_JSON_AT_EXIT =
        reply->claims != NULL ? atl_json_parse(reply->claims, strlen(reply->claims)) : NULL;
    ATL_TRY(check_token(login, claims, server, err));
    if (reply->userinfo != NULL)
        ATL_TRY(add_userinfo(claims, reply->userinfo, err));
    ATL_TRY(read_user(login, claims, server->username_claim, &account.user, err));
    account.email = config_sync_property("email", text_of(atl_json_get(claims, "email"), arena));
    account.firstname = config_sync_property("firstname", text_of(atl_json_get(claims, "given_name"), arena));
    account.lastname = config_sync_property("lastname", text_of(atl_json_get(claims, "family_name"), arena));
    if (server->groups_claim != NULL)
        read_groups(claims, server->groups_claim, &account, arena);
    *ret_account = account;
    return ATL_OK;
}

/* --- the account --- */

static void create_user(const struct config_openid_account *account, uint64_t stamp, struct atl_acl *acl)
{
    struct atl_user *user = atl_acl_add_user(acl, account->user);
    user->stamp = stamp;
    user->email = account->email ?: "";
    user->firstname = account->firstname ?: "";
    user->lastname = account->lastname ?: "";
}

static bool set_groups(const struct config_openid_account *account, const struct atl_objects *realms,
                       const Atoll__Access__V1__Realm *realm, struct atl_acl *acl)
{
    const Atoll__Access__V1__ServerSettings *server = realm->settings->server;
    struct atl_list claimed = {0};
    for (size_t i = 0; i < account->groups.count; i++) {
        const char *id = config_sync_group_id(realms, realm->realm, account->groups.items[i], acl->arena);
        if (id == NULL)
            continue;
        atl_list_add(&claimed, id, acl->arena);
        if (server->groups_autocreate)
            (void)atl_acl_add_group(acl, id);
    }
    bool changed = false;
    for (size_t i = 0; i < acl->group_count; i++) {
        struct atl_list *members = &acl->groups[i].members;
        bool is_member = atl_list_has(members, account->user);
        if (is_member == atl_list_has(&claimed, acl->groups[i].id) ||
            (is_member && !server->groups_overwrite))
            continue;
        if (is_member)
            atl_list_remove(members, account->user);
        else
            atl_list_add(members, account->user, acl->arena);
        changed = true;
    }
    return changed;
}

bool config_openid_apply(const struct config_openid_account *account, const struct atl_objects *realms,
                         uint64_t stamp, struct atl_acl *acl)
{
    const Atoll__Access__V1__Realm *realm = config_realms_find(realms, strrchr(account->user, '@') + 1);
    bool is_new = atl_acl_user(acl, account->user) == NULL;
    if (realm == NULL || (is_new && !realm->settings->server->autocreate))
        return false;
    if (is_new)
        create_user(account, stamp, acl);
    return (realm->settings->server->groups_claim != NULL && set_groups(account, realms, realm, acl)) ||
           is_new;
}

struct atl_list config_openid_skipped_groups(const struct config_openid_account *account,
                                             const struct atl_objects *realms, const struct atl_acl *acl,
                                             struct atl_arena *arena)
{
    struct atl_list skipped = {0};
    for (size_t i = 0; i < account->groups.count; i++) {
        const char *name = account->groups.items[i];
        const char *id = config_sync_group_id(realms, strrchr(account->user, '@') + 1, name, arena);
        if (id == NULL || atl_acl_group(acl, id) == NULL)
            atl_list_add(&skipped, id ?: atl_url_escape(name, arena), arena);
    }
    return skipped;
}
