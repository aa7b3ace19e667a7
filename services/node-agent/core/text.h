/* Small checks and conversions that several subjects of atoll-node-agent share. Results live in the arena. */
#ifndef NODE_CORE_TEXT_H
#define NODE_CORE_TEXT_H

#include "pure/access/acl.h"

/* Decodes base64. Returns NULL if the text is not base64, or if the result holds a NUL. */
char *node_decode_text(const char *base64, struct atl_arena *arena);
/* Replaces each of the secrets with "***". */
char *node_mask_secrets(const char *text, const struct atl_list *secrets, struct atl_arena *arena);
/* True for a loopback, link-local or unspecified address. size: 4 or 16 bytes. */
bool node_is_internal_address(const uint8_t *address, size_t size);

#endif
