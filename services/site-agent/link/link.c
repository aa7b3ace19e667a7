/* Sends requests to a site, over connections that it keeps open. */
#include "link/link.h"

#include <stdlib.h>

#include "atoll/site/v1/site.atl.h"
#include "atoll/site/v1/view.msg.h"
#include "io/loop.h"
#include "pure/codec/pack.h"
#include "pure/formats/url.h"

constexpr atl_ns CONNECT_TIMEOUT = 5 * ATL_SECOND;
constexpr atl_ns READ_TIMEOUT = 15 * ATL_SECOND;

constexpr int ANSWER_MAX_BYTES = 15 << 20; /* it must fit into a message of the bus */

struct site_link *site_link_new(const Atoll__Site__V1__Site *site, const char *token)
{
    struct site_link *link = atl_new0(struct site_link);
    (void)pthread_mutex_init(&link->mutex, NULL);
    link->users = 1;
    link->site = atl_repack(&site->base, &atl_msg_site_v1_Site, &link->arena);
    link->state.since = atl_clock_wall_seconds();
    for (enum site_list list = 0; list < SITE_LISTS; list++)
        link->shown[list] = site_rows_new(site->site, list, NULL);

    struct atl_error error = {.text = "the site has no valid token"};
    if (site_addresses_read(site->settings != NULL ? site->settings->addresses : NULL, &link->arena,
                            &link->addresses, &error) == ATL_OK)
        link->token = site_token_read(token, &link->arena);
    if (link->token != NULL)
        return link;
    link->state.status = SITE_AWAY;
    (void)atl_copy(link->state.error, sizeof link->state.error, error.text);
    return link;
}

void site_link_release(struct site_link *link)
{
    if (--link->users > 0)
        return;
    while (link->idle_count > 0)
        atl_http_client_free(&link->idle[--link->idle_count]);
    for (enum site_list list = 0; list < SITE_LISTS; list++) {
        site_rows_free(&link->fresh[list]);
        site_rows_free(&link->shown[list]);
    }
    site_owners_done(&link->owners);
    (void)pthread_mutex_destroy(&link->mutex);
    atl_arena_done(&link->arena);
    free(link);
}

struct site_state site_link_state(struct site_link *link)
{
    (void)pthread_mutex_lock(&link->mutex);
    const struct site_state state = link->state;
    (void)pthread_mutex_unlock(&link->mutex);
    return state;
}

void site_link_take_rows(struct site_link *link)
{
    (void)pthread_mutex_lock(&link->mutex);
    for (enum site_list list = 0; list < SITE_LISTS; list++) {
        if (link->fresh[list] == NULL)
            continue;
        site_rows_free(&link->shown[list]);
        link->shown[list] = ATL_STEAL(link->fresh[list]);
    }
    (void)pthread_mutex_unlock(&link->mutex);
}

bool site_link_is_silent(const struct site_link *link, const struct site_state *state)
{
    return link->token != NULL && state->silent_addresses == (1U << link->addresses.count) - 1;
}

static void note_result(struct site_link *link, size_t address, enum atl_code code)
{
    const bool is_silence = code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE;
    (void)pthread_mutex_lock(&link->mutex);
    link->state.silent_addresses = is_silence ? link->state.silent_addresses | 1U << address : 0;
    (void)pthread_mutex_unlock(&link->mutex);
}

void site_link_use_next_address(struct site_link *link)
{
    (void)pthread_mutex_lock(&link->mutex);
    link->state.address = (link->state.address + 1) % link->addresses.count;
    (void)pthread_mutex_unlock(&link->mutex);
}

struct atl_http_policy site_link_policy(const struct site_link *link, const char *fingerprint)
{
    return (struct atl_http_policy){.fingerprint = fingerprint,
                                    .limits = {.connect = CONNECT_TIMEOUT, .total = READ_TIMEOUT},
                                    .cancel = &link->is_closed,
                                    .agent = "atoll-site-agent"};
}

char *site_link_url(const struct site_link *link, const struct site_state *state, const char *path,
                    struct atl_arena *arena)
{
    return atl_arena_format(arena, "https://%s/api2/json%s", link->addresses.items[state->address].authority,
                            path);
}

