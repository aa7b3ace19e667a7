/* Reads the HTTP/1.1 replies and the errors of a backup server. Pure. */
#ifndef ATL_BACKUP_FORMAT_HTTP_REPLY_H
#define ATL_BACKUP_FORMAT_HTTP_REPLY_H

#include "pure/buf.h"
#include "pure/error.h"

enum atl_pbs_http_state { ATL_PBS_HTTP_INCOMPLETE, ATL_PBS_HTTP_COMPLETE, ATL_PBS_HTTP_BAD };

/*
 * Reads the bytes received so far; `ended` says that no more will come. For a complete reply, replaces the
 * content of `body`. The body of status 101 is the start of the next protocol.
 */
enum atl_pbs_http_state atl_pbs_http_parse(const struct atl_buf *received, bool ended, int *ret_status,
                                           struct atl_buf *body);

/* Turns the status and the body of a refusal into an error. */
enum atl_code atl_pbs_http_fail(int status, const struct atl_buf *body, struct atl_error *err);

#endif
