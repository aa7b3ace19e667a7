/* The refusals of a backup server. Pure. */
#ifndef ATL_BACKUP_FORMAT_HTTP_REPLY_H
#define ATL_BACKUP_FORMAT_HTTP_REPLY_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

/* Turns the status and the body of a refusal into an error. */
enum atl_code atl_pbs_http_fail(int status, const struct atl_buf *body, struct atl_error *err);

#endif
