/* HTTPS requests to an ESXi host: its certificate, deadlines, and retries. Redirects are not followed. */
#include <stdio.h>
#include <string.h>

#include "io/random.h"
#include "io/wait.h"
#include "machines/reader.h"
#include "pure/base/backoff.h"

constexpr atl_ns CONNECT_TIMEOUT = 8 * ATL_SECOND;
constexpr atl_ns REQUEST_TIMEOUT = 10 * ATL_MINUTE;
constexpr atl_ns SILENCE = 15 * ATL_SECOND;
constexpr atl_ns PATIENT_SILENCE = ATL_MINUTE;
constexpr atl_ns FIRST_PAUSE = 250 * ATL_MS;
constexpr atl_ns LONGEST_PAUSE = 15 * ATL_SECOND;
constexpr atl_ns BUSY_WAIT = 40 * ATL_SECOND; /* a host shuts out an eager client for 30 s */
constexpr atl_ns PATIENT_WAIT = 5 * ATL_MINUTE;

/* --- one attempt --- */

static struct atl_http_client *open_client(const struct importer_reader *reader)
{
    const Atoll__Storage__V1__EsxiServer *server = reader->job->server;
    return atl_http_client_new(&(struct atl_http_policy){.fingerprint = server->fingerprint,
                                                         .trusts_anyone = server->skips_verification,
                                                         .cancel = &reader->is_ending,
                                                         .agent = "Atoll/" ATL_VERSION,
                                                         .keeps_cookies = true,
                                                         .avoids_http2 = true});
}

/* Keeps the body up to the size of the request. ATL_E_RANGE stops a server that ignores the range. */
static enum atl_code keep_body(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    struct importer_reader_request *request = user;
    const size_t room = request->size - request->answer->length;
    atl_buf_add(request->answer, bytes, size < room ? size : room);
    return size <= room ? ATL_OK : atl_fail(err, ATL_E_RANGE, NULL, "the answer is full");
}

/* Returns the size of the file from a Content-Range that begins at the offset, or 0. */
static uint64_t read_file_size(const char *range, uint64_t offset)
{
    uint64_t first = 0;
    uint64_t last = 0;
    uint64_t total = 0;
    if (range == NULL ||
        sscanf(range, "bytes %19" SCNu64 "-%19" SCNu64 "/%19" SCNu64, &first, &last, &total) != 3)
        return 0;
    return first == offset ? total : 0;
}

static enum atl_code send_once(const struct importer_reader *reader, struct importer_reader_request *request,
                               struct atl_error *err)
{
    static const char *const soap_headers[] = {"Content-Type: text/xml; charset=utf-8",
                                               "SOAPAction: \"urn:vim25/6.0\"", NULL};
    const Atoll__Storage__V1__EsxiServer *server = reader->job->server;
    const bool is_ipv6 = strchr(server->host, ':') != NULL && server->host[0] != '[';
    ATL_FREE_AT_EXIT char *url =
        atl_format("https://%s%s%s:%" PRIu32 "%s", is_ipv6 ? "[" : "", server->host, is_ipv6 ? "]" : "",
                   server->has_port ? server->port : 443, request->path);
    ATL_FREE_AT_EXIT char *range =
        atl_format("Range: bytes=%" PRIu64 "-%" PRIu64, request->offset, request->offset + request->size - 1);
    const char *const file_headers[] = {range, NULL};
    const struct atl_http_limits limits = {.connect = CONNECT_TIMEOUT,
                                           .total = REQUEST_TIMEOUT,
                                           .silence = reader->is_patient ? PATIENT_SILENCE : SILENCE};
    const struct atl_http_call call = {.url = url,
                                       .headers = request->soap != NULL ? soap_headers : file_headers,
                                       .body = request->soap,
                                       .limits = &limits,
                                       .consume = keep_body,
                                       .user = request};

    atl_buf_reset(request->answer);
    const enum atl_code code = atl_http_send(reader->client, &call, err);
    request->status = atl_http_client_reply(reader->client)->status;
    request->file_bytes =
        read_file_size(atl_http_client_header(reader->client, "Content-Range"), request->offset);
    return code == ATL_E_RANGE ? ATL_OK : code;
}

static enum atl_code explain_certificate(const struct importer_reader *reader, struct atl_error *err)
{
    const char *shown = atl_http_client_fingerprint(reader->client);
    if (reader->job->server->fingerprint != NULL)
        return atl_fail(err, ATL_E_INVALID, "fingerprint",
                        "the server's certificate has another fingerprint: %s", shown);
    return atl_fail(err, ATL_E_INVALID, "fingerprint",
                    "the server's certificate is not trusted; if the host shows this fingerprint, set it: %s",
                    shown);
}

/* --- retries --- */

static bool is_busy(long status)
{
    return status == 408 || status == 429 || (status >= 502 && status <= 504);
}

static void tell_of_wait(struct importer_reader *reader, const char *cause)
{
    if (!reader->is_patient || reader->has_told_of_wait || atomic_load(&reader->is_ending))
        return;
    reader->has_told_of_wait = true;
    (void)fprintf(stderr, "%s: %s; the import waits and tries again\n", reader->job->server->host, cause);
}

enum atl_code importer_reader_send(struct importer_reader *reader, struct importer_reader_request *request,
                                   struct atl_error *err)
{
    const char *host = reader->job->server->host;
    struct atl_wait wait = atl_wait_begin(reader->is_patient ? PATIENT_WAIT : BUSY_WAIT, 0);
    wait.cancel = &reader->is_ending;
    if (reader->client == NULL)
        reader->client = open_client(reader);

    for (atl_ns pause = FIRST_PAUSE;; pause = atl_backoff_next(pause, FIRST_PAUSE, LONGEST_PAUSE)) {
        struct atl_error why = {0};
        const enum atl_code code = send_once(reader, request, &why);
        if (code == ATL_E_UNAUTHENTICATED)
            return explain_certificate(reader, err);
        if (code == ATL_OK && !is_busy(request->status))
            return ATL_OK;
        if (code != ATL_OK && (!reader->is_patient || atl_wait_is_over(&wait)))
            return atl_fail(err, ATL_E_IO, NULL, "cannot reach '%s': %s", host, why.text);
        if (atl_wait_is_over(&wait))
            return atl_fail(err, ATL_E_IO, NULL,
                            "'%s' limits requests (status %ld); import fewer machines at once", host,
                            request->status);

        uint8_t jitter = 0;
        tell_of_wait(reader, code == ATL_OK ? "the host limits requests" : why.text);
        atl_random_bytes_or_abort(&jitter, sizeof jitter);
        (void)atl_wait_sleep(pause + pause * jitter / 512, wait.cancel);
    }
}
