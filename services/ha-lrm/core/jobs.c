/* Plans the job for each local resource and builds the report for the manager. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/lrm_internal.h"
#include "ha/paths.h"
#include "ha/txn.h"
#include "pure/base/text.h"

constexpr int REPORT_TICKS = 10; /* an unchanged report is rewritten this often, as a sign of life */
constexpr int STARTS_MAX = 64;   /* at a time */

/* The duties of a resource's node in each state. */
struct duty {
    const char *state;
    const char *action; /* once for each command; NULL: nothing */
    bool lock;          /* needs the lock, running or not */
    bool idle;          /* its guest may run here without the lock */
};
static const struct duty duties[] = {
    {"request_start", "start", true, false},
    {"request_start_balance", "relocate", true, false},
    {"started", "start", true, false},
    {"request_stop", "stop", true, false},
    {"stopped", "stop", false, false},
    {"migrate", "migrate", true, false},
    {"relocate", "relocate", true, false},
    {"freeze", NULL, false, true},
    {"fence", NULL, false, false},
    {"recovery", NULL, false, false},
    {"error", NULL, false, true},
    {"ignored", NULL, false, true},
};

/* For a state that only a newer manager knows: take no action and keep the lock. */
static const struct duty unknown_duty = {NULL, NULL, true, false};

static const struct duty *duty_of(const Atoll__Ha__V1__LocalResource *local)
{
    for (size_t i = 0; i < ATL_COUNT(duties); i++)
        if (strcmp(duties[i].state, local->service->state) == 0)
            return &duties[i];
    return &unknown_duty;
}

static bool is_ours(const struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    return strcmp(local->service->node, round->view->node) == 0;
}

static bool is_disarmed(const struct lrm_round *round)
{
    return round->view->arm != NULL && !lrm_text_is(round->view->arm->state, "armed");
}

static const char *policy_of(const struct lrm_round *round)
{
    return round->view->settings == NULL ? NULL : round->view->settings->shutdown_policy;
}

/* Under the migrate policy, guests are still stopped if HA is disarmed or their moves take too long. */
bool lrm_stops_guests(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    bool down = lrm_text_is(view->order, "shutdown") || lrm_text_is(view->order, "reboot");
    bool moves = lrm_text_is(policy_of(round), "migrate") && !view->overdue && !is_disarmed(round);
    return down && !moves;
}

/*
 * True if the guest must stop because the node is shutting down. Ignored resources are exempt, unless HA is
 * disarmed.
 */
static bool must_stop(const struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    bool ignored = strcmp(local->service->state, "ignored") == 0 && !is_disarmed(round);
    return lrm_stops_guests(round) && local->running && !ignored;
}

/* True if the manager may recover the guests once the lock is released. If not, it must freeze them first. */
static bool fails_over(const struct lrm_round *round)
{
    const char *policy = policy_of(round);
    if (!lrm_stops_guests(round) || lrm_text_is(policy, "freeze"))
        return false;
    bool moved = lrm_text_is(policy, "migrate"); /* movable guests have already left */
    return moved || lrm_text_is(policy, "failover") || lrm_text_is(round->view->order, "shutdown");
}

/* True if the resource still needs the lock. */
static bool blocks_release(const struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    const struct duty *duty = duty_of(local);
    bool stopped = local->known && !local->running;
    if (local->has_busy_command)
        return true;
    if (duty->idle)
        return must_stop(round, local);
    if (round->leaving && is_ours(round, local) && duty->lock && !fails_over(round))
        return local->here || !stopped; /* the manager freezes it, or moves it away */
    return local->here && !stopped;
}

static int by_sid(const void *a, const void *b)
{
    return strcmp((*(const Atoll__Ha__V1__JobResult *const *)a)->sid,
                  (*(const Atoll__Ha__V1__JobResult *const *)b)->sid);
}

static void index_reported_results(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmReport *report = round->view->report;
    if (report == NULL || report->n_result == 0)
        return;
    round->reported = atl_arena_array(round->arena, const Atoll__Ha__V1__JobResult *, report->n_result);
    for (; round->reported_count < report->n_result; round->reported_count++)
        round->reported[round->reported_count] = report->result[round->reported_count];
    qsort(round->reported, round->reported_count, sizeof(void *), by_sid);
}

