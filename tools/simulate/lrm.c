/* The simulated shell of ha-lrm: builds the view, runs the core and executes its plan. */
#include "services/ha-lrm/core/lrm.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "pure/base/revision.h"
#include "sim.h"

static const ProtobufCMessage *read_message(const struct sim_node *node, uint32_t key,
                                            Atoll__Bus__V1__Revision **ret_revision)
{
    const struct sim_value *value = sim_file(node, key);
    if (value == NULL)
        return NULL;
    if (ret_revision != NULL)
        *ret_revision = (Atoll__Bus__V1__Revision *)(uintptr_t)&value->revision;
    return value->message;
}

static Atoll__Ha__V1__ResourceRecord *record_of(const struct sim_node *node, const struct sim_guest *guest,
                                                Atoll__Bus__V1__Revision **ret_revision)
{
    return (Atoll__Ha__V1__ResourceRecord *)(uintptr_t)read_message(node, guest->key_record, ret_revision);
}

static void fill_result(const struct sim_node *node, int guest, Atoll__Ha__V1__LocalResource *local,
                        struct atl_arena *arena)
{
    const struct sim_lrm *lrm = &node->lrm;
    if (!lrm->has_result[guest])
        return;
    auto result = pb_ha_job_result_new(arena);
    result->sid = local->sid;
    result->command = lrm->result_command[guest];
    pb_ha_job_result_set_outcome(result, lrm->result_outcome[guest]);
    pb_ha_job_result_set_action(result, lrm->result_action[guest]);
    local->result = result;
}

static void fill_resources(struct sim *sim, struct sim_node *node, Atoll__Ha__V1__LrmView *view,
                           struct atl_arena *arena)
{
    view->service = atl_arena_array(arena, Atoll__Ha__V1__LocalResource *, (size_t)sim->guest_count + 1);
    for (int i = 0; i < sim->guest_count; i++) {
        struct sim_guest *guest = &sim->guests[i];
        Atoll__Bus__V1__Revision *revision = NULL;
        Atoll__Ha__V1__ResourceRecord *record = record_of(node, guest, &revision);
        const struct sim_job *job = sim_job_of(node, i);
        bool here = node->copy.owner[i] == node->index;
        if (record == NULL || (!here && job == NULL && strcmp(record->node, node->name) != 0 &&
                               (record->target == NULL || strcmp(record->target, node->name) != 0)))
            continue;
        auto local = pb_ha_local_resource_new(arena);
        local->sid = guest->sid;
        local->service = record;
        local->revision = revision;
        pb_ha_local_resource_set_here(local, here);
        pb_ha_local_resource_set_running(local, ((guest->running | guest->held) >> node->index & 1) != 0);
        pb_ha_local_resource_set_known(local, 1);
        local->has_busy_command = job != NULL;
        local->busy_command = job == NULL ? 0 : job->command;
        pb_ha_local_resource_set_busy_stops(local, job != NULL && strcmp(job->action, "stop") == 0);
        fill_result(node, i, local, arena);
        view->service[view->n_service++] = local;
    }
}

static void fill_tree_state(struct sim *sim, struct sim_node *node, Atoll__Ha__V1__LrmView *view)
{
    int i = node->index;
    struct sim_lrm *lrm = &node->lrm;
    view->lock =
        (Atoll__Ha__V1__NodeLock *)(uintptr_t)read_message(node, sim->key_lock[i], &view->lock_revision);
    view->heartbeat = (Atoll__Ha__V1__Heartbeat *)(uintptr_t)read_message(node, sim->key_heartbeat[i],
                                                                          &view->heartbeat_revision);
    if (view->heartbeat != NULL && lrm->heartbeat.incarnation == node->runs[SIM_LRM].run &&
        lrm->heartbeat_revision.number > node->copy.number) { /* the reply is ahead of the node's copy */
        view->heartbeat = &lrm->heartbeat;
        view->heartbeat_revision = &lrm->heartbeat_revision;
    }
    view->report =
        (Atoll__Ha__V1__LrmReport *)(uintptr_t)read_message(node, sim->key_lrm[i], &view->report_revision);
    view->arm = (Atoll__Ha__V1__Arm *)(uintptr_t)read_message(node, sim->key_arm, NULL);
    const Atoll__Ha__V1__NodeRecord *record =
        (const Atoll__Ha__V1__NodeRecord *)read_message(node, sim->key_node[i], NULL);
    pb_ha_lrm_view_set_maintenance(view, record != NULL && record->maintenance);
    uint64_t number = view->report == NULL ? 0 : view->report_revision->number;
    if (number != lrm->report_number) {
        lrm->report_number = number;
        lrm->report_seen_ms = view->now_ms;
    }
    view->has_report_age_ms = view->report != NULL;
    view->report_age_ms = view->now_ms - lrm->report_seen_ms;
}

