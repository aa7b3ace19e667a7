/* Checks a user's password at the directory. */
#include <string.h>

#include "identity/auth-helper/ldap_session.h"

constexpr int SEARCH_TIMEOUT_S = 5;

struct matches {
    const char *dn;
    size_t count;
};

static void on_match(struct config_ldap *ldap, LDAPMessage *entry, void *user)
{
    struct matches *matches = user;
    char *dn = ldap_get_dn(ldap->handle, entry);
    matches->dn = atl_arena_strdup(ldap->job->arena, dn ?: "");
    matches->count++;
    ldap_memfree(dn);
}

static enum atl_code find_user(struct config_ldap *ldap, const char **ret_dn, struct atl_error *err)
{
    const struct config_auth_job *job = ldap->job;
    struct berval name = {.bv_len = strlen(job->request->name), .bv_val = job->request->name};
    struct berval escaped = {0};
    struct matches matches = {.dn = ""};
    if (ldap_bv2escaped_filter_value(&name, &escaped) != 0 || escaped.bv_val == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the name cannot be searched");
    const struct config_ldap_search search = {
        .base = config_ldap_base(ldap),
        .base_field = "base_dn",
        .filter_field = "user_attr",
        .filter = atl_arena_format(job->arena, "(%s=%s)", config_ldap_user_attribute(ldap), escaped.bv_val),
        .attributes = (const char *const[]){LDAP_NO_ATTRS, NULL},
        .timeout_s = SEARCH_TIMEOUT_S,
        .on_entry = on_match,
        .user = &matches};
    ber_memfree(escaped.bv_val);
    ATL_TRY(config_ldap_bind_reader(ldap, err));
    ATL_TRY(config_ldap_search(ldap, &search, err));
    if (matches.count != 1 || matches.dn[0] == '\0')
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the directory has %zu entries with this name",
                        matches.count);
    *ret_dn = matches.dn;
    return ATL_OK;
}

static enum atl_code check_bind(const struct config_ldap *ldap, int result, struct atl_error *err)
{
    if (result == LDAP_SUCCESS)
        return ATL_OK;
    if (LDAP_API_ERROR(result) || result == LDAP_BUSY || result == LDAP_UNAVAILABLE ||
        config_ldap_demands_tls(result))
        return config_ldap_fail(ldap, result, NULL, err);
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the directory reports: %s", ldap_err2string(result));
}

static enum atl_code log_in(struct config_ldap *ldap, struct atl_error *err)
{
    const struct config_auth_job *job = ldap->job;
    const char *name = job->request->name;
    if (config_ldap_is_ad(ldap)) {
        if (strchr(name, '@') == NULL)
            name = atl_arena_format(job->arena, "%s@%s", name, job->server->domain);
        int result = config_ldap_bind(ldap, name, job->request->password);
        if (result != LDAP_INVALID_DN_SYNTAX) /* a proxy in front of the domain may accept only DNs */
            return check_bind(ldap, result, err);
    }
    ATL_TRY(find_user(ldap, &name, err));
    return check_bind(ldap, config_ldap_bind(ldap, name, job->request->password), err);
}

enum atl_code config_ldap_login(const struct config_auth_job *job, struct atl_error *err)
{
    if (job->request->password[0] == '\0') /* a server would take that as an anonymous bind */
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the password is empty");
    return config_ldap_run(job, log_in, err);
}

enum atl_code config_ldap_check(const struct config_auth_job *job, struct atl_error *err)
{
    return config_ldap_run(job, config_ldap_bind_reader, err);
}
