/*
 * Runs the upkeep of ceph-agent: after each change of ceph.conf, of the keyring and of the node's
 * maintenance, after a drain, and once a minute.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/ha/v1/state.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "ceph/ceph.h"
#include "ha/paths.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/codec/codec.h"

constexpr int DRAIN_LASTS_S = 6 * 3600;
constexpr atl_ns PERIOD = ATL_MINUTE;
constexpr atl_ns QUICK_PERIOD = 10 * ATL_SECOND; /* after a failure, and while noout waits for the OSDs */
constexpr atl_ns OSDS_TIMEOUT = 10 * ATL_MINUTE;

struct storage_ceph_keeper {
    struct storage_agent *agent;
    struct atl_timer *timer;
    char *drained_path; /* in RUN, so a boot removes it */
    atl_ns started_at;
    bool is_running;
    bool is_due;
    bool was_in_maintenance;
    char failure[ATL_TEXT_MAX]; /* the last one, which is logged only once */
};

static void on_timer(void *user);

static void schedule(struct storage_ceph_keeper *keeper, atl_ns delay)
{
    atl_timer_free(keeper->timer);
    keeper->timer = atl_loop_timer(keeper->agent->loop, delay, PERIOD, on_timer, keeper);
}

static void on_kept(const ProtobufCMessage *output, const struct atl_error *error, void *user)
{
    struct storage_ceph_keeper *keeper = user;
    const Atoll__Ceph__V1__UpkeepReply *reply = (const void *)output;
    const char *failure = reply != NULL ? reply->failure ?: "" : error->text;
    keeper->is_running = false;
    if (reply != NULL)
        storage_ceph_publish(keeper->agent, reply->host);

    if (failure[0] != '\0' && strcmp(failure, keeper->failure) != 0)
        atl_log(ATL_WARNING, "ceph-upkeep", "%s", failure);
    (void)atl_copy(keeper->failure, sizeof keeper->failure, failure);
    if (keeper->is_due || failure[0] != '\0' || (reply != NULL && reply->is_pending))
        schedule(keeper, keeper->is_due ? 0 : QUICK_PERIOD);
}

/* `file` is a node's record of high availability, or NULL. */
static bool has_maintenance(const struct atl_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Ha__V1__NodeRecord *record =
        file != NULL ? (const void *)atl_unpack(&atl_msg_ha_v1_NodeRecord, file->bytes, file->size, &arena)
                     : NULL;

    return record != NULL && record->maintenance;
}

static bool is_away(const struct storage_ceph_keeper *keeper, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(
        keeper->agent->tree_cache, atl_arena_format(arena, ATL_HA_NODE "%s", keeper->agent->node));
    struct stat drained;

    return has_maintenance(file) || (stat(keeper->drained_path, &drained) == 0 &&
                                     atl_clock_wall_seconds() < drained.st_mtime + DRAIN_LASTS_S);
}

static void on_timer(void *user)
{
    struct storage_ceph_keeper *keeper = user;
    keeper->is_due = keeper->is_running;
    if (keeper->is_due || atl_tree_cache_get(keeper->agent->tree_cache, ATL_CEPH_CONF) == NULL)
        return;

    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_ceph_upkeep_request();
    pb_ceph_upkeep_request_set_wants_noout(&request, is_away(keeper, &arena));
    pb_ceph_upkeep_request_set_waits_for_osds(&request,
                                              atl_clock_monotonic() < keeper->started_at + OSDS_TIMEOUT);
    keeper->is_running = true;
    atl_forwarder_call(keeper->agent->ceph, &atl_rpc_ceph_v1_CephUpkeep_Keep, &request.base, on_kept, keeper);
}

static void on_change(const char *, const struct atl_file *, void *user)
{
    schedule(user, 0);
}

/* The end of a maintenance also ends the drain that came with it. */
static void on_node_change(const char *path, const struct atl_file *file, void *user)
{
    struct storage_ceph_keeper *keeper = user;
    if (strcmp(path + strlen(ATL_HA_NODE), keeper->agent->node) != 0)
        return;
    const bool is_in_maintenance = has_maintenance(file);
    if (keeper->was_in_maintenance && !is_in_maintenance)
        (void)unlink(keeper->drained_path); /* there may be none */
    keeper->was_in_maintenance = is_in_maintenance;
    schedule(keeper, 0);
}

/* The caller may restart the node next, so the answer waits for the flag. */
static void on_noout_due(struct atl_request *request, bool cancelled, void *user)
{
    struct storage_ceph_keeper *keeper = user;
    if (!cancelled && keeper->failure[0] == '\0' && (keeper->is_running || keeper->is_due)) {
        atl_request_hold(request, 100 * ATL_MS, on_noout_due, keeper);
        return;
    }
    struct atl_error error = {0};
    if (keeper->failure[0] == '\0')
        (void)atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
    else if (atl_fail(&error, ATL_E_IO, NULL, "%s", keeper->failure) != ATL_OK)
        atl_request_fail(request, &error, NULL);
}

enum atl_code storage_ceph_rpc_expect_restart(struct storage_agent *agent, struct atl_request *request,
                                              const Atoll__Task__V1__Nothing *, struct atl_error *err)
{
    struct storage_ceph_keeper *keeper = agent->ceph_keeper;
    if (atl_tree_cache_get(keeper->agent->tree_cache, ATL_CEPH_CONF) != NULL &&
        atl_fs_replace(keeper->drained_path, "", 0, NULL, err) != ATL_OK)
        return err->code;
    keeper->failure[0] = '\0';
    on_timer(keeper);
    on_noout_due(request, false, keeper);
    return ATL_OK;
}

struct storage_ceph_keeper *storage_ceph_keeper_new(struct storage_agent *agent)
{
    struct storage_ceph_keeper *keeper = atl_new0(struct storage_ceph_keeper);
    keeper->agent = agent;
    keeper->drained_path = atl_format("%s/storage-agent/drained", agent->program->run_dir);
    keeper->started_at = atl_clock_monotonic();
    schedule(keeper, PERIOD);
    atl_tree_cache_on_change(agent->tree_cache, ATL_CEPH_CONF, on_change, keeper);
    atl_tree_cache_on_change(agent->tree_cache, ATL_CEPH_KEYRING, on_change, keeper);
    atl_tree_cache_on_change(agent->tree_cache, ATL_HA_NODE, on_node_change, keeper);
    return keeper;
}

void storage_ceph_keeper_free(struct storage_ceph_keeper **keeper)
{
    if (*keeper == NULL)
        return;
    atl_timer_free((*keeper)->timer);
    free((*keeper)->drained_path);
    free(ATL_STEAL(*keeper));
}
