/* Compression of answers. Large ones wait in one queue, which gets a bounded time in each round of the loop.
 */
#include <stdlib.h>
#include <zlib.h>

#include "http/server/internal.h"

constexpr int SLICE = 128 << 10; /* bytes compressed in one go: about 1 ms */
constexpr int HEADERS_MAX = 4;

constexpr atl_ns ROUND_TIME = 5 * ATL_MS;

struct atl_http_gzip {
    TAILQ_ENTRY(atl_http_gzip) link;
    struct atl_http_request *request;
    struct atl_buf packed;
    struct atl_http_answer answer;
    z_stream stream; /* gets its memory with the first slice */
};

/* Compresses the next slice. Returns true after the last one. */
static bool pack_slice(z_stream *stream, const struct atl_buf *plain, struct atl_buf *packed)
{
    int rc = Z_OK;
    if (stream->total_in == 0)
        rc = deflateInit2(stream, 1, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY);
    atl_assert(rc == Z_OK);
    size_t left = plain->length - (size_t)stream->total_in;
    size_t slice = left < SLICE ? left : SLICE;
    stream->next_in = (unsigned char *)plain->data + stream->total_in;
    stream->avail_in = (unsigned int)slice;
    do {
        stream->next_out = (unsigned char *)atl_buf_reserve(packed, slice / 4 + 1024);
        stream->avail_out = (unsigned int)(packed->capacity - packed->length - 1);
        unsigned int capacity = stream->avail_out;
        rc = deflate(stream, slice == left ? Z_FINISH : Z_NO_FLUSH);
        packed->length += capacity - stream->avail_out;
    } while (rc == Z_OK && (stream->avail_in > 0 || slice == left));
    return rc == Z_STREAM_END;
}

static struct atl_buf pack_all(const struct atl_buf *plain)
{
    struct atl_buf packed = {0};
    z_stream stream = {0};
    for (bool done = false; !done;)
        done = pack_slice(&stream, plain, &packed);
    (void)deflateEnd(&stream);
    return packed;
}

static void send_packed(struct atl_http_request *request, const struct atl_http_answer *answer,
                        struct atl_buf packed)
{
    request->http->freed_bytes += request->output.capacity;
    atl_buf_done(&request->output);
    request->output = packed;
    atl_http_request_send(request, answer, &request->output);
}

void atl_http_gzip_cancel(struct atl_http_request *request)
{
    struct atl_http_gzip *gzip = ATL_STEAL(request->gzip);
    if (gzip == NULL)
        return;
    TAILQ_REMOVE(&request->http->gzips, gzip, link);
    request->http->gzip_bytes -= request->output.length;
    (void)deflateEnd(&gzip->stream); /* reports a stream that is unfinished or not begun, which is fine */
    atl_buf_done(&gzip->packed);
    free(gzip);
}

static void compress_next(struct atl_http_gzip *gzip)
{
    struct atl_http_request *request = gzip->request;
    if (!pack_slice(&gzip->stream, &request->output, &gzip->packed))
        return;
    const struct atl_http_answer answer = gzip->answer;
    const struct atl_buf packed = gzip->packed;
    gzip->packed = (struct atl_buf){0};
    atl_http_gzip_cancel(request);
    send_packed(request, &answer, packed);
}

static void on_round(void *user)
{
    struct atl_http_server *http = user;
    atl_ns end = atl_clock_monotonic() + ROUND_TIME;
    while (!TAILQ_EMPTY(&http->gzips) && atl_clock_monotonic() < end)
        compress_next(TAILQ_FIRST(&http->gzips));
    http->gzip_timer = TAILQ_EMPTY(&http->gzips) ? NULL : atl_loop_timer(http->loop, 0, 0, on_round, http);
}

/* A copy of the answer in the arena, with Content-Encoding. */
static struct atl_http_answer copy_with_encoding(const struct atl_http_answer *answer,
                                                 struct atl_arena *arena)
{
    struct atl_http_answer copy = *answer;
    struct atl_http_header *extra = atl_arena_array(arena, struct atl_http_header, HEADERS_MAX);
    for (size_t i = 0; i < answer->extra_count; i++)
        extra[i] = (struct atl_http_header){.name = atl_arena_strdup(arena, answer->extra[i].name),
                                            .value = atl_arena_strdup(arena, answer->extra[i].value)};
    extra[copy.extra_count++] = (struct atl_http_header){.name = "content-encoding", .value = "gzip"};
    copy.extra = extra;
    copy.reason = atl_arena_copy_text(arena, answer->reason);
    return copy;
}

void atl_http_gzip_start(struct atl_http_request *request, const struct atl_http_answer *answer)
{
    struct atl_http_server *http = request->http;
    const struct atl_http_answer own = copy_with_encoding(answer, &request->arena);
    if (own.document != NULL) {
        if (own.document->packed.length == 0)
            own.document->packed = pack_all(&own.document->plain);
        atl_http_request_send(request, &own, &own.document->packed);
        return;
    }
    if (request->output.length <= SLICE) {
        send_packed(request, &own, pack_all(&request->output));
        return;
    }
    request->gzip = atl_new0(struct atl_http_gzip);
    *request->gzip = (struct atl_http_gzip){.request = request, .answer = own};
    TAILQ_INSERT_TAIL(&http->gzips, request->gzip, link);
    http->gzip_bytes += request->output.length;
    if (http->gzip_timer == NULL)
        http->gzip_timer = atl_loop_timer(http->loop, 0, 0, on_round, http);
}

bool atl_http_gzip_accepted(const struct atl_http_request *request, const struct atl_http_answer *answer,
                            size_t size)
{
    return size >= ATL_HTTP_GZIP_FROM && answer->type != NULL && !answer->is_encoded &&
           answer->extra_count < HEADERS_MAX &&
           atl_http_list_has(atl_http_head_find(&request->head, "accept-encoding"), "gzip");
}
