/* Starts, stops and restarts daemons: those of one node at once, or those of all nodes one after another. */
#include <string.h>

#include "core/safety.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "task/undone.h"
#include "task/wait.h"
#include "tasks/task.h"

#define PROGRESS_FILE                                                                                        \
    ".state/storage/ceph-restart/" /* + node: the daemons that an unfinished run has restarted */
#define CEPH_FOR_RESTART (CEPH_FOR_INCARNATION | CEPH_FOR_METADATA | CEPH_TOPIC(HEALTH))

static const char *const kinds[] = {"mon", "mgr", "osd", "mds"}; /* the order of an upgrade */

struct daemon {
    const Atoll__Ceph__V1__Host *host;
    const char *id; /* "osd.3" */
    const char *kind;
    const char *name;
};

struct daemons {
    struct daemon *items;
    size_t count;
    size_t capacity;
};

/* True if `service` selects the daemon. It is "ceph", "ceph.target", a kind, "osd.target" or one daemon. */
static bool matches(const char *service, const char *id)
{
    if (service == NULL || atl_text_begins(service, "ceph"))
        return true;
    return strncmp(service, id, 3) == 0 &&
           (service[3] == '\0' || strcmp(service + 3, ".target") == 0 || strcmp(service, id) == 0);
}

static void add_daemons(const struct ceph_op *op, const Atoll__Ceph__V1__Host *host, const char *kind,
                        const char *service, struct daemons *daemons)
{
    for (size_t i = 0; i < host->n_daemons; i++) {
        const char *id = host->daemons[i];
        if (strlen(id) < 5 || !matches(kind, id) || !matches(service, id))
            continue;
        ATL_PUSH(op->arena, daemons, (struct daemon){host, id, kind, id + 4});
    }
}

static enum atl_code list_local(struct ceph_op *op, const char *service, struct daemons *ret_daemons,
                                struct atl_error *err)
{
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_run_on_node(op, op->node, ceph_new_daemon_job(op, ATL_CEPH_SYNC, NULL, NULL), &report, err));
    for (size_t i = 0; report->host != NULL && i < ATL_COUNT(kinds); i++)
        add_daemons(op, report->host, kinds[i], service, ret_daemons);
    if (ret_daemons->count == 0 && service != NULL && !matches(service, "none"))
        return atl_fail(err, ATL_E_ABSENT, "service", "node %s has no daemon '%s'", op->node, service);
    return ATL_OK;
}

/* --- the daemons of one node --- */

/*
 * Asks Ceph whether the daemons may stop. If Ceph does not answer, it only warns: nothing can get worse in a
 * cluster without quorum, and a restart may be the cure.
 */
static enum atl_code check_stoppable(struct ceph_op *op, const struct daemons *daemons, struct atl_error *err)
{
    struct atl_error cause = {0};
    if (ceph_read_state(&op->ceph, CEPH_FOR_INCARNATION, &cause) != ATL_OK) {
        atl_task_warn(op->task, "cannot ask Ceph whether this is safe: %s", cause.text);
        return ATL_OK;
    }

    for (size_t k = 0; k < ATL_COUNT(kinds); k++) {
        struct atl_list names = {0};
        for (size_t i = 0; i < daemons->count; i++)
            if (daemons->items[i].kind == kinds[k] &&
                ceph_incarnation(op->state, kinds[k], daemons->items[i].name) != 0)
                atl_list_add(&names, daemons->items[i].name, op->arena);
        if (names.count > 0 &&
            ceph_check_safe(op, kinds[k], atl_list_to_text(&names, op->arena), false, &cause) != ATL_OK)
            return atl_fail(err, cause.code, NULL, "%s; give force to do it anyway", cause.text);
    }
    return ATL_OK;
}

static enum atl_code switch_daemons(struct ceph_op *op, enum atl_ceph_action action, struct atl_error *err)
{
    const Atoll__Ceph__V1__StopRequest *in = op->input;
    const bool asks = action != ATL_CEPH_START && !in->force;
    struct daemons daemons = {0};
    ATL_TRY(list_local(op, in->service, &daemons, err));
    if (asks)
        ATL_TRY(ceph_lock(op, err));
    if (asks)
        ATL_TRY(check_stoppable(op, &daemons, err));

