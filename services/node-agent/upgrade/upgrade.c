/*
 * Upgrades one node after the other. The run is a file in the tree. Each node does its own steps and then
 * calls the next, so no node or client must stay up for the whole run.
 */
#include "upgrade/upgrade.h"

#include <unistd.h>

#include "atoll/ceph/v1/job.atl.h"
#include "atoll/node/v1/care.msg.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/node/v1/node.msg.h"
#include "atoll/notification/v1/notification.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "core/upgrade.h"
#include "io/fs.h"
#include "io/wait.h"
#include "notify/notify.h"
#include "system/system.h"

struct upgrade {
    struct atl_file file;
    Atoll__Node__V1__UpgradeRun *run;
};

static enum atl_code read_run(struct atl_oneshot *call, struct upgrade *upgrade, struct atl_error *err)
{
    ATL_TRY(atl_oneshot_read(call, ".state/compute/upgrade", &upgrade->file, err));
    upgrade->run =
        (void *)atl_unpack(&atl_msg_node_v1_UpgradeRun, upgrade->file.bytes, upgrade->file.size, call->arena);
    if (upgrade->run == NULL)
        upgrade->run = pb_node_upgrade_run_new(call->arena);
    return ATL_OK;
}

/*
 * Saves the run in the tree. A task retries for five minutes, because the services restart during an
 * installation.
 */
static enum atl_code save_run(struct atl_oneshot *call, struct upgrade *upgrade, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(call->task != NULL ? 5 * ATL_MINUTE : 0, ATL_SECOND);
    enum atl_code code = ATL_OK;
    do {
        code = atl_oneshot_write_message(call, &upgrade->file, &upgrade->run->base, err);
    } while (code != ATL_OK && code != ATL_E_CONFLICT && atl_wait_pause(&wait));
    return code;
}

/* Tells the next node to begin. If it misses the call, it notices its turn within a minute. */
static void call_next_node(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeRun *run)
{
    struct atl_error ignored = {0};
    auto request = pb_node_host_request();
    request.node = node_find_turn(run) != NULL ? node_find_turn(run)->node : NULL;
    if (request.node != NULL)
        (void)atl_oneshot_call_node(call, request.node, &atl_rpc_node_v1_NodeUpgrades_Resume, &request.base,
                                    NULL, &ignored);
}

static enum atl_code begin_upgrade(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeRequest *in,
                                   struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    struct upgrade upgrade;
    ATL_TRY(read_run(call, &upgrade, err));
    ATL_TRY(node_read_status(call, &status, err));
    ATL_TRY(node_plan_upgrade(in, upgrade.run, status, call->arena, &upgrade.run, err));
    ATL_TRY(save_run(call, &upgrade, err));
    call_next_node(call, upgrade.run);
    return ATL_OK;
}

static enum atl_code get_upgrade(struct atl_oneshot *call, const Atoll__Node__V1__GetUpgradeRequest *,
                                 struct atl_error *err)
{
    struct upgrade upgrade;
    ATL_TRY(read_run(call, &upgrade, err));
    call->output = &upgrade.run->base;
    return ATL_OK;
}

static enum atl_code cancel_upgrade(struct atl_oneshot *call, const Atoll__Node__V1__GetUpgradeRequest *,
                                    struct atl_error *err)
{
    struct upgrade upgrade;
    ATL_TRY(read_run(call, &upgrade, err));
    if (node_find_turn(upgrade.run) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "no upgrade is running");
    node_find_turn(upgrade.run)->error = atl_arena_strdup(call->arena, "a user has cancelled the upgrade");
    return save_run(call, &upgrade, err);
}

static bool awaits_restart(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeNode *record)
{
    return record->boot != NULL && strcmp(record->boot, node_identify_boot(call)) == 0;
}

/* --- the steps --- */

