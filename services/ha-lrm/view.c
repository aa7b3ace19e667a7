/* Builds the view for the core. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.atl.h"
#include "atoll/ha/v1/state.msg.h"
#include "ha/paths.h"
#include "ha/settings.h"
#include "lrm.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "tree/cache_text.h"

/* MOVE_MS: how long a node that is shutting down waits for its guests to migrate. */
constexpr int QUORUM_STALE_MS = 2000;
constexpr int MOVE_MS = 180000;

struct view_op {
    struct lrm *lrm;
    struct atl_arena *arena;
    Atoll__Ha__V1__LrmView *view;
    size_t capacity;
    struct atl_map jobs; /* by sid */
};

static ProtobufCMessage *read_state(const struct lrm *lrm, const struct atl_message *table, const char *path,
                                    struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(lrm->tree_cache, path);
    return file != NULL ? atl_unpack(table, file->bytes, file->size, arena) : NULL;
}

const struct atl_file *lrm_config(const struct lrm *lrm, const char *sid)
{
    char path[128];
    (void)snprintf(path, sizeof path, "nodes/%s/%s/%s.conf", lrm->node,
                   atl_text_begins(sid, "vm:") ? "qemu-server" : "lxc", sid + 3);
    return atl_tree_cache_get(lrm->tree_cache, path);
}

static void add_guest(const struct view_op *view_op, Atoll__Ha__V1__LocalResource *local)
{
    const Atoll__Ha__V1__LocalGuest *guest = lrm_guest(view_op->lrm, local->sid);
    pb_ha_local_resource_set_known(local,
                                   view_op->lrm->guests != NULL && (guest == NULL || guest->has_running));
    pb_ha_local_resource_set_running(local, guest != NULL && guest->running);
}

static void add_job(const struct view_op *view_op, Atoll__Ha__V1__LocalResource *local)
{
    const struct lrm_job *job = atl_map_get(&view_op->jobs, local->sid);
    if (job == NULL)
        return;
    if (!job->ended) {
        pb_ha_local_resource_set_busy_command(local, job->command);
        pb_ha_local_resource_set_busy_stops(local, strcmp(job->action, "stop") == 0);
        return;
    }
    local->result = pb_ha_job_result_new(view_op->arena);
    local->result->sid = local->sid;
    local->result->command = job->command;
    local->result->outcome = atl_arena_strdup(view_op->arena, job->outcome);
    local->result->action = atl_arena_strdup(view_op->arena, job->action);
    local->result->error = job->error[0] != '\0' ? atl_arena_strdup(view_op->arena, job->error) : NULL;
}

static void add_resource(const char *path, const struct atl_file *file, void *user)
{
    struct view_op *view_op = user;
    Atoll__Ha__V1__LrmView *view = view_op->view;
    const char *sid = path + strlen(ATL_HA_RESOURCE_RECORD);
    Atoll__Ha__V1__ResourceRecord *record = (Atoll__Ha__V1__ResourceRecord *)atl_unpack(
        &atl_msg_ha_v1_ResourceRecord, file->bytes, file->size, view_op->arena);
    if (record == NULL || strlen(sid) < 4)
        return;
    bool here = lrm_config(view_op->lrm, sid) != NULL;
    bool mine = strcmp(record->node, view_op->lrm->node) == 0 ||
                (record->target != NULL && strcmp(record->target, view_op->lrm->node) == 0);
    if (!here && !mine && atl_map_get(&view_op->jobs, sid) == NULL)
        return;
    auto local = pb_ha_local_resource_new(view_op->arena);
    local->sid = atl_arena_strdup(view_op->arena, sid);
    local->service = record;
    local->revision = atl_revision_new_message(view_op->arena, file->revision);
    pb_ha_local_resource_set_here(local, here);
    add_guest(view_op, local);
    add_job(view_op, local);
    pb_ha_lrm_view_add_service(view, view_op->arena, &view_op->capacity, local);
}

