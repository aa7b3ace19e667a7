/* One pass over the queue: finds the targets of new messages, and sends those that are due. */
#include <poll.h>
#include <unistd.h>

#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "core/mailbox.h"
#include "core/matcher.h"
#include "core/template.h"
#include "io/fs.h"
#include "io/pool.h"
#include "io/wait.h"
#include "io/zone.h"
#include "notify/notify.h"
#include "pure/base/array.h"

constexpr int SENDERS_MAX = 16;
constexpr int LOOK_MS = 250;

/* The messages of one target. The lanes send at the same time, each in the order of the queue. */
struct lane {
    struct atl_pool_job job; /* must be first */
    const char *target;
    size_t position; /* of the message that it sends, or looks at next */
    enum { LANE_IDLE, LANE_SENDING, LANE_SENT, LANE_HELD } state;
    struct node_sending sending;
    enum atl_code code; /* of the last attempt */
    struct atl_error error;
};

struct pass {
    struct atl_oneshot *call;
    struct node_entries entries;
    struct atl_list names; /* of the files that it has read */
    struct {
        struct node_queued *items;
        size_t count;
        size_t capacity;
    } queue;
    struct {
        struct lane **items;
        size_t count;
        size_t capacity;
    } lanes;
    struct atl_pool *pool;
    size_t sending_count;
    bool ignores_pauses;
    struct atl_wait wait;
};

