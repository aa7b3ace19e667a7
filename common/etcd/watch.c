/* A watch that survives the loss of its stream: it resumes after the last delivered revision. */
#include <stdlib.h>
#include <string.h>

#include "etcd/internal.h"

constexpr atl_ns PAUSE = 50 * ATL_MS; /* before a new stream; the channel has its own, longer backoff */

struct atl_etcd_watch {
    struct atl_grpc *channel;
    struct atl_loop *loop;
    struct atl_etcd_watch_options options;
    char *prefix;
    struct atl_grpc_call *call;
    struct atl_timer *retry_timer;
    struct atl_etcd_events events;
    bool following;
    bool busy; /* a callback runs */
    bool dying;
};

static void start_stream(struct atl_etcd_watch *watch);

static void destroy_watch(struct atl_etcd_watch *watch)
{
    if (watch->call != NULL)
        atl_grpc_cancel(watch->call);
    atl_timer_free(watch->retry_timer);
    atl_etcd_events_done(&watch->events);
    free(watch->prefix);
    free(watch);
}

void atl_etcd_watch_free(struct atl_etcd_watch **pointer)
{
    struct atl_etcd_watch *watch = *pointer;
    *pointer = NULL;
    if (watch == NULL)
        return;
    watch->dying = true;
    if (!watch->busy)
        destroy_watch(watch);
}

static void report_state(struct atl_etcd_watch *watch, bool following)
{
    if (watch->following == following)
        return;
    watch->following = following;
    if (watch->options.state != NULL)
        watch->options.state(following, watch->options.user);
}

static void on_retry(void *user)
{
    struct atl_etcd_watch *watch = user;
    watch->retry_timer = NULL;
    start_stream(watch);
}

/* Replaces the stream with a new one that resumes after the last delivered revision. */
static void restart_stream(struct atl_etcd_watch *watch)
{
    if (watch->call != NULL)
        atl_grpc_cancel(watch->call);
    watch->call = NULL;
    int64_t seen = watch->events.seen;
    atl_etcd_events_done(&watch->events);
    atl_etcd_events_init(&watch->events, seen);
    if (watch->retry_timer == NULL)
        watch->retry_timer = atl_loop_timer(watch->loop, PAUSE, 0, on_retry, watch);
    report_state(watch, false);
}

static void handle_response(struct atl_etcd_watch *watch, Etcd__WatchResponse *answer)
{
    if (answer->canceled) {
        if (answer->compact_revision == 0) {
            restart_stream(watch);
            return;
        }
        atl_grpc_cancel(watch->call);
        watch->call = NULL;
        watch->options.compacted(answer->compact_revision, watch->options.user);
        return;
    }
    if (answer->created)
        report_state(watch, true);
    if (watch->dying || atl_etcd_events_add(&watch->events, answer, NULL) != ATL_OK) {
        if (!watch->dying)
            restart_stream(watch);
        return;
    }
    Etcd__Event *const *events = NULL;
    size_t count = 0;
    while (!watch->dying && (count = atl_etcd_events_next(&watch->events, &events)) > 0)
        watch->options.events(watch->events.seen, events, count, watch->options.user);
}

static void on_message(const uint8_t *bytes, size_t size, void *user)
{
    struct atl_etcd_watch *watch = user;
    Etcd__WatchResponse *answer = etcd__watch_response__unpack(NULL, size, bytes);
    watch->busy = true;
    if (answer == NULL)
        restart_stream(watch);
    else
        handle_response(watch, answer);
    watch->busy = false;
    if (answer != NULL)
        etcd__watch_response__free_unpacked(answer, NULL);
    if (watch->dying)
        destroy_watch(watch);
}

static void on_end(const struct atl_grpc_end *end, void *user)
{
    (void)end; /* retry after any error; another member may have a leader */
    struct atl_etcd_watch *watch = user;
    watch->call = NULL;
    watch->busy = true;
    restart_stream(watch);
    watch->busy = false;
    if (watch->dying)
        destroy_watch(watch);
}

static void start_stream(struct atl_etcd_watch *watch)
{
    uint8_t end[1] = {0};
    size_t prefix = strlen(watch->prefix);
    uint8_t *range_end ATL_FREE_AT_EXIT = atl_alloc0(prefix + 1);
    Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
    create.key = (ProtobufCBinaryData){.len = prefix, .data = (uint8_t *)watch->prefix};
    create.range_end = (ProtobufCBinaryData){.len = 1, .data = end};
    if (prefix == 0)
        create.key = create.range_end; /* one zero byte is the smallest possible key */
    else
        create.range_end = (ProtobufCBinaryData){
            .len = atl_etcd_prefix_end((const uint8_t *)watch->prefix, prefix, range_end), .data = range_end};
    /*
     * Start at the last known revision, not after it. If exactly the start revision was compacted, etcd may
     * omit its deletions without an error. Known events are filtered out.
     */
    create.start_revision = watch->events.seen > 0 ? watch->events.seen : 1;
    create.progress_notify = true;
    create.fragment = true;
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    request.request_union_case = ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    size_t size = 0;
    uint8_t *bytes ATL_FREE_AT_EXIT = atl_etcd_pack(&request.base, &size);
    watch->call = atl_grpc_call_new(
        watch->channel, &(const struct atl_grpc_call_options){.method = "/etcdserverpb.Watch/Watch",
                                                              .metadata = atl_etcd_needs_leader,
                                                              .metadata_count = 1,
                                                              .request = bytes,
                                                              .request_size = size,
                                                              .stream = true,
                                                              .message = on_message,
                                                              .end = on_end,
                                                              .user = watch});
}

struct atl_etcd_watch *atl_etcd_watch_new(struct atl_grpc *channel, struct atl_loop *loop,
                                          const struct atl_etcd_watch_options *options)
{
    struct atl_etcd_watch *watch = atl_new0(struct atl_etcd_watch);
    watch->channel = channel;
    watch->loop = loop;
    watch->options = *options;
    watch->prefix = atl_strdup(options->prefix);
    watch->options.prefix = NULL;
    atl_etcd_events_init(&watch->events, options->after);
    start_stream(watch);
    return watch;
}
