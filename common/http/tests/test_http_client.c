/* The policy of the HTTP client, against a scripted server on the loopback interface. */
#include "atl_test.h"

#include <netinet/in.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "http/client.h"
#include "io/thread.h"
#include "tls/cert.h"

#define HELLO "HTTP/1.1 200 Fine\r\nConnection: close\r\nSet-Cookie: id=7\r\nContent-Length: 5\r\n\r\nhello"

static const struct atl_http_limits patient = {.total = 30 * ATL_SECOND};

/* Answers each connection with HELLO. */
static struct {
    char folder[32];
    char cert_file[64], key_file[64];
    char fingerprint[ATL_CERT_FINGERPRINT_SIZE];
    char plain_url[64], tls_url[64];
    SSL_CTX *tls;
    int fd;
    pthread_t thread;
    pthread_mutex_t lock;
    char request[1024]; /* the last one */
} server = {.folder = "/tmp/atl-http-XXXXXX", .lock = PTHREAD_MUTEX_INITIALIZER};

static void answer_client(int fd)
{
    char first = 0;
    char request[sizeof server.request] = "";
    BIO *stream = BIO_new_socket(fd, BIO_CLOSE);
    if (recv(fd, &first, 1, MSG_PEEK) == 1 && first < 'A')
        stream = BIO_push(BIO_new_ssl(server.tls, 0), stream);
    if (BIO_read(stream, request, sizeof request - 1) > 0) {
        pthread_mutex_lock(&server.lock);
        memcpy(server.request, request, sizeof request);
        pthread_mutex_unlock(&server.lock);
        (void)BIO_puts(stream, HELLO);
    }
    BIO_free_all(stream);
}

static void *serve(void *)
{
    for (int fd = 0; (fd = accept(server.fd, NULL, NULL)) >= 0;)
        answer_client(fd);
    return NULL;
}

static int start_server(void **)
{
    (void)signal(SIGPIPE, SIG_IGN);
    assert_non_null(mkdtemp(server.folder));
    (void)snprintf(server.cert_file, sizeof server.cert_file, "%s/cert", server.folder);
    (void)snprintf(server.key_file, sizeof server.key_file, "%s/key", server.folder);
    assert_int_equal(atl_cert_create("127.0.0.1", server.cert_file, server.key_file, NULL), ATL_OK);
    server.tls = SSL_CTX_new(TLS_server_method());
    assert_int_equal(SSL_CTX_use_certificate_chain_file(server.tls, server.cert_file), 1);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(server.tls, server.key_file, SSL_FILETYPE_PEM), 1);
    assert_true(atl_cert_fingerprint(SSL_CTX_get0_certificate(server.tls), server.fingerprint));

    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    server.fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(server.fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(server.fd, 4), 0);
    assert_int_equal(getsockname(server.fd, (struct sockaddr *)&address, &size), 0);
    (void)snprintf(server.plain_url, sizeof server.plain_url, "http://127.0.0.1:%d/",
                   ntohs(address.sin_port));
    (void)snprintf(server.tls_url, sizeof server.tls_url, "https://127.0.0.1:%d/", ntohs(address.sin_port));
    return atl_thread_start(&server.thread, serve, NULL);
}

static int stop_server(void **)
{
    (void)shutdown(server.fd, SHUT_RDWR);
    (void)pthread_join(server.thread, NULL);
    SSL_CTX_free(server.tls);
    return close(server.fd) | unlink(server.cert_file) | unlink(server.key_file) | rmdir(server.folder);
}

/* Returns whether the last request had the text, and forgets that request. */
static bool server_got(const char *text)
{
    pthread_mutex_lock(&server.lock);
    const bool has_text = strstr(server.request, text) != NULL;
    server.request[0] = '\0';
    pthread_mutex_unlock(&server.lock);
    return has_text;
}

static enum atl_code get(struct atl_http_policy policy, const char *url)
{
    policy.limits.total = patient.total;
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    (void)server_got("");
    return atl_http_send(client, &(struct atl_http_call){.url = url}, NULL);
}

static void the_default_policy_needs_tls_and_an_authority(void **)
{
    assert_int_equal(get((struct atl_http_policy){0}, server.plain_url), ATL_E_INVALID);
    assert_int_equal(get((struct atl_http_policy){0}, server.tls_url), ATL_E_UNAUTHENTICATED);
    assert_false(server_got("GET"));
    assert_int_equal(get((struct atl_http_policy){.authorities = server.cert_file}, server.tls_url), ATL_OK);
    assert_int_equal(get((struct atl_http_policy){.trusts_anyone = true}, server.tls_url), ATL_OK);
    assert_int_equal(get((struct atl_http_policy){.allows_plain_http = true}, "file:///dev/null"),
                     ATL_E_INVALID);
}