const char *const *site_link_headers(const struct site_link *link, const Atoll__Site__V1__Call *call,
                                     struct atl_arena *arena)
{
    const char **headers = atl_arena_array(arena, const char *, 5);
    const char **next = headers;
    *next++ = atl_arena_format(arena, "Authorization: PVEAPIToken=%s", link->token);
    if (call == NULL)
        return headers;

    *next++ = atl_arena_format(arena, "Atoll-Person: %s", atl_url_escape(call->person, arena));
    if (call->wants_codes)
        *next++ = "Atoll-Codes: 1";
    if (call->upload_type != NULL)
        *next = atl_arena_format(arena, "Content-Type: %s", call->upload_type);
    return headers;
}

static struct atl_http_client *new_client(const struct site_link *link, const char *fingerprint)
{
    const struct atl_http_policy policy = site_link_policy(link, fingerprint);
    return atl_http_client_new(&policy);
}

static struct atl_http_client *take_client(struct site_link *link, const char *fingerprint)
{
    (void)pthread_mutex_lock(&link->mutex);
    struct atl_http_client *client = link->idle_count > 0 ? link->idle[--link->idle_count] : NULL;
    (void)pthread_mutex_unlock(&link->mutex);
    return client ?: new_client(link, fingerprint);
}

static void return_client(struct site_link *link, struct atl_http_client **client)
{
    (void)pthread_mutex_lock(&link->mutex);
    if (link->idle_count < SITE_IDLE_CLIENTS_MAX)
        link->idle[link->idle_count++] = ATL_STEAL(*client);
    (void)pthread_mutex_unlock(&link->mutex);
}

/* The client has met an unknown certificate. If that deserves trust, a new client takes its place. */
static enum atl_code accept_certificate(struct site_link *link, struct site_state *state,
                                        struct atl_http_client **client, struct atl_error *err)
{
    (void)atl_copy(state->fingerprint, sizeof state->fingerprint, atl_http_client_fingerprint(*client));
    ATL_TRY(site_link_trust(link, state, err));
    atl_http_client_free(client);
    *client = new_client(link, state->fingerprint);

    (void)pthread_mutex_lock(&link->mutex);
    (void)atl_copy(link->state.fingerprint, sizeof link->state.fingerprint, state->fingerprint);
    (void)pthread_mutex_unlock(&link->mutex);
    return ATL_OK;
}

Atoll__Site__V1__Answer *site_link_send(struct site_link *link, const Atoll__Site__V1__Call *call,
                                        struct site_target target, atl_ns timeout, struct atl_arena *arena)
{
    struct site_state state = site_link_state(link);
    const struct atl_http_limits limits = {
        .answer_bytes = ANSWER_MAX_BYTES, .connect = CONNECT_TIMEOUT, .total = timeout};
    const struct atl_http_call request = {.method = call != NULL ? call->verb : "GET",
                                          .url = site_link_url(link, &state, target.path, arena),
                                          .headers = site_link_headers(link, call, arena),
                                          .body = target.body,
                                          .accepts_gzip = true,
                                          .limits = &limits};
    /* A stream needs the present certificate, which only a new connection shows. */
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = target.needs_new_connection
                                                                 ? new_client(link, state.fingerprint)
                                                                 : take_client(link, state.fingerprint);
    struct atl_error error = {0};
    enum atl_code code = atl_http_send(client, &request, &error);
    if (code == ATL_E_UNAUTHENTICATED && accept_certificate(link, &state, &client, &error) == ATL_OK)
        code = atl_http_send(client, &request, &error);
    note_result(link, state.address, code);
    if (code != ATL_OK)
        return site_answer_failure(
            code == ATL_E_UNAUTHENTICATED || request.method[0] == 'G' ? SITE_STATUS_AWAY : SITE_STATUS_BROKEN,
            atl_arena_format(arena, "%s: %s", link->addresses.items[state.address].authority, error.text),
            arena);

    const struct atl_http_reply *reply = atl_http_client_reply(client);
    Atoll__Site__V1__Answer *answer = site_answer_read(reply->status, reply->reason, reply->body.data, arena);
    if (reply->status == answer->status)
        pb_site_answer_copy_error_codes(answer, arena, atl_http_client_header(client, "atoll-error"));
    return_client(link, &client);
    return answer;
}

enum atl_code site_link_get(struct site_link *link, const char *path, json_object **data,
                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return site_answer_data(
        site_link_send(link, NULL, (struct site_target){.path = path}, READ_TIMEOUT, &arena), data, err);
}
