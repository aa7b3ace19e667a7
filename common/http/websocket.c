/* The handshake and the frames of a WebSocket's client. */
#include "http/websocket.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "http/core/exchange.h"
#include "io/random.h"
#include "pure/formats/websocket.h"

constexpr int PIECE = 16384;
constexpr int HEAD_MAX = 8192;
constexpr int HEAD_WAIT_MS = 30000;

static enum atl_code fail_broken(struct atl_error *err)
{
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the connection to the console broke");
}

struct atl_websocket {
    struct atl_http_client *client;
    struct atl_ws_reader reader;
    struct atl_buf unsent; /* frames */
};

static void queue_frame(struct atl_websocket *websocket, enum atl_ws_opcode opcode, const void *bytes,
                        size_t size)
{
    uint8_t mask[ATL_WS_MASK_SIZE];
    atl_random_bytes_or_abort(mask, sizeof mask);
    atl_ws_write(opcode, bytes, size, mask, &websocket->unsent);
}

static void send_frames(struct atl_websocket *websocket)
{
    struct atl_buf *unsent = &websocket->unsent;
    const ssize_t count =
        unsent->length > 0 ? atl_http_write(websocket->client, unsent->data, unsent->length) : 0;
    if (count <= 0)
        return; /* after an error, reading reports the end */
    unsent->length -= (size_t)count;
    memmove(unsent->data, unsent->data + count, unsent->length);
}

enum atl_code atl_websocket_exchange(struct atl_websocket *websocket, struct atl_buf *input,
                                     struct atl_buf *output, bool *ret_blocked, struct atl_error *err)
{
    const struct atl_ws_reader *reader = &websocket->reader;
    char bytes[PIECE];
    if (input->length > 0 && websocket->unsent.length == 0) {
        queue_frame(websocket, ATL_WS_BINARY, input->data, input->length);
        atl_buf_reset(input);
    }
    send_frames(websocket);

    const ssize_t received = atl_http_read(websocket->client, bytes, sizeof bytes);
    if (received < 0)
        return fail_broken(err);
    for (size_t at = 0, used = 0, count = (size_t)received; at < count; at += used) {
        enum atl_ws_event event = atl_ws_read(&websocket->reader, bytes + at, count - at, output, &used);
        if (event == ATL_WS_GOT_PING && websocket->unsent.length == 0)
            queue_frame(websocket, ATL_WS_PONG, reader->control, reader->control_size);
        else if (event == ATL_WS_GOT_CLOSE || event == ATL_WS_FAULT)
            return event == ATL_WS_GOT_CLOSE && memcmp(reader->control, "\x03\xe8", 2) == 0
                       ? ATL_E_CANCELLED
                       : fail_broken(err);
    }
    *ret_blocked = websocket->unsent.length > 0 || input->length > 0;
    return ATL_OK;
}

void atl_websocket_free(struct atl_websocket **pointer)
{
    struct atl_websocket *websocket = ATL_STEAL(*pointer);
    if (websocket == NULL)
        return;
    atl_http_client_free(&websocket->client);
    atl_buf_done(&websocket->unsent);
    free(websocket);
}

/* Sends the queued request, and reads the reply byte by byte, so that no frame is consumed. */
static enum atl_code shake_hands(struct atl_websocket *websocket, int fd, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf reply = {0};
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    int status = 0;
    atl_buf_text(&reply, "");
    while (atl_http_exchange_read(&reply, false, &status, &body) == ATL_HTTP_INCOMPLETE) {
        char byte = 0;
        send_frames(websocket);
        const ssize_t count = atl_http_read(websocket->client, &byte, 1);
        struct pollfd wait = {.fd = fd, .events = websocket->unsent.length > 0 ? POLLIN | POLLOUT : POLLIN};
        if (count == 1 && reply.length < HEAD_MAX)
            atl_buf_char(&reply, byte);
        else if (count != 0 || poll(&wait, 1, HEAD_WAIT_MS) <= 0)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                            "the gateway did not answer the request for a WebSocket");
    }

    if (status != 101)
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the gateway refused the WebSocket: %.*s",
                        (int)strcspn(reply.data, "\r"), reply.data);
    return ATL_OK;
}

static enum atl_code open_websocket(struct atl_websocket *websocket, const char *url,
                                    const char *authorization, int *ret_fd, struct atl_error *err)
{
    const char *host = url + strlen("https://");
    ATL_FREE_AT_EXIT char *authority = atl_strndup(host, strcspn(host, "/"));
    struct atl_error why = {0};
    if (atl_http_connect(websocket->client, url, ret_fd, &why) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s: %s", authority, why.text);

    /* The key guards against caches, which cannot sit inside TLS. So it may be constant. */
    ATL_FREE_AT_EXIT char *headers = atl_format(
        "%s\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: YXRvbGwgY29uc29sZSAwMQ==\r\n", authorization);
    const struct atl_http_outgoing request = {.method = "GET",
                                              .authority = authority,
                                              .target = host + strlen(authority),
                                              .headers = headers,
                                              .upgrade = "websocket"};
    atl_http_exchange_write(&request, &websocket->unsent);
    return shake_hands(websocket, *ret_fd, err);
}

enum atl_code atl_websocket_open(const struct atl_http_policy *policy, const char *url,
                                 const char *authorization, struct atl_websocket **ret_websocket, int *ret_fd,
                                 struct atl_error *err)
{
    ATL_CLEANUP(atl_websocket_free) struct atl_websocket *websocket = atl_new0(struct atl_websocket);
    websocket->client = atl_http_client_new(policy);
    ATL_TRY(open_websocket(websocket, url, authorization, ret_fd, err));
    *ret_websocket = ATL_STEAL(websocket);
    return ATL_OK;
}
