/* Failed logins, counted for each pair of user and client, and with higher limits for each client and each
 * user. The table is bounded: the lowest count is forgotten first. */
#ifndef ATL_PURE_THROTTLE_H
#define ATL_PURE_THROTTLE_H

#include "pure/base/base.h"

constexpr int ATL_THROTTLE_SLOTS = 4096;
constexpr int ATL_FAILURES_MAX = 30;
constexpr int ATL_CLIENT_FAILURES_MAX = 300;
constexpr int ATL_USER_FAILURES_MAX = 60;
constexpr int ATL_THROTTLE_KNOWN = 1024;

struct atl_throttle_slot {
    uint64_t key;
    uint32_t failures;
    atl_ns until; /* the failures count until then */
};

/* All zero is valid and empty. */
struct atl_throttle {
    struct atl_throttle_slot slots[ATL_THROTTLE_SLOTS];
    uint64_t known[ATL_THROTTLE_KNOWN]; /* pairs of user and client that have logged in */
};

/*
 * Counts a failed login. client: a hash of its address. A count lapses one minute after its first failure.
 * Call it before the check, so that guesses that are sent at once meet the limit too.
 */
void atl_throttle_failed(struct atl_throttle *throttle, uint64_t client, const char *user, atl_ns now);
/* Takes such a count back, because the password was right or could not be checked. */
void atl_throttle_refund(struct atl_throttle *throttle, uint64_t client, const char *user);

/* Notes a complete login, so that the failures of other clients do not lock the user out from this one. */
void atl_throttle_succeeded(struct atl_throttle *throttle, uint64_t client, const char *user);

/*
 * True after ATL_FAILURES_MAX failures of this user from this client, or ATL_CLIENT_FAILURES_MAX of any
 * users. For a client from which the user has not logged in, also after ATL_USER_FAILURES_MAX from any
 * clients.
 */
bool atl_throttle_blocks(const struct atl_throttle *throttle, uint64_t client, const char *user, atl_ns now);

#endif
