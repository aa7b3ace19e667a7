/* Streamed answers: the handler sends the head, and then writes the body in pieces for as long as it likes.
 */
#include <string.h>

#include "http/server/internal.h"

constexpr int KEPT_OUTPUT = 32 << 10; /* a drained stream keeps memory up to here */

static void count_output(struct atl_http_request *request)
{
    atl_http_shares_set(&request->accounts, &request->usage, ATL_HTTP_POOL_ANSWERS, request->output.capacity);
}

/* Moves the unsent bytes to the front, once that costs no more than sending the others did. */
static void compact_output(struct atl_http_request *request)
{
    size_t sent = request->output.length - request->unsent_size;
    if (sent == 0 || sent < request->unsent_size)
        return;
    memmove(request->output.data, request->output.data + sent, request->unsent_size);
    request->output.length = request->unsent_size;
}

/* Queues a piece. In chunked encoding, an empty piece ends the body. */
static void queue_piece(struct atl_http_request *request, const void *bytes, size_t size)
{
    struct atl_buf *output = &request->output;
    if (request->unsent_size == 0)
        request->progress_at = atl_loop_now(request->http->loop);
    compact_output(request);
    size_t sent = output->length - request->unsent_size;
    if (request->answer_chunked)
        atl_buf_printf(output, "%zx\r\n", size);
    if (size > 0)
        atl_buf_add(output, bytes, size);
    if (request->answer_chunked)
        atl_buf_text(output, "\r\n");
    request->unsent = output->length > 0 ? output->data + sent : "";
    request->unsent_size = output->length - sent;
    count_output(request);
    request->conn->protocol->wake(request);
    atl_http_conn_mark(request->conn);
}

bool atl_http_request_open(struct atl_http_request *request, const struct atl_http_answer *answer,
                           const struct atl_http_answer_writer *writer)
{
    atl_assert(!request->replied && request->state == ATL_HTTP_WORKING);
    atl_assert(answer->body == NULL && answer->document == NULL);
    if (strcmp(request->head.method, "HEAD") == 0) {
        atl_http_request_reply(request, answer);
        return false;
    }
    request->writer = writer;
    request->reader = writer->input;
    request->upgrade = writer->input != NULL ? "websocket" : NULL;
    request->state = ATL_HTTP_STREAMING;
    request->unsent = "";
    request->answer_chunked = !request->head.http2 && !request->head.http10 && writer->input == NULL;
    atl_http_request_release(request, ATL_HTTP_POOL_WORKING);
    request->conn->protocol->reply(request, answer);
    if (writer->input != NULL)
        request->paused = false;
    atl_http_conn_read_again(request->conn);
    return request->conn->state != ATL_HTTP_CONN_DEAD;
}

bool atl_http_request_write(struct atl_http_request *request, const void *bytes, size_t size)
{
    atl_assert(!request->replied && request->state == ATL_HTTP_STREAMING);
    if (size == 0)
        return true;
    if (request->unsent_size > 0 && !atl_http_shares_allow(&request->accounts, ATL_HTTP_POOL_ANSWERS, size))
        return false;
    queue_piece(request, bytes, size);
    request->drain_due = true;
    return true;
}

size_t atl_http_request_unsent(const struct atl_http_request *request)
{
    return request->unsent_size;
}

void atl_http_request_end(struct atl_http_request *request)
{
    atl_assert(request->state == ATL_HTTP_STREAMING);
    request->replied = true;
    request->on_gone = NULL;
    request->state = ATL_HTTP_REPLYING;
    queue_piece(request, NULL, 0);
}

void atl_http_streams_report(struct atl_http_conn *conn)
{
    for (struct atl_http_request *request = conn->requests; request != NULL; request = request->next) {
        if (!request->drain_due || request->unsent_size > 0 || request->replied)
            continue;
        request->drain_due = false;
        if (request->output.capacity > KEPT_OUTPUT) {
            request->http->freed_bytes += request->output.capacity;
            atl_buf_done(&request->output);
            request->unsent = "";
            count_output(request);
        }
        if (request->writer->drained != NULL)
            request->writer->drained(request);
    }
}

void atl_http_streams_stop(struct atl_http_conn *conn)
{
    for (struct atl_http_request *request = conn->requests; request != NULL; request = request->next) {
        if (request->state != ATL_HTTP_STREAMING || request->replied)
            continue;
        atl_http_request_gone(request);
        if (request->writer->drops_on_stop || (conn->blocked && !request->head.http2))
            atl_http_request_drop(request); /* do not wait for a client that does not read */
        else
            atl_http_request_end(request);
    }
}
