/* The request of a SPICE client to its proxy: "CONNECT TICKET:PORT HTTP/1.0" and headers, which are ignored.
 */
#ifndef GATEWAY_CORE_TUNNEL_H
#define GATEWAY_CORE_TUNNEL_H

#include "pure/base/base.h"

constexpr int GATEWAY_TUNNEL_HEAD_MAX = 2048;
constexpr int GATEWAY_TUNNEL_TICKET_MAX = 512;

/* Returns the size of the head, 0 if it is incomplete, or -1 if it is invalid or too long. */
int gateway_tunnel_parse(const char *bytes, size_t size, char ret_ticket[GATEWAY_TUNNEL_TICKET_MAX]);

#endif
