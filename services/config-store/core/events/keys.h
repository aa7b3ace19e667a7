/*
 * The file with the CURVE keys of the ZeroMQ publisher. Keys are Z85 text. The lines are
 *     server SECRET-KEY
 *     key NAME PUBLIC-KEY CREATED USER
 */
#ifndef CONFIG_CORE_EVENTS_KEYS_H
#define CONFIG_CORE_EVENTS_KEYS_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

#define CONFIG_EVENT_KEYS_FILE "priv/events.cfg"

constexpr int CONFIG_EVENT_KEYS_MAX = 64;
constexpr int CONFIG_EVENT_KEY_LENGTH = 40;

struct config_event_key {
    const char *name;
    const char *public_key;
    const char *user;
    int64_t created; /* wall clock, seconds */
};

struct config_event_keys {
    const char *server_secret; /* NULL: none */
    struct config_event_key items[CONFIG_EVENT_KEYS_MAX];
    size_t count;
};

/* Returns true if the text is the Z85 form of 32 bytes. */
bool config_event_key_valid(const char *text);

/* Skips invalid lines. The result lives in the arena. */
struct config_event_keys *config_event_keys_read(const char *text, size_t size, struct atl_arena *arena);
void config_event_keys_write(const struct config_event_keys *keys, struct atl_buf *out);

/* Returns the entry with this public key, or NULL. */
const struct config_event_key *config_event_keys_find(const struct config_event_keys *keys,
                                                      const char *public_key);
/* Borrows the texts. Errors: ATL_E_INVALID the public key; ATL_E_EXISTS the name or the key; ATL_E_LIMIT. */
enum atl_code config_event_keys_add(struct config_event_keys *keys, const struct config_event_key *key,
                                    struct atl_error *err);
/* Removing the last key also removes the server's secret. Errors: ATL_E_ABSENT. */
enum atl_code config_event_keys_remove(struct config_event_keys *keys, const char *name,
                                       struct atl_error *err);
/* Returns true if every connection that `before` has accepted is still valid. */
bool config_event_keys_cover(const struct config_event_keys *keys, const struct config_event_keys *before);

#endif
