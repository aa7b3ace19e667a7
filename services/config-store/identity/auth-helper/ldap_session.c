/* Connects, binds and searches with libldap. */
#include "identity/auth-helper/ldap_session.h"

#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "pure/access/acl.h"

#define SYSTEM_AUTHORITIES "/etc/ssl/certs/ca-certificates.crt"

constexpr int STEP_TIMEOUT_S = 5;
constexpr int PAGE_ENTRIES = 500;
constexpr int ENTRIES_MAX = 200000;

/* libldap's timeouts cover neither a TLS handshake nor half an answer, so an alarm closes the socket. */
static volatile sig_atomic_t socket_fd = -1;
static volatile sig_atomic_t has_timed_out;

static void on_alarm(int)
{
    has_timed_out = 1;
    (void)shutdown(socket_fd, SHUT_RDWR);
}

static int on_connected(LDAP *, Sockbuf *buffer, LDAPURLDesc *, struct sockaddr *, struct ldap_conncb *)
{
    int fd = -1;
    (void)ber_sockbuf_ctrl(buffer, LBER_SB_OPT_GET_FD, &fd);
    socket_fd = fd;
    has_timed_out = 0;
    (void)alarm(STEP_TIMEOUT_S);
    return 0;
}

static void on_closed(LDAP *, Sockbuf *, struct ldap_conncb *)
{
    socket_fd = -1;
}

/* NOLINTBEGIN: LeakSanitizer defines the name. libldap loses its TLS session when a handshake fails. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libgnutls.so";
}
/* NOLINTEND */

/* --- settings --- */

bool config_ldap_is_ad(const struct config_ldap *ldap)
{
    return strcmp(ldap->job->request->realm->type, "ad") == 0;
}

const char *config_ldap_base(const struct config_ldap *ldap)
{
    const struct config_auth_job *job = ldap->job;
    if (job->server->base_dn != NULL)
        return job->server->base_dn;
    const char *base = "";
    char *rest = atl_arena_strdup(job->arena, job->server->domain);
    for (const char *part = strsep(&rest, "."); part != NULL; part = strsep(&rest, "."))
        base = atl_arena_format(job->arena, "%s%sdc=%s", base, base[0] != '\0' ? "," : "", part);
    return base;
}

const char *config_ldap_user_attribute(const struct config_ldap *ldap)
{
    return ldap->job->server->user_attr ?: "sAMAccountName";
}

/* config-store sets `mode` and `verify` in each request; see config_realm_with_defaults(). */
static const char *mode_of(const Atoll__Access__V1__ServerSettings *server)
{
    atl_assert(server->mode != NULL);
    return server->mode;
}

bool config_ldap_demands_tls(int result)
{
    return result == LDAP_STRONG_AUTH_REQUIRED || result == LDAP_CONFIDENTIALITY_REQUIRED;
}

enum atl_code config_ldap_fail(const struct config_ldap *ldap, int result, const char *field,
                               struct atl_error *err)
{
    const Atoll__Access__V1__ServerSettings *server = ldap->job->server;
    if (has_timed_out || result == LDAP_TIMEOUT)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the directory server %s did not answer in time",
                        ldap->host);
    if (result == LDAP_SERVER_DOWN || result == LDAP_CONNECT_ERROR)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "no connection to the directory server %s%s",
                        ldap->host,
                        server->verify && strcmp(mode_of(server), "ldap") != 0
                            ? ", or its certificate is not trusted for this name; capath must have its CA"
                            : "");
    if (config_ldap_demands_tls(result) && strcmp(mode_of(server), "ldap") == 0)
        return atl_fail(err, ATL_E_INVALID, "mode",
                        "the directory server %s requires encryption; set mode to ldaps or ldap+starttls",
                        ldap->host);
    enum atl_code code = field != NULL ? ATL_E_INVALID : ATL_E_STATE;
    if (result == LDAP_BUSY || result == LDAP_UNAVAILABLE)
        code = ATL_E_UNAVAILABLE;
    return atl_fail(err, code, field, "%s%sthe directory server %s reports: %s", field ?: "",
                    field != NULL ? " does not work; " : "", ldap->host, ldap_err2string(result));
}

/* --- connecting --- */

static bool uses_gnutls(LDAP *handle)
{
    char *package = NULL;
    (void)ldap_get_option(handle, LDAP_OPT_X_TLS_PACKAGE, (void *)&package);
    const bool is_gnutls = package != NULL && strcmp(package, "GnuTLS") == 0;
    ldap_memfree(package);
    return is_gnutls;
}

