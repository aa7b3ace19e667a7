/* Declarations that the files of this folder share. */
#ifndef CONFIG_EVENTS_INTERNAL_H
#define CONFIG_EVENTS_INTERNAL_H

#include "atoll/events/v1/events.atl.h"
#include "core/events/keys.h"
#include "core/events/tracker.h"
#include "events/events.h"

struct config_event_waiter;
struct config_publisher;

/* A request for the services of another node. */
struct config_service_poll {
    struct config_events *events;
    struct atl_call *call; /* NULL: the slot is free */
    char node[CONFIG_NAME_SIZE];
};

struct config_events {
    struct config_service *config;
    struct config_journal *journal; /* NULL: not started */
    struct config_tracker *tracker;
    struct atl_timer *tick;
    struct atl_timer *delivery;
    uint64_t ticks;
    uint64_t delivered;  /* the newest entry at the last delivery */
    bool keys_changed;   /* in the current commit */
    bool access_changed; /* since the last delivery */
    struct config_event_waiter *waiters;
    struct config_publisher *publisher;
    struct config_service_poll polls[CONFIG_STATUS_NODES_MAX];
};

/* Starts the journal, unless it runs already. */
void config_events_start(struct config_events *events);
/* Delivers the new entries of the journal shortly. */
void config_events_schedule(struct config_events *events);

/* rpc_read.c */
enum atl_code config_events_handle_read(struct config_events *events, struct atl_request *request,
                                        const Atoll__Events__V1__ReadRequest *params, struct atl_error *err);
/* Answers the waiting requests that have new events, or whose credentials need a new check. */
void config_events_answer_waiters(struct config_events *events);
void config_events_fail_waiters(struct config_events *events);

/* rpc_keys.c */
void config_events_handle_list_keys(struct config_events *events, struct atl_request *request,
                                    const Atoll__Events__V1__ListKeysRequest *in);
void config_events_handle_authorize(struct config_events *events, struct atl_request *request,
                                    const Atoll__Events__V1__AuthorizeRequest *in);
void config_events_handle_revoke(struct config_events *events, struct atl_request *request,
                                 const Atoll__Events__V1__RevokeRequest *in);
/* Returns the committed keys, in the arena. */
struct config_event_keys *config_events_read_keys(struct config_service *config, struct atl_arena *arena);

/* services.c */
void config_events_handle_list_services(struct config_events *events, struct atl_request *request,
                                        const Atoll__Events__V1__ListServicesRequest *in);
void config_events_poll_own_services(struct config_events *events);
void config_events_poll_other_services(struct config_events *events);

/* publisher.c */
struct config_publisher *config_publisher_new(struct config_events *events, const char *endpoint);
void config_publisher_free(struct config_publisher **publisher);
/* Reads the keys again. Listens only while there are keys, and disconnects all subscribers if one is gone. */
void config_publisher_reload(struct config_publisher *publisher);
/* Sends the new entries of the journal. */
void config_publisher_send(struct config_publisher *publisher);
/* Sends the heartbeat, or retries a failed bind. Call it once a second. */
void config_publisher_tick(struct config_publisher *publisher);

#endif
