/* One pass over the queue: finds the targets of new messages, and sends those that are due. */
#include <unistd.h>

#include "atoll/node/v1/chores.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "core/matcher.h"
#include "core/template.h"
#include "io/fs.h"
#include "io/wait.h"
#include "io/zone.h"
#include "notify/notify.h"

struct pass {
    struct node_entries entries;
    struct node_queued *all;
    size_t count;
    bool ignores_pauses;
    struct atl_wait wait;
};

Atoll__Notification__V1__Delivery *node_new_delivery(struct atl_oneshot *call,
                                                     const Atoll__Notification__V1__Message *message,
                                                     const char *target)
{
    Atoll__Notification__V1__Delivery *delivery = pb_notification_delivery_new(call->arena);
    pb_notification_delivery_set_time(delivery, message->time);
    pb_notification_delivery_set_title(delivery, message->title);
    pb_notification_delivery_set_severity(delivery, message->severity);
    pb_notification_delivery_set_target(delivery, target);
    pb_notification_delivery_set_state(delivery, "waiting");
    pb_notification_delivery_set_tries(delivery, 0);
    return delivery;
}

/*
 * Renders the user's template for the subject or the body. Returns NULL if there is none. If the template has
 * a mistake, it returns the original text with the error.
 */
static char *render_own(struct atl_oneshot *call, const Atoll__Notification__V1__Message *message,
                        const char *part, enum node_context context)
{
    struct atl_error error = {0};
    struct atl_file file;
    char *text = NULL;
    if (atl_oneshot_read(call,
                         atl_arena_format(call->arena, "notification-templates/default/%s-%s.txt.hbs",
                                          message->type, part),
                         &file, &error) != ATL_OK ||
        file.size == 0)
        return NULL;

    const char *template = atl_arena_strndup(call->arena, file.bytes,
                                             context == NODE_LINE ? strcspn(file.bytes, "\r\n") : file.size);
    if (node_render(template, &(const struct node_values){.message = message}, context, call->arena, &text,
                    &error) == ATL_OK)
        return text;

    return context == NODE_LINE
               ? atl_arena_format(call->arena, "%s (%s: %s)", message->title, file.path, error.text)
               : atl_arena_format(call->arena, "%s\n%s: %s\n", node_read_body(message, call->arena),
                                  file.path, error.text);
}

static bool is_switched_off(struct atl_oneshot *call, const char *type)
{
    const Atoll__Cluster__V1__NotifyOptions *options = node_read_datacenter(call)->notify;
    if (options == NULL)
        return false;

    const char *const choices[][2] = {{"fencing", options->fencing},
                                      {"replication", options->replication},
                                      {"package-updates", options->package_updates}};
    for (size_t i = 0; i < ATL_COUNT(choices); i++)
        if (choices[i][1] != NULL && strcmp(choices[i][0], type) == 0)
            return strcmp(choices[i][1], "never") == 0;
    return false;
}

static enum atl_code match_message(struct atl_oneshot *call, const struct pass *pass,
                                   const struct node_queued *queued, struct atl_error *err)
{
    Atoll__Notification__V1__Message *message = queued->content->message;
    const struct atl_list targets =
        is_switched_off(call, message->type)
            ? (struct atl_list){0}
            : node_choose_targets(&pass->entries.sections, message,
                                  message->time + atl_zone_offset(message->time), call->arena);
    char *title = render_own(call, message, "subject", NODE_LINE);
    const char *body = render_own(call, message, "body", NODE_TEXT);
    if (title != NULL)
        message->title = atl_arena_format(call->arena, "%.2000s", title);
    if (body != NULL)
        pb_notification_message_set_body(message, body, strnlen(body, 1 << 17));
    for (size_t i = 0; i < targets.count; i++)
        pb_notification_queued_add_delivery(queued->content, call->arena, NULL,
                                            node_new_delivery(call, message, targets.items[i]));
    pb_notification_queued_set_matched(queued->content, true);
    return node_save_queued(call, queued, err);
}

