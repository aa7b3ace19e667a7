/*
 * REST client for the gateway of another host: to join its cluster, or to send it a guest.
 * Calls block, so they belong in task workers and helper programs.
 */
#ifndef ATL_REST_PEER_H
#define ATL_REST_PEER_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/contract.h"

struct atl_peer;
struct json_object;

/*
 * endpoint: ADDRESS:PORT. fingerprint: SHA-256 of the only certificate to trust, AA:BB:...; NULL: trust the
 * system's authorities. Connects later.
 */
struct atl_peer *atl_peer_new(const char *endpoint, const char *fingerprint);
void atl_peer_free(struct atl_peer **peer);

/* Sets the timeout of a request. The default is 40 seconds. */
void atl_peer_limit(struct atl_peer *peer, unsigned int seconds);

/* Sets the largest answer. The default is 1 MiB. */
void atl_peer_limit_answer(struct atl_peer *peer, size_t bytes);

/* Adds a parameter to the next request. */
void atl_peer_param(struct atl_peer *peer, const char *name, const char *value);
/*
 * Posts the parameters added since the last request. ret_data: the answer's data; free it with
 * json_object_put().
 * Errors: ATL_E_UNAVAILABLE unreachable; ATL_E_DENIED wrong certificate; ATL_E_STATE any other failure, with
 * the peer's message.
 */
enum atl_code atl_peer_post(struct atl_peer *peer, const char *path, struct json_object **ret_data,
                            struct atl_error *err);
/* Like atl_peer_post(), with the parameters in the query. */
enum atl_code atl_peer_get(struct atl_peer *peer, const char *path, struct json_object **ret_data,
                           struct atl_error *err);
/* Like these two, with any method. The data may be NULL. */
enum atl_code atl_peer_call(struct atl_peer *peer, const char *method, const char *path,
                            struct json_object **ret_data, struct atl_error *err);
/*
 * Calls a method of the contract that has a path. The reply is read leniently (pure/codec/remote.h), into the
 * arena. Errors: see atl_peer_post() and atl_remote_request_write().
 */
enum atl_code atl_peer_call_method(struct atl_peer *peer, const struct atl_rpc *rpc,
                                   const ProtobufCMessage *input, struct atl_arena *arena,
                                   const ProtobufCMessage **ret_output, struct atl_error *err);
/* Returns whether the last answer names this parameter as wrong or unknown. */
bool atl_peer_refused(const struct atl_peer *peer, const char *param);
/* Returns the fingerprint that the peer has last shown, or "". */
const char *atl_peer_seen_fingerprint(const struct atl_peer *peer);
/* Returns the local IP address of the last request; borrowed until the next request. */
const char *atl_peer_own_address(const struct atl_peer *peer);
/* Returns the IP address that the last request reached; borrowed until the next request. */
const char *atl_peer_address(const struct atl_peer *peer);

/* Authenticates all later requests with this value of the header Authorization. */
void atl_peer_authorize(struct atl_peer *peer, const char *value);
/* Authenticates all later requests as this user. Errors: see atl_peer_post(). */
enum atl_code atl_peer_login(struct atl_peer *peer, const char *user, const char *password,
                             struct atl_error *err);

/* --- the JSON API of another program; `endpoint` is then its URL, with http or https --- */

/* Call it once, before the first request. `header` is a whole line, such as "X-API-Key: SECRET". */
void atl_peer_use_json(struct atl_peer *peer, const char *header);

struct atl_peer_request {
    const char *method;
    const char *path; /* below the URL, without a slash in front */
    const char *body; /* or NULL */
};
/* Appends the answer, whatever its status is. Errors: ATL_E_UNAVAILABLE; ATL_E_DENIED wrong certificate. */
enum atl_code atl_peer_send(struct atl_peer *peer, const struct atl_peer_request *request, long *ret_status,
                            struct atl_buf *answer, struct atl_error *err);

/* Returns a string field of the answer, or NULL. */
const char *atl_peer_text(struct json_object *data, const char *name);

#endif
