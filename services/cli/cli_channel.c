/* The two ways to a console session: its socket for root on a node, and a WebSocket with --host. */
#include "cli_channel.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "io/random.h"
#include "pure/text.h"
#include "pure/websocket.h"
#include "stream/console.h"

enum { PIECE = 16384, HEAD_MAX = 8192, HEAD_WAIT_MS = 30000 };

static void remove_bytes(struct atl_buf *buf, size_t count)
{
    buf->length -= count;
    memmove(buf->data, buf->data + count, buf->length);
}

static enum atl_code report_end(bool is_complete, struct atl_error *err)
{
    return is_complete ? ATL_E_CANCELLED
                       : atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the connection to the console broke");
}

/* --- the socket --- */

static enum atl_code exchange_socket(void *self, struct atl_buf *input, struct atl_buf *output,
                                     bool *ret_blocked, struct atl_error *err)
{
    const struct atl_console *console = self;
    char bytes[PIECE];
    ssize_t count = input->length > 0 ? send(console->fd, input->data, input->length, MSG_NOSIGNAL) : 0;
    if (count > 0)
        remove_bytes(input, (size_t)count);
    *ret_blocked = input->length > 0;
    count = recv(console->fd, bytes, sizeof bytes, 0);
    if (count > 0)
        atl_buf_add(output, bytes, (size_t)count);
    else if (count == 0 || (errno != EAGAIN && errno != EINTR))
        return report_end(atl_console_complete(console), err);
    return ATL_OK;
}

static void close_socket(void *self)
{
    atl_console_done(self);
    free(self);
}

enum atl_code cli_channel_connect(const Atoll__Console__V1__Offer *offer, struct cli_channel *ret_channel,
                                  struct atl_error *err)
{
    struct atl_console console = {.fd = -1};
    ATL_TRY(atl_console_connect(offer, &console, err));
    struct atl_console *self = atl_new0(struct atl_console);
    *self = console;
    *ret_channel = (struct cli_channel){
        .self = self, .fd = console.fd, .exchange = exchange_socket, .close = close_socket};
    return ATL_OK;
}

/* --- the WebSocket --- */

struct websocket {
    CURL *curl;
    struct atl_ws_reader reader;
    struct atl_buf unsent; /* frames */
};

static void queue_frame(struct websocket *websocket, enum atl_ws_opcode opcode, const void *bytes,
                        size_t size)
{
    uint8_t mask[ATL_WS_MASK_SIZE];
    atl_random_bytes_or_abort(mask, sizeof mask);
    atl_ws_write(opcode, bytes, size, mask, &websocket->unsent);
}

static void send_frames(struct websocket *websocket)
{
    size_t count = 0;
    if (websocket->unsent.length > 0 &&
        curl_easy_send(websocket->curl, websocket->unsent.data, websocket->unsent.length, &count) == CURLE_OK)
        remove_bytes(&websocket->unsent, count); /* after an error, reading reports the end */
}

static enum atl_code exchange_frames(void *self, struct atl_buf *input, struct atl_buf *output,
                                     bool *ret_blocked, struct atl_error *err)
{
    struct websocket *websocket = self;
    const struct atl_ws_reader *reader = &websocket->reader;
    char bytes[PIECE];
    size_t count = 0;
    if (input->length > 0 && websocket->unsent.length == 0) {
        queue_frame(websocket, ATL_WS_BINARY, input->data, input->length);
        atl_buf_reset(input);
    }
    send_frames(websocket);
    CURLcode result = curl_easy_recv(websocket->curl, bytes, sizeof bytes, &count);
    if (result != CURLE_AGAIN && (result != CURLE_OK || count == 0))
        return report_end(false, err);
    for (size_t at = 0, used = 0; result == CURLE_OK && at < count; at += used) {
        enum atl_ws_event event = atl_ws_read(&websocket->reader, bytes + at, count - at, output, &used);
        if (event == ATL_WS_GOT_PING && websocket->unsent.length == 0)
            queue_frame(websocket, ATL_WS_PONG, reader->control, reader->control_size);
        else if (event == ATL_WS_GOT_CLOSE || event == ATL_WS_FAULT)
            return report_end(event == ATL_WS_GOT_CLOSE && memcmp(reader->control, "\x03\xe8", 2) == 0, err);
    }
    *ret_blocked = websocket->unsent.length > 0 || input->length > 0;
    return ATL_OK;
}

static void close_websocket(void *self)
{
    struct websocket *websocket = self;
    curl_easy_cleanup(websocket->curl);
    atl_buf_done(&websocket->unsent);
    free(websocket);
}

/* Sends the request, and reads the head byte by byte, so that no frame is consumed. */
static enum atl_code shake_hands(struct websocket *websocket, int fd, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf head = {0};
    while (head.length < 4 || strcmp(head.data + head.length - 4, "\r\n\r\n") != 0) {
        char byte = 0;
        size_t count = 0;
        send_frames(websocket);
        CURLcode result = curl_easy_recv(websocket->curl, &byte, 1, &count);
        struct pollfd wait = {.fd = fd, .events = websocket->unsent.length > 0 ? POLLIN | POLLOUT : POLLIN};
        if (result == CURLE_OK && count == 1 && head.length < HEAD_MAX)
            atl_buf_char(&head, byte);
        else if (result != CURLE_AGAIN || poll(&wait, 1, HEAD_WAIT_MS) <= 0)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                            "the gateway did not answer the request for a WebSocket");
    }
    if (!atl_text_begins(head.data, "HTTP/1.1 101 "))
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the gateway refused the WebSocket: %.*s",
                        (int)strcspn(head.data, "\r"), head.data);
    return ATL_OK;
}

enum atl_code cli_channel_upgrade(CURL *settings, const char *url, const char *authorization,
                                  struct cli_channel *ret_channel, struct atl_error *err)
{
    const char *host = url + strlen("https://");
    int host_length = (int)strcspn(host, "/");
    struct websocket *websocket = atl_new0(struct websocket);
    curl_socket_t fd = CURL_SOCKET_BAD;
    websocket->curl = curl_easy_duphandle(settings);
    atl_assert(websocket->curl != NULL);
    (void)curl_easy_setopt(websocket->curl, CURLOPT_HTTPHEADER, NULL);
    (void)curl_easy_setopt(websocket->curl, CURLOPT_URL, url);
    (void)curl_easy_setopt(websocket->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(websocket->curl, CURLOPT_CONNECT_ONLY, 1L);
    CURLcode result = curl_easy_perform(websocket->curl);
    if (result == CURLE_OK)
        result = curl_easy_getinfo(websocket->curl, CURLINFO_ACTIVESOCKET, &fd);
    /* The key guards against caches, which cannot sit inside TLS. So it may be constant. */
    atl_buf_printf(&websocket->unsent,
                   "GET %s HTTP/1.1\r\nHost: %.*s\r\n%s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                   "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: YXRvbGwgY29uc29sZSAwMQ==\r\n\r\n",
                   host + host_length, host_length, host, authorization);
    enum atl_code code = result == CURLE_OK ? shake_hands(websocket, fd, err)
                                            : atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%.*s: %s", host_length,
                                                       host, curl_easy_strerror(result));
    if (code != ATL_OK) {
        close_websocket(websocket);
        return code;
    }
    *ret_channel = (struct cli_channel){
        .self = websocket, .fd = fd, .exchange = exchange_frames, .close = close_websocket};
    return ATL_OK;
}
