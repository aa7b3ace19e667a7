/* The SPICE proxy. It connects a client to the session of its ticket, on any node, and to nothing else. */
#ifndef GATEWAY_SPICE_H
#define GATEWAY_SPICE_H

#include "gateway.h"

struct gateway_spice;

/* Listens on "HOST:PORT" and sets gateway->spice_port. Errors: as atl_http_server_listen(). */
enum atl_code gateway_spice_open(struct gateway *gateway, const char *address,
                                 struct gateway_spice **ret_spice, struct atl_error *err);
void gateway_spice_close(struct gateway_spice **spice); /* NULL is fine */

#endif
