/*
 * Assertions are signed statements of a user's identity (proto/atoll/bus/v1/identity.proto). config-store
 * issues them, and every service verifies them.
 */
#ifndef ATL_PURE_ASSERTION_H
#define ATL_PURE_ASSERTION_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int ATL_KEY_SIZE = 32; /* Ed25519, private seed or public key */
constexpr int ATL_SIGNATURE_SIZE = 64;
constexpr int ATL_NONCE_SIZE = 16;
constexpr int ATL_ASSERTION_LIFE = 300; /* seconds */
constexpr int ATL_ASSERTION_MAX = 2048; /* bytes, packed and signed */

struct atl_assertion {
    const char *user;
    const char *token; /* id without the user, or NULL */
    const char *node;
    int64_t issued; /* wall clock, seconds */
    int64_t expires;
    uint64_t epoch; /* tree revision when it was signed */
    uint64_t number;
    uint8_t nonce[ATL_NONCE_SIZE];
    bool has_stamp;   /* false for the local root, which needs no credential */
    uint64_t stamp;   /* stamp of the user or token; valid only while it matches user.cfg */
    uint64_t session; /* atl_ticket_logout_id(); 0 without a ticket */
};

/* Signs with the node's private key; the packed SignedAssertion lives in the arena. */
const uint8_t *atl_assertion_sign(const struct atl_assertion *assertion, const uint8_t key[ATL_KEY_SIZE],
                                  struct atl_arena *arena, size_t *ret_size);

/* The public half of a private key. */
void atl_assertion_public(const uint8_t key[ATL_KEY_SIZE], uint8_t ret_public[ATL_KEY_SIZE]);

/*
 * Parses a packed SignedAssertion without verifying it. The caller looks up the keys of ret->node and calls
 * atl_assertion_verify(). Texts live in the arena.
 * Errors: ATL_E_UNAUTHENTICATED the assertion is malformed.
 */
enum atl_code atl_assertion_read(const uint8_t *bytes, size_t size, struct atl_arena *arena,
                                 struct atl_assertion *ret, struct atl_error *err);

/*
 * Verifies the signature with one public key, and the validity period. Tolerates a clock that is 30 s behind
 * the issuer's. Errors: ATL_E_UNAUTHENTICATED.
 */
enum atl_code atl_assertion_verify(const uint8_t *bytes, size_t size, const uint8_t public_key[ATL_KEY_SIZE],
                                   int64_t now, struct atl_error *err);

#endif
