/* Writes an HTTP/1.1 request, and reads its reply. */
#include "http/core/exchange.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "http/core/chunked.h"
#include "pure/base/text.h"

constexpr int HEAD_MAX = 65536;

void atl_http_exchange_write(const struct atl_http_outgoing *request, struct atl_buf *out)
{
    atl_buf_printf(out, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: atoll\r\n%s", request->method,
                   request->target, request->authority, request->headers);
    if (request->upgrade != NULL)
        atl_buf_printf(out, "Connection: Upgrade\r\nUpgrade: %s\r\n", request->upgrade);
    else
        atl_buf_text(out, "Connection: close\r\n");
    if (request->type != NULL)
        atl_buf_printf(out, "Content-Type: %s\r\nContent-Length: %zu\r\n", request->type, request->body_size);
    atl_buf_text(out, "\r\n");

    if (request->type != NULL && request->body_size > 0)
        atl_buf_add(out, request->body, request->body_size);
}

/* Returns the start of a header's value, or NULL. `name` includes the colon. */
static const char *find_header(const char *head, const char *name)
{
    for (const char *line = strstr(head, "\r\n"); line; line = strstr(line + 2, "\r\n"))
        if (strncasecmp(line + 2, name, strlen(name)) == 0)
            return line + 2 + strlen(name) + strspn(line + 2 + strlen(name), " \t");
    return NULL;
}

/* Appends the data of a chunked body. With `body` NULL, it only checks that the chunks are complete. */
static enum atl_http_progress join_chunks(const char *at, const char *end, struct atl_buf *body)
{
    struct atl_http_chunked reader = {0};
    while (at < end) {
        const struct atl_http_chunk chunk = atl_http_chunked_next(&reader, at, (size_t)(end - at));
        if (chunk.fault != NULL)
            return ATL_HTTP_MALFORMED;
        if (chunk.ended)
            return ATL_HTTP_COMPLETE;

        at += chunk.used;
        if (chunk.size > (size_t)(end - at))
            break;
        if (body != NULL)
            atl_buf_add(body, at, (size_t)chunk.size);
        at += chunk.size;
    }
    return ATL_HTTP_INCOMPLETE;
}

static enum atl_http_progress read_body(const char *head, const char *at, const char *end, bool ended,
                                        struct atl_buf *body)
{
    if (find_header(head, "transfer-encoding:")) {
        enum atl_http_progress state = join_chunks(at, end, NULL);
        return state == ATL_HTTP_COMPLETE ? join_chunks(at, end, body) : state;
    }
    const char *length = find_header(head, "content-length:");
    if (length && strspn(length, "0123456789") == 0)
        return ATL_HTTP_MALFORMED;
    unsigned long long size = length ? strtoull(length, NULL, 10) : (size_t)(end - at);
    if (size > (size_t)(end - at) || (!length && !ended))
        return ATL_HTTP_INCOMPLETE;
    atl_buf_add(body, at, size);
    return ATL_HTTP_COMPLETE;
}

enum atl_http_progress atl_http_exchange_read(const struct atl_buf *received, bool ended, int *ret_status,
                                              struct atl_buf *body)
{
    size_t searched = received->length < HEAD_MAX ? received->length : HEAD_MAX;
    const char *head_end = searched ? memmem(received->data, searched, "\r\n\r\n", 4) : NULL;
    if (!head_end)
        return ended || searched == HEAD_MAX ? ATL_HTTP_MALFORMED : ATL_HTTP_INCOMPLETE;
    ATL_FREE_AT_EXIT char *head = atl_strndup(received->data, (size_t)(head_end - received->data));
    if (strlen(head) < 12 || !atl_text_begins(head, "HTTP/1.") || strspn(head + 9, "0123456789") != 3)
        return ATL_HTTP_MALFORMED;
    int status = (int)strtol(head + 9, NULL, 10);
    const char *at = head_end + 4, *end = received->data + received->length;
    enum atl_http_progress state = ATL_HTTP_COMPLETE;
    atl_buf_reset(body);
    if (status == 101)
        atl_buf_add(body, at, (size_t)(end - at));
    else
        state = read_body(head, at, end, ended, body);
    if (state == ATL_HTTP_COMPLETE)
        *ret_status = status;
    return state == ATL_HTTP_INCOMPLETE && ended ? ATL_HTTP_MALFORMED : state;
}
