/* The encodings of URLs, tokens and WebAuthn. All results live in the arena. */
#ifndef CONFIG_CORE_IDENTITY_ENCODING_H
#define CONFIG_CORE_IDENTITY_ENCODING_H

#include "pure/access/ticket.h"

/* Encodes as base64url without padding. */
char *config_base64url(const void *bytes, size_t size, struct atl_arena *arena);
/* Decodes base64url, with or without padding. A NUL follows the bytes. data is NULL for NULL or bad text. */
struct atl_bytes config_base64url_decode(const char *text, struct atl_arena *arena);

/* Returns NULL for a bad escape. */
const char *config_url_unescape(const char *text, struct atl_arena *arena);

#endif
