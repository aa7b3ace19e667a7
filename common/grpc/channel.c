/* A channel: endpoint selection, reconnection, and the queue of waiting calls. */
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "grpc/internal.h"
#include "pure/base/backoff.h"

constexpr int PREFERRED_AGAIN_TIMES = 12;

/* --- endpoints --- */

static void endpoint_done(struct atl_grpc_endpoint *endpoint)
{
    free(endpoint->text);
    free(endpoint->host);
    *endpoint = (struct atl_grpc_endpoint){0};
}

static enum atl_code endpoint_parse(const char *text, struct atl_grpc_endpoint *ret_endpoint,
                                    struct atl_error *err)
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || colon[1] == '\0')
        return atl_fail(err, ATL_E_INVALID, "endpoint", "'%s' is not ADDRESS:PORT", text);
    bool bracket = text[0] == '[' && colon[-1] == ']';
    const char *first = bracket ? text + 1 : text;
    char *host ATL_FREE_AT_EXIT = atl_strndup(first, (size_t)((bracket ? colon - 1 : colon) - first));
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, colon + 1, &hints, &found) != 0)
        return atl_fail(err, ATL_E_INVALID, "endpoint", "'%s' is not ADDRESS:PORT", text);
    *ret_endpoint = (struct atl_grpc_endpoint){
        .text = atl_strdup(text), .host = ATL_STEAL(host), .address_size = found->ai_addrlen};
    memcpy(&ret_endpoint->address, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return ATL_OK;
}

static enum atl_code endpoints_parse(const char *const *texts, size_t count,
                                     struct atl_grpc_endpoint *endpoints, struct atl_error *err)
{
    if (count == 0 || count > ATL_GRPC_ENDPOINTS_MAX)
        return atl_fail(err, ATL_E_INVALID, "endpoint", "1 to %d endpoints are needed",
                        ATL_GRPC_ENDPOINTS_MAX);
    for (size_t i = 0; i < count; i++) {
        enum atl_code code = endpoint_parse(texts[i], &endpoints[i], err);
        if (code == ATL_OK)
            continue;
        while (i > 0)
            endpoint_done(&endpoints[--i]);
        return code;
    }
    return ATL_OK;
}

/* --- connecting --- */

static void connect_now(struct atl_grpc *channel)
{
    atl_assert(channel->current == NULL);
    (void)atl_grpc_conn_new(channel,
                            &channel->endpoints[channel->endpoint]); /* it is in the channel's list */
}

static void on_retry(void *user)
{
    struct atl_grpc *channel = user;
    channel->retry = NULL;
    atl_grpc_enter(channel);
    connect_now(channel);
    atl_grpc_leave(channel);
}

static struct atl_grpc_call *find_faulty(struct atl_grpc *channel)
{
    struct atl_grpc_call *call = channel->waiting;
    while (call != NULL && call->fault == ATL_OK)
        call = call->next;
    return call;
}

/* Ends the calls that are marked as failed. New calls made by their callbacks are not affected. */
static void end_faulty(struct atl_grpc *channel)
{
    struct atl_grpc_call *call = NULL;
    while (!channel->dying && (call = find_faulty(channel)) != NULL) {
        if (call->fault == ATL_E_LIMIT)
            atl_grpc_call_fail(call, ATL_E_LIMIT, "too many calls at a time");
        else
            atl_grpc_call_fail(call, ATL_E_UNAVAILABLE, "no connection: %s", channel->why);
    }
}

/* --- the preferred endpoint --- */

static bool is_preferred(const struct atl_grpc *channel, const char *endpoint)
{
    return channel->preferred != NULL && strcmp(channel->preferred, endpoint) == 0;
}

/* Returns endpoint_count if there is no preferred endpoint. */
static size_t find_preferred(const struct atl_grpc *channel)
{
    size_t i = 0;
    while (i < channel->endpoint_count && !is_preferred(channel, channel->endpoints[i].text))
        i++;
    return i;
}

static void on_preferred_timer(void *user)
{
    struct atl_grpc *channel = user;
    channel->preferred_timer = NULL;
    if (find_preferred(channel) == channel->endpoint_count ||
        is_preferred(channel, atl_grpc_endpoint(channel)))
        return;
    channel->to_preferred = true;
    atl_grpc_rotate(channel);
}

