/* HTTPS requests to an ESXi host: its certificate, deadlines, and retries. Redirects are not followed. */
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "import/reader/reader.h"
#include "io/random.h"
#include "io/wait.h"

enum { CONNECT_TIMEOUT_S = 8, SILENCE_S = 15, PATIENT_SILENCE_S = 60, REQUEST_TIMEOUT_S = 600 };
#define FIRST_PAUSE   (250 * ATL_MS)
#define LONGEST_PAUSE (15 * ATL_SECOND)
#define BUSY_WAIT     (40 * ATL_SECOND) /* a host shuts out an eager client for 30 s */
#define PATIENT_WAIT  (5 * ATL_MINUTE)

/* --- the certificate --- */

static int on_certificate(X509_STORE_CTX *store, void *user)
{
    struct storage_reader *reader = user;
    const char *pin = reader->job->server->fingerprint;
    uint8_t digest[sizeof reader->fingerprint / 3];
    if (X509_digest(X509_STORE_CTX_get0_cert(store), EVP_sha256(), digest, NULL) != 1)
        return 0;
    for (size_t i = 0; i < sizeof digest; i++)
        (void)snprintf(reader->fingerprint + (i > 0 ? 3 * i - 1 : 0), 4, i > 0 ? ":%02X" : "%02X", digest[i]);
    if (pin == NULL)
        return X509_verify_cert(store);
    if (strcasecmp(pin, reader->fingerprint) == 0)
        return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return 0;
}

static CURLcode on_tls_context(CURL *curl, void *context, void *user)
{
    (void)curl;
    SSL_CTX_set_cert_verify_callback(context, on_certificate, user);
    return CURLE_OK;
}

static enum atl_code explain_certificate(const struct storage_reader *reader, struct atl_error *err)
{
    if (reader->job->server->fingerprint != NULL)
        return atl_fail(err, ATL_E_INVALID, "fingerprint",
                        "the server's certificate has another fingerprint: %s", reader->fingerprint);
    return atl_fail(err, ATL_E_INVALID, "fingerprint",
                    "the server's certificate is not trusted; if the host shows this fingerprint, set it: %s",
                    reader->fingerprint);
}

/* --- one attempt --- */

static size_t on_body(char *bytes, size_t one, size_t size, void *user)
{
    struct storage_reader_request *request = user;
    const size_t room = request->size - request->answer->length;
    (void)one;
    atl_buf_add(request->answer, bytes, size < room ? size : room);
    return size <= room ? size : 0; /* stops a server that ignores the range */
}

static size_t on_header(char *bytes, size_t one, size_t size, void *user)
{
    static const char name[] = "Content-Range:";
    struct storage_reader_request *request = user;
    char line[128] = "";
    uint64_t first = 0;
    uint64_t last = 0;
    uint64_t total = 0;
    (void)one;
    memcpy(line, bytes, size < sizeof line ? size : sizeof line - 1);
    if (strncasecmp(line, name, strlen(name)) == 0 &&
        sscanf(line + strlen(name), " bytes %19" SCNu64 "-%19" SCNu64 "/%19" SCNu64, &first, &last, &total) ==
            3 &&
        first == request->offset)
        request->file_bytes = total;
    return size;
}

static int on_progress(void *user, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
    (void)to_get;
    (void)got;
    (void)to_send;
    (void)sent;
    return atomic_load(&((struct storage_reader *)user)->is_ending);
}

static bool open_handle(struct storage_reader *reader)
{
    const Atoll__Storage__V1__EsxiServer *server = reader->job->server;
    const bool verifies = server->fingerprint != NULL || !server->skips_verification;
    CURL *curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_easy_init() : NULL;
    reader->curl = curl;
    return curl != NULL && curl_easy_setopt(curl, CURLOPT_PROXY, "") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_USERAGENT, "Atoll/" ATL_VERSION) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_COOKIEFILE, "") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)CURL_MAX_READ_SIZE) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_TIMEOUT_S) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)REQUEST_TIMEOUT_S) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, (long)verifies) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST,
                            verifies && server->fingerprint == NULL ? 2L : 0L) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, on_tls_context) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_SSL_CTX_DATA, reader) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_XFERINFODATA, reader) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L) == CURLE_OK;
}