static Atoll__Notification__V1__Delivery *find_waiting(const struct node_queued *queued, const char *target)
{
    for (size_t i = 0; i < queued->content->n_delivery; i++) {
        Atoll__Notification__V1__Delivery *delivery = queued->content->delivery[i];
        if (node_is_waiting(delivery) && delivery->target != NULL && strcmp(delivery->target, target) == 0)
            return delivery;
    }
    return NULL;
}

/*
 * Sends a target's messages in order. The first message that must wait holds back the later ones, unless the
 * target has rejected it.
 */
static enum atl_code serve_target(struct atl_oneshot *call, const struct pass *pass, const char *name,
                                  struct atl_error *err)
{
    const Atoll__Notification__V1__Entry *target = atl_objects_get(&pass->entries.sections, name);
    for (size_t i = 0; i < pass->count && !atl_wait_is_over(&pass->wait); i++) {
        struct atl_error why = {0};
        Atoll__Notification__V1__Delivery *delivery = find_waiting(&pass->all[i], name);
        if (delivery == NULL)
            continue;
        if (target == NULL || target->disable) {
            delivery->state = atl_arena_strdup(call->arena, "dropped");
            delivery->error = atl_arena_strdup(call->arena, "the target was removed or disabled");
            delivery->has_next_try = false;
        } else if (pass->ignores_pauses || node_is_delivery_due(delivery, atl_clock_wall_seconds())) {
            const enum atl_code code = node_send_message(call, target, pass->all[i].content->message, &why);
            node_record_rejection(pass->all[i].content, name, code == ATL_E_RANGE, call->arena);
            node_record_attempt(delivery, code == ATL_OK ? NULL : atl_arena_strdup(call->arena, why.text),
                                atl_clock_wall_seconds());
        } else if (node_was_rejected(pass->all[i].content, delivery))
            continue;
        else
            return ATL_OK;
        ATL_TRY(node_save_queued(call, &pass->all[i], err));
        if (node_is_waiting(delivery) && !node_was_rejected(pass->all[i].content, delivery))
            return ATL_OK;
    }
    return ATL_OK;
}

/*
 * Sends to all targets. Those that have failed before come last, so that their timeouts delay no other
 * target.
 */
static enum atl_code serve_targets(struct atl_oneshot *call, const struct pass *pass, struct atl_error *err)
{
    struct atl_list fresh = {0};
    struct atl_list failing = {0};
    for (size_t i = 0; i < pass->count; i++)
        for (size_t k = 0; k < pass->all[i].content->n_delivery; k++) {
            const Atoll__Notification__V1__Delivery *delivery = pass->all[i].content->delivery[k];
            if (node_is_waiting(delivery) && delivery->target != NULL)
                atl_list_add(delivery->tries > 0 ? &failing : &fresh, delivery->target, call->arena);
        }

    for (size_t i = 0; i < failing.count; i++)
        atl_list_remove(&fresh, failing.items[i]);
    for (size_t i = 0; i < fresh.count + failing.count; i++)
        ATL_TRY(
            serve_target(call, pass, i < fresh.count ? fresh.items[i] : failing.items[i - fresh.count], err));
    return ATL_OK;
}

static enum atl_code deliver(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                             struct atl_error *err)
{
    (void)in;
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct pass pass = {.wait = atl_wait_begin(8 * ATL_MINUTE, 0)};
    ATL_TRY(node_lock(call, "deliveries", ATL_MINUTE, &lock, err));
    pass.ignores_pauses = unlink(node_state_path(call, NODE_RETRY)) == 0;
    pass.all = node_read_queue(call, NODE_QUEUE, &pass.count);
    if (pass.count == 0)
        return ATL_OK;

    ATL_TRY(node_read_entries(call, &pass.entries, err));
    for (size_t i = 0; i < pass.count; i++) {
        if (pass.all[i].content->matched)
            continue;
        ATL_TRY(match_message(call, &pass, &pass.all[i], err));
    }
    return serve_targets(call, &pass, err);
}

ATL_ONESHOT(node_v1_HostChores_DeliverNotifications) = {.answer = deliver};