static void build_view(struct sim *sim, struct sim_node *node, struct atl_arena *arena,
                       Atoll__Ha__V1__LrmView *view)
{
    struct sim_lrm *lrm = &node->lrm;
    *view = pb_ha_lrm_view();
    view->node = node->name;
    view->now_ms = sim_local_ms(sim, node);
    view->incarnation = node->runs[SIM_LRM].run;
    view->boot = node->boot_id;
    pb_ha_lrm_view_set_quorate(view, node->quorate);
    pb_ha_lrm_view_set_armed(view, node->armed && !lrm->disarms);
    pb_ha_lrm_view_set_disarming(view, lrm->disarms && node->runs[SIM_MUX].alive);
    pb_ha_lrm_view_set_reset_ms(view, sim_reset_ms(sim, node));
    pb_ha_lrm_view_set_watchdog_down(view, !node->runs[SIM_MUX].alive);
    pb_ha_lrm_view_set_in_flight(view, lrm->call != 0 || lrm->awaited_revision != 0);
    view->has_releasing = view->releasing = lrm->releasing;
    view->has_renewed_ms = lrm->has_renewed;
    view->renewed_ms = lrm->renewed_ms;
    view->has_attempted_ms = lrm->has_attempted;
    view->attempted_ms = lrm->attempted_ms;
    pb_ha_lrm_view_set_alone(view, sim->node_count == 1);
    pb_ha_lrm_view_set_two_votes(view, sim->node_count == 2);
    pb_ha_lrm_view_set_no_watchdog(view, node->no_watchdog ? "there is no watchdog" : NULL);
    pb_ha_lrm_view_set_lost(view, lrm->lost);
    pb_ha_lrm_view_set_order(view, lrm->order);
    pb_ha_lrm_view_set_tick_ms(view, sim->tick_ms);
    view->settings = &sim->settings;
    pb_ha_lrm_view_set_wall(view, sim->now / SIM_SECOND);
    fill_tree_state(sim, node, view);
    fill_resources(sim, node, view, arena);
}

static void send_to_mux(struct sim *sim, struct sim_node *node, enum sim_event_kind kind, uint64_t value)
{
    if (node->runs[SIM_MUX].alive)
        sim_push(sim, sim_between(sim, 20, 500),
                 (struct sim_event){
                     .kind = kind, .node = node->index, .guard = node->runs[SIM_MUX].run, .value = value});
}

static void send_lock(struct sim *sim, struct sim_node *node, struct sim_memory *memory,
                      const Atoll__Ha__V1__LrmView *view, const Atoll__Ha__V1__LrmPlan *plan)
{
    struct sim_lrm *lrm = &node->lrm;
    lrm->call_began_ms = lrm->attempted_ms = sim_local_ms(sim, node);
    lrm->has_attempted = true;
    (void)snprintf(lrm->call_action, sizeof lrm->call_action, "%s", plan->lock_action);
    lrm->call_sequence = view->heartbeat == NULL ? 1 : view->heartbeat->sequence + 1;
    lrm->call_armed = view->armed || (view->heartbeat != NULL && view->heartbeat->armed);
    lrm->releasing |= strcmp(plan->lock_action, "release") == 0;
    lrm->call = sim_call_send(sim, node, SIM_LRM, memory, plan->lock_txn)->id;
}

