/*
 * The connection to one site. The loop creates and frees a link. The functions that send block, and any
 * thread may call them.
 */
#ifndef SITE_LINK_LINK_H
#define SITE_LINK_LINK_H

#include <pthread.h>

#include "core/exchange.h"
#include "core/settings.h"
#include "http/client.h"
#include "tls/cert.h"

constexpr int SITE_IDLE_CLIENTS_MAX = 4;
enum site_status { SITE_CONNECTING, SITE_ONLINE, SITE_AWAY };

struct site_state {
    enum site_status status;
    int64_t since;
    size_t address;            /* the index of the one in use */
    uint32_t silent_addresses; /* a bit for each address that has failed since the last answer of any */
    char fingerprint[ATL_CERT_FINGERPRINT_SIZE]; /* of the certificate that has been accepted there */
    char version[32];
    char error[ATL_TEXT_MAX];
};

struct site_link {
    /* These never change. */
    struct atl_arena arena;
    const Atoll__Site__V1__Site *site;
    const char *token; /* NULL: the settings are faulty, and the state says why */
    struct site_addresses addresses;

    atomic_bool is_closed;   /* ends the follower and all calls */
    atomic_bool was_changed; /* a call may have changed something, so the follower should not wait */

    pthread_mutex_t mutex; /* guards the next four */
    struct site_state state;
    struct site_rows *fresh[SITE_LISTS]; /* from the follower; NULL: nothing new */
    struct atl_http_client *idle[SITE_IDLE_CLIENTS_MAX];
    size_t idle_count;

    /* Only the loop uses these. */
    unsigned int users;
    unsigned int calls;
    struct site_rows *shown[SITE_LISTS];
    struct site_owners owners;
    const struct atl_map *bindings; /* borrowed from the agent */
};

/* Copies both. The new link has one user. */
struct site_link *site_link_new(const Atoll__Site__V1__Site *site, const char *token);
/* Frees the link with its last user. */
void site_link_release(struct site_link *link);

struct site_state site_link_state(struct site_link *link);
/* For the loop: makes the follower's newest rows the shown ones, and frees the former. */
void site_link_take_rows(struct site_link *link);
/* True if each address was tried since the last answer, and a refusal counts as an answer. */
bool site_link_is_silent(const struct site_link *link, const struct site_state *state);
void site_link_use_next_address(struct site_link *link);

/* Returns a policy that trusts only this certificate. */
struct atl_http_policy site_link_policy(const struct site_link *link, const char *fingerprint);
char *site_link_url(const struct site_link *link, const struct site_state *state, const char *path,
                    struct atl_arena *arena);
/* Returns the token and the headers for a user's call, which may be NULL. */
const char *const *site_link_headers(const struct site_link *link, const Atoll__Site__V1__Call *call,
                                     struct atl_arena *arena);

/* Sends a request to the address in use. A failure to get an answer gives status 595 or 596. call NULL: a
 * GET. */
Atoll__Site__V1__Answer *site_link_send(struct site_link *link, const Atoll__Site__V1__Call *call,
                                        struct site_target target, atl_ns timeout, struct atl_arena *arena);
/* Sends a GET, and reads the answer with site_answer_data(). */
enum atl_code site_link_get(struct site_link *link, const char *path, json_object **data,
                            struct atl_error *err);

/* Decides about the certificate in the state, without sending the token. Errors: ATL_E_UNAUTHENTICATED. */
enum atl_code site_link_trust(const struct site_link *link, const struct site_state *state,
                              struct atl_error *err);
/* For a site with Atoll. Errors: ATL_E_STATE the releases are no neighbours; ATL_E_UNAVAILABLE no answer. */
enum atl_code site_link_check_release(struct site_link *link, struct atl_error *err);
/* Tries the link, and sets the type and the authority of `site`. */
enum atl_code site_link_probe(struct site_link *link, Atoll__Site__V1__Site *site, struct atl_arena *arena,
                              struct atl_error *err);

/* Keeps the state and the rows current until the link is closed. */
void site_link_follow(struct site_link *link);

#endif
