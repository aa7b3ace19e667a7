/* Decodes a mail with GMime, which is loaded at the first call. */
#ifndef NODE_NOTIFY_MIME_H
#define NODE_NOTIFY_MIME_H

#include "pure/base/arena.h"

/* Both texts are UTF-8, and "" if the mail lacks them. */
struct node_decoded_mail {
    char *subject; /* one line */
    char *text;    /* the first part that is plain text */
};

struct node_decoded_mail node_decode_mail(const char *mail, struct atl_arena *arena);

#endif