static void schedule_return_to_preferred(struct atl_grpc *channel)
{
    bool is_on_preferred = is_preferred(channel, atl_grpc_endpoint(channel));
    if (!is_on_preferred && channel->preferred_timer == NULL &&
        find_preferred(channel) < channel->endpoint_count)
        channel->preferred_timer =
            atl_loop_timer(channel->loop, channel->preferred_wait, 0, on_preferred_timer, channel);
}

static void track_connect(struct atl_grpc *channel, const struct atl_grpc_conn *conn)
{
    if (is_preferred(channel, conn->endpoint))
        channel->preferred_since = atl_loop_now(channel->loop);
    schedule_return_to_preferred(channel);
}

static void track_disconnect(struct atl_grpc *channel, const struct atl_grpc_conn *conn)
{
    atl_ns first = channel->options.preferred_again;
    atl_ns longest = PREFERRED_AGAIN_TIMES * first;
    if (!is_preferred(channel, conn->endpoint))
        return;
    bool was_stable =
        channel->preferred_since != 0 && atl_loop_now(channel->loop) - channel->preferred_since >= longest;
    channel->preferred_wait = atl_backoff_next(was_stable ? 0 : channel->preferred_wait, first, longest);
    channel->preferred_since = 0;
}

static size_t next_endpoint(struct atl_grpc *channel)
{
    size_t preferred = channel->to_preferred ? find_preferred(channel) : channel->endpoint_count;
    channel->to_preferred = false;
    return preferred < channel->endpoint_count ? preferred
                                               : (channel->endpoint + 1) % channel->endpoint_count;
}

/* --- losing a connection --- */

static void fail_waiting(struct atl_grpc *channel)
{
    for (struct atl_grpc_call *call = channel->waiting; call != NULL; call = call->next)
        if (call->fault == ATL_OK)
            call->fault = ATL_E_UNAVAILABLE;
    end_faulty(channel);
}

static void reconnect_or_back_off(struct atl_grpc *channel)
{
    if (channel->current != NULL || channel->retry != NULL || channel->dying)
        return;
    if (channel->failures == 0 || channel->failures % channel->endpoint_count != 0) {
        connect_now(channel);
        return;
    }
    channel->retry =
        atl_loop_timer(channel->loop, atl_grpc_backoff_next(&channel->backoff), 0, on_retry, channel);
    if (channel->down)
        fail_waiting(channel);
}

void atl_grpc_channel_leave(struct atl_grpc *channel, struct atl_grpc_conn *conn)
{
    if (channel->current != conn)
        return;
    channel->current = NULL;
    channel->endpoint = next_endpoint(channel);
    track_disconnect(channel, conn);
    if (conn->proven) {
        channel->failures = 0;
        atl_grpc_backoff_reset(&channel->backoff);
    } else {
        channel->failures++;
    }
    /* After a working connection is lost, calls wait. They fail only after all endpoints have failed. */
    if (conn->is_reported)
        channel->down = false;
    else if (channel->failures >= channel->endpoint_count)
        channel->down = true;
    (void)snprintf(channel->why, sizeof channel->why, "%s: %.400s", conn->endpoint, conn->why);
    if (conn->is_reported && channel->options.state != NULL && !channel->dying)
        channel->options.state(false, conn->endpoint, channel->options.user);
}

static void start_waiting(struct atl_grpc *channel)
{
    struct atl_grpc_call *next = NULL;
    /* Start the oldest call first. The newest call is at the head of the list. */
    struct atl_grpc_call *call = channel->waiting;
    while (call != NULL && call->next != NULL)
        call = call->next;
    for (; call != NULL; call = next) {
        next = call->previous;
        if (channel->current == NULL || channel->current->state != ATL_GRPC_READY)
            return;
        atl_grpc_call_start(call, channel->current);
    }
}

void atl_grpc_channel_ready(struct atl_grpc *channel, struct atl_grpc_conn *conn)
{
    atl_assert(channel->current == conn);
    channel->down = false;
    track_connect(channel, conn);
    start_waiting(channel);
    conn->is_reported = true;
    if (channel->options.state != NULL)
        channel->options.state(true, conn->endpoint, channel->options.user);
}

/* --- deferred freeing, because callbacks may free any object --- */

void atl_grpc_enter(struct atl_grpc *channel)
{
    channel->busy++;
}

