/* Hands a notification to compute-agent. */
#include "service/notify.h"

#include <string.h>

#include "atoll/notification/v1/notification.msg.h"
#include "io/log.h"
#include "io/wait.h"

constexpr int TRIES = 10;

static const struct atl_call_options any_node = {.node = ATL_ANY_NODE};

static Atoll__Notification__V1__Message to_message(struct atl_bus *bus,
                                                   const struct atl_notification *notification)
{
    auto message = pb_notification_message();
    pb_notification_message_set_id(&message, notification->id);
    pb_notification_message_set_type(&message, notification->type);
    pb_notification_message_set_severity(&message, notification->is_error ? "error" : "info");
    pb_notification_message_set_title(&message, notification->title);
    pb_notification_message_set_body(&message, notification->body, strlen(notification->body));
    pb_notification_message_set_job(&message, notification->job);
    pb_notification_message_set_hostname(&message, atl_bus_node(bus));
    return message;
}

static void on_queued(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_WARNING, "notification-lost", "cannot queue a notification: %s", reply->error.text);
}

void atl_notification_send(struct atl_bus *bus, const struct atl_notification *notification)
{
    const Atoll__Notification__V1__Message message = to_message(bus, notification);
    (void)atl_bus_call(bus, &atl_rpc_notification_v1_Outbox_Notify, &message.base, &any_node, on_queued,
                       NULL);
}

enum atl_code atl_notification_send_wait(struct atl_bus *bus, const struct atl_notification *notification,
                                         struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Notification__V1__Message message = to_message(bus, notification);
    const ProtobufCMessage *output = NULL;
    struct atl_wait wait = atl_wait_tries(TRIES, ATL_SECOND);
    enum atl_code code = ATL_OK;
    do {
        code = atl_bus_call_wait(bus, &atl_rpc_notification_v1_Outbox_Notify, &message.base, NULL, &arena,
                                 &output, err);
    } while (code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait));
    return code;
}
