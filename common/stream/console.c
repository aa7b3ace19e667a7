/* Connects to a console session. */
#include "stream/console.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/loop.h"

static enum atl_code connect_remote(const Atoll__Bus__V1__StreamOffer *message,
                                    struct atl_console *ret_console, struct atl_error *err)
{
    struct atl_stream_offer offer;
    int pair[2];
    ATL_TRY(atl_stream_offer_unpack(message, &offer, err));
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket pair: %s", strerror(errno));
    ret_console->fd = pair[0];
    ret_console->relay = atl_stream_relay_connect(&offer, ATL_CONSOLE_CHANNEL,
                                                  atl_clock_monotonic() + ATL_CONSOLE_CONNECT_TIME, &pair[1]);
    return ATL_OK;
}

enum atl_code atl_console_connect(const Atoll__Console__V1__Offer *offer, struct atl_console *ret_console,
                                  struct atl_error *err)
{
    if (offer->stream != NULL)
        return connect_remote(offer->stream, ret_console, err);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (offer->socket == NULL || !atl_copy(address.sun_path, sizeof address.sun_path, offer->socket))
        return atl_fail(err, ATL_E_INVALID, NULL, "the offer for the console has no valid socket");
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        send(fd, offer->token.data, offer->token.len, MSG_NOSIGNAL) != (ssize_t)offer->token.len)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot connect to the console: %s", strerror(errno));
    *ret_console = (struct atl_console){.fd = ATL_STEAL_FD(fd)};
    return ATL_OK;
}

bool atl_console_complete(const struct atl_console *console)
{
    return console->relay == NULL || atl_stream_relay_complete(console->relay);
}

void atl_console_done(struct atl_console *console)
{
    atl_stream_relay_free(&console->relay);
    if (console->fd >= 0)
        (void)close(ATL_STEAL_FD(console->fd));
}
