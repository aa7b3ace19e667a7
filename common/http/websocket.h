/* The client of a WebSocket, for consoles. One thread at a time uses it. */
#ifndef ATL_HTTP_WEBSOCKET_H
#define ATL_HTTP_WEBSOCKET_H

#include "http/client.h"

struct atl_websocket;

/*
 * Opens a connection of its own, and blocks until the server has answered. url begins with "https://";
 * authorization is a header line. ret_fd is for poll(). Errors: ATL_E_UNAVAILABLE; ATL_E_UNKNOWN a refusal.
 */
enum atl_code atl_websocket_open(const struct atl_http_policy *policy, const char *url,
                                 const char *authorization, struct atl_websocket **ret_websocket, int *ret_fd,
                                 struct atl_error *err);
void atl_websocket_free(struct atl_websocket **websocket);

/*
 * Takes the input that it can send, and appends what has arrived. Never blocks. *ret_blocked says that input
 * waits. Errors: ATL_E_CANCELLED the server has closed in order; ATL_E_UNAVAILABLE the connection broke.
 */
enum atl_code atl_websocket_exchange(struct atl_websocket *websocket, struct atl_buf *input,
                                     struct atl_buf *output, bool *ret_blocked, struct atl_error *err);

#endif
