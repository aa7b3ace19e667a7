/* Applies a change of the host's network on trial, and confirms it or rolls it back; see host.h. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "apply/host/files.h"
#include "apply/host/host.h"
#include "atoll/network/v1/network.msg.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/log.h"
#include "io/wait.h"
#include "pure/config/network_change.h"

/* In RUN/network-apply, besides those of pure/config/network_change.h. */
#define ORDER_FILE     "order"
#define CONNECTED_FILE "connected"

constexpr atl_ns LOCK_TIMEOUT = 300 * ATL_SECOND;
constexpr atl_ns HA_TIMEOUT = 60 * ATL_SECOND;
constexpr atl_ns DECIDE_TIMEOUT = 20 * ATL_SECOND;
constexpr atl_ns ROUND_PERIOD = 200 * ATL_MS;
constexpr int DEFAULT_CONFIRM_S = 60;

/* --- high availability --- */

/* A service locks this file while it runs. */
static bool does_lrm_run(const struct sdn_call *call)
{
    return atl_lock_is_held(atl_arena_format(call->arena, "%s/ha-lrm.ready", call->run_dir));
}

/* A node is fenced within seconds, long before a rollback. So ha-lrm first gives up its lock and the
 * watchdog. */
static enum atl_code pause_ha(struct sdn_call *call, struct atl_error *err)
{
    const char *token = atl_arena_format(call->arena, "%" PRId64, atl_clock_monotonic());
    const char *path = atl_arena_format(call->arena, "%s/" ATL_NETWORK_PAUSED_PATH, call->run_dir);
    ATL_TRY(sdn_mark_write(call, ATL_NETWORK_TRIAL_FILE, token, err));
    if (!does_lrm_run(call))
        return ATL_OK;
    struct atl_wait wait = atl_wait_begin(HA_TIMEOUT, 20 * ATL_MS);
    char answer[ATL_NETWORK_TOKEN_MAX];
    while (atl_fs_read_text(path, answer, sizeof answer, NULL, NULL) != ATL_OK ||
           strcmp(answer, token) != 0) {
        if (!atl_wait_pause(&wait))
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "high availability did not release the node within a minute, so nothing was changed; see "
                "`atoll ha status`");
    }
    return ATL_OK;
}

/* --- the end of a trial --- */

static void clear_marks(const struct sdn_call *call)
{
    static const char *const names[] = {ATL_NETWORK_AWAITED_FILE, ORDER_FILE, CONNECTED_FILE,
                                        SDN_CHANGING_FILE, ATL_NETWORK_TRIAL_FILE};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        (void)sdn_mark_write(call, names[i], NULL, NULL);
}

static enum atl_code forget_previous(const struct sdn_call *call, struct atl_error *err)
{
    const enum atl_code code = sdn_host_file_remove(sdn_state_path(call, SDN_PREVIOUS_FILE), err);
    (void)unlink(sdn_state_path(call, SDN_ATTEMPTED_FILE));
    return code;
}

/* The file is read as if it were the live one, because its `source` lines may be relative. */
static enum atl_code load_saved(const struct sdn_call *call, const char *name,
                                struct sdn_host_config **ret_config, struct atl_error *err)
{
    struct sdn_host_config *saved = NULL;
    ATL_TRY(sdn_host_load(sdn_state_path(call, name), call->arena, &saved, err));
    return sdn_host_parse(call->interfaces, saved->text, call->arena, ret_config, err);
}

static enum atl_code run_backwards(struct sdn_call *call, struct atl_error *err)
{
    struct sdn_host_config *attempted = NULL;
    struct sdn_host_config *previous = NULL;
    struct sdn_state *state = NULL;
    ATL_TRY(load_saved(call, SDN_ATTEMPTED_FILE, &attempted, err));
    ATL_TRY(load_saved(call, SDN_PREVIOUS_FILE, &previous, err));
    ATL_TRY(sdn_probe_state(call->arena, &state, err));
    if (strcmp(attempted->text, previous->text) == 0)
        return ATL_OK;
    struct sdn_transition transition = {
        .before = attempted, .after = previous, .state = state, .engine = sdn_engine_find()};
    sdn_transition_plan(&transition, call->arena);
    return sdn_engine_run(call, &transition, true, err);
}

/* Always returns an error, which tells the outcome. A failed rollback is not repeated. */
static enum atl_code roll_back(struct sdn_call *call, const char *reason, struct atl_error *err)
{
    struct atl_error failure = {0};
    sdn_status_write(call, "rolling-back", reason, 0);
    sdn_call_log(call, "rolling back: %s", reason);
    (void)sdn_mark_write(call, ATL_NETWORK_AWAITED_FILE, NULL, NULL);
    const enum atl_code code = run_backwards(call, &failure);
    if (code != ATL_OK)
        reason = atl_arena_format(call->arena, "%s; the rollback is incomplete: %s", reason, failure.text);
    (void)forget_previous(call, NULL);
    sdn_status_write(call, code == ATL_OK ? "rolled-back" : "failed", reason, 0);
    atl_log(code == ATL_OK ? ATL_WARNING : ATL_ERROR, "change-rolled-back", "%s", reason);
    return atl_fail(err, ATL_E_STATE, NULL, "the change was rolled back: %s", reason);
}

