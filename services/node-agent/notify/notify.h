/* Notifications: their configuration, the node's queue, and the senders. */
#ifndef NODE_NOTIFY_NOTIFY_H
#define NODE_NOTIFY_NOTIFY_H

#include "atoll/node/v1/periodic.pb-c.h"
#include "atoll/notification/v1/notification.pb-c.h"
#include "core/entries.h"
#include "program/host.h"
#include "tool/mail.h"

/* --- entries.c --- */

struct node_entries {
    struct atl_file file;
    struct atl_file private_file;
    struct atl_objects sections;
};
enum atl_code node_read_entries(struct atl_oneshot *call, struct node_entries *ret_entries,
                                struct atl_error *err);

/* --- queue.c: one file for each message, named by its time --- */

#define NODE_QUEUE   "queue"
#define NODE_HISTORY "sent"

struct node_queued {
    const char *name;
    Atoll__Notification__V1__Queued *content;
};

/* Returns the readable messages of a folder, the oldest first. */
struct node_queued *node_read_queue(struct atl_oneshot *call, const char *folder, size_t *ret_count);
/* Like node_read_queue() for NODE_QUEUE, but only for the names that `known` lacks. Adds them to it. */
struct node_queued *node_read_new_queued(struct atl_oneshot *call, struct atl_list *known, size_t *ret_count);
/* Adds a message, unless one with its id is in the queue or the history. */
enum atl_code node_enqueue(struct atl_oneshot *call, const Atoll__Notification__V1__Message *message,
                           struct atl_error *err);
/* Saves a queued message. It moves to the history once none of its deliveries is waiting. */
enum atl_code node_save_queued(struct atl_oneshot *call, const struct node_queued *queued,
                               struct atl_error *err);
bool node_is_waiting(const Atoll__Notification__V1__Delivery *delivery);

/* --- outbox.c --- */

/* Hands a message to the agent, which queues and delivers it. */
enum atl_code node_notify(struct atl_oneshot *call, Atoll__Notification__V1__Message *message,
                          const char *body, struct atl_error *err);

/* --- root_mail.c --- */

/* Queues the mails that have reached root's mailbox since the last call. */
enum atl_code node_queue_root_mail(struct atl_oneshot *call, struct atl_error *err);

/* --- deliver.c --- */

#define NODE_RETRY "retry-notifications" /* this file makes the next pass ignore the pauses */

Atoll__Notification__V1__Delivery *node_new_delivery(struct atl_oneshot *call,
                                                     const Atoll__Notification__V1__Message *message,
                                                     const char *target);

/* --- send.c --- */

/* One message for one target. It lives in the arena of the call. */
struct node_sending {
    const Atoll__Node__V1__Transfer *transfer; /* NULL: sendmail gets `letter` */
    struct atl_mail letter;
    struct atl_list secrets;
};

/* True if the target only writes to root's mailbox on this node. */
bool node_reaches_only_root(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target);
enum atl_code node_prepare_sending(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target,
                                   const Atoll__Notification__V1__Message *message,
                                   struct node_sending *ret_sending, struct atl_error *err);
/*
 * Sends the message, and blocks. Any thread may call it. The error text holds no secret.
 * Errors: ATL_E_RANGE the target works, but rejects this message; other codes for other failures.
 */
enum atl_code node_run_sending(const struct node_sending *sending, struct atl_error *err);

#endif
