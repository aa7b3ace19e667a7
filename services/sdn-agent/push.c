/* Pushes the warnings and the state of the zones. They expire 30 s after the last push. */
#include "push.h"

#include "atoll/store/v1/status.msg.h"

constexpr atl_ns PUSH_PERIOD = 5 * ATL_SECOND;

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct sdn_pusher *pusher = user;
    (void)reply; /* the next push repeats everything */
    pusher->call = NULL;
}

void sdn_pusher_update(struct sdn_pusher *pusher, const struct atl_program *program,
                       const struct atl_warnings *warnings, const struct sdn_zone_states *zones)
{
    atl_ns now = atl_loop_now(program->loop);
    const bool has_content = warnings->count > 0 || zones->count > 0;
    if (pusher->call != NULL ||
        (has_content ? now < pusher->due && zones->hash == pusher->zones_hash : !pusher->had_content))
        return;
    if (pusher->epoch == 0)
        pusher->epoch = (uint64_t)atl_clock_wall_seconds();
    pusher->due = now + PUSH_PERIOD;
    pusher->had_content = has_content;
    pusher->zones_hash = zones->hash;

    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto push = pb_store_push_request();
    push.node = atl_arena_strdup(&arena, program->node);
    push.epoch = pusher->epoch;
    push.sequence = ++pusher->sequence;
    pb_store_push_request_set_full(&push, true);
    push.network = zones->items;
    push.n_network = zones->count;
    push.warning = atl_arena_array(&arena, Atoll__Store__V1__FileWarning *, warnings->count + 1);
    for (size_t i = 0; i < warnings->count; i++) {
        auto warning = pb_store_file_warning_new(&arena);
        warning->text = atl_arena_format(&arena, "node %s: %s", program->node, warnings->items[i].text);
        warning->acl_path = atl_arena_format(&arena, "/nodes/%s", program->node);
        warning->privilege = atl_arena_strdup(&arena, "Sys.Audit");
        push.warning[push.n_warning++] = warning;
    }
    const struct atl_call_options options = {.deadline = PUSH_PERIOD};
    pusher->call =
        atl_bus_call(program->bus, &atl_rpc_store_v1_Status_Push, &push.base, &options, on_reply, pusher);
}

void sdn_pusher_done(struct sdn_pusher *pusher)
{
    if (pusher->call != NULL)
        atl_call_cancel(pusher->call);
    pusher->call = NULL;
}
