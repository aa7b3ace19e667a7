/* Writes a notification as a mail or as the request of a webhook. Results live in the arena. */
#ifndef NODE_CORE_LETTER_H
#define NODE_CORE_LETTER_H

#include "core/template.h"
#include "pure/acl.h"

struct node_mail {
    const Atoll__Notification__V1__Message *message;
    const char *author;
    const char *from;
    struct atl_list to;
    const char *date; /* as in RFC 5322 */
    const char *id;   /* letters and digits */
    const char *line_end;
};

/* Can it stand in a header and among sendmail's arguments as it is? */
bool node_is_mail_address(const char *text);
/* The addresses must pass that test. The title and the author may be any text. */
char *node_write_mail(const struct node_mail *mail, struct atl_arena *arena);

struct node_webhook {
    char *url;
    const char **headers; /* NULL-terminated */
    char *body;           /* or NULL */
    struct atl_list secrets;
};

/* Errors: ATL_E_INVALID for the setting, with any message. */
ATL_MUST_CHECK enum atl_code node_write_webhook(const Atoll__Notification__V1__Entry *target,
                                                const Atoll__Notification__V1__Message *message,
                                                struct atl_arena *arena, struct node_webhook *ret_webhook,
                                                struct atl_error *err);

#endif
