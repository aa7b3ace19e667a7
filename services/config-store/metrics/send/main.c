/*
 * atoll-send-metrics: sends one batch of lines to a metric server, for config-store.
 *
 *   atoll-send-metrics udp|tcp|http|https HOST PORT TIMEOUT_S LIMIT_BYTES PATH verify|no-verify
 * lines|otlp|otlp-gzip
 *
 * The first line of stdin is the token or the setting otel-headers, or empty. ATOLL_PROXY may name the
 * cluster's proxy. On failure, stderr has the reason.
 */
/* Security of send-metrics. User: atoll-config. Outside input: answers of metric servers. */
#include <errno.h>
#include <libdeflate.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/metrics/otlp.h"
#include "http/client.h"
#include "io/fs.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int INPUT_MAX_BYTES = 256 << 20;
constexpr int UDP_MAX_BYTES = 65000;
constexpr int ANSWER_MAX_BYTES = 65536;

struct job {
    const char *protocol;
    const char *host;
    const char *port;
    const char *path;
    const char *token;
    int64_t timeout_s;
    uint64_t limit_bytes;
    bool verify;
    bool is_otlp;
    bool compresses;
    const char *lines;
    size_t size;
};

static enum atl_code fail_socket(const struct job *job, struct atl_error *err)
{
    bool timed_out = errno == EINPROGRESS || errno == EAGAIN;
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s port %s: %s", job->host, job->port,
                    timed_out ? "got timeout" : strerror(errno));
}

static enum atl_code send_to_address(const struct job *job, const struct addrinfo *address,
                                     struct atl_error *err)
{
    const struct timeval timeout = {.tv_sec = job->timeout_s}; /* also limits connect() */
    size_t limit_bytes = job->limit_bytes < UDP_MAX_BYTES ? job->limit_bytes : UDP_MAX_BYTES;
    ATL_CLOSE_AT_EXIT int fd = socket(address->ai_family, address->ai_socktype | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
        connect(fd, address->ai_addr, address->ai_addrlen) != 0)
        return fail_socket(job, err);
    for (size_t at = 0; at < job->size;) {
        size_t size = config_lines_packet_size(job->lines + at, job->size - at, limit_bytes);
        if (!atl_write_all(fd, job->lines + at, size))
            return fail_socket(job, err);
        at += size;
    }
    int pending = 0; /* the refusal of a UDP packet, if it has arrived already */
    socklen_t length = sizeof pending;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &pending, &length) != 0 || pending == 0)
        return ATL_OK;
    errno = pending;
    return fail_socket(job, err);
}

static enum atl_code send_plain(const struct job *job, struct atl_error *err)
{
    const struct addrinfo hints = {.ai_socktype =
                                       strcmp(job->protocol, "udp") == 0 ? SOCK_DGRAM : SOCK_STREAM,
                                   .ai_flags = AI_NUMERICSERV};
    struct addrinfo *addresses = NULL;
    int result = getaddrinfo(job->host, job->port, &hints, &addresses);
    if (result != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot resolve %s: %s", job->host,
                        gai_strerror(result));
    enum atl_code code = send_to_address(job, addresses, err);
    for (const struct addrinfo *at = addresses->ai_next; at != NULL && code != ATL_OK; at = at->ai_next)
        code = send_to_address(job, at, err);
    freeaddrinfo(addresses);
    return code;
}

/* The body of the answer is never shown, because the server could be any service that the node can reach. */
static enum atl_code keep_answer(const void *bytes, size_t size, void *user, struct atl_error *)
{
    struct atl_buf *answer = user;
    if (answer->length + size <= ANSWER_MAX_BYTES)
        atl_buf_add(answer, bytes, size);
    return ATL_OK;
}

static enum atl_code post_lines(struct atl_http_client *client, const struct atl_http_call *call,
                                const struct job *job, struct atl_error *err)
{
    struct atl_error why = {0};
    struct atl_buf *answer = call->user;
    atl_buf_reset(answer);
    const enum atl_code code = atl_http_send(client, call, &why);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s port %s: %s", job->host, job->port,
                        code == ATL_E_DEADLINE ? "got timeout" : why.text);

    const long status = atl_http_client_reply(client)->status;
    if (status / 100 != 2)
        return atl_fail(err, ATL_E_IO, NULL, "%s port %s: the server answered with HTTP status %ld",
                        job->host, job->port, status);
    return ATL_OK;
}

/* Returns a list that ends with NULL. */
static enum atl_code list_headers(const struct job *job, struct atl_arena *arena, const char ***ret_headers,
                                  struct atl_error *err)
{
    struct config_otlp_pairs own = {0};
    struct atl_error cause = {0};
    if (job->is_otlp && config_otlp_read_headers(job->token, arena, &own, &cause) != ATL_OK)
        return atl_fail_from(err, &cause, "otel-headers: %s", cause.text);

