/* The task that a user sees while a fleet works. The work does not depend on it. */
#include "client/inventory.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr int PATIENCE_S = 60;

struct follower {
    struct atl_oneshot *call;
    struct atl_arena *arena;
    struct atl_map lines; /* the last one for each mark */
    size_t most_members;
    int64_t troubled_since;
    bool is_done;
};

static void log_member(struct follower *follower, const struct fleet_member *member)
{
    struct atl_arena *arena = follower->call->arena;
    const Atoll__Fleet__V1__MemberRow *row = fleet_member_row(member, arena);
    const char *state =
        atl_arena_format(arena, "%s%s%s", row->status, row->error != NULL ? ": " : "", row->error ?: "");
    const char *last = atl_map_get(&follower->lines, member->record->mark);
    if (atl_text_is(last, state) || strcmp(state, "waiting") == 0)
        return;
    atl_map_put(&follower->lines, atl_arena_strdup(follower->arena, member->record->mark),
                atl_arena_strdup(follower->arena, state), follower->arena);
    if (row->node != NULL)
        atl_task_log(follower->call->task, "%s (%" PRIu32 " on %s): %s", row->name, row->vmid, row->node,
                     state);
    else
        atl_task_log(follower->call->task, "%s: %s", row->name, state);
}

/* Returns what the first busy member does, such as a download. */
static const char *describe_work(struct atl_oneshot *call, const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        const Atoll__Fleet__V1__Record *record = fleet->members.items[i]->record;
        if (!record->is_busy || record->job == NULL)
            continue;
        const Atoll__Task__V1__GetStatusReply *status = NULL;
        if (atl_client_read_task(fleet_root(call), record->job, &status, NULL) != ATL_OK ||
            status->progress_text == NULL || status->progress_text[0] == '\0')
            break;
        return atl_arena_format(call->arena, "; %s: %s", record->name, status->progress_text);
    }
    return "";
}

/* A fleet that is blocked gives ATL_E_UNAVAILABLE, because that may pass. */
static enum atl_code report_fleet(struct follower *follower, const char *name, struct atl_error *err)
{
    struct atl_oneshot *call = follower->call;
    FLEET_SCOPE(call);
    struct fleet_inventory inventory = {.call = call};
    struct fleet fleet;
    ATL_TRY(fleet_open(&inventory, name, &fleet, err));
    for (size_t i = 0; i < fleet.members.count; i++)
        log_member(follower, fleet.members.items[i]);

    const Atoll__Fleet__V1__FleetRow *row = fleet_row(&fleet);
    const size_t left = fleet.members.count;
    follower->most_members = left > follower->most_members ? left : follower->most_members;
    if (fleet.head->is_deleting)
        atl_task_progress(call->task, 1 - (double)left / (double)follower->most_members, "%zu left%s", left,
                          describe_work(call, &fleet));
    else if (row->outdated > 0)
        atl_task_progress(call->task, row->progress, "%" PRIu32 " to replace%s", row->outdated,
                          describe_work(call, &fleet));
    else
        atl_task_progress(call->task, row->progress, "%" PRIu32 " of %" PRIu32 " ready%s", row->ready,
                          row->wanted, describe_work(call, &fleet));

    const char *cluster = fleet.settings->part_of;
    follower->is_done = fleet_is_settled(&fleet);
    if (fleet.head->is_paused && !follower->is_done)
        return atl_fail(err, ATL_E_STATE, NULL, "the %s is paused until 'atoll %s %s'%s%s%s",
                        cluster != NULL ? "cluster" : "fleet",
                        cluster != NULL ? "kubernetes scale" : "fleet resume", cluster ?: name,
                        fleet.head->update_began != 0 && row->has_previous_version ? " or a rollback" : "",
                        row->problem != NULL ? "; " : "", row->problem ?: "");
    if (row->problem != NULL && !follower->is_done)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "fleet '%s' waits: %s", name, row->problem);
    return ATL_OK;
}

enum atl_code fleet_follow(struct atl_oneshot *call, const char *name, bool is_deleted, struct atl_error *err)
{
    struct follower follower = {.call = call, .arena = call->arena, .most_members = 1};
    for (; !atl_task_stopped(call->task); atl_task_pause(call->task, 250 * ATL_MS)) {
        const enum atl_code code = report_fleet(&follower, name, err);
        if (follower.is_done || (code == ATL_E_ABSENT && is_deleted))
            return ATL_OK;
        const int64_t now = atl_clock_wall_seconds();
        if (fleet_is_silence(code) && follower.troubled_since == 0)
            atl_task_log(call->task, "%s", err->text);
        follower.troubled_since = code != ATL_OK ? follower.troubled_since ?: now : 0;
        if (code != ATL_OK && (!fleet_is_silence(code) || now - follower.troubled_since > PATIENCE_S))
            return code;
    }
    return atl_fail(err, ATL_E_CANCELLED, NULL,
                    "the task was stopped; the fleet goes on until 'atoll fleet pause %s'", name);
}

enum atl_code fleet_follow_task(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    return fleet_follow(call, atl_task_parts(call->task)->id,
                        call->rpc->verb == ATL_DELETE || call->rpc == &atl_rpc_fleet_v1_Fleets_Resume, err);
}
