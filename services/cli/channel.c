/* The two ways to a console session: its socket for root on a node, and a WebSocket with --host. */
#include "channel.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "http/websocket.h"
#include "stream/console.h"

constexpr int PIECE = 16384;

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

static enum atl_code exchange_frames(void *self, struct atl_buf *input, struct atl_buf *output,
                                     bool *ret_blocked, struct atl_error *err)
{
    return atl_websocket_exchange(self, input, output, ret_blocked, err);
}

static void close_websocket(void *self)
{
    struct atl_websocket *websocket = self;
    atl_websocket_free(&websocket);
}

enum atl_code cli_channel_upgrade(const struct atl_http_policy *policy, const char *url,
                                  const char *authorization, struct cli_channel *ret_channel,
                                  struct atl_error *err)
{
    struct atl_websocket *websocket = NULL;
    int fd = -1;
    ATL_TRY(atl_websocket_open(policy, url, authorization, &websocket, &fd, err));
    *ret_channel = (struct cli_channel){
        .self = websocket, .fd = fd, .exchange = exchange_frames, .close = close_websocket};
    return ATL_OK;
}
