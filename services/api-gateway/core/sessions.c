/* The bounded table of sessions: a hash table over a fixed array, with a list in the order of use. */
#include "core/sessions.h"

#include <stdlib.h>
#include <string.h>

constexpr int BUCKETS = 8192;

struct gateway_sessions {
    uint32_t buckets[BUCKETS]; /* index + 1 of the first of a chain */
    uint32_t newest;
    uint32_t oldest;
    uint32_t count;  /* entries of `all` that were ever used */
    uint32_t unused; /* index + 1 of the first dropped one, linked by chain */
    struct gateway_session all[GATEWAY_SESSIONS_MAX];
};

struct gateway_sessions *gateway_sessions_new(void)
{
    return atl_new0(struct gateway_sessions);
}

void gateway_sessions_free(struct gateway_sessions *sessions)
{
    free(sessions);
}

static uint32_t *bucket_of(struct gateway_sessions *sessions, const uint8_t *key)
{
    uint32_t hash = 0; /* the key is a digest: any bytes of it are a hash */
    memcpy(&hash, key, sizeof hash);
    return &sessions->buckets[hash % BUCKETS];
}

static struct gateway_session *session_at(struct gateway_sessions *sessions, uint32_t position)
{
    return position == 0 ? NULL : &sessions->all[position - 1];
}

static void unlink_use(struct gateway_sessions *sessions, struct gateway_session *session)
{
    struct gateway_session *newer = session_at(sessions, session->newer);
    struct gateway_session *older = session_at(sessions, session->older);
    if (newer != NULL)
        newer->older = session->older;
    else
        sessions->newest = session->older;
    if (older != NULL)
        older->newer = session->newer;
    else
        sessions->oldest = session->newer;
}

static void link_newest(struct gateway_sessions *sessions, struct gateway_session *session)
{
    uint32_t position = (uint32_t)(session - sessions->all) + 1;
    struct gateway_session *before = session_at(sessions, sessions->newest);
    session->newer = 0;
    session->older = sessions->newest;
    if (before != NULL)
        before->newer = position;
    else
        sessions->oldest = position;
    sessions->newest = position;
}

struct gateway_session *gateway_sessions_find(struct gateway_sessions *sessions,
                                              const uint8_t key[GATEWAY_DIGEST_SIZE])
{
    struct gateway_session *session = session_at(sessions, *bucket_of(sessions, key));
    while (session != NULL && memcmp(session->key, key, GATEWAY_DIGEST_SIZE) != 0)
        session = session_at(sessions, session->chain);
    if (session == NULL)
        return NULL;
    unlink_use(sessions, session);
    link_newest(sessions, session);
    return session;
}

static void remove_session(struct gateway_sessions *sessions, struct gateway_session *session)
{
    atl_assert(session->used);
    uint32_t position = (uint32_t)(session - sessions->all) + 1;
    uint32_t *link = bucket_of(sessions, session->key);
    while (*link != position) {
        atl_assert(*link != 0);
        link = &sessions->all[*link - 1].chain;
    }
    *link = session->chain;
    unlink_use(sessions, session);
    memset(session, 0, sizeof *session);
    session->chain = sessions->unused;
    sessions->unused = position;
}

void gateway_sessions_remove(struct gateway_sessions *sessions, const uint8_t key[GATEWAY_DIGEST_SIZE])
{
    struct gateway_session *session = gateway_sessions_find(sessions, key);
    if (session != NULL)
        remove_session(sessions, session);
}

struct gateway_session *gateway_sessions_put(struct gateway_sessions *sessions,
                                             const uint8_t key[GATEWAY_DIGEST_SIZE])
{
    struct gateway_session *session = gateway_sessions_find(sessions, key);
    if (session != NULL)
        return session;
    if (sessions->unused == 0 && sessions->count == GATEWAY_SESSIONS_MAX) {
        struct gateway_session *oldest = session_at(sessions, sessions->oldest);
        atl_assert(oldest != NULL);
        remove_session(sessions, oldest);
    }
    if (sessions->unused != 0) {
        session = session_at(sessions, sessions->unused);
        sessions->unused = session->chain;
    } else {
        session = &sessions->all[sessions->count++];
    }
    memset(session, 0, sizeof *session);
    session->used = true;
    memcpy(session->key, key, GATEWAY_DIGEST_SIZE);
    uint32_t *bucket = bucket_of(sessions, key);
    session->chain = *bucket;
    *bucket = (uint32_t)(session - sessions->all) + 1;
    link_newest(sessions, session);
    return session;
}

void gateway_session_advance(struct gateway_session *session, struct atl_revision revision)
{
    if (!atl_revision_reached(session->revision, revision))
        session->revision = revision;
}

void gateway_sessions_advance_all(struct gateway_sessions *sessions, struct atl_revision revision)
{
    for (struct gateway_session *session = session_at(sessions, sessions->newest); session != NULL;
         session = session_at(sessions, session->older))
        gateway_session_advance(session, revision);
}