static enum atl_code confirm(struct sdn_call *call, const char *reason, struct atl_error *err)
{
    struct atl_error failure = {0};
    if (forget_previous(call, &failure) != ATL_OK)
        return roll_back(call, atl_arena_strdup(call->arena, failure.text), err);
    const enum atl_code code = sdn_stage_discard(call, err);
    sdn_status_write(call, "confirmed", reason, 0);
    sdn_call_log(call, "confirmed: %s", reason);
    atl_log(ATL_NOTICE, "change-confirmed", "%s", reason);
    return code;
}

/* --- the trial --- */

static enum sdn_verdict judge_round(const struct sdn_call *call, const struct sdn_baseline *baseline,
                                    bool is_overdue, char reason[ATL_TEXT_MAX])
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_call round = *call;
    round.arena = &arena;
    struct sdn_trial_view view = {.route_fault = sdn_probe_route_fault(baseline, &arena),
                                  .cluster_fault = sdn_probe_cluster_fault(baseline, &arena),
                                  .is_overdue = is_overdue};
    view.order = sdn_mark_read(&round, ORDER_FILE); /* after the probes, which take time */
    view.has_new_connection = sdn_mark_read(&round, CONNECTED_FILE)[0] != '\0';
    const char *text = NULL;
    const enum sdn_verdict verdict = sdn_trial_judge(&view, &text);
    (void)atl_copy(reason, ATL_TEXT_MAX, text);
    return verdict;
}

static enum atl_code await_verdict(struct sdn_call *call, struct sdn_baseline *baseline, uint32_t timeout_s,
                                   struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(timeout_s * ATL_SECOND, ROUND_PERIOD);
    char reason[ATL_TEXT_MAX];
    char shown[ATL_TEXT_MAX] = "";
    enum sdn_verdict verdict;
    if (baseline->links.count > 0)
        sdn_probe_cluster(&baseline->applied_links);
    (void)sdn_mark_write(call, ATL_NETWORK_AWAITED_FILE, baseline->client, NULL);
    sdn_status_write(call, "waiting", "checking the connections", wait.end);
    while ((verdict = judge_round(call, baseline, atl_wait_is_over(&wait), reason)) == SDN_TRIAL_WAIT) {
        if (strcmp(reason, shown) != 0) {
            sdn_status_write(call, "waiting", reason, wait.end);
            sdn_call_log(call, "waiting: %s", reason);
            (void)atl_copy(shown, sizeof shown, reason);
        }
        (void)atl_wait_pause(&wait);
    }
    return verdict == SDN_TRIAL_CONFIRM ? confirm(call, reason, err) : roll_back(call, reason, err);
}

static enum atl_code run_trial(struct sdn_call *call, const Atoll__Network__V1__ApplyChange *request,
                               const struct sdn_transition *transition, struct atl_error *err)
{
    const uint32_t timeout_s = request->has_confirm_timeout ? request->confirm_timeout : DEFAULT_CONFIRM_S;
    struct atl_error failure = {0};
    ATL_TRY(pause_ha(call, err));
    ATL_TRY(
        sdn_host_file_write(call, sdn_state_path(call, SDN_ATTEMPTED_FILE), transition->after->text, err));
    ATL_TRY(
        sdn_host_file_write(call, sdn_state_path(call, SDN_PREVIOUS_FILE), transition->before->text, err));
    sdn_status_write(call, "applying", NULL, 0);
    struct sdn_baseline *baseline = sdn_probe_baseline(request, call->arena);
    sdn_call_log(call,
                 "if the node loses a connection, it rolls back after %" PRIu32
                 " s; to keep the change then, %s",
                 timeout_s, "connect to port 8006 again, or log in and run `atoll network confirm`");
    if (sdn_engine_run(call, transition, false, &failure) != ATL_OK)
        return roll_back(call, failure.text, err);
    return await_verdict(call, baseline, timeout_s, err);
}

static enum atl_code load_target(const struct sdn_call *call, const Atoll__Network__V1__ApplyChange *request,
                                 const struct sdn_host_config *live, struct sdn_host_config **ret_config,
                                 struct atl_error *err)
{
    if (request->uplink == NULL)
        return sdn_stage_load(call, live, ret_config, err);
    auto plan = pb_network_uplink_plan();
    plan.bridge = request->uplink->bridge;
    plan.uplink = request->uplink->uplink;
    return sdn_stage_uplink(call, live, &plan, ret_config, err);
}