void lrm_jobs_evaluate(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    index_reported_results(round);
    round->may_release = true;
    for (size_t i = 0; i < view->n_service; i++) {
        const Atoll__Ha__V1__LocalResource *local = view->service[i];
        const struct duty *duty = duty_of(local);
        bool is_incoming = lrm_text_is(local->service->target, view->node);
        bool runs = local->here && local->running && !duty->idle;
        round->needed |= runs || (duty->lock && (is_ours(round, local) || is_incoming));
        round->may_release &= !blocks_release(round, local);
        round->starts += local->has_busy_command && lrm_text_is(duty->action, "start");
        round->busy |= local->has_busy_command || (local->here && must_stop(round, local));
    }
}

bool lrm_lock_may_be_ignored(const char *config)
{
    static const char *const harmless[] = {"backup", "migrate", "mounted"};
    const char *line = config;
    while (*line != '\0' && *line != '[' && !atl_text_begins(line, "lock:")) {
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    if (*line == '\0' || *line == '[')
        return false;
    const char *value = line + strlen("lock:");
    value += strspn(value, " \t");
    size_t length = strcspn(value, " \t\r\n");
    for (size_t i = 0; i < ATL_COUNT(harmless); i++)
        if (strlen(harmless[i]) == length && strncmp(value, harmless[i], length) == 0)
            return true;
    return false;
}

/* The result of the resource's current order, from this process or from the stored report. */
static const Atoll__Ha__V1__JobResult *result_of(const struct lrm_round *round,
                                                 const Atoll__Ha__V1__LocalResource *local,
                                                 const char *action)
{
    const Atoll__Ha__V1__JobResult *found = local->result;
    if (found == NULL && round->reported_count > 0) {
        const Atoll__Ha__V1__JobResult key = {.sid = local->sid};
        const Atoll__Ha__V1__JobResult *key_pointer = &key;
        const Atoll__Ha__V1__JobResult **at =
            bsearch(&key_pointer, round->reported, round->reported_count, sizeof(void *), by_sid);
        found = at != NULL ? *at : NULL;
    }
    if (found == NULL || found->command != local->service->command)
        return NULL;
    return found->action == NULL || lrm_text_is(found->action, action) ? found : NULL;
}

static void add_job(struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local, const char *action,
                    const char *why)
{
    Atoll__Ha__V1__LrmPlan *plan = round->plan;
    const Atoll__Ha__V1__ResourceRecord *record = local->service;
    auto job = pb_ha_job_new(round->arena);
    job->sid = local->sid;
    job->command = record->command;
    job->action = atl_arena_strdup(round->arena, action);
    if (strcmp(action, "start") != 0 && strcmp(action, "stop") != 0)
        job->target = record->target;
    if (strcmp(action, "stop") == 0 && strcmp(record->state, "request_stop") == 0) {
        job->has_timeout_s = record->has_timeout_s;
        job->timeout_s = record->timeout_s;
        job->has_spare = job->spare = record->spare;
    }
    pb_ha_lrm_plan_add_job(plan, round->arena, &round->jobs_max, job);
    const char *to = job->target == NULL ? "" : job->target;
    lrm_decide(round, local->sid,
               atl_arena_format(round->arena, "%s %s%s%s", action, local->sid,
                                job->target == NULL ? "" : " to ", to),
               why);
}

/* The watchdog problem that prevents starts; NULL: none. */
static const char *why_unwatched(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (view->armed || round->needs_no_watchdog)
        return NULL;
    return view->watchdog_down ? "atoll-watchdog does not answer" : view->no_watchdog;
}

static void plan_start(struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    const Atoll__Ha__V1__JobResult *result = result_of(round, local, "start");
    bool is_requested = strcmp(local->service->state, "request_start") == 0;
    bool failed = result != NULL && strcmp(result->outcome, "done") != 0;
    if (!local->known || local->running || failed || round->leaving)
        return;
    if (!round->may_run_guests && why_unwatched(round) == NULL)
        return; /* the watchdog is being armed, or the heartbeat is about to say that the node has none */
    if (!round->view->quorate || !round->may_run_guests) {
        lrm_decide(round, local->sid, atl_arena_format(round->arena, "leave %s stopped", local->sid),
                   round->view->quorate ? why_unwatched(round) : "there is no quorum");
        return;
    }
    if (round->starts >= STARTS_MAX)
        return;
    round->starts++;
    add_job(round, local, "start",
            is_requested && result == NULL ? "requested by the manager" : "the guest stopped unexpectedly");
}

static void plan_move(struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local, const char *action)
{
    bool carries = strcmp(action, "migrate") != 0 || round->may_run_guests;
    if (local->known && local->service->target != NULL && round->view->quorate && carries &&
        result_of(round, local, action) == NULL)
        add_job(round, local, action, "requested by the manager");
}

static void plan_stop(struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    bool is_requested = strcmp(local->service->state, "request_stop") == 0;
    if (!local->running || (is_requested && result_of(round, local, "stop") != NULL))
        return;
    add_job(round, local, "stop",
            is_requested ? "requested by the manager" : "the guest should not be running");
}

/* A stop needs no lock. A guest runs without the lock only if it is frozen or in error, or HA is disarmed. */
static void stop_without_lock(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    for (size_t i = 0; i < view->n_service; i++) {
        const Atoll__Ha__V1__LocalResource *local = view->service[i];
        if (local->here && !local->has_busy_command && must_stop(round, local))
            add_job(round, local, "stop", "the node is shutting down");
    }
}

/* A guest may take any time to shut down, so an immediate stop does not wait for that. */
static bool overrules_shutdown(const Atoll__Ha__V1__LocalResource *local)
{
    const Atoll__Ha__V1__ResourceRecord *record = local->service;
    return strcmp(record->state, "request_stop") == 0 && record->has_timeout_s && record->timeout_s == 0 &&
           local->busy_stops && local->busy_command != record->command;
}

static void plan_job(struct lrm_round *round, const Atoll__Ha__V1__LocalResource *local)
{
    const char *action = duty_of(local)->action;
    if (!is_ours(round, local) || !local->here || (local->has_busy_command && !overrules_shutdown(local)))
        return;
    if (round->view->releasing && !lrm_text_is(action, "stop"))
        return; /* a guest started now could run without the lock */
    if (must_stop(round, local))
        add_job(round, local, "stop", "the node is shutting down");
    else if (lrm_text_is(action, "start"))
        plan_start(round, local);
    else if (lrm_text_is(action, "stop"))
        plan_stop(round, local);
    else if (action != NULL)
        plan_move(round, local, action);
}

static bool has_failed_before(const Atoll__Ha__V1__LocalResource *local)
{
    return local->result != NULL && strcmp(local->result->outcome, "done") != 0;
}

void lrm_jobs_plan(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (view->lock == NULL && !view->in_flight)
        stop_without_lock(round);
    if (!round->mine || !round->fresh)
        return;
    if (round->is_lock_short)
        return;
    /* Retries come last. Otherwise the guests of a dead storage could use up STARTS_MAX again and again. */
    for (size_t i = 0; i < view->n_service; i++)
        if (!has_failed_before(view->service[i]))
            plan_job(round, view->service[i]);
    for (size_t i = 0; i < view->n_service; i++)
        if (has_failed_before(view->service[i]))
            plan_job(round, view->service[i]);
}

/* The result to report for the resource's order; NULL: none yet. */
static const Atoll__Ha__V1__JobResult *result_to_report(struct lrm_round *round,
                                                        const Atoll__Ha__V1__LocalResource *local)
{
    const struct duty *duty = duty_of(local);
    if (duty->action == NULL || local->has_busy_command || !local->known)
        return NULL;
    const Atoll__Ha__V1__JobResult *known = result_of(round, local, duty->action);
    bool failed = known != NULL && strcmp(known->outcome, "done") != 0;
    if (strcmp(duty->action, "start") == 0 && !round->may_run_guests && !failed)
        return NULL; /* do not confirm a guest that runs without a watchdog */
    if (known != NULL)
        return known;
    bool starts = strcmp(duty->action, "start") == 0;
    bool stops = strcmp(duty->action, "stop") == 0;
    bool done = starts ? local->here && local->running : stops ? !local->running : !local->here;
    if (!done)
        return NULL;
    auto result = pb_ha_job_result_new(round->arena);
    result->sid = local->sid;
    result->command = local->service->command;
    result->outcome = atl_arena_strdup(round->arena, "done");
    result->action = atl_arena_strdup(round->arena, duty->action);
    return result;
}

static const char *mode_of(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (lrm_text_is(view->order, "stop"))
        return "restart";
    if (lrm_text_is(view->order, "shutdown") || lrm_text_is(view->order, "reboot"))
        return view->order;
    return view->maintenance ? "maintenance" : "active";
}

/* True if a failed start left no running guest, so that the manager may try another node. */
static bool failed_and_stopped(const Atoll__Ha__V1__LocalResource *local,
                               const Atoll__Ha__V1__JobResult *result)
{
    return strcmp(result->outcome, "done") != 0 && lrm_text_is(result->action, "start") && local->known &&
           !local->running;
}

static Atoll__Ha__V1__LrmReport *build_report(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    auto report = pb_ha_lrm_report_new(round->arena);
    report->incarnation = view->incarnation;
    report->state = round->plan->state;
    report->mode = atl_arena_strdup(round->arena, mode_of(round));
    const char *unwatched = why_unwatched(round);
    report->watchdog = unwatched == NULL ? NULL : atl_arena_strdup(round->arena, unwatched);
    report->has_watchdog_stuck = report->watchdog_stuck = view->watchdog_stuck;
    report->watchdog_name = view->no_watchdog == NULL ? view->watchdog_name : NULL;
    report->result = atl_arena_array(round->arena, Atoll__Ha__V1__JobResult *, view->n_service + 1);
    for (size_t i = 0; i < view->n_service; i++) {
        const Atoll__Ha__V1__JobResult *result =
            is_ours(round, view->service[i]) ? result_to_report(round, view->service[i]) : NULL;
        if (result == NULL)
            continue;
        Atoll__Ha__V1__JobResult *copy = atl_arena_copy(round->arena, result, sizeof *result);
        copy->has_stopped = copy->stopped = failed_and_stopped(view->service[i], result);
        report->result[report->n_result++] = copy;
    }
    return report;
}

static bool same_bytes(struct atl_arena *arena, const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    size_t length = protobuf_c_message_get_packed_size(a);
    if (protobuf_c_message_get_packed_size(b) != length)
        return false;
    uint8_t *bytes = atl_arena_alloc(arena, 2 * length + 1);
    (void)protobuf_c_message_pack(a, bytes);
    (void)protobuf_c_message_pack(b, bytes + length);
    return memcmp(bytes, bytes + length, length) == 0;
}

static bool equals_stored_report(const struct lrm_round *round, const Atoll__Ha__V1__LrmReport *report)
{
    if (round->view->report == NULL)
        return false;
    Atoll__Ha__V1__LrmReport stored = *round->view->report;
    stored.has_time = 0;
    stored.time = 0;
    return same_bytes(round->arena, &stored.base, &report->base);
}

bool lrm_report_is_current(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmReport *report = round->view->report;
    return report != NULL && report->incarnation == round->view->incarnation &&
           lrm_text_is(report->mode, mode_of(round));
}

void lrm_report_plan(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    Atoll__Ha__V1__LrmReport *report = build_report(round);
    bool old =
        view->has_report_age_ms && view->report_age_ms >= (uint64_t)REPORT_TICKS * round->times.renew_ms;
    if (equals_stored_report(round, report) && !old)
        return;
    report->has_time = view->has_wall;
    report->time = view->wall;
    struct atl_ha_txn txn = atl_ha_txn_begin(round->arena);
    const char *path = atl_arena_format(round->arena, "%s%s", ATL_HA_LRM, view->node);
    atl_ha_txn_compare(&txn, path, view->report == NULL ? NULL : view->report_revision);
    if (round->mine)
        atl_ha_txn_compare(&txn, atl_arena_format(round->arena, "%s%s", ATL_HA_LOCK, view->node),
                           view->lock_revision);
    atl_ha_txn_put(&txn, path, &report->base);
    round->plan->report_txn = txn.request;
}