    const char **headers = atl_arena_array(arena, const char *, own.count + 4);
    size_t count = 0;
    headers[count++] =
        job->is_otlp ? "Content-Type: application/json" : "Content-Type: text/plain; charset=utf-8";
    headers[count++] = "Expect:";
    if (job->compresses)
        headers[count++] = "Content-Encoding: gzip";
    else if (!job->is_otlp && job->token[0] != '\0')
        headers[count++] = atl_arena_format(arena, "Authorization: Token %s", job->token);
    for (size_t i = 0; i < own.count; i++)
        headers[count++] = atl_arena_format(arena, "%s: %s", own.items[i].name, own.items[i].value);
    *ret_headers = headers;
    return ATL_OK;
}

static void compress_body(struct atl_buf *body)
{
    struct libdeflate_compressor *compressor = libdeflate_alloc_compressor(1);
    atl_assert(compressor != NULL);
    const size_t bound = libdeflate_gzip_compress_bound(compressor, body->length);
    ATL_FREE_AT_EXIT char *packed = atl_alloc0(bound);
    const size_t size = libdeflate_gzip_compress(compressor, body->data, body->length, packed, bound);
    libdeflate_free_compressor(compressor);
    atl_buf_reset(body);
    atl_buf_add(body, packed, size);
}

static void write_body(const struct job *job, const char *lines, size_t size, struct atl_buf *body)
{
    atl_buf_reset(body);
    if (job->is_otlp)
        config_otlp_frame(lines, size, body);
    else
        atl_buf_add(body, lines, size);
    if (job->compresses)
        compress_body(body);
}

static enum atl_code send_http(const struct job *job, struct atl_error *err)
{
    bool brackets = strchr(job->host, ':') != NULL && job->host[0] != '[';
    ATL_FREE_AT_EXIT char *url = atl_format("%s://%s%s%s:%s%s", job->protocol, brackets ? "[" : "", job->host,
                                            brackets ? "]" : "", job->port, job->path);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    ATL_BUF_AT_EXIT struct atl_buf answer = {0};
    const char **headers = NULL;
    ATL_TRY(list_headers(job, &arena, &headers, err));
    const struct atl_http_policy policy = {.trusts_anyone = !job->verify,
                                           .allows_plain_http = true,
                                           .proxy = getenv("ATOLL_PROXY"),
                                           .tries_direct_first = true,
                                           .limits.total = job->timeout_s * ATL_SECOND};
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);

    struct atl_http_call call = {.url = url, .headers = headers, .consume = keep_answer, .user = &answer};
    uint64_t rejected = 0;
    for (size_t at = 0, size = 0; at < job->size; at += size) {
        size = config_lines_packet_size(job->lines + at, job->size - at, job->limit_bytes);
        write_body(job, job->lines + at, size, &body);
        call.body = body.data;
        call.body_size = body.length;
        ATL_TRY(post_lines(client, &call, job, err));
        rejected += job->is_otlp ? config_otlp_count_rejected(answer.data, answer.length) : 0;
    }
    if (rejected > 0)
        return atl_fail(err, ATL_E_IO, NULL,
                        "%s port %s: the server rejected %" PRIu64 " data points; its log has the reason",
                        job->host, job->port, rejected);
    return ATL_OK;
}

static enum atl_code run(int argc, char *const *argv, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    struct job job = {0};
    if (argc != 9 || !atl_int_from_text(argv[4], &job.timeout_s) ||
        !atl_uint_from_text(argv[5], &job.limit_bytes))
        return atl_fail(err, ATL_E_INVALID, NULL, "invalid arguments; only config-store runs this program");
    bool has_input = atl_fs_read_fd(STDIN_FILENO, INPUT_MAX_BYTES, &input) && input.length > 0;
    char *token_end = has_input ? strchr(input.data, '\n') : NULL;
    if (token_end == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the figures");
    *token_end = '\0';
    job.protocol = argv[1];
    job.host = argv[2];
    job.port = argv[3];
    job.path = argv[6];
    job.verify = strcmp(argv[7], "no-verify") != 0;
    job.is_otlp = atl_text_begins(argv[8], "otlp");
    job.compresses = strcmp(argv[8], "otlp-gzip") == 0;
    job.token = input.data;
    job.lines = token_end + 1;
    job.size = input.length - (size_t)(job.lines - input.data);
    return atl_text_begins(job.protocol, "http") ? send_http(&job, err) : send_plain(&job, err);
}

int main(int argc, char **argv)
{
    struct atl_error error;
    (void)signal(SIGPIPE, SIG_IGN);
    (void)setpriority(PRIO_PROCESS, 0, 0); /* config-store's high priority is inherited */
    if (run(argc, argv, &error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    return 1;
}
