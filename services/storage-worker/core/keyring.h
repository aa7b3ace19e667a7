/* Reads the key of a Ceph client. */
#ifndef WORKER_CORE_KEYRING_H
#define WORKER_CORE_KEYRING_H

#include "pure/base/arena.h"

/* `text` is a keyring, or the key alone. Returns the key of client.USER in base64, or NULL. */
const char *worker_keyring_find(const char *text, const char *user, struct atl_arena *arena);

#endif
