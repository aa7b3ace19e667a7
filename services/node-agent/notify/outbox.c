/* Accepts notifications, and shows what became of them. */
#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "notify/notify.h"

enum atl_code node_notify(struct atl_oneshot *call, Atoll__Notification__V1__Message *message,
                          const char *body, struct atl_error *err)
{
    pb_notification_message_set_body(message, body, strlen(body));
    return atl_oneshot_call(call, &atl_rpc_notification_v1_Outbox_Notify, &message->base, NULL, err);
}

static void ask_for_delivery(struct atl_oneshot *call)
{
    call->next_method = &atl_rpc_node_v1_HostChores_DeliverNotifications;
}

static enum atl_code notify(struct atl_oneshot *call, const Atoll__Notification__V1__Message *in,
                            struct atl_error *err)
{
    ask_for_delivery(call);
    return node_enqueue(call, in, err);
}

static enum atl_code send_own(struct atl_oneshot *call, const Atoll__Notification__V1__SendRequest *in,
                              struct atl_error *err)
{
    auto message = pb_notification_message();
    message.id = atl_arena_format(call->arena, "custom %s %" PRId64 " %" PRId64, call->node,
                                  atl_clock_wall_seconds(), atl_clock_monotonic());
    message.type = atl_arena_strdup(call->arena, "custom");
    message.severity = in->severity ?: atl_arena_strdup(call->arena, "notice");
    message.title = in->title;
    if (in->message != NULL)
        pb_notification_message_set_body(&message, in->message, strlen(in->message));
    return notify(call, &message, err);
}

static enum atl_code retry(struct atl_oneshot *call, const Atoll__Notification__V1__NodeRequest *,
                           struct atl_error *err)
{
    ask_for_delivery(call);
    return node_write_file(node_state_path(call, NODE_RETRY), "", 0600, err);
}

static enum atl_code list_deliveries(struct atl_oneshot *call, const Atoll__Notification__V1__NodeRequest *,
                                     struct atl_error *)
{
    static const char *const folders[] = {NODE_QUEUE, NODE_HISTORY};
    auto list = pb_notification_delivery_list_new(call->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        size_t count = 0;
        const struct node_queued *all = node_read_queue(call, folders[i], &count);
        while (count-- > 0) {
            const Atoll__Notification__V1__Queued *content = all[count].content;
            if (!content->matched)
                pb_notification_delivery_list_add_entry(list, call->arena, &capacity,
                                                        node_new_delivery(call, content->message, NULL));
            for (size_t k = 0; k < content->n_delivery; k++)
                pb_notification_delivery_list_add_entry(list, call->arena, &capacity, content->delivery[k]);
        }
    }
    call->output = &list->base;
    return ATL_OK;
}

ATL_ONESHOT(notification_v1_Outbox_Notify) = {.answer = notify};
ATL_ONESHOT(notification_v1_Outbox_Send) = {.answer = send_own};
ATL_ONESHOT(notification_v1_Outbox_Retry) = {.answer = retry};
ATL_ONESHOT(notification_v1_Outbox_ListDeliveries) = {.answer = list_deliveries};