/* Ends the calls of a lost connection and frees it. Unsent calls wait for the next connection. */
static void free_lost_conn(struct atl_grpc_conn *conn)
{
    struct atl_grpc *channel = conn->channel;
    while (conn->calls != NULL) {
        struct atl_grpc_call *call = conn->calls;
        if (channel->dying)
            atl_grpc_call_free(call);
        else if (!call->sent)
            atl_grpc_call_closed(call, NGHTTP2_REFUSED_STREAM);
        else if (call->has_status)
            atl_grpc_call_closed(call, NGHTTP2_NO_ERROR);
        else
            atl_grpc_call_fail(call, ATL_E_UNAVAILABLE, "the connection was lost: %s", conn->why);
    }
    struct atl_grpc_conn **link = &channel->conns;
    while (*link != conn)
        link = &(*link)->next;
    *link = conn->next;
    atl_grpc_conn_free(conn);
}

static struct atl_grpc_conn *find_lost(struct atl_grpc *channel)
{
    struct atl_grpc_conn *conn = channel->conns;
    while (conn != NULL && !conn->lost)
        conn = conn->next;
    return conn;
}

static void destroy_channel(struct atl_grpc *channel)
{
    while (channel->conns != NULL) {
        atl_grpc_conn_lose(channel->conns, "closed");
        free_lost_conn(channel->conns);
    }
    while (channel->waiting != NULL)
        atl_grpc_call_free(channel->waiting);
    atl_timer_free(channel->retry);
    atl_timer_free(channel->deferred_timer);
    atl_timer_free(channel->preferred_timer);
    free(channel->preferred);
    for (size_t i = 0; i < channel->endpoint_count; i++)
        endpoint_done(&channel->endpoints[i]);
    char *const texts[] = {(char *)(uintptr_t)channel->tls.ca_file, (char *)(uintptr_t)channel->tls.cert_file,
                           (char *)(uintptr_t)channel->tls.key_file, (char *)(uintptr_t)channel->tls.name};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        free(texts[i]);
    free(channel);
}

void atl_grpc_leave(struct atl_grpc *channel)
{
    atl_assert(channel->busy > 0);
    if (channel->busy == 1) {
        struct atl_grpc_conn *lost = NULL;
        while ((lost = find_lost(channel)) != NULL ||
               (channel->current == NULL && channel->retry == NULL && !channel->dying)) {
            if (lost != NULL)
                free_lost_conn(lost);
            else
                reconnect_or_back_off(channel);
        }
        struct atl_grpc_call *dead = NULL;
        while ((dead = channel->dead) != NULL)
            atl_grpc_call_free(dead);
    }
    channel->busy--;
    if (channel->busy == 0 && channel->dying)
        destroy_channel(channel);
}

/* Calls that cannot start end here, because callbacks must run only from the loop. */
static void on_deferred(void *user)
{
    struct atl_grpc *channel = user;
    channel->deferred_timer = NULL;
    atl_grpc_enter(channel);
    if (channel->rotate && channel->current != NULL) {
        channel->current->proven = true; /* a deliberate switch does not count as a failure */
        atl_grpc_conn_drain(channel->current);
    }
    channel->rotate = false;
    end_faulty(channel);
    if (channel->down)
        fail_waiting(channel);
    atl_grpc_leave(channel);
}

void atl_grpc_channel_admit(struct atl_grpc *channel, struct atl_grpc_call *call)
{
    if (channel->call_count > channel->options.calls_max)
        call->fault = ATL_E_LIMIT;
    else if (atl_grpc_connected(channel) && !channel->rotate)
        atl_grpc_call_start(call, channel->current);
    if (channel->deferred_timer == NULL && (call->fault != ATL_OK || channel->down))
        channel->deferred_timer = atl_loop_timer(channel->loop, 0, 0, on_deferred, channel);
}

/* --- public functions --- */

static void set_default(atl_ns *value, atl_ns standard)
{
    if (*value == 0)
        *value = standard;
}

