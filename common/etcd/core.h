/* Interprets etcd's responses, without I/O: the outcome of a write, and the grouping of events. */
#ifndef ATL_ETCD_CORE_H
#define ATL_ETCD_CORE_H

#include "etcd/etcd.pb-c.h"
#include "pure/base/error.h"

enum atl_etcd_outcome {
    ATL_ETCD_NOT_DONE, /* certainly not applied */
    ATL_ETCD_DONE,
    ATL_ETCD_UNKNOWN, /* find out with a read, or with a retry that compares */
};

/* How a call ended; see struct atl_grpc_end. */
struct atl_etcd_ending {
    enum atl_code code;
    bool sent;
    bool remote;
    const char *text;
};
enum atl_etcd_outcome atl_etcd_outcome(const struct atl_etcd_ending *ending);
/* True for the error "database space exceeded". etcd also gives it for a write that it has applied, so the
 * outcome is unknown. The attempt is over, though: a read shows what happened. */
bool atl_etcd_is_full(const char *error_text);

/*
 * Writes the first key after all keys with `prefix` to ret_end (at least `size` bytes) and returns its
 * length. The prefix must contain a byte below 0xff, as all our prefixes do.
 */
size_t atl_etcd_prefix_end(const uint8_t *prefix, size_t size, uint8_t *ret_end);

/*
 * Assembles the fragments of watch responses into complete revisions, and drops duplicates. Owns the events
 * until atl_etcd_events_next() has moved past them.
 */
struct atl_etcd_events {
    Etcd__Event **events;
    size_t count;
    size_t capacity;
    size_t given; /* number of events returned to the caller */
    size_t ready; /* number of events in complete revisions */
    int64_t seen; /* last revision returned to the caller */
};
constexpr int ATL_ETCD_EVENTS_MAX = 1 << 20; /* per response, including all fragments */

void atl_etcd_events_init(struct atl_etcd_events *events, int64_t seen);
void atl_etcd_events_done(struct atl_etcd_events *events);
/* Takes ownership of a response's events. Errors: ATL_E_INVALID malformed response; ATL_E_LIMIT. */
enum atl_code atl_etcd_events_add(struct atl_etcd_events *events, Etcd__WatchResponse *answer,
                                  struct atl_error *err);
/* The events of the next whole revision, borrowed until the next call; 0: none. */
size_t atl_etcd_events_next(struct atl_etcd_events *events, Etcd__Event *const **ret_events);

#endif
