/* Hands a notification to compute-agent, which queues it on its disk and delivers it. */
#ifndef ATL_SERVICE_NOTIFY_H
#define ATL_SERVICE_NOTIFY_H

#include "bus/bus.h"

/* Texts are borrowed for the call. */
struct atl_notification {
    const char *id;   /* names the event: a node queues one message for each id */
    const char *type; /* "fencing" */
    bool is_error;    /* otherwise its severity is info */
    const char *title;
    const char *body;
    const char *job; /* or NULL */
};

/* For a service. Takes another node's agent if the own one is down, and logs a failure. */
void atl_notification_send(struct atl_bus *bus, const struct atl_notification *notification);
/* For a task. Blocks until the message is in the queue. */
enum atl_code atl_notification_send_wait(struct atl_bus *bus, const struct atl_notification *notification,
                                         struct atl_error *err);

#endif
