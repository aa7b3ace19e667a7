/* /cluster/events/keys: the keys of ZeroMQ subscribers. */
#include <string.h>
#include <zmq.h>

#include "atoll/events/v1/events.msg.h"
#include "events/internal.h"
#include "tree/file_edit.h"

/* Lives in the arena of its request. */
struct authorize_op {
    struct atl_request *request;
    const Atoll__Events__V1__AuthorizeRequest *params;
    char public_key[CONFIG_EVENT_KEY_LENGTH + 1];
    char secret_key[CONFIG_EVENT_KEY_LENGTH + 1]; /* empty: the caller has its own pair */
    char server_key[CONFIG_EVENT_KEY_LENGTH + 1];
};

struct config_event_keys *config_events_read_keys(struct config_service *config, struct atl_arena *arena)
{
    const struct config_file *file =
        config_tree_get(config_store_tree(config->store), CONFIG_EVENT_KEYS_FILE);
    return config_event_keys_read(file != NULL ? (const char *)file->bytes : "",
                                  file != NULL ? file->size : 0, arena);
}

void config_events_handle_list_keys(struct config_events *events, struct atl_request *request,
                                    const Atoll__Events__V1__ListKeysRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct config_event_keys *keys = config_events_read_keys(events->config, arena);
    auto reply = pb_events_list_keys_reply();
    char server_key[CONFIG_EVENT_KEY_LENGTH + 1];
    bool has_server = keys->server_secret != NULL && zmq_curve_public(server_key, keys->server_secret) == 0;
    size_t capacity = 0;
    for (size_t i = 0; i < keys->count; i++) {
        auto row = pb_events_key_row_new(arena);
        pb_events_key_row_set_name(row, keys->items[i].name);
        pb_events_key_row_set_public_key(row, keys->items[i].public_key);
        pb_events_key_row_copy_server_key(row, arena, has_server ? server_key : NULL);
        pb_events_key_row_set_user(row, keys->items[i].user);
        pb_events_key_row_set_created(row, keys->items[i].created);
        pb_events_list_keys_reply_add_entry(&reply, arena, &capacity, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

static struct config_event_keys *read_for_edit(const struct config_edit *edit)
{
    size_t size = 0;
    const char *text = config_text_ahead(edit->config, CONFIG_EVENT_KEYS_FILE, &size);
    return config_event_keys_read(text, size, atl_request_arena(edit->request));
}

static void write_keys(struct config_edit *edit, const struct config_event_keys *keys)
{
    struct atl_buf text = {0};
    config_event_keys_write(keys, &text);
    config_edit_file(edit, CONFIG_EVENT_KEYS_FILE, &text);
}

static void on_authorized(const struct config_store_result *result, void *user)
{
    struct authorize_op *op = user;
    if (result->code != ATL_OK) {
        atl_request_fail(op->request, &result->error, NULL);
        return;
    }
    auto reply = pb_events_authorize_reply();
    reply.name = op->params->name;
    reply.public_key = op->public_key;
    reply.secret_key = op->secret_key[0] != '\0' ? op->secret_key : NULL;
    reply.server_key = op->server_key;
    (void)atl_request_reply(op->request, &reply.base);
}

/* Creates the subscriber's pair unless the caller has one, and the server's pair for the first key. */
static enum atl_code create_pairs(struct authorize_op *op, struct config_event_keys *keys,
                                  struct atl_error *err)
{
    int rc = 0;
    if (op->params->public_key != NULL)
        (void)atl_copy(op->public_key, sizeof op->public_key, op->params->public_key); /* validated length */
    else
        rc = zmq_curve_keypair(op->public_key, op->secret_key);
    if (rc == 0 && keys->server_secret != NULL) {
        rc = zmq_curve_public(op->server_key, keys->server_secret);
    } else if (rc == 0) {
        char *secret = atl_arena_alloc(atl_request_arena(op->request), CONFIG_EVENT_KEY_LENGTH + 1);
        rc = zmq_curve_keypair(op->server_key, secret);
        keys->server_secret = secret;
    }
    if (rc != 0)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "libzmq cannot generate a key: %s",
                        zmq_strerror(zmq_errno()));
    return ATL_OK;
}

static bool add_key(struct config_edit *edit, const void *params)
{
    struct authorize_op *op = atl_arena_new(atl_request_arena(edit->request), struct authorize_op);
    op->request = edit->request;
    op->params = params;
    struct config_event_keys *keys = read_for_edit(edit);
    const struct config_event_key key = {.name = op->params->name,
                                         .public_key = op->public_key,
                                         .user = atl_request_principal(edit->request)->user,
                                         .created = atl_clock_wall_seconds()};
    struct atl_error error;
    if (create_pairs(op, keys, &error) != ATL_OK || config_event_keys_add(keys, &key, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    write_keys(edit, keys);
    config_edit_commit(edit, on_authorized, op);
    return true;
}

static bool remove_key(struct config_edit *edit, const void *params)
{
    const Atoll__Events__V1__RevokeRequest *revoke = params;
    struct config_event_keys *keys = read_for_edit(edit);
    struct atl_error error;
    if (config_event_keys_remove(keys, revoke->name, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    write_keys(edit, keys);
    config_edit_finish(edit);
    return true;
}

void config_events_handle_authorize(struct config_events *events, struct atl_request *request,
                                    const Atoll__Events__V1__AuthorizeRequest *in)
{
    config_edit_run(events->config, request, add_key, &in->base);
}

void config_events_handle_revoke(struct config_events *events, struct atl_request *request,
                                 const Atoll__Events__V1__RevokeRequest *in)
{
    config_edit_run(events->config, request, remove_key, &in->base);
}