/* With GnuTLS, libldap takes the version from a priority string. With OpenSSL, it refuses such a string. */
static bool set_oldest_version(LDAP *handle, const char *version)
{
    static const struct {
        const char *name;
        int number;
        const char *priority;
    } versions[] = {
        {"tlsv1", LDAP_OPT_X_TLS_PROTOCOL_TLS1_0, "NORMAL"},
        {"tlsv1_1", LDAP_OPT_X_TLS_PROTOCOL_TLS1_1, "NORMAL:-VERS-TLS1.0"},
        {"tlsv1_2", LDAP_OPT_X_TLS_PROTOCOL_TLS1_2, "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"},
        {"tlsv1_3", LDAP_OPT_X_TLS_PROTOCOL_TLS1_3, "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1:-VERS-TLS1.2"},
    };
    size_t at = ATL_COUNT(versions) - 1;
    while (at > 0 && strcmp(versions[at].name, version) != 0)
        at--;
    if (uses_gnutls(handle))
        return ldap_set_option(handle, LDAP_OPT_X_TLS_CIPHER_SUITE, versions[at].priority) == 0;
    return ldap_set_option(handle, LDAP_OPT_X_TLS_PROTOCOL_MIN, &versions[at].number) == 0;
}

static bool set_tls(LDAP *handle, const Atoll__Access__V1__ServerSettings *server)
{
    const char *authorities = server->capath ?: SYSTEM_AUTHORITIES;
    const int check = server->verify ? LDAP_OPT_X_TLS_HARD : LDAP_OPT_X_TLS_NEVER;
    const int is_server = 0;
    struct stat status;
    bool is_folder = stat(authorities, &status) == 0 && S_ISDIR(status.st_mode);
    return (!server->verify ||
            ldap_set_option(handle, is_folder ? LDAP_OPT_X_TLS_CACERTDIR : LDAP_OPT_X_TLS_CACERTFILE,
                            authorities) == 0) &&
           ldap_set_option(handle, LDAP_OPT_X_TLS_REQUIRE_CERT, &check) == 0 &&
           set_oldest_version(handle, server->sslversion ?: "tlsv1_2") &&
           ldap_set_option(handle, LDAP_OPT_X_TLS_CERTFILE, server->cert) == 0 &&
           ldap_set_option(handle, LDAP_OPT_X_TLS_KEYFILE, server->certkey) == 0 &&
           ldap_set_option(handle, LDAP_OPT_X_TLS_NEWCTX, &is_server) == 0;
}

static enum atl_code start_tls(const struct config_ldap *ldap, struct atl_error *err)
{
    const int result = ldap_start_tls_s(ldap->handle, NULL, NULL);
    /* Without a certificate, OpenLDAP gives the first answer and Active Directory the second. */
    if (result == LDAP_PROTOCOL_ERROR || result == LDAP_UNAVAILABLE)
        return atl_fail(err, result == LDAP_UNAVAILABLE ? ATL_E_UNAVAILABLE : ATL_E_INVALID, "mode",
                        "the directory server %s does not offer StartTLS; give it a certificate, or set mode "
                        "to ldaps, or to ldap to send passwords in clear text",
                        ldap->host);
    return result == LDAP_SUCCESS ? ATL_OK : config_ldap_fail(ldap, result, "mode", err);
}

/* The first operation opens the connection. */
static enum atl_code open_session(struct config_ldap *ldap, struct atl_error *err)
{
    static struct ldap_conncb callbacks = {.lc_add = on_connected, .lc_del = on_closed};
    const Atoll__Access__V1__ServerSettings *server = ldap->job->server;
    const char *mode = mode_of(server);
    bool is_ldaps = strcmp(mode, "ldaps") == 0;
    bool is_ipv6 = strchr(ldap->host, ':') != NULL;
    uint32_t usual_port = is_ldaps ? LDAPS_PORT : LDAP_PORT;
    const char *url = atl_arena_format(ldap->job->arena, "%s://%s%s%s:%" PRIu32, is_ldaps ? "ldaps" : "ldap",
                                       is_ipv6 ? "[" : "", ldap->host, is_ipv6 ? "]" : "",
                                       server->has_port ? server->port : usual_port);
    const int version = LDAP_VERSION3;
    const struct timeval timeout = {.tv_sec = STEP_TIMEOUT_S};
    has_timed_out = 0;
    if (ldap_initialize(&ldap->handle, url) != LDAP_SUCCESS ||
        ldap_set_option(ldap->handle, LDAP_OPT_PROTOCOL_VERSION, &version) != 0 ||
        ldap_set_option(ldap->handle, LDAP_OPT_REFERRALS, LDAP_OPT_OFF) != 0 ||
        ldap_set_option(ldap->handle, LDAP_OPT_NETWORK_TIMEOUT, &timeout) != 0 ||
        ldap_set_option(ldap->handle, LDAP_OPT_CONNECT_CB, &callbacks) != 0)
        return atl_fail(err, ATL_E_INVALID, "server1", "libldap does not accept '%s'", url);
    if (strcmp(mode, "ldap") != 0 && !set_tls(ldap->handle, server))
        return atl_fail(err, ATL_E_INVALID, server->cert != NULL ? "cert" : "capath",
                        "config-store cannot read the certificates in capath, cert or certkey");
    return strcmp(mode, "ldap+starttls") == 0 ? start_tls(ldap, err) : ATL_OK;
}

