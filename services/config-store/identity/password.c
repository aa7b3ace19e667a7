/* Sends a password to the checker or to the realm's directory. */
#include "identity/password.h"

#include <string.h>

#include "core/identity/secrets.h"
#include "core/identity/spelling.h"
#include "identity/helper.h"
#include "identity/identity.h"
#include "pure/base/fnv.h"

struct directory_op { /* lives as long as the request */
    config_check_fn *fn;
    void *user;
};

static void on_directory(const Atoll__Access__V1__HelperReply *reply, const struct atl_error *error,
                         void *user)
{
    const struct directory_op *op = user;
    struct config_check_result result = {.code = reply != NULL ? ATL_OK : error->code, .error = *error};
    if (result.code != ATL_OK && result.code != ATL_E_UNAUTHENTICATED)
        result.code = atl_fail_as(&result.error, ATL_E_UNAVAILABLE, NULL, error->text, error->coding);
    op->fn(&result, op->user);
}

void config_password_check(struct config_service *config, struct atl_request *request, const char *userid,
                           const char *password, config_check_fn *fn, void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *at = strrchr(userid, '@');
    char *name = atl_arena_strndup(arena, userid, (size_t)(at - userid));
    const struct atl_objects realms = config_current_realms(config, arena);
    Atoll__Access__V1__Realm *realm = config_realms_find(&realms, at + 1);
    bool is_known = atl_acl_user(atl_authorizer_acl(config->authorizer), userid) != NULL ||
                    strcmp(userid, "root@pam") == 0;
    if (realm != NULL && config_realm_is_directory(realm) && is_known) {
        const struct directory_op op = {.fn = fn, .user = user};
        Atoll__Access__V1__HelperRequest *input = config_helper_request(config, "ldap-login", realm, arena);
        input->name = config_account_name_of(realm, name, arena);
        input->password = atl_arena_strdup(arena, password);
        config_helper_call(config, request, input, on_directory, atl_arena_copy(arena, &op, sizeof op));
        return;
    }
    /* A user that is not in user.cfg fails as slowly as a wrong password. */
    struct config_check check = {
        .user = userid, .password = password, .pam = is_known && strcmp(at, "@pam") == 0};
    struct config_check_result result = {0};
    size_t size = 0;
    if (strcmp(at, "@pve") == 0)
        check.hash = config_secret_get(config_text_ahead(config, CONFIG_SHADOW, &size), name, ':', arena);
    result.code =
        config_checker_run(config_identity_checker(config->identity), &check, fn, user, &result.error);
    if (result.code != ATL_OK)
        fn(&result, user);
}

/* --- confirmations --- */

bool config_confirmation_begin(struct config_service *config, struct atl_request *request, const char *field)
{
    struct atl_throttle *throttle = config_identity_confirmations(config->identity);
    const char *caller = atl_request_principal(request)->user;
    const uint64_t client = atl_fnv64_text(ATL_FNV64_INIT, caller);
    if (atl_throttle_blocks(throttle, client, caller, atl_clock_monotonic())) {
        config_refuse(request, ATL_E_INVALID, field, "was wrong too often; try again in a minute");
        return false;
    }
    atl_throttle_failed(throttle, client, caller, atl_clock_monotonic());
    return true;
}

bool config_confirmation_end(struct config_service *config, struct atl_request *request, const char *field,
                             const struct config_check_result *result)
{
    const char *caller = atl_request_principal(request)->user;
    if (result->code == ATL_E_UNAUTHENTICATED) { /* the ticket is valid; only the password is wrong */
        config_refuse(request, ATL_E_INVALID, field, "is wrong");
        return false;
    }
    atl_throttle_refund(config_identity_confirmations(config->identity),
                        atl_fnv64_text(ATL_FNV64_INIT, caller), caller);
    if (result->code != ATL_OK)
        atl_request_fail(request, &result->error, NULL);
    return result->code == ATL_OK;
}

struct confirm_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const char *field;
    void (*then)(void *user);
    void *user;
};

static void on_confirmed(const struct config_check_result *result, void *user)
{
    const struct confirm_op *op = user;
    if (config_confirmation_end(op->config, op->request, op->field, result))
        op->then(op->user);
}

void config_password_confirm(struct config_service *config, struct atl_request *request, const char *field,
                             const char *password, void (*then)(void *user), void *user)
{
    const struct confirm_op op = {
        .config = config, .request = request, .field = field, .then = then, .user = user};
    const char *caller = atl_request_principal(request)->user;
    if (password == NULL || caller == NULL)
        then(user);
    else if (config_confirmation_begin(config, request, field))
        config_password_check(config, request, caller, password, on_confirmed,
                              atl_arena_copy(atl_request_arena(request), &op, sizeof op));
}
