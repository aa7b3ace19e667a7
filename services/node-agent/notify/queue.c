/* The node's queue of notifications and its history. Both are folders, so they need neither the tree nor a
 * quorum. */
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "atoll/notification/v1/notification.msg.h"
#include "io/fs.h"
#include "notify/notify.h"
#include "pure/codec/pack.h"

constexpr int QUEUE_MAX = 1000;
constexpr int HISTORY_MAX = 500;
constexpr int FILE_MAX_BYTES = 1 << 20;
constexpr int BODY_MAX_BYTES = 65536;
constexpr int TITLE_MAX_BYTES = 2000;

bool node_is_waiting(const Atoll__Notification__V1__Delivery *delivery)
{
    return delivery->state != NULL && strcmp(delivery->state, "waiting") == 0;
}

static char *path_of(struct atl_oneshot *call, const char *folder, const char *name)
{
    return node_state_path(call, atl_arena_format(call->arena, "%s/%s", folder, name));
}

/* Lists the messages in a folder, without the temporary files of writers. */
static struct atl_list list_names(struct atl_oneshot *call, const char *folder)
{
    struct atl_list names = node_list_folder(call, node_state_path(call, folder));
    size_t kept = 0;
    for (size_t i = 0; i < names.count; i++)
        if (strchr(names.items[i], '.') == NULL)
            names.items[kept++] = names.items[i];
    names.count = kept;
    return names;
}

static struct node_queued *read_messages(struct atl_oneshot *call, const char *folder, struct atl_list names,
                                         size_t *ret_count)
{
    struct node_queued *all = atl_arena_array(call->arena, struct node_queued, names.count + 1);
    *ret_count = 0;
    for (size_t i = 0; i < names.count; i++) {
        ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
        if (atl_fs_read(path_of(call, folder, names.items[i]), FILE_MAX_BYTES, NULL, &bytes, NULL) != ATL_OK)
            continue;
        Atoll__Notification__V1__Queued *content =
            (void *)atl_unpack(&atl_msg_notification_v1_Queued, bytes.data, bytes.length, call->arena);
        if (content != NULL)
            all[(*ret_count)++] = (struct node_queued){names.items[i], content};
    }
    return all;
}

struct node_queued *node_read_queue(struct atl_oneshot *call, const char *folder, size_t *ret_count)
{
    return read_messages(call, folder, list_names(call, folder), ret_count);
}

struct node_queued *node_read_new_queued(struct atl_oneshot *call, struct atl_list *known, size_t *ret_count)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0}; /* a pass lists the queue often */
    const struct atl_list names =
        list_names(&(struct atl_oneshot){.arena = &arena, .state_dir = call->state_dir}, NODE_QUEUE);
    struct atl_list fresh = {0};
    for (size_t i = 0; i < names.count; i++) {
        if (atl_list_has(known, names.items[i]))
            continue;
        const char *name = atl_arena_strdup(call->arena, names.items[i]);
        atl_list_add(known, name, call->arena);
        atl_list_add(&fresh, name, call->arena);
    }
    return read_messages(call, NODE_QUEUE, fresh, ret_count);
}

/* Writes a message to a folder, and deletes the oldest files beyond `limit`. 0 means no limit. */
static enum atl_code write_queued(struct atl_oneshot *call, const char *folder, size_t limit,
                                  const struct node_queued *queued, struct atl_error *err)
{
    const struct atl_fs_replace_options options = {.sync = true, .sync_folder = true};
    const ProtobufCBinaryData bytes = atl_pack(&queued->content->base, call->arena);
    (void)mkdir(node_state_path(call, folder), 0700); /* it may exist */
    ATL_TRY(atl_fs_replace(path_of(call, folder, queued->name), bytes.data, bytes.len, &options, err));
    const struct atl_list names = limit > 0 ? list_names(call, folder) : (struct atl_list){0};
    for (size_t i = 0; i + limit < names.count; i++)
        (void)unlink(path_of(call, folder, names.items[i]));
    return ATL_OK;
}

static bool has_message(struct atl_oneshot *call, const char *folder, const char *digest)
{
    const struct atl_list names = list_names(call, folder);
    for (size_t i = 0; i < names.count; i++)
        if (strstr(names.items[i], digest) != NULL)
            return true;
    return false;
}

enum atl_code node_enqueue(struct atl_oneshot *call, const Atoll__Notification__V1__Message *message,
                           struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    const char *digest = node_digest(call, message->id);
    ATL_TRY(node_lock(call, "queue", 10 * ATL_SECOND, &lock, err));
    if (has_message(call, NODE_QUEUE, digest) || has_message(call, NODE_HISTORY, digest))
        return ATL_OK;

    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    Atoll__Notification__V1__Message copy = *message;
    auto content = pb_notification_queued();
    content.message = &copy;
    copy.title = atl_arena_format(call->arena, "%.*s", TITLE_MAX_BYTES, copy.title);
    copy.body.len = copy.body.len < BODY_MAX_BYTES ? copy.body.len : BODY_MAX_BYTES;
    if (copy.hostname == NULL)
        copy.hostname = atl_arena_strdup(call->arena, call->node);
    pb_notification_message_set_time(&copy, now.tv_sec);

    const struct node_queued queued = {
        atl_arena_format(call->arena, "%012" PRId64 "%09ld-%s", copy.time, now.tv_nsec, digest), &content};
    return write_queued(call, NODE_QUEUE, QUEUE_MAX, &queued, err);
}

enum atl_code node_save_queued(struct atl_oneshot *call, const struct node_queued *queued,
                               struct atl_error *err)
{
    for (size_t i = 0; i < queued->content->n_delivery; i++)
        if (node_is_waiting(queued->content->delivery[i]))
            return write_queued(call, NODE_QUEUE, 0, queued, err);
    queued->content->message->body.len = 0;
    enum atl_code code = write_queued(call, NODE_HISTORY, HISTORY_MAX, queued, err);
    (void)unlink(
        path_of(call, NODE_QUEUE, queued->name)); /* even on a full disk, or it would be sent again */
    return code;
}
