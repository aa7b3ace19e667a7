/* The connection to a console session (proto/atoll/console/v1/console.proto), on this node or another. */
#ifndef ATL_STREAM_CONSOLE_H
#define ATL_STREAM_CONSOLE_H

#include "atoll/console/v1/console.pb-c.h"
#include "stream/stream.h"

#define ATL_CONSOLE_CHANNEL "console"
constexpr atl_ns ATL_CONSOLE_CONNECT_TIME = 10 * ATL_SECOND;

struct atl_console {
    int fd;                         /* a non-blocking socket; -1: none */
    struct atl_stream_relay *relay; /* to another node, or NULL */
};

/*
 * Does not block. If another node cannot be reached, the socket gets EOF later.
 * Errors: ATL_E_UNAVAILABLE the session has ended; ATL_E_INVALID a bad offer; ATL_E_LIMIT no descriptors.
 */
enum atl_code atl_console_connect(const Atoll__Console__V1__Offer *offer, struct atl_console *ret_console,
                                  struct atl_error *err);
/* After EOF: true if the session ended, false if the connection to its node broke. */
bool atl_console_complete(const struct atl_console *console);
void atl_console_done(struct atl_console *console);

#endif
