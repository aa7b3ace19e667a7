/* Accepts notifications, and shows what became of them. */
#include "atoll/node/v1/chores.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "notify/notify.h"

enum atl_code node_notify(struct node_agent *host, Atoll__Notification__V1__Message *message,
                          const char *body, struct atl_error *err)
{
    pb_notification_message_set_body(message, body, strlen(body));
    return node_call(host, &atl_rpc_notification_v1_Outbox_Notify, &message->base, NULL, err);
}

static void ask_for_delivery(struct node_agent *host)
{
    host->answer.next_chore =
        atl_arena_strdup(host->arena, atl_rpc_node_v1_HostChores_DeliverNotifications.name);
}

static enum atl_code notify(struct node_agent *host, const void *input, struct atl_error *err)
{
    ask_for_delivery(host);
    return node_enqueue(host, input, err);
}

static enum atl_code send_own(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Notification__V1__SendRequest *in = input;
    Atoll__Notification__V1__Message message = pb_notification_message();
    message.id = atl_arena_format(host->arena, "custom %s %" PRId64 " %" PRId64, host->node,
                                  atl_clock_wall_seconds(), atl_clock_monotonic());
    message.type = atl_arena_strdup(host->arena, "custom");
    message.severity = in->severity ?: atl_arena_strdup(host->arena, "notice");
    message.title = in->title;
    if (in->message != NULL)
        pb_notification_message_set_body(&message, in->message, strlen(in->message));
    return notify(host, &message, err);
}

static enum atl_code retry(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    ask_for_delivery(host);
    return node_write_file(node_state_path(host, NODE_RETRY), "", 0600, err);
}

static enum atl_code list_deliveries(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    (void)err;
    static const char *const folders[] = {NODE_QUEUE, NODE_HISTORY};
    Atoll__Notification__V1__DeliveryList *list = pb_notification_delivery_list_new(host->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        size_t count = 0;
        const struct node_queued *all = node_read_queue(host, folders[i], &count);
        while (count-- > 0) {
            const Atoll__Notification__V1__Queued *content = all[count].content;
            if (!content->matched)
                pb_notification_delivery_list_add_entry(list, host->arena, &capacity,
                                                        node_new_delivery(host, content->message, NULL));
            for (size_t k = 0; k < content->n_delivery; k++)
                pb_notification_delivery_list_add_entry(list, host->arena, &capacity, content->delivery[k]);
        }
    }
    host->output = &list->base;
    return ATL_OK;
}

const struct node_method node_outbox_methods[] = {
    {.rpc = &atl_rpc_notification_v1_Outbox_Notify_ptr, .answer = notify},
    {.rpc = &atl_rpc_notification_v1_Outbox_Send_ptr, .answer = send_own},
    {.rpc = &atl_rpc_notification_v1_Outbox_Retry_ptr, .answer = retry},
    {.rpc = &atl_rpc_notification_v1_Outbox_ListDeliveries_ptr, .answer = list_deliveries},
    {0},
};
