/* Read, a long poll for events. Each call passes the guard, so a revoked credential ends a subscription. */
#include <stdlib.h>
#include <string.h>

#include "atoll/events/v1/events.msg.h"
#include "events/internal.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int ANSWER_BYTES = 128 << 10;
constexpr int WAITERS_PER_CALLER = 256; /* half of the requests that the bus serves for one gateway */
constexpr int WAITERS_PER_USER = 128;
constexpr int WAIT_DEFAULT_S = 10;

/* Lives in the arena of its request. */
struct config_event_waiter {
    struct config_event_waiter *next;
    struct config_events *events;
    struct atl_request *request;
    struct config_reader reader;
    struct config_cursor cursor;
};

static struct config_reader build_reader(const Atoll__Events__V1__ReadRequest *params,
                                         struct atl_arena *arena)
{
    struct config_reader reader = {.node = params->node, .bytes_max = ANSWER_BYTES};
    for (size_t i = 0; i < params->n_topic; i++)
        for (enum config_topic topic = 0; topic < CONFIG_TOPICS; topic++)
            if (strcmp(params->topic[i], config_topic_to_text(topic)) == 0)
                reader.topics |= 1U << topic;
    if (params->n_vmid > 0) {
        uint32_t *vmids = atl_arena_copy(arena, params->vmid, params->n_vmid * sizeof vmids[0]);
        qsort(vmids, params->n_vmid, sizeof vmids[0], atl_compare_uint32);
        reader.vmids = vmids;
        reader.vmid_count = params->n_vmid;
    }
    return reader;
}

static void unlink_waiter(struct config_event_waiter *waiter)
{
    struct config_event_waiter **link = &waiter->events->waiters;
    while (*link != NULL && *link != waiter)
        link = &(*link)->next;
    if (*link != NULL)
        *link = waiter->next;
}

/* Frees the waiter. list NULL: no events. */
static void answer_waiter(struct config_event_waiter *waiter, const struct config_event_list *list, bool busy)
{
    struct atl_arena *arena = atl_request_arena(waiter->request);
    auto reply = pb_events_read_reply();
    size_t capacity = 0;
    reply.id = config_cursor_to_text(&waiter->cursor, arena);
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        auto event = pb_events_event_new(arena);
        event->id = config_cursor_to_text(&list->items[i].cursor, arena);
        pb_events_event_set_event(event, list->items[i].name);
        pb_events_event_set_data(event, list->items[i].data);
        pb_events_read_reply_add_events(&reply, arena, &capacity, event);
    }
    if (busy)
        pb_events_read_reply_set_busy(&reply, true);
    unlink_waiter(waiter);
    (void)atl_request_reply(waiter->request, &reply.base);
}

/* Returns false if there are no events for the waiter yet. Otherwise it has answered and freed the waiter. */
static bool try_answer(struct config_event_waiter *waiter)
{
    struct atl_request *request = waiter->request;
    struct atl_subject subject;
    struct atl_error error;
    if (atl_authorizer_subject(waiter->events->config->authorizer, atl_request_principal(request), &subject,
                               &error) != ATL_OK) {
        unlink_waiter(waiter);
        atl_request_fail(request, &error, NULL);
        return true;
    }
    struct config_reader reader = waiter->reader;
    reader.subject = &subject;
    const struct config_event_list list =
        config_journal_read(waiter->events->journal, &reader, &waiter->cursor, atl_request_arena(request));
    if (list.count > 0)
        answer_waiter(waiter, &list, false);
    return list.count > 0;
}

void config_events_answer_waiters(struct config_events *events)
{
    struct config_event_waiter *next = NULL;
    for (struct config_event_waiter *waiter = events->waiters; waiter != NULL; waiter = next) {
        next = waiter->next;
        if (events->access_changed)
            answer_waiter(waiter, NULL, false); /* the caller asks again, and the guard checks it again */
        else
            (void)try_answer(waiter);
    }
}

void config_events_fail_waiters(struct config_events *events)
{
    while (events->waiters != NULL) {
        struct atl_request *request = events->waiters->request;
        events->waiters = events->waiters->next;
        config_refuse(request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    }
}

static void on_hold_end(struct atl_request *, bool, void *user)
{
    answer_waiter(user, NULL, false);
}

static bool may_wait(const struct config_events *events, const struct atl_principal *principal)
{
    size_t of_caller = 0;
    size_t of_user = 0;
    for (const struct config_event_waiter *other = events->waiters; other != NULL; other = other->next) {
        const struct atl_principal *owner = atl_request_principal(other->request);
        of_caller +=
            atl_text_is(owner->service, principal->service) && atl_text_is(owner->node, principal->node);
        of_user += atl_text_is(owner->user, principal->user);
    }
    return of_caller < WAITERS_PER_CALLER && of_user < WAITERS_PER_USER;
}

enum atl_code config_events_handle_read(struct config_events *events, struct atl_request *request,
                                        const Atoll__Events__V1__ReadRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    config_events_start(events);
    if (!config_get_subject(events->config, request, &subject))
        return ATL_OK;
    struct config_event_waiter *waiter = atl_arena_new(arena, struct config_event_waiter);
    *waiter = (struct config_event_waiter){
        .events = events, .request = request, .reader = build_reader(params, arena)};
    if (params->since == NULL) {
        waiter->cursor = config_journal_end(events->journal, &subject);
    } else if (!config_cursor_from_text(params->since, &waiter->cursor)) {
        return atl_fail(err, ATL_E_INVALID, "since", "expected the id of an event, such as 7f3a.1042.5c");
    }
    if (try_answer(waiter))
        return ATL_OK;
    uint32_t wait_s = params->has_wait ? params->wait : WAIT_DEFAULT_S;
    if (wait_s == 0 || !may_wait(events, atl_request_principal(request))) {
        answer_waiter(waiter, NULL, wait_s > 0);
        return ATL_OK;
    }
    waiter->next = events->waiters;
    events->waiters = waiter;
    atl_request_hold(request, wait_s * ATL_SECOND, on_hold_end, waiter);
    return ATL_OK;
}