/* Only a node from the installer image has the program. It knows which file systems have snapshots. */
static enum atl_code snapshot_system(struct atl_oneshot *call, struct atl_error *err)
{
    const char *const argv[] = {"/usr/sbin/atoll-snapshot", "before-upgrade", NULL};
    char *output = NULL;
    if (!node_is_installed(call) || access(argv[0], X_OK) != 0)
        return ATL_OK;
    ATL_TRY(node_run(call, argv, 5 * ATL_MINUTE, &output, err));
    atl_task_log(call->task, "%.*s", (int)strcspn(output, "\n"), output);
    return ATL_OK;
}

static enum atl_code check_node(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                                struct atl_error *err)
{
    if (strcmp(record->restart, "always") == 0 && !node_is_installed(call))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "systemd does not run this node, so it cannot restart itself; use --restart manual");
    ATL_TRY(node_refresh_packages(call, false, err));
    ATL_TRY(snapshot_system(call, err));
    return node_note_guests(call, record, err);
}

static enum atl_code install(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *, struct atl_error *err)
{
    return node_install_updates(call, err);
}

static enum atl_code prepare_restart(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                                     struct atl_error *err)
{
    if (strcmp(record->restart, "never") == 0)
        return ATL_OK;
    ATL_TRY(node_wait_until(call, node_require_empty, ATL_MINUTE, err));
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_ceph_v1_CephNode_ExpectRestart,
                             &pb_task_nothing_new(call->arena)->base, NULL, err));
    record->boot = node_identify_boot(call);
    return ATL_OK;
}

static enum atl_code restart(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeNode *record,
                             struct atl_error *err)
{
    auto request = pb_node_set_power_request();
    request.node = record->node;
    request.command = atl_arena_strdup(call->arena, "reboot");
    if (atl_clock_wall_seconds() - record->changed > NODE_RESTART_MAX_S)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the node has not restarted within %d minutes",
                        NODE_RESTART_MAX_S / 60);

    atl_task_log(call->task, "the upgrade goes on in a new task once the node has restarted");
    return strcmp(record->restart, "manual") == 0
               ? ATL_OK
               : atl_oneshot_call(call, &atl_rpc_node_v1_NodePower_SetPower, &request.base, NULL, err);
}

static enum atl_code bring_back(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                                struct atl_error *err)
{
    ATL_TRY(node_wait_for_services(call, err));
    ATL_TRY(node_return_guests(call, record, err));
    return node_wait_for_ha(call, record, err);
}

static const struct step {
    const char *name;
    const char *text;
    enum atl_code (*run)(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                         struct atl_error *err);
} steps[] = {
    {"check", "checking the cluster and the repositories", check_node},
    {"empty", "moving the guests away", node_empty_node},
    {"install", "installing the updates", install},
    {"restart", "restarting", prepare_restart},
    {"return", "bringing the guests back", bring_back},
};

static enum atl_code enter_step(struct atl_oneshot *call, struct upgrade *upgrade,
                                Atoll__Node__V1__UpgradeNode *record, const char *name, struct atl_error *err)
{
    record->step = atl_arena_strdup(call->arena, name);
    record->upid = atl_arena_strdup(call->arena, atl_task_upid(call->task));
    pb_node_upgrade_node_set_changed(record, atl_clock_wall_seconds());
    enum atl_code code = save_run(call, upgrade, err);
    return code == ATL_E_CONFLICT ? atl_fail(err, ATL_E_CANCELLED, NULL, "a user has cancelled the upgrade")
                                  : code;
}

static enum atl_code run_steps(struct atl_oneshot *call, struct upgrade *upgrade,
                               Atoll__Node__V1__UpgradeNode *record, struct atl_error *err)
{
    const size_t count = ATL_COUNT(steps);
    size_t first = 0;
    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        if (strcmp(steps[i].name, record->step) == 0)
            first = i;
    if (awaits_restart(call, record))
        return restart(call, record, err);

    if (record->boot != NULL)
        first = ATL_COUNT(steps) - 1;
    for (size_t i = first; i < ATL_COUNT(steps); i++) {
        ATL_TRY(enter_step(call, upgrade, record, steps[i].name, err));
        atl_task_log(call->task, "%s", steps[i].text);
        atl_task_progress(call->task, (double)i / (double)count, "%s", steps[i].text);
        ATL_TRY(node_wait_for_cluster(call, err));
        ATL_TRY(steps[i].run(call, record, err));
        if (!awaits_restart(call, record))
            continue;
        ATL_TRY(enter_step(call, upgrade, record, steps[i].name, err));
        return restart(call, record, err);
    }
    return enter_step(call, upgrade, record, "done", err);
}

