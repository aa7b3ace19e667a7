/*
 * Finds, sets and deletes lines in priv/shadow.cfg ("name:hash:") and priv/token.cfg ("user@realm!id hash").
 */
#ifndef CONFIG_CORE_IDENTITY_SECRETS_H
#define CONFIG_CORE_IDENTITY_SECRETS_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"

/*
 * Returns the value of the line KEY SEPARATOR VALUE, up to the next separator, tab or line end. The result
 * lives in the arena; NULL: no such line.
 */
const char *config_secret_get(const char *text, const char *key, char separator, struct atl_arena *arena);

/* Copies the text with the line of key set to value, or deleted if value is NULL. */
void config_secret_set(const char *text, const char *key, char separator, const char *value,
                       struct atl_buf *out);

/* Copies the text without the lines that start with prefix, such as the tokens of a deleted user. */
void config_secret_remove_prefix(const char *text, const char *prefix, struct atl_buf *out);

#endif