/* Changes no interface. The live file must be sound too, because ifdown and a rollback read it. */
static enum atl_code prepare(struct sdn_call *call, const Atoll__Network__V1__ApplyChange *request,
                             struct sdn_transition *transition, struct atl_error *err)
{
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *target = NULL;
    struct sdn_state *state = NULL;
    ATL_TRY(sdn_host_load(call->interfaces, call->arena, &live, err));
    ATL_TRY(load_target(call, request, live, &target, err));
    ATL_TRY(sdn_probe_state(call->arena, &state, err));
    const char *fault = target->file.fault ?: live->file.fault;
    const struct sdn_host_conflict *conflict =
        sdn_host_check(&live->file, &target->file, &state->links, call->arena);
    if (fault != NULL || conflict != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", fault ?: conflict->located);
    *transition =
        (struct sdn_transition){.before = live, .after = target, .state = state, .engine = sdn_engine_find()};
    sdn_transition_plan(transition, call->arena);
    ATL_TRY(sdn_engine_check(call, transition, err));
    return sdn_transition_check(transition, call->arena, err);
}

static bool has_previous(const struct sdn_call *call)
{
    return access(sdn_state_path(call, SDN_PREVIOUS_FILE), F_OK) == 0;
}

/* Needs the lock. After a reboot, high availability may be active again. */
static void end_abandoned(struct sdn_call *call)
{
    if (has_previous(call)) {
        (void)pause_ha(call, NULL);
        (void)roll_back(call, "the change was interrupted before it was confirmed", NULL);
    }
    clear_marks(call);
}

enum atl_code sdn_verb_apply_change(struct sdn_call *call, const ProtobufCMessage *input,
                                    struct atl_error *err)
{
    struct sdn_transition transition = {0};
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(sdn_call_lock(call, SDN_HOST_LOCK, LOCK_TIMEOUT, &lock, err));
    end_abandoned(call);
    ATL_TRY(prepare(call, (const void *)input, &transition, err));
    if (transition.touched.count == 0) {
        sdn_call_log(call, "no interface needs a restart");
        if (strcmp(transition.before->text, transition.after->text) != 0)
            ATL_TRY(sdn_host_file_write(call, call->interfaces, transition.after->text, err));
        return sdn_stage_discard(call, err);
    }
    enum atl_code code = run_trial(call, (const void *)input, &transition, err);
    clear_marks(call);
    return code;
}

/* --- other processes --- */

enum atl_code sdn_verb_decide_change(struct sdn_call *call, const ProtobufCMessage *input,
                                     struct atl_error *err)
{
    const Atoll__Network__V1__DecideChange *request = (const void *)input;
    if (strcmp(request->order, "connected") == 0) {
        const bool is_awaited =
            request->client_address != NULL &&
            strcmp(request->client_address, sdn_mark_read(call, ATL_NETWORK_AWAITED_FILE)) == 0;
        return is_awaited ? sdn_mark_write(call, CONNECTED_FILE, request->client_address, err) : ATL_OK;
    }
    const bool confirms = strcmp(request->order, "confirm") == 0;
    const Atoll__Network__V1__ChangeStatus *status = sdn_status_read(call);
    /* The caller's new connection may have confirmed the change a moment before the request. */
    if (confirms && strcmp(status->state, "confirmed") == 0)
        return ATL_OK;
    if (strcmp(status->state, "waiting") != 0 && (confirms || strcmp(status->state, "applying") != 0))
        return atl_fail(err, ATL_E_STATE, NULL, "no change waits for confirmation; the state is '%s'",
                        status->state);
    const enum atl_code code = sdn_mark_write(call, ORDER_FILE, request->order, err);
    struct atl_wait wait = atl_wait_begin(DECIDE_TIMEOUT, 50 * ATL_MS);
    while (code == ATL_OK && strcmp(status->state, "waiting") == 0 && atl_wait_pause(&wait))
        status = sdn_status_read(call);
    if (code == ATL_OK && confirms != (strcmp(status->state, "confirmed") == 0))
        return atl_fail(err, ATL_E_STATE, NULL, "too late: the state of the change is '%s'", status->state);
    return code;
}

bool sdn_change_is_abandoned(const struct sdn_call *call)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    return (has_previous(call) || access(sdn_run_path(call, ATL_NETWORK_TRIAL_FILE), F_OK) == 0) &&
           sdn_call_lock(call, SDN_HOST_LOCK, 0, &lock, NULL) == ATL_OK;
}

void sdn_change_recover(struct sdn_call *call)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    if (sdn_call_lock(call, SDN_HOST_LOCK, 0, &lock, NULL) == ATL_OK)
        end_abandoned(call);
}

/* RUN is empty after a boot. The trial file shows that the attempted configuration is running. */
void sdn_change_restore(struct sdn_call *call)
{
    static const char reason[] = "the node rebooted before the change was confirmed";
    struct sdn_host_config *previous = NULL;
    struct atl_error err = {0};
    if (!has_previous(call) || access(sdn_run_path(call, ATL_NETWORK_TRIAL_FILE), F_OK) == 0)
        return;
    if (load_saved(call, SDN_PREVIOUS_FILE, &previous, &err) != ATL_OK ||
        sdn_host_file_write(call, call->interfaces, previous->text, &err) != ATL_OK ||
        forget_previous(call, &err) != ATL_OK) {
        atl_log(ATL_ERROR, "restore-failed", "%s", err.text);
        return;
    }
    sdn_status_write(call, "rolled-back", reason, 0);
    atl_log(ATL_WARNING, "change-rolled-back", "%s", reason);
}
