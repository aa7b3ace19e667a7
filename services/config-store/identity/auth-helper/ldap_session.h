/* A connection to the servers of an LDAP or Active Directory realm. */
#ifndef CONFIG_IDENTITY_AUTH_HELPER_LDAP_SESSION_H
#define CONFIG_IDENTITY_AUTH_HELPER_LDAP_SESSION_H

#include <ldap.h>

#include "identity/auth-helper/helper.h"

struct config_ldap {
    const struct config_auth_job *job;
    const char *host;
    LDAP *handle;
    bool was_referred; /* a search has met a reference to another server */
};

/* Runs the work on server1, and again on server2 if the first is unavailable. Each step has a timeout. */
enum atl_code config_ldap_run(const struct config_auth_job *job,
                              enum atl_code (*work)(struct config_ldap *, struct atl_error *),
                              struct atl_error *err);

/* Returns a result code of LDAP. */
int config_ldap_bind(struct config_ldap *ldap, const char *name, const char *password);
/* Binds as bind_dn, or anonymously. */
enum atl_code config_ldap_bind_reader(struct config_ldap *ldap, struct atl_error *err);
bool config_ldap_demands_tls(int result);
/* Converts a result code of LDAP. field: the setting that may be at fault, or NULL. */
enum atl_code config_ldap_fail(const struct config_ldap *ldap, int result, const char *field,
                               struct atl_error *err);

bool config_ldap_is_ad(const struct config_ldap *ldap);
const char *config_ldap_base(const struct config_ldap *ldap);
const char *config_ldap_user_attribute(const struct config_ldap *ldap);

struct config_ldap_search {
    const char *base;
    const char *base_field; /* the settings to name in errors */
    const char *filter_field;
    const char *filter;
    const char *const *attributes; /* NULL-terminated */
    int timeout_s;                 /* for each page */
    void (*on_entry)(struct config_ldap *ldap, LDAPMessage *entry, void *user);
    void *user;
};
/* Searches a subtree page by page. Fails unless the server has sent all entries. */
enum atl_code config_ldap_search(struct config_ldap *ldap, const struct config_ldap_search *search,
                                 struct atl_error *err);

#endif