static void a_fingerprint_overrules_all_other_trust(void **)
{
    assert_int_equal(get((struct atl_http_policy){.fingerprint = server.fingerprint}, server.tls_url),
                     ATL_OK);

    const struct atl_http_policy wrong = {
        .fingerprint = "00", .trusts_anyone = true, .authorities = server.cert_file, .limits = patient};
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&wrong);
    assert_true(server_got("GET"));
    assert_int_equal(atl_http_send(client, &(struct atl_http_call){.url = server.tls_url}, NULL),
                     ATL_E_UNAUTHENTICATED);
    assert_false(server_got("GET"));
    assert_string_equal(atl_http_client_fingerprint(client), server.fingerprint);
}

static enum atl_code refuse_address(const struct atl_ip *address, void *refused, struct atl_error *err)
{
    char text[ATL_IP_TEXT_MAX];
    atl_ip_to_text(address, text);
    return strcmp(text, refused) == 0 ? atl_fail(err, ATL_E_DENIED, NULL, "refused") : ATL_OK;
}

static void the_check_of_addresses_sees_the_proxy_or_the_server(void **)
{
    char proxy[] = "127.0.0.1";
    char behind[] = "127.0.0.2";
    struct atl_http_policy policy = {
        .allows_plain_http = true, .check_address = refuse_address, .user = proxy};
    assert_int_equal(get(policy, server.plain_url), ATL_E_DENIED);
    policy.proxy = server.plain_url;
    assert_int_equal(get(policy, "http://127.0.0.2/"), ATL_E_DENIED);

    policy.checks_behind_proxy = true;
    assert_int_equal(get(policy, "http://127.0.0.2/"), ATL_OK);
    assert_true(server_got("GET http://127.0.0.2/ "));
    policy.user = behind;
    assert_int_equal(get(policy, "http://127.0.0.2/"), ATL_E_DENIED);
    assert_false(server_got("GET"));
}

static void the_proxy_can_be_the_second_way_for_https(void **)
{
    const struct atl_http_policy policy = {.trusts_anyone = true,
                                           .allows_plain_http = true,
                                           .proxy = server.plain_url,
                                           .tries_direct_first = true};
    assert_int_equal(get(policy, server.tls_url), ATL_OK);
    assert_true(server_got("GET / "));

    /* The server listens only on 127.0.0.1, and is no real proxy. */
    ATL_FREE_AT_EXIT char *closed = atl_format("https://127.0.0.2%s", strrchr(server.tls_url, ':'));
    assert_int_equal(get(policy, closed), ATL_E_UNAVAILABLE);
    assert_true(server_got("CONNECT 127.0.0.2:"));
    ATL_FREE_AT_EXIT char *plain = atl_format("http%s", strchr(closed, ':'));
    assert_int_equal(get(policy, plain), ATL_E_UNAVAILABLE);
    assert_false(server_got("127.0.0.2"));
}

static void an_answer_has_a_limit(void **)
{
    assert_int_equal(
        get((struct atl_http_policy){.allows_plain_http = true, .limits.answer_bytes = 5}, server.plain_url),
        ATL_OK);
    assert_int_equal(
        get((struct atl_http_policy){.allows_plain_http = true, .limits.answer_bytes = 4}, server.plain_url),
        ATL_E_LIMIT);
}

static void a_call_inherits_only_the_cookies(void **)
{
    const struct atl_http_policy policy = {
        .allows_plain_http = true, .limits = patient, .keeps_cookies = true};
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    const struct atl_http_call put = {.method = "PUT", .url = server.plain_url, .body = ""};
    const struct atl_http_call plain = {.url = server.plain_url};
    assert_int_equal(atl_http_send(client, &put, NULL), ATL_OK);
    assert_true(server_got("PUT / "));
    assert_string_equal(atl_http_client_reply(client)->reason, "Fine");
    assert_string_equal(atl_http_client_header(client, "content-length"), "5");

    assert_int_equal(atl_http_send(client, &plain, NULL), ATL_OK);
    assert_true(server_got("GET / "));
    assert_string_equal(atl_http_client_reply(client)->body.data, "hello");
    assert_int_equal(atl_http_send(client, &plain, NULL), ATL_OK);
    assert_true(server_got("Cookie: id=7\r"));
    atl_http_client_forget_cookies(client);
    assert_int_equal(atl_http_send(client, &plain, NULL), ATL_OK);
    assert_false(server_got("Cookie"));
}

static void a_header_cannot_add_another_one(void **)
{
    const struct atl_http_policy policy = {.allows_plain_http = true, .limits = patient};
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    const char *const headers[] = {"A: 1\r\nB: 2", NULL};
    const struct atl_http_call call = {.url = server.plain_url, .headers = headers};
    assert_int_equal(atl_http_send(client, &call, NULL), ATL_E_INVALID);
    assert_false(server_got("B: 2"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_policy_needs_tls_and_an_authority),
        cmocka_unit_test(a_fingerprint_overrules_all_other_trust),
        cmocka_unit_test(the_check_of_addresses_sees_the_proxy_or_the_server),
        cmocka_unit_test(the_proxy_can_be_the_second_way_for_https),
        cmocka_unit_test(an_answer_has_a_limit),
        cmocka_unit_test(a_call_inherits_only_the_cookies),
        cmocka_unit_test(a_header_cannot_add_another_one),
    };
    return cmocka_run_group_tests(tests, start_server, stop_server);
}