enum atl_code config_ldap_run(const struct config_auth_job *job,
                              enum atl_code (*work)(struct config_ldap *, struct atl_error *),
                              struct atl_error *err)
{
    const char *const hosts[] = {job->server->server1, job->server->server2};
    enum atl_code code = ATL_E_UNAVAILABLE;
    (void)signal(SIGALRM, on_alarm);
    for (size_t i = 0; i < ATL_COUNT(hosts) && hosts[i] != NULL && code == ATL_E_UNAVAILABLE; i++) {
        struct config_ldap ldap = {.job = job, .host = hosts[i]};
        code = open_session(&ldap, err);
        if (code == ATL_OK)
            code = work(&ldap, err);
        if (ldap.handle != NULL)
            (void)ldap_unbind_ext_s(ldap.handle, NULL, NULL);
        (void)alarm(0);
    }
    return code;
}

int config_ldap_bind(struct config_ldap *ldap, const char *name, const char *password)
{
    struct berval secret = {.bv_len = strlen(password),
                            .bv_val = atl_arena_strdup(ldap->job->arena, password)};
    (void)alarm(STEP_TIMEOUT_S);
    return ldap_sasl_bind_s(ldap->handle, name, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);
}

enum atl_code config_ldap_bind_reader(struct config_ldap *ldap, struct atl_error *err)
{
    const char *name = ldap->job->server->bind_dn;
    const char *password =
        name != NULL && ldap->job->request->secret != NULL ? ldap->job->request->secret : "";
    /* With a name and no password, many servers accept the bind and then show fewer entries. */
    if (name != NULL && password[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "password", "the realm has a bind_dn, but no password");
    int result = config_ldap_bind(ldap, name, password);
    if (result == LDAP_SUCCESS)
        return ATL_OK;
    return config_ldap_fail(ldap, result, result == LDAP_INVALID_CREDENTIALS ? "password" : "bind_dn", err);
}

/* --- searching --- */

/* Replaces the cookie with that of the next page; after the last page it is empty. */
static int read_cookie(struct config_ldap *ldap, LDAPMessage *page, struct berval *cookie)
{
    LDAPControl **controls = NULL;
    ber_int_t estimate = 0;
    ber_memfree(cookie->bv_val);
    *cookie = (struct berval){0};
    int result = ldap_parse_result(ldap->handle, page, NULL, NULL, NULL, NULL, &controls, 0);
    LDAPControl *control = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
    if (result == LDAP_SUCCESS && control != NULL)
        result = ldap_parse_pageresponse_control(ldap->handle, control, &estimate, cookie);
    ldap_controls_free(controls);
    return result;
}

static int read_page(struct config_ldap *ldap, const struct config_ldap_search *search, struct berval *cookie,
                     size_t *count)
{
    LDAPControl *controls[] = {NULL, NULL};
    LDAPMessage *page = NULL;
    int result = ldap_create_page_control(ldap->handle, PAGE_ENTRIES, cookie, 0, &controls[0]);
    (void)alarm((unsigned int)search->timeout_s);
    if (result == LDAP_SUCCESS)
        result = ldap_search_ext_s(ldap->handle, search->base, LDAP_SCOPE_SUBTREE, search->filter,
                                   (char **)(uintptr_t)search->attributes, 0, controls, NULL, NULL, 0, &page);
    ldap_control_free(controls[0]);
    if (result == LDAP_SUCCESS) {
        ldap->was_referred = ldap->was_referred || ldap_count_references(ldap->handle, page) > 0;
        for (LDAPMessage *entry = ldap_first_entry(ldap->handle, page); entry != NULL;
             entry = ldap_next_entry(ldap->handle, entry), ++*count)
            search->on_entry(ldap, entry, search->user);
        result = read_cookie(ldap, page, cookie);
    }
    (void)ldap_msgfree(page);
    return result;
}

enum atl_code config_ldap_search(struct config_ldap *ldap, const struct config_ldap_search *search,
                                 struct atl_error *err)
{
    struct berval cookie = {0};
    size_t count = 0;
    int result = LDAP_SUCCESS;
    do
        result = read_page(ldap, search, &cookie, &count);
    while (result == LDAP_SUCCESS && cookie.bv_len > 0 && count <= ENTRIES_MAX);
    ber_memfree(cookie.bv_val);
    if (count > ENTRIES_MAX)
        return atl_fail(err, ATL_E_INVALID, search->filter_field, "%s must select at most %d entries",
                        search->filter_field, ENTRIES_MAX);
    if (result == LDAP_SIZELIMIT_EXCEEDED || result == LDAP_TIMELIMIT_EXCEEDED ||
        result == LDAP_ADMINLIMIT_EXCEEDED)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the directory server %s sent only a part of its entries (%s); raise its limit for "
                        "bind_dn, or narrow %s",
                        ldap->host, ldap_err2string(result), search->filter_field);
    if (result == LDAP_FILTER_ERROR)
        return atl_fail(err, ATL_E_INVALID, search->filter_field, "%s is not an LDAP filter",
                        search->filter_field);
    bool is_base =
        result == LDAP_NO_SUCH_OBJECT || result == LDAP_INVALID_DN_SYNTAX || result == LDAP_REFERRAL;
    return result == LDAP_SUCCESS ? ATL_OK
                                  : config_ldap_fail(ldap, result, is_base ? search->base_field : NULL, err);
}
