/*
 * A bounded LRU cache of logins and tokens. Each entry has the assertion that config-store signed for a
 * credential, and the newest tree revision that its owner has seen. An assertion expires after five minutes
 * and states only an identity, never permissions.
 */
#ifndef GATEWAY_CORE_SESSIONS_H
#define GATEWAY_CORE_SESSIONS_H

#include "pure/base/base.h"
#include "pure/base/revision.h"

constexpr int GATEWAY_SESSIONS_MAX = 4096;
constexpr int GATEWAY_ASSERTION_MAX = 2048;
constexpr int GATEWAY_DIGEST_SIZE = 32;
constexpr int GATEWAY_USER_MAX = 160;

struct gateway_session {
    uint8_t key[GATEWAY_DIGEST_SIZE];  /* SHA-256 of the credential */
    uint8_t csrf[GATEWAY_DIGEST_SIZE]; /* SHA-256 of the verified CSRF token; all zero: none yet */
    uint8_t assertion[GATEWAY_ASSERTION_MAX];
    size_t assertion_size;
    int64_t expires;              /* wall clock, seconds; authenticate again after that */
    struct atl_revision revision; /* the newest that this client has seen */
    char user[GATEWAY_USER_MAX];  /* "admin@pve" or "admin@pve!name", for the audit log */
    uint32_t newer;               /* links of the LRU list and the hash chain, as index + 1; 0: none */
    uint32_t older;
    uint32_t chain;
    bool used;
};

struct gateway_sessions;

struct gateway_sessions *gateway_sessions_new(void); /* from the heap */
void gateway_sessions_free(struct gateway_sessions *sessions);

/* The session of that key, which becomes the newest, or NULL. Valid until the next gateway_sessions_put(). */
struct gateway_session *gateway_sessions_find(struct gateway_sessions *sessions,
                                              const uint8_t key[GATEWAY_DIGEST_SIZE]);

/* Finds or creates a session. May evict the least recently used one. */
struct gateway_session *gateway_sessions_put(struct gateway_sessions *sessions,
                                             const uint8_t key[GATEWAY_DIGEST_SIZE]);

/* Removes a session after its credential was rejected. */
void gateway_sessions_remove(struct gateway_sessions *sessions, const uint8_t key[GATEWAY_DIGEST_SIZE]);

/* Stores the revision if it is newer than the session's. */
void gateway_session_advance(struct gateway_session *session, struct atl_revision revision);
void gateway_sessions_advance_all(struct gateway_sessions *sessions, struct atl_revision revision);

#endif