    for (size_t i = 0; i < daemons.count; i++) {
        const struct daemon *daemon = &daemons.items[action == ATL_CEPH_STOP ? daemons.count - 1 - i : i];
        atl_task_log(op->task, "%s %s", atl_ceph_action_to_text(action), daemon->id);
        if (action == ATL_CEPH_STOP && strcmp(daemon->kind, "osd") == 0)
            ATL_TRY(ceph_stop_osd(op, op->node, daemon->name, err));
        else
            ATL_TRY(ceph_run_on_node(op, op->node,
                                     ceph_new_daemon_job(op, action, daemon->kind, daemon->name), NULL, err));
    }

    if (asks) /* the next task must not get an answer from old reports */
        atl_task_pause(op->task, CEPH_REPORT_DELAY);
    return ATL_OK;
}

enum atl_code ceph_start_daemons(struct ceph_op *op, struct atl_error *err)
{
    return switch_daemons(op, ATL_CEPH_START, err);
}

enum atl_code ceph_stop_daemons(struct ceph_op *op, struct atl_error *err)
{
    return switch_daemons(op, ATL_CEPH_STOP, err);
}

enum atl_code ceph_restart_daemons(struct ceph_op *op, struct atl_error *err)
{
    return switch_daemons(op, ATL_CEPH_RESTART, err);
}

/* --- rolling restarts --- */

struct roll {
    struct daemons daemons;
    struct atl_list done;
    const char *path; /* records `done`; may be NULL */
    atl_ns timeout;
    bool is_dry;
    bool is_forced;
    bool only_outdated;
    bool sets_noout;
};

static bool is_outdated(const struct ceph_op *op, const struct daemon *daemon)
{
    const bool is_osd = strcmp(daemon->kind, "osd") == 0;
    const char *running = NULL;
    if (is_osd)
        running = atl_json_text(atl_json_find(op->state->reports[CEPH_OSD_METADATA], "id", daemon->name),
                                "ceph_version_short");
    else
        running = ceph_find_daemon(op->state, daemon->kind, daemon->name)->ceph_version_short;
    return running == NULL || daemon->host->version == NULL || strcmp(running, daemon->host->version) != 0;
}

static const char *why_skipped(const struct ceph_op *op, const struct roll *roll, const struct daemon *daemon)
{
    if (atl_list_has(&roll->done, daemon->id))
        return "an earlier run has restarted it";
    if (ceph_incarnation(op->state, daemon->kind, daemon->name) == 0)
        return "it does not run";
    return roll->only_outdated && !is_outdated(op, daemon) ? "it runs the installed version" : NULL;
}

static bool is_stoppable(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    return ceph_check_safe(op, goal->kind, goal->name, false, err) == ATL_OK;
}

static bool has_caught_up(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    const uint32_t busy = ceph_count_pgs(op->state, "peering,activating,recover");
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "%" PRIu32 " placement groups have not recovered since osd.%s restarted", busy,
                   goal->name);
    return busy == 0;
}

static enum atl_code set_noout(struct ceph_op *op, const struct daemon *daemon, bool is_set,
                               struct atl_error *err)
{
    return ceph_run_command(op, ceph_noout(daemon->id, is_set, op->arena), err);
}

static enum atl_code restart_one(struct ceph_op *op, const struct roll *roll, const struct daemon *daemon,
                                 struct atl_error *err)
{
    const bool is_osd = strcmp(daemon->kind, "osd") == 0;
    struct ceph_goal goal = {CEPH_FOR_INCARNATION, is_stoppable, is_osd ? roll->timeout : ATL_MINUTE,
                             daemon->kind,         daemon->name, 0};
    enum atl_code code = ceph_await(op, &goal, err);
    const int64_t incarnation = ceph_incarnation(op->state, daemon->kind, daemon->name);
    if (code == ATL_OK && is_osd && roll->sets_noout)
        code = set_noout(op, daemon, true, err);
    if (code != ATL_OK)
        return code;

