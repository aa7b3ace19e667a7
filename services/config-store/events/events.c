/* Connects the journal to the view, the clock and the subscribers. */
#include <stdlib.h>
#include <string.h>

#include "atoll/events/v1/events.atl.h"
#include "bus/handlers.h"
#include "events/internal.h"
#include "io/random.h"
#include "view/view.h"

constexpr int ENTRIES_MAX = 1 << 17;
constexpr int JOURNAL_BYTES_MAX = 16 << 20;
constexpr int TICKS_PER_POLL = 5;

constexpr atl_ns DELIVERY_DELAY = 20 * ATL_MS; /* collects a burst of changes into one answer */

static void on_delivery(void *user)
{
    struct config_events *events = user;
    (void)config_store_tree(events->config->store); /* commits the queue now, not between two answers */
    events->delivery = NULL;
    events->delivered = config_journal_newest(events->journal);
    config_events_answer_waiters(events);
    events->access_changed = false;
    config_publisher_send(events->publisher);
}

void config_events_schedule(struct config_events *events)
{
    if (events->delivery == NULL &&
        (events->access_changed || events->delivered != config_journal_newest(events->journal)))
        events->delivery = atl_loop_timer(events->config->loop, DELIVERY_DELAY, 0, on_delivery, events);
}

static void on_tick(void *user)
{
    struct config_events *events = user;
    config_tracker_check(events->tracker);
    config_tracker_flush(events->tracker);
    config_events_poll_own_services(events);
    if (events->ticks++ % TICKS_PER_POLL == 0)
        config_events_poll_other_services(events);
    config_publisher_tick(events->publisher);
    config_events_schedule(events);
}

void config_events_start(struct config_events *events)
{
    struct config_service *config = events->config;
    const struct config_tree *tree = config_store_tree(config->store); /* its commit may start the journal */
    if (events->journal != NULL)
        return;
    uint32_t epoch = 0;
    atl_random_bytes_or_abort(&epoch, sizeof epoch);
    events->journal = config_journal_new(epoch, ENTRIES_MAX, JOURNAL_BYTES_MAX);
    events->tracker = config_tracker_new(events->journal, config_view_status(config->view),
                                         atl_authorizer_acl(config->authorizer), tree);
    config_events_poll_own_services(events);
    events->tick = atl_loop_timer(config->loop, ATL_SECOND, ATL_SECOND, on_tick, events);
}

void config_events_push(struct config_events *events, const Atoll__Store__V1__PushRequest *push)
{
    if (events == NULL || events->tracker == NULL)
        return;
    config_tracker_push(events->tracker, push);
    config_events_schedule(events);
}

void config_events_file(struct config_events *events, const char *path, const struct config_file *file)
{
    if (events == NULL)
        return;
    if (strcmp(path, CONFIG_EVENT_KEYS_FILE) == 0)
        events->keys_changed = true;
    if (events->tracker == NULL)
        return;
    if (strcmp(path, "user.cfg") == 0 || strcmp(path, ATL_LOGOUTS_FILE) == 0 ||
        config_path_below(path, ".state/key/"))
        events->access_changed = true;
    config_tracker_file(events->tracker, path, file);
}

void config_events_seats(struct config_events *events)
{
    if (events == NULL || events->tracker == NULL)
        return;
    events->access_changed = true;
    config_journal_expect_access(events->journal);
}

void config_events_commit(struct config_events *events)
{
    if (events == NULL)
        return;
    if (events->tracker != NULL) {
        config_tracker_commit(events->tracker, atl_authorizer_acl(events->config->authorizer));
        config_events_schedule(events);
    }
    if (events->keys_changed) {
        events->keys_changed = false;
        config_publisher_reload(events->publisher);
    }
}

ATL_HANDLERS(events_v1_Events, struct config_events, .Read_try = config_events_handle_read,
             .ListKeys = config_events_handle_list_keys, .Authorize = config_events_handle_authorize,
             .Revoke = config_events_handle_revoke, .ListServices = config_events_handle_list_services);

struct config_events *config_events_new(struct config_service *config, const char *endpoint)
{
    struct config_events *events = atl_new0(struct config_events);
    events->config = config;
    events->publisher = config_publisher_new(events, endpoint ?: "*:8098");
    config_publisher_reload(events->publisher);
    ATL_SERVE(config->bus, events_v1_Events, events);
    return events;
}

void config_events_free(struct config_events **pointer)
{
    struct config_events *events = ATL_STEAL(*pointer);
    if (events == NULL)
        return;
    config_events_fail_waiters(events);
    for (size_t i = 0; i < ATL_COUNT(events->polls); i++)
        if (events->polls[i].call != NULL)
            atl_call_cancel(events->polls[i].call);
    config_publisher_free(&events->publisher);
    atl_timer_free(events->tick);
    atl_timer_free(events->delivery);
    config_tracker_free(&events->tracker);
    config_journal_free(&events->journal);
    free(events);
}
