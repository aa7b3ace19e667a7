/*
 * One HTTP/1.1 request and its reply, for a client that has its own connection. It needs one if another
 * protocol follows on it. All other clients use http/client.h.
 */
#ifndef ATL_HTTP_CORE_EXCHANGE_H
#define ATL_HTTP_CORE_EXCHANGE_H

#include "pure/base/buf.h"

struct atl_http_outgoing {
    const char *method;
    const char *authority; /* HOST:PORT */
    const char *target;    /* the path and the query, escaped */
    const char *headers;   /* whole lines with their CR LF */
    const char *upgrade;   /* the protocol to ask for; NULL: the server closes after the reply */
    const char *type;      /* of the body; NULL: there is none */
    const void *body;
    size_t body_size;
};

/* Appends the request. */
void atl_http_exchange_write(const struct atl_http_outgoing *request, struct atl_buf *out);

enum atl_http_progress { ATL_HTTP_INCOMPLETE, ATL_HTTP_COMPLETE, ATL_HTTP_MALFORMED };

/*
 * Reads the bytes received so far; `ended` says that no more will come. For a complete reply, replaces the
 * content of `body`. The body of status 101 is the start of the next protocol.
 */
enum atl_http_progress atl_http_exchange_read(const struct atl_buf *received, bool ended, int *ret_status,
                                              struct atl_buf *body);

#endif