    code = ceph_run_on_node(op, daemon->host->node,
                            ceph_new_daemon_job(op, ATL_CEPH_RESTART, daemon->kind, daemon->name), NULL, err);
    if (code == ATL_OK)
        code = ceph_await_daemon(op, daemon->kind, daemon->name, incarnation, roll->timeout, err);
    if (is_osd && roll->sets_noout && set_noout(op, daemon, false, NULL) != ATL_OK)
        atl_task_warn_undone(op->task, "%s still has the flag noout; run 'atoll ceph noout set %s --value 0'",
                             daemon->id, daemon->id);
    if (code != ATL_OK || !is_osd)
        return code;

    atl_task_pause(op->task, CEPH_REPORT_DELAY);
    goal.is_reached = has_caught_up;
    return ceph_await(op, &goal, err);
}

/* Leaves only the daemons that need a restart. */
static void choose_daemons(const struct ceph_op *op, struct roll *roll)
{
    size_t count = 0;
    for (size_t i = 0; i < roll->daemons.count; i++) {
        const struct daemon daemon = roll->daemons.items[i];
        const char *reason = why_skipped(op, roll, &daemon);
        if (reason != NULL)
            atl_task_log(op->task, "skipping %s: %s", daemon.id, reason);
        else if (roll->is_dry)
            atl_task_log(op->task, "would restart %s on %s", daemon.id, daemon.host->node);
        else
            roll->daemons.items[count++] = daemon;
    }
    roll->daemons.count = count;
}

static enum atl_code run_roll(struct ceph_op *op, struct roll *roll, struct atl_error *err)
{
    if (!roll->is_dry)
        ATL_TRY(ceph_lock(op, err));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_RESTART, err));
    if (!roll->is_forced)
        ATL_TRY(ceph_check_sound(op->state, err));
    choose_daemons(op, roll);

    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < roll->daemons.count; i++) {
        const struct daemon *daemon = &roll->daemons.items[i];
        atl_task_log(op->task, "restarting %s on %s", daemon->id, daemon->host->node);
        atl_task_progress(op->task, (double)i / (double)roll->daemons.count, "%s", daemon->id);
        code = restart_one(op, roll, daemon, err);
        atl_list_add(&roll->done, daemon->id, op->arena);
        if (code == ATL_OK && roll->path != NULL)
            code = ceph_write_file(op, roll->path, atl_list_to_text(&roll->done, op->arena), err);
        if (code != ATL_OK)
            return code;
    }
    return roll->path == NULL || roll->is_dry ? ATL_OK : ceph_write_file(op, roll->path, NULL, err);
}

enum atl_code ceph_restart_all(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__RestartAllRequest *in = op->input;
    struct roll roll = {.timeout = (in->has_timeout ? in->timeout : 600) * ATL_SECOND,
                        .is_dry = in->dry_run,
                        .is_forced = in->force,
                        .only_outdated = in->only_outdated,
                        .sets_noout = true};
    for (size_t i = 0; i < op->state->host_count; i++) { /* a record can lag an update by a minute */
        Atoll__Ceph__V1__Report *report = NULL;
        if (ceph_run_on_node(op, op->state->hosts[i]->node,
                             ceph_new_daemon_job(op, ATL_CEPH_INSPECT, NULL, NULL), &report,
                             NULL) == ATL_OK &&
            report->host != NULL && report->host->node != NULL)
            op->state->hosts[i] = report->host;
    }

    for (size_t k = 0; k < ATL_COUNT(kinds); k++)
        for (size_t i = 0; i < op->state->host_count; i++)
            add_daemons(op, op->state->hosts[i], kinds[k], in->service_type, &roll.daemons);
    return run_roll(op, &roll, err);
}

enum atl_code ceph_restart_osds(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__RestartOsdsRequest *in = op->input;
    struct roll roll = {.path = atl_arena_format(op->arena, PROGRESS_FILE "%s", op->node),
                        .timeout = (in->has_timeout ? in->timeout : 600) * ATL_SECOND,
                        .is_dry = in->dry_run,
                        .is_forced = in->force,
                        .only_outdated = in->only_outdated,
                        .sets_noout = !in->has_set_noout || in->set_noout};
    char *done = NULL;
    enum atl_code code = list_local(op, "osd", &roll.daemons, err);
    if (code == ATL_OK && in->resume)
        code = ceph_read_file(op, roll.path, &done, err);
    roll.done = atl_list_from_text(done, op->arena);
    return code != ATL_OK ? code : run_roll(op, &roll, err);
}
