/* Writes a notification as a mail or as the request of a webhook. Results live in the arena. */
#ifndef NODE_CORE_LETTER_H
#define NODE_CORE_LETTER_H

#include "core/template.h"
#include "pure/access/acl.h"

struct node_mail {
    const Atoll__Notification__V1__Message *message;
    const char *author;
    const char *from;
    struct atl_list to;
    const char *date; /* as in RFC 5322 */
    const char *id;   /* letters and digits */
    const char *line_end;
};

/* True if the text can be used unquoted as an address in a mail header and in sendmail's arguments. */
bool node_is_mail_address(const char *text);
/*
 * Returns the mail. Its addresses must pass node_is_mail_address(); the title and the author may be any text.
 */
char *node_write_mail(const struct node_mail *mail, struct atl_arena *arena);

struct node_webhook {
    char *url;
    const char **headers; /* NULL-terminated */
    char *body;           /* or NULL */
    struct atl_list secrets;
};

/*
 * Builds the HTTP request of a webhook. Fails with ATL_E_INVALID if a setting is malformed, whatever the
 * message.
 */
enum atl_code node_write_webhook(const Atoll__Notification__V1__Entry *target,
                                 const Atoll__Notification__V1__Message *message, struct atl_arena *arena,
                                 struct node_webhook *ret_webhook, struct atl_error *err);

#endif