/* Logs a decision only if the previous round did not have it. */
static void log_decisions(struct sim *sim, struct sim_node *node, const Atoll__Ha__V1__LrmPlan *plan)
{
    struct sim_lrm *lrm = &node->lrm;
    char all[SIM_TEXT] = "";
    size_t used = 0;
    for (size_t i = 0; i < plan->n_decision && used + 1 < sizeof all; i++)
        used += (size_t)snprintf(all + used, sizeof all - used, "%s|", plan->decision[i]->what);
    if (strcmp(all, lrm->last) == 0)
        return;
    for (size_t i = 0; i < plan->n_decision; i++)
        if (strstr(lrm->last, plan->decision[i]->what) == NULL)
            sim_log(sim, node->name, "lrm", "%s (%s)", plan->decision[i]->what, plan->decision[i]->why);
    (void)snprintf(lrm->last, sizeof lrm->last, "%s", all);
}

static void end_process(struct sim *sim, struct sim_node *node)
{
    bool again = node->runs[SIM_LRM].should_run;
    sim_log(sim, node->name, "lrm", "ended");
    sim_process_end(sim, node, SIM_LRM);
    if (again)
        sim_process_start(sim, node, SIM_LRM);
    else if (node->is_shutting_down)
        sim_push(sim, SIM_SECOND,
                 (struct sim_event){.kind = SIM_SHUTDOWN_DONE, .node = node->index, .guard = node->boot});
}

void sim_lrm_round(struct sim *sim, struct sim_node *node)
{
    struct sim_lrm *lrm = &node->lrm;
    struct sim_memory *memory = sim_memory_new(sim);
    Atoll__Ha__V1__LrmView view;
    lrm->round_due = false;
    build_view(sim, node, &memory->arena, &view);
    const Atoll__Ha__V1__LrmPlan *plan = lrm_round(&view, &memory->arena);
    if (plan->has_feed_until_ms)
        send_to_mux(sim, node, SIM_FEED, plan->feed_until_ms);
    if (plan->arm)
        send_to_mux(sim, node, SIM_ARM, lrm->renewed_ms + atl_ha_times_of(sim->tick_ms).feed_horizon_ms);
    if (plan->disarm)
        send_to_mux(sim, node, SIM_DISARM, node->runs[SIM_LRM].run);
    lrm->disarms |= plan->disarm && node->runs[SIM_MUX].alive;
    if (plan->lock_txn != NULL && lrm->call == 0)
        send_lock(sim, node, memory, &view, plan);
    for (size_t i = 0; i < plan->n_job; i++)
        sim_job_begin(sim, node, plan->job[i]);
    if (plan->report_txn != NULL && lrm->report_call == 0)
        lrm->report_call = sim_call_send(sim, node, SIM_LRM, memory, plan->report_txn)->id;
    if (plan->n_decision > 0 || lrm->last[0] != '\0')
        log_decisions(sim, node, plan);
    bool finished = plan->finished;
    sim_memory_unref(sim, memory);
    if (finished)
        end_process(sim, node);
}

void sim_lrm_wake(struct sim *sim, struct sim_node *node)
{
    if (!node->runs[SIM_LRM].alive || node->lrm.round_due)
        return;
    node->lrm.round_due = true;
    sim_push(
        sim, 500,
        (struct sim_event){.kind = SIM_ROUND_LRM, .node = node->index, .guard = node->runs[SIM_LRM].run});
}