static void add_report(const struct view_op *view_op)
{
    const struct lrm *lrm = view_op->lrm;
    Atoll__Ha__V1__LrmView *view = view_op->view;
    const char *path = atl_arena_format(view_op->arena, ATL_HA_LRM "%s", lrm->node);
    const struct atl_file *file = atl_tree_cache_get(lrm->tree_cache, path);
    if (file == NULL)
        return;
    view->report =
        (Atoll__Ha__V1__LrmReport *)read_state(lrm, &atl_msg_ha_v1_LrmReport, path, view_op->arena);
    view->report_revision = atl_revision_new_message(view_op->arena, file->revision);
    pb_ha_lrm_view_set_report_age_ms(view, lrm_now_ms() - lrm->report_changed_ms);
}

static void add_watchdog(const struct view_op *view_op)
{
    const struct atl_watchdog_state *watchdog = atl_watchdog_now(view_op->lrm->watchdog);
    Atoll__Ha__V1__LrmView *view = view_op->view;
    pb_ha_lrm_view_set_armed(view, watchdog->armed && !watchdog->is_disarming);
    pb_ha_lrm_view_set_disarming(view, watchdog->is_disarming);
    pb_ha_lrm_view_set_watchdog_stuck(view, watchdog->is_stuck);
    if (watchdog->reset_ms != 0)
        pb_ha_lrm_view_set_reset_ms(view, watchdog->reset_ms);
    if (watchdog->refused_ms != 0)
        pb_ha_lrm_view_set_disarm_refused_ms(view, watchdog->refused_ms);
    if (watchdog->name[0] != '\0')
        pb_ha_lrm_view_copy_watchdog_name(view, view_op->arena, watchdog->name);
    pb_ha_lrm_view_set_watchdog_down(view, !watchdog->connected);
    view->has_last_fed_ms = watchdog->last_fed_ms != 0;
    view->last_fed_ms = watchdog->last_fed_ms;
    pb_ha_lrm_view_set_alone(view, view_op->lrm->alone);
    pb_ha_lrm_view_set_two_votes(view, view_op->lrm->two_votes);
    if (!watchdog->armed && watchdog->error[0] != '\0')
        view->no_watchdog = atl_arena_strdup(view_op->arena, watchdog->error);
}

Atoll__Ha__V1__LrmView *lrm_view(struct lrm *lrm, struct atl_arena *arena)
{
    auto view = pb_ha_lrm_view_new(arena);
    struct view_op view_op = {.lrm = lrm, .arena = arena, .view = view};
    for (struct lrm_job *job = lrm->jobs; job != NULL; job = job->next)
        atl_map_put(&view_op.jobs, job->sid, job, arena);
    const struct atl_file *centre = atl_tree_cache_get(lrm->tree_cache, "datacenter.cfg");
    view->node = atl_arena_strdup(arena, lrm->node);
    view->now_ms = lrm_now_ms();
    view->incarnation = lrm->incarnation;
    view->boot = lrm->boot;
    const bool pauses = lrm->network_trial[0] != '\0' && strcmp(lrm->order, "run") == 0;
    pb_ha_lrm_view_set_order(view, pauses ? "stop" : lrm->order);
    pb_ha_lrm_view_set_overdue(view, lrm->ordered_ms != 0 && view->now_ms - lrm->ordered_ms >= MOVE_MS);
    pb_ha_lrm_view_set_quorate(view, lrm->quorate &&
                                         view->now_ms - lrm->quorate_ms < QUORUM_STALE_MS + lrm->wake_ms);
    pb_ha_lrm_view_set_wall(view, atl_clock_wall_seconds());
    view->settings = atl_ha_settings(atl_tree_cache_plain(centre), arena);
    pb_ha_lrm_view_set_tick_ms(view, view->settings->tick_ms);
    view->arm = (Atoll__Ha__V1__Arm *)read_state(lrm, &atl_msg_ha_v1_Arm, ATL_HA_ARM, arena);
    const Atoll__Ha__V1__NodeRecord *record = (const void *)read_state(
        lrm, &atl_msg_ha_v1_NodeRecord, atl_arena_format(arena, ATL_HA_NODE "%s", lrm->node), arena);
    pb_ha_lrm_view_set_maintenance(view, record != NULL && record->maintenance);
    lrm_lock_view(lrm, view, arena);
    add_watchdog(&view_op);
    add_report(&view_op);
    atl_tree_cache_each(lrm->tree_cache, ATL_HA_RESOURCE_RECORD, add_resource, &view_op);
    return view;
}