static void report_stop(struct atl_oneshot *call, struct upgrade *upgrade,
                        Atoll__Node__V1__UpgradeNode *record, const char *cause)
{
    struct atl_error why = {0};
    auto message = pb_notification_message();
    record->error = atl_arena_strdup(call->arena, cause);
    message.id = atl_arena_strdup(call->arena, call->task != NULL ? atl_task_upid(call->task) : record->upid);
    message.type = atl_arena_strdup(call->arena, "upgrade");
    message.severity = atl_arena_strdup(call->arena, "error");
    message.title = atl_arena_format(call->arena, "The upgrade has stopped at node %s", record->node);

    enum atl_code code = save_run(call, upgrade, &why);
    if (code == ATL_OK)
        code = node_notify(call, &message,
                           atl_arena_format(call->arena, "Step: %s\nCause: %s\n", record->step, cause), &why);
    if (code != ATL_OK && code != ATL_E_CONFLICT)
        atl_oneshot_warn(call, why.text);
}

static Atoll__Node__V1__UpgradeNode *find_own_turn(struct atl_oneshot *call, const struct upgrade *upgrade)
{
    Atoll__Node__V1__UpgradeNode *record = node_find_turn(upgrade->run);
    return record != NULL && record->restart != NULL && strcmp(record->node, call->node) == 0 ? record : NULL;
}

static enum atl_code check_turn(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct upgrade upgrade;
    ATL_TRY(read_run(call, &upgrade, err));

    const Atoll__Node__V1__UpgradeNode *record = find_own_turn(call, &upgrade);
    Atoll__Node__V1__UpgradeNode *other = record == NULL ? node_find_turn(upgrade.run) : NULL;
    if (other != NULL && node_is_restart_overdue(other, atl_clock_wall_seconds()))
        report_stop(call, &upgrade, other, "the node has not come back from its restart");

    bool waits = record != NULL && awaits_restart(call, record) &&
                 (strcmp(record->restart, "manual") == 0 ||
                  atl_clock_wall_seconds() - record->changed <= NODE_RESTART_MAX_S);
    call->skips_task = record == NULL || waits || node_lock(call, "upgrade", 0, &lock, NULL) != ATL_OK;
    return ATL_OK;
}

static enum atl_code upgrade_node(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                  struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct upgrade upgrade;
    if (node_lock(call, "upgrade", ATL_SECOND, &lock, NULL) != ATL_OK)
        return ATL_OK; /* another task was faster */

    ATL_TRY(read_run(call, &upgrade, err));
    Atoll__Node__V1__UpgradeNode *record = find_own_turn(call, &upgrade);
    if (record == NULL)
        return ATL_OK;

    enum atl_code code = run_steps(call, &upgrade, record, err);
    if (code == ATL_OK && strcmp(record->step, "done") == 0)
        call_next_node(call, upgrade.run);
    if (code != ATL_OK)
        report_stop(call, &upgrade, record, err->text);
    return code;
}

ATL_ONESHOT(node_v1_NodeUpgrades_Upgrade) = {.answer = begin_upgrade};
ATL_ONESHOT(node_v1_NodeUpgrades_GetUpgrade) = {.answer = get_upgrade};
ATL_ONESHOT(node_v1_NodeUpgrades_CancelUpgrade) = {.answer = cancel_upgrade};
ATL_ONESHOT(node_v1_NodeUpgrades_Resume) = {.answer = check_turn, .work = upgrade_node};
