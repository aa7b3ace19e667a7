/* Reads /proc/net/tcp and tcp6 of a guest. The text is untrusted. */
#ifndef ATL_PURE_SOCKET_TABLE_H
#define ATL_PURE_SOCKET_TABLE_H

#include "pure/base/base.h"

/* True if a socket listens on the port, and not only for the guest itself. */
bool atl_sockets_listen(const char *tables, uint32_t port);

#endif