Atoll__Notification__V1__Delivery *node_new_delivery(struct atl_oneshot *call,
                                                     const Atoll__Notification__V1__Message *message,
                                                     const char *target)
{
    auto delivery = pb_notification_delivery_new(call->arena);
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
    const bool is_in_mailbox = strcmp(message->type, NODE_SYSTEM_MAIL) == 0;
    for (size_t i = 0; i < targets.count; i++)
        if (!is_in_mailbox ||
            !node_reaches_only_root(call, atl_objects_get(&pass->entries.sections, targets.items[i])))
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

static void add_lanes(struct pass *pass, const Atoll__Notification__V1__Queued *content)
{
    for (size_t i = 0; i < content->n_delivery; i++) {
        const char *target = content->delivery[i]->target;
        if (target == NULL || ATL_FIND_POINTER(pass->lanes.items, pass->lanes.count, target, target) != NULL)
            continue;
        struct lane *lane = atl_arena_new(pass->call->arena, struct lane);
        lane->target = target;
        ATL_PUSH(pass->call->arena, &pass->lanes, lane);
    }
}

/* Reads the messages that have arrived since the last call, and finds their targets. */
static enum atl_code take_new_messages(struct pass *pass, struct atl_error *err)
{
    size_t count = 0;
    const struct node_queued *fresh = node_read_new_queued(pass->call, &pass->names, &count);
    if (count > 0)
        ATL_TRY(node_read_entries(pass->call, &pass->entries, err));
    for (size_t i = 0; i < count; i++) {
        if (!fresh[i].content->matched)
            ATL_TRY(match_message(pass->call, pass, &fresh[i], err));
        ATL_PUSH(pass->call->arena, &pass->queue, fresh[i]);
        add_lanes(pass, fresh[i].content);
    }
    return ATL_OK;
}

/* A message that must wait holds back the later ones, unless the target has rejected it. */
static void pass_message(struct lane *lane, const struct node_queued *queued)
{
    const Atoll__Notification__V1__Delivery *delivery = find_waiting(queued, lane->target);
    lane->state = delivery == NULL || node_was_rejected(queued->content, delivery) ? LANE_IDLE : LANE_HELD;
    lane->position++;
}

static void run_attempt(struct atl_pool_job *job)
{
    struct lane *lane = (struct lane *)job;
    lane->code = node_run_sending(&lane->sending, &lane->error);
}

static void on_attempt_done(struct atl_pool_job *job)
{
    ((struct lane *)job)->state = LANE_SENT;
}

static void start_attempt(struct pass *pass, struct lane *lane, const Atoll__Notification__V1__Entry *target,
                          const Atoll__Notification__V1__Message *message)
{
    pass->sending_count++;
    lane->state = LANE_SENDING;
    lane->job = (struct atl_pool_job){.run = run_attempt, .done = on_attempt_done};
    enum atl_code code = node_prepare_sending(pass->call, target, message, &lane->sending, &lane->error);
    if (code == ATL_OK)
        code = atl_pool_add(pass->pool, &lane->job, &lane->error);
    if (code == ATL_OK)
        return;
    lane->code = code;
    lane->state = LANE_SENT;
}

static enum atl_code finish_attempt(struct pass *pass, struct lane *lane, struct atl_error *err)
{
    struct atl_arena *arena = pass->call->arena;
    const struct node_queued *queued = &pass->queue.items[lane->position];
    pass->sending_count--;
    node_record_rejection(queued->content, lane->target, lane->code == ATL_E_RANGE, arena);
    node_record_attempt(find_waiting(queued, lane->target),
                        lane->code == ATL_OK ? NULL : atl_arena_strdup(arena, lane->error.text),
                        atl_clock_wall_seconds());
    pass_message(lane, queued);
    return node_save_queued(pass->call, queued, err);
}

/* Sends, drops or passes the next message of an idle lane. */
static enum atl_code serve_message(struct pass *pass, struct lane *lane, struct atl_error *err)
{
    const Atoll__Notification__V1__Entry *target = atl_objects_get(&pass->entries.sections, lane->target);
    const struct node_queued *queued = &pass->queue.items[lane->position];
    Atoll__Notification__V1__Delivery *delivery = find_waiting(queued, lane->target);
    if (delivery != NULL && (target == NULL || target->disable)) {
        pb_notification_delivery_set_state(delivery, "dropped");
        pb_notification_delivery_set_error(delivery, "the target was removed or disabled");
        delivery->has_next_try = false;
        pass_message(lane, queued);
        return node_save_queued(pass->call, queued, err);
    }

    if (delivery != NULL &&
        (pass->ignores_pauses || node_is_delivery_due(delivery, atl_clock_wall_seconds())))
        start_attempt(pass, lane, target, queued->content->message);
    else
        pass_message(lane, queued);
    return ATL_OK;
}

static bool can_serve(const struct pass *pass, const struct lane *lane)
{
    return lane->state == LANE_IDLE && lane->position < pass->queue.count &&
           pass->sending_count < SENDERS_MAX && !atl_wait_is_over(&pass->wait);
}

/* Records the attempts that have ended, and starts all that are possible. */
static enum atl_code advance_lanes(struct pass *pass, struct atl_error *err)
{
    for (size_t i = 0; i < pass->lanes.count; i++)
        if (pass->lanes.items[i]->state == LANE_SENT)
            ATL_TRY(finish_attempt(pass, pass->lanes.items[i], err));
    for (size_t i = 0; i < pass->lanes.count; i++)
        while (can_serve(pass, pass->lanes.items[i]))
            ATL_TRY(serve_message(pass, pass->lanes.items[i], err));
    return ATL_OK;
}

/* No other pass runs meanwhile, so this one also takes the messages that arrive while a target is slow. */
static enum atl_code run_pass(struct pass *pass, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (;;) {
        if (code == ATL_OK) /* after a failure, it still records the running attempts */
            code = take_new_messages(pass, err);
        ATL_TRY(advance_lanes(pass, err));
        if (pass->sending_count == 0)
            return code;
        (void)poll(&(struct pollfd){.fd = atl_pool_fd(pass->pool), .events = POLLIN}, 1, LOOK_MS);
        atl_pool_collect(pass->pool, SENDERS_MAX);
    }
}

static enum atl_code deliver(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                             struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct pass pass = {.call = call, .wait = atl_wait_begin(8 * ATL_MINUTE, 0)};
    ATL_TRY(node_lock(call, "deliveries", ATL_MINUTE, &lock, err));
    pass.ignores_pauses = unlink(node_state_path(call, NODE_RETRY)) == 0;
    pass.pool =
        atl_pool_new(&(const struct atl_pool_options){.threads = SENDERS_MAX, .queue_max = SENDERS_MAX});
    const enum atl_code queued =
        node_queue_root_mail(call, err); /* its failure must not hold back the others */
    const enum atl_code code = run_pass(&pass, err);
    (void)atl_pool_free(&pass.pool);
    return code != ATL_OK ? code : queued;
}

ATL_ONESHOT(node_v1_HostChores_DeliverNotifications) = {.answer = deliver};