static void set_options(struct atl_grpc *channel, const struct atl_grpc_options *given)
{
    struct atl_grpc_options *options = &channel->options;
    *options = *given;
    options->endpoints = NULL;
    options->tls = NULL;
    options->preferred = NULL;
    if (options->message_max == 0)
        options->message_max = 32 << 20;
    if (options->calls_max == 0)
        options->calls_max = 1024;
    set_default(&options->connect_timeout, 3 * ATL_SECOND);
    set_default(&options->keepalive, 10 * ATL_SECOND);
    set_default(&options->keepalive_timeout, 3 * ATL_SECOND);
    set_default(&options->preferred_again, 5 * ATL_SECOND);
    set_default(&options->backoff_first, 100 * ATL_MS);
    set_default(&options->backoff_max, 5 * ATL_SECOND);
    channel->backoff = (struct atl_grpc_backoff){
        .first = options->backoff_first, .max = options->backoff_max, .seed = options->seed};
    if (given->tls == NULL)
        return;
    atl_assert(given->tls->ca_file != NULL);
    channel->use_tls = true;
    channel->tls.ca_file = atl_strdup(given->tls->ca_file);
    if (given->tls->cert_file != NULL) {
        channel->tls.cert_file = atl_strdup(given->tls->cert_file);
        channel->tls.key_file = atl_strdup(given->tls->key_file);
    }
    if (given->tls->name != NULL)
        channel->tls.name = atl_strdup(given->tls->name);
}

/* A random choice spreads the clients over the members. */
static size_t pick_random_endpoint(struct atl_grpc *channel)
{
    (void)atl_grpc_backoff_next(&channel->backoff);
    atl_grpc_backoff_reset(&channel->backoff);
    return (size_t)((channel->backoff.seed >> 33) % channel->endpoint_count);
}

enum atl_code atl_grpc_new(const struct atl_grpc_options *options, struct atl_grpc **ret_channel,
                           struct atl_error *err)
{
    struct atl_grpc *channel = atl_new0(struct atl_grpc);
    enum atl_code code =
        endpoints_parse(options->endpoints, options->endpoint_count, channel->endpoints, err);
    if (code != ATL_OK) {
        free(channel);
        return code;
    }
    channel->loop = options->loop;
    channel->endpoint_count = options->endpoint_count;
    set_options(channel, options);
    if (options->preferred != NULL)
        channel->preferred = atl_strdup(options->preferred);
    channel->endpoint = find_preferred(channel);
    if (channel->endpoint == channel->endpoint_count)
        channel->endpoint = pick_random_endpoint(channel);
    channel->retry = atl_loop_timer(channel->loop, 0, 0, on_retry, channel);
    *ret_channel = channel;
    return ATL_OK;
}

void atl_grpc_free(struct atl_grpc **pointer)
{
    struct atl_grpc *channel = *pointer;
    *pointer = NULL;
    if (channel == NULL)
        return;
    channel->dying = true;
    channel->busy++;
    while (channel->waiting != NULL)
        atl_grpc_call_free(channel->waiting);
    for (struct atl_grpc_conn *conn = channel->conns; conn != NULL; conn = conn->next) {
        while (conn->calls != NULL)
            atl_grpc_call_free(conn->calls);
        atl_grpc_conn_lose(conn, "closed");
    }
    atl_grpc_leave(channel);
}

bool atl_grpc_connected(const struct atl_grpc *channel)
{
    return channel->current != NULL && channel->current->state == ATL_GRPC_READY;
}

const char *atl_grpc_endpoint(const struct atl_grpc *channel)
{
    return channel->endpoints[channel->endpoint].text;
}

void atl_grpc_rotate(struct atl_grpc *channel)
{
    channel->rotate = true;
    if (channel->deferred_timer == NULL)
        channel->deferred_timer = atl_loop_timer(channel->loop, 0, 0, on_deferred, channel);
}

enum atl_code atl_grpc_set_endpoints(struct atl_grpc *channel, const char *const *endpoints, size_t count,
                                     struct atl_error *err)
{
    struct atl_grpc_endpoint parsed[ATL_GRPC_ENDPOINTS_MAX] = {{0}};
    ATL_TRY(endpoints_parse(endpoints, count, parsed, err));
    size_t kept = count;
    for (size_t i = 0; i < count && kept == count; i++) {
        atl_assert(parsed[i].text != NULL);
        if (strcmp(parsed[i].text, atl_grpc_endpoint(channel)) == 0)
            kept = i;
    }
    for (size_t i = 0; i < channel->endpoint_count; i++)
        endpoint_done(&channel->endpoints[i]);
    memcpy(channel->endpoints, parsed, sizeof parsed);
    channel->endpoint_count = count;
    channel->endpoint = kept < count ? kept : 0;
    if (kept == count)
        atl_grpc_rotate(channel);
    schedule_return_to_preferred(channel);
    return ATL_OK;
}