/* Evaluates a lock transaction once the node's copy of the tree has reached the reply's revision. */
static void resolve_lock_call(struct sim *sim, struct sim_node *node)
{
    struct sim_lrm *lrm = &node->lrm;
    if (lrm->awaited_revision == 0 || node->copy.number < lrm->awaited_revision)
        return;
    const struct sim_value *value = sim_file(node, sim->key_lock[node->index]);
    const Atoll__Ha__V1__NodeLock *lock =
        value == NULL ? NULL : (const Atoll__Ha__V1__NodeLock *)value->message;
    bool ours = lock != NULL && !lock->fenced && lock->incarnation == node->runs[SIM_LRM].run;
    if (lrm->awaits_acquire && ours) {
        lrm->lost = lrm->releasing = false;
        lrm->has_renewed = true;
        lrm->renewed_ms = lrm->call_began_ms;
    }
    if (lrm->awaits_check && lock != NULL && !ours && lrm->has_renewed)
        lrm->lost = true;
    if (lrm->awaits_acquire || lrm->awaits_check)
        sim_lrm_wake(sim, node);
    lrm->awaited_revision = 0;
    lrm->awaits_acquire = lrm->awaits_check = false;
}

void sim_lrm_seen(struct sim *sim, struct sim_node *node)
{
    if (!node->runs[SIM_LRM].alive)
        return;
    resolve_lock_call(sim, node);
    if (node->copy.news_lrm)
        sim_lrm_wake(sim, node);
    node->copy.news_lrm = false;
}

/* The next renewal compares this one's revision, even if the node's copy does not have it yet. */
static void record_renewal(struct sim_node *node, const struct sim_call *call)
{
    struct sim_lrm *lrm = &node->lrm;
    lrm->releasing = false; /* a pending release compares the old heartbeat and will fail */
    lrm->has_renewed = true;
    lrm->renewed_ms = lrm->call_began_ms;
    lrm->heartbeat = pb_ha_heartbeat();
    lrm->heartbeat.incarnation = node->runs[SIM_LRM].run;
    lrm->heartbeat.sequence = lrm->call_sequence;
    lrm->heartbeat.has_armed = lrm->heartbeat.armed = lrm->call_armed;
    lrm->heartbeat_revision =
        atl_revision_to_message((struct atl_revision){.epoch = 1, .number = call->number});
}

void sim_lrm_reply(struct sim *sim, struct sim_node *node, const struct sim_call *call)
{
    struct sim_lrm *lrm = &node->lrm;
    if (call->id == lrm->report_call) {
        lrm->report_call = 0;
        return;
    }
    if (call->id != lrm->call)
        return;
    lrm->call = 0;
    if (call->outcome == SIM_UNKNOWN)
        return;
    if (call->outcome == SIM_DONE && strcmp(lrm->call_action, "renew") == 0) {
        record_renewal(node, call);
        return;
    }
    lrm->awaited_revision = call->number;
    if (call->outcome == SIM_REFUSED) {
        lrm->awaits_check = strcmp(lrm->call_action, "renew") == 0;
    } else {
        lrm->awaits_acquire = strcmp(lrm->call_action, "acquire") == 0;
        lrm->awaits_check = !lrm->awaits_acquire;
        lrm->has_attempted = strcmp(lrm->call_action, "release") != 0;
    }
    resolve_lock_call(sim, node);
}

void sim_lrm_timeout(struct sim *sim, struct sim_node *node, uint64_t call)
{
    struct sim_lrm *lrm = &node->lrm;
    if (!node->runs[SIM_LRM].alive)
        return;
    if (lrm->report_call == call)
        lrm->report_call = 0;
    if (lrm->call != call)
        return;
    lrm->call = 0;
    sim_lrm_wake(sim, node);
}

void sim_lrm_result(struct sim *sim, struct sim_node *node, const struct sim_job *job, const char *outcome)
{
    struct sim_lrm *lrm = &node->lrm;
    if (!node->runs[SIM_LRM].alive)
        return;
    lrm->has_result[job->guest] = true;
    lrm->result_command[job->guest] = job->command;
    (void)snprintf(lrm->result_outcome[job->guest], sizeof lrm->result_outcome[0], "%s", outcome);
    (void)snprintf(lrm->result_action[job->guest], sizeof lrm->result_action[0], "%s", job->action);
    sim_lrm_wake(sim, node);
}
