/* CatchUp and GetStatusFile, and the guard of the transactions of config-fs. */
#include "atoll/store/v1/mount.msg.h"
#include "bus/handlers.h"
#include "cluster/cluster.h"
#include "core/mount/guard.h"
#include "core/mount/status_files.h"
#include "mount/mount.h"
#include "view/view.h"

static int64_t started_s;

/* The list ends with NULL. It has only this node while corosync is down, but then no write succeeds. */
static const char **list_members(const struct config_service *config, struct atl_arena *arena)
{
    const struct atl_membership *now = config_cluster_membership(config->cluster);
    size_t count = now != NULL ? now->count : 0;
    const char **names = atl_arena_array(arena, const char *, count + 2);
    names[0] = config->program->node;
    for (size_t i = 0; i < count; i++)
        names[i] = now->members[i].name;
    return names;
}

enum atl_code config_mount_guard_txn(const struct config_service *config, struct config_txn *txn,
                                     struct atl_arena *arena, struct atl_error *err)
{
    if (config->cluster == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "config-store is starting");
    const struct config_stranded cluster = {.tree = config_store_ahead(config->store),
                                            .status = config_view_status(config->view),
                                            .members = list_members(config, arena)};
    return config_mount_guard(&cluster, atl_clock_wall_seconds() * 1000, txn, arena, err);
}

/* A watch reports the changes of other files late, so the caller must not wait for them. */
static struct atl_revision find_last_visible_change(struct config_store *store, struct atl_revision from)
{
    const struct config_tree *tree = config_store_tree(store);
    const struct config_ring *ring = config_store_ring(store);
    if (from.epoch != tree->epoch || from.number > tree->number || !config_ring_reaches(ring, from.number))
        return config_store_revision(store);
    for (size_t at = config_ring_seek(ring, from.number); at < ring->count; at++)
        if (config_may_read("config-fs", config_ring_at(ring, at)->path))
            from.number = config_ring_at(ring, at)->number;
    return from;
}

struct catch_up_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    struct atl_revision from;
};

static void answer_catch_up(enum atl_code code, const struct atl_error *, void *user)
{
    const struct catch_up_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    auto reply = pb_store_catch_up_reply();
    reply.revision = atl_revision_new_message(arena, find_last_visible_change(op->config->store, op->from));
    pb_store_catch_up_reply_set_writable(&reply, code == ATL_OK);
    reply.node = atl_pb_borrow(list_members(op->config, arena));
    while (reply.node[reply.n_node] != NULL)
        reply.n_node++;
    (void)atl_request_reply(op->request, &reply.base);
}

static void handle_catch_up(struct config_service *config, struct atl_request *request,
                            const Atoll__Store__V1__CatchUpRequest *params)
{
    struct catch_up_op *op = atl_arena_new(atl_request_arena(request), struct catch_up_op);
    bool writable = false;
    *op = (struct catch_up_op){
        .config = config, .request = request, .from = atl_revision_from_message(params->from)};
    (void)config_store_age(op->config->store, &writable);
    if (writable)
        config_store_confirm(op->config->store, answer_catch_up, op);
    else
        answer_catch_up(ATL_E_UNAVAILABLE, NULL, op);
}

static void add_membership(const struct atl_membership *now, struct atl_arena *arena,
                           struct config_mount_state *state)
{
    if (now == NULL)
        return;
    struct config_mount_member *members = atl_arena_array(arena, struct config_mount_member, now->count + 1);
    for (size_t i = 0; i < now->count; i++) {
        const struct atl_member *member = &now->members[i];
        members[i] = (struct config_mount_member){.name = member->name,
                                                  .address = member->links[0],
                                                  .id = member->id,
                                                  .online = member->online || member->self};
    }
    state->cluster = now->cluster_name;
    state->config_version = now->config_version;
    state->members_version = now->ring + now->config_version;
    state->quorate = now->quorate;
    state->members = members;
    state->member_count = now->count;
}

static void handle_status_file(struct config_service *config, struct atl_request *request,
                               const Atoll__Store__V1__StatusFileRequest *params)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct config_mount_state state = {.tree = config_store_tree(config->store),
                                       .status = config_view_status(config->view),
                                       .node = config->program->node,
                                       .started_s = started_s,
                                       .now_s = atl_clock_wall_seconds()};
    add_membership(config_cluster_membership(config->cluster), atl_request_arena(request), &state);
    config_status_file_write(&state, params->name, &text);
    auto reply = pb_store_status_file_reply();
    reply.content = (ProtobufCBinaryData){.data = (uint8_t *)text.data, .len = text.length};
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(store_v1_Mount, struct config_service, .CatchUp = handle_catch_up,
             .GetStatusFile = handle_status_file);

void config_serve_mount(struct config_service *config)
{
    started_s = atl_clock_wall_seconds();
    ATL_SERVE(config->bus, store_v1_Mount, config);
}
