/* Reads a mailbox in the format mbox. Results live in the arena. notify/mime.h decodes a mail. */
#ifndef NODE_CORE_MAILBOX_H
#define NODE_CORE_MAILBOX_H

#include "pure/access/acl.h"

#define NODE_SYSTEM_MAIL "system-mail"   /* the type of the notifications */
#define NODE_MAIL_DOMAIN "atoll.invalid" /* in the Message-ID of Atoll's own mails */

constexpr int NODE_MAILS_MAX = 4096;

struct node_letter {
    const char *mark; /* names the mail, and stays when a mail reader rewrites the mailbox */
    const char *text; /* the headers and the body */
};

struct node_mailbox {
    struct node_letter *items; /* the oldest first */
    size_t count;
    size_t capacity;
};

/* Returns the last NODE_MAILS_MAX mails. The bytes may begin within a mail, which is then left out. */
struct node_mailbox node_read_mailbox(const char *bytes, size_t size, struct atl_arena *arena);
/* Returns the index after the last mail with a known mark. */
size_t node_find_new_mails(const struct node_mailbox *mailbox, const struct atl_list *known);

/* True for a notification that has come back, and for a mail server's report about one. */
bool node_is_own_mail(const char *text);

#endif
