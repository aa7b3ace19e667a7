/*
 * The source of events (docs/reference/events.md). It starts with the first reader or the first authorized
 * key, so a node without subscribers does no work for it.
 */
#ifndef CONFIG_EVENTS_EVENTS_H
#define CONFIG_EVENTS_EVENTS_H

#include "atoll/events/v1/events.pb-c.h"
#include "atoll/store/v1/status.pb-c.h"
#include "config.h"

/* Serves the methods of the service Events. Needs config->view. endpoint is borrowed; NULL: the default. */
struct config_events *config_events_new(struct config_service *config, const char *endpoint);
void config_events_free(struct config_events **events);

/* The view reports each change after it has applied it. events is NULL during the start of the service. */
void config_events_push(struct config_events *events, const Atoll__Store__V1__PushRequest *push);
void config_events_file(struct config_events *events, const char *path, const struct config_file *file);
/* Notes that a right on a desktop has changed, before config_events_commit(). */
void config_events_seats(struct config_events *events);
void config_events_commit(struct config_events *events);

/* Returns the state of this node's services. The rows live in the arena. */
Atoll__Events__V1__ListServicesReply config_events_own_services(const struct atl_program *program,
                                                                struct atl_arena *arena);

#endif