static CURLcode attempt(const struct storage_reader *reader, struct storage_reader_request *request)
{
    static char type[] = "Content-Type: text/xml; charset=utf-8";
    static char action[] = "SOAPAction: \"urn:vim25/6.0\"";
    static struct curl_slist soap_headers[] = {{type, &soap_headers[1]}, {action, NULL}};
    const Atoll__Storage__V1__EsxiServer *server = reader->job->server;
    const bool is_ipv6 = strchr(server->host, ':') != NULL && server->host[0] != '[';
    ATL_FREE_AT_EXIT char *url =
        atl_format("https://%s%s%s:%" PRIu32 "%s", is_ipv6 ? "[" : "", server->host, is_ipv6 ? "]" : "",
                   server->has_port ? server->port : 443, request->path);
    ATL_FREE_AT_EXIT char *range =
        atl_format("%" PRIu64 "-%" PRIu64, request->offset, request->offset + request->size - 1);
    const bool is_soap = request->soap != NULL;
    CURL *curl = reader->curl;
    atl_buf_reset(request->answer);
    request->status = 0;
    request->file_bytes = 0;
    if (curl_easy_setopt(curl, CURLOPT_URL, url) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->soap) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_POST, (long)is_soap) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, is_soap ? soap_headers : NULL) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_RANGE, is_soap ? NULL : range) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME,
                         (long)(reader->is_patient ? PATIENT_SILENCE_S : SILENCE_S)) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, request) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_HEADERDATA, request) != CURLE_OK)
        return CURLE_FAILED_INIT;
    const CURLcode result = curl_easy_perform(curl);
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &request->status); /* stays 0 without an answer */
    return result == CURLE_WRITE_ERROR ? CURLE_OK : result;                  /* the answer is full */
}

/* --- retries --- */

static bool is_busy(long status)
{
    return status == 408 || status == 429 || (status >= 502 && status <= 504);
}

static void tell_of_wait(struct storage_reader *reader, CURLcode result)
{
    if (!reader->is_patient || reader->has_told_of_wait || atomic_load(&reader->is_ending))
        return;
    reader->has_told_of_wait = true;
    (void)fprintf(stderr, "%s: %s; the import waits and tries again\n", reader->job->server->host,
                  result == CURLE_OK ? "the host limits requests" : curl_easy_strerror(result));
}

enum atl_code storage_reader_send(struct storage_reader *reader, struct storage_reader_request *request,
                                  struct atl_error *err)
{
    const char *host = reader->job->server->host;
    struct atl_wait wait = atl_wait_begin(reader->is_patient ? PATIENT_WAIT : BUSY_WAIT, 0);
    wait.cancel = &reader->is_ending;
    if (reader->curl == NULL && !open_handle(reader))
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot start libcurl");
    for (atl_ns pause = FIRST_PAUSE;; pause = 2 * pause < LONGEST_PAUSE ? 2 * pause : LONGEST_PAUSE) {
        uint8_t jitter = 0;
        const CURLcode result = attempt(reader, request);
        if (result == CURLE_PEER_FAILED_VERIFICATION)
            return explain_certificate(reader, err);
        if (result == CURLE_OK && !is_busy(request->status))
            return ATL_OK;
        if (result != CURLE_OK && (!reader->is_patient || atl_wait_is_over(&wait)))
            return atl_fail(err, ATL_E_IO, NULL, "cannot reach '%s': %s", host, curl_easy_strerror(result));
        if (atl_wait_is_over(&wait))
            return atl_fail(err, ATL_E_IO, NULL,
                            "'%s' limits requests (status %ld); import fewer machines at once", host,
                            request->status);
        tell_of_wait(reader, result);
        atl_random_bytes_or_abort(&jitter, sizeof jitter);
        (void)atl_wait_sleep(pause + pause * jitter / 512, wait.cancel);
    }
}
