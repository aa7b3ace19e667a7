/* Hands a mail to the node's mail server. */
#ifndef ATL_TOOL_MAIL_H
#define ATL_TOOL_MAIL_H

#include "tool/tool.h"

struct atl_mail {
    const char *from; /* the sender of the envelope; NULL: the server chooses it */
    const char *const *to;
    size_t to_count;
    const char *text; /* the headers and the body */
    size_t text_size; /* 0: the text is a string */
};

/* Blocks. Errors: ATL_E_ABSENT the node has no mail server; those of atl_tool_run(). */
enum atl_code atl_mail_send(const struct atl_mail *mail, atl_ns timeout, struct atl_error *err);

#endif
