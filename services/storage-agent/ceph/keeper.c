/*
 * Copies ceph.conf to the node, records its daemons, and sets noout for its OSDs while it is drained or in
 * maintenance. It runs after each change of these, and once a minute.
 */
#include <fcntl.h>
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
#include "pure/text.h"

enum { DRAIN_LASTS_S = 6 * 3600 };
#define PERIOD       ATL_MINUTE
#define QUICK_PERIOD (10 * ATL_SECOND) /* after a failure, and while noout waits for the OSDs */
#define OSDS_TIMEOUT (10 * ATL_MINUTE)

struct storage_ceph_keeper {
    struct storage_agent *agent;
    struct atl_timer *timer;
    char *drained_path; /* in RUN, so a boot removes it */
    char *noout_path;   /* exists while the flag is the keeper's */
    atl_ns started_at;
    struct storage_job *job; /* the running one */
    bool is_due;
    bool was_in_maintenance;
    char failure[ATL_TEXT_MAX]; /* the last one, which is logged only once */
    /* While `job` runs, only its thread uses these. */
    bool wants_noout;
    bool is_pending;
    const Atoll__Ceph__V1__Host *host;
};

static bool has_osds(const Atoll__Ceph__V1__Host *host)
{
    return host != NULL && host->n_daemons > 0 && atl_text_begins(host->daemons[host->n_daemons - 1], "osd.");
}

/* Ceph counts the time since an OSD went down, so the flag stays until the OSDs are back. */
static enum atl_code keep_noout(struct storage_ceph_keeper *keeper, struct storage_ceph *ceph,
                                struct atl_error *err)
{
    const bool is_ours = access(keeper->noout_path, F_OK) == 0;
    const char *host = NULL;
    bool are_up = true;
    if (is_ours == keeper->wants_noout || (!is_ours && !has_osds(keeper->host)))
        return ATL_OK;
    enum atl_code code = storage_ceph_learn(ceph, CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(OSD_TREE), err);
    const Atoll__Ceph__V1__OsdList *osds = storage_ceph_list_osds(&ceph->facts);
    for (size_t i = 0; i < osds->n_entry; i++)
        if (storage_ceph_has_text(keeper->host->daemons, keeper->host->n_daemons, osds->entry[i]->name)) {
            host = osds->entry[i]->host ?: host;
            are_up = are_up && strcmp(osds->entry[i]->status, "down") != 0;
        }
    keeper->is_pending = is_ours && !are_up && atl_clock_monotonic() < keeper->started_at + OSDS_TIMEOUT;
    if (code != ATL_OK || keeper->is_pending)
        return code;
    if (host != NULL)
        ATL_TRY(
            storage_ceph_run(ceph, storage_ceph_noout(host, keeper->wants_noout, ceph->facts.arena), err));
    if (keeper->wants_noout)
        return atl_fs_replace(keeper->noout_path, "", 0,
                              &(const struct atl_fs_replace_options){.sync = true, .sync_folder = true}, err);
    (void)unlink(keeper->noout_path); /* or the next round clears the flag again */
    return ATL_OK;
}

static void keep(struct storage_job *job)
{
    struct storage_ceph_keeper *keeper = job->agent->ceph_keeper;
    struct storage_ceph *ceph = job->extra;
    Atoll__Ceph__V1__Report *report = NULL;
    job->code = storage_ceph_send(storage_ceph_new_job(ceph, "sync"), &job->arena, &report, &job->err);
    keeper->host = report->host;
    keeper->is_pending = false;
    if (job->code == ATL_OK && keeper->host != NULL)
        job->code = keep_noout(keeper, ceph, &job->err);
    storage_ceph_facts_done(&ceph->facts);
}

static void on_timer(void *user);

static void schedule(struct storage_ceph_keeper *keeper, atl_ns delay)
{
    atl_timer_free(keeper->timer);
    keeper->timer = atl_loop_timer(keeper->agent->loop, delay, PERIOD, on_timer, keeper);
}

static void on_kept(struct storage_job *job)
{
    struct storage_ceph_keeper *keeper = job->agent->ceph_keeper;
    if (!job->pool_job.dropped)
        storage_ceph_publish(job->agent, keeper->host);
    if (job->code != ATL_OK && strcmp(job->err.text, keeper->failure) != 0)
        atl_log(ATL_WARNING, "ceph-upkeep", "%s", job->err.text);
    (void)atl_copy(keeper->failure, sizeof keeper->failure, job->err.text);
    if (keeper->is_due || keeper->is_pending || job->code != ATL_OK)
        schedule(keeper, keeper->is_due ? 0 : QUICK_PERIOD);
    keeper->job = NULL;
    keeper->host = NULL;
    storage_job_free(job);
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
    keeper->is_due = keeper->job != NULL;
    if (keeper->is_due || atl_tree_cache_get(keeper->agent->tree_cache, STORAGE_CEPH_CONF) == NULL)
        return;
    struct storage_job *job = keeper->job = storage_ceph_job(keeper->agent, NULL, NULL, true);
    if (job == NULL)
        return;
    keeper->wants_noout = is_away(keeper, &job->arena);
    job->pool = keeper->agent->fetch_pool;
    job->finish = on_kept;
    storage_job_submit(job, keep);
}

static void on_change(const char *path, const struct atl_file *file, void *user)
{
    (void)path;
    (void)file;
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
    if (!cancelled && keeper->failure[0] == '\0' && (keeper->job != NULL || keeper->is_due)) {
        atl_request_hold(request, 100 * ATL_MS, on_noout_due, keeper);
        return;
    }
    struct atl_error error = {0};
    if (keeper->failure[0] == '\0')
        atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
    else if (atl_fail(&error, ATL_E_IO, NULL, "%s", keeper->failure) != ATL_OK)
        atl_request_fail(request, &error, NULL);
}

enum atl_code storage_ceph_rpc_expect_restart(struct storage_agent *agent, struct atl_request *request,
                                              const Atoll__Task__V1__Nothing *in, struct atl_error *err)
{
    (void)in;
    struct storage_ceph_keeper *keeper = agent->ceph_keeper;
    if (atl_tree_cache_get(keeper->agent->tree_cache, STORAGE_CEPH_CONF) != NULL &&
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
    keeper->noout_path = atl_format("%s/storage-agent/ceph-noout", agent->program->state_dir);
    keeper->started_at = atl_clock_monotonic();
    schedule(keeper, PERIOD);
    atl_tree_cache_on_change(agent->tree_cache, STORAGE_CEPH_CONF, on_change, keeper);
    atl_tree_cache_on_change(agent->tree_cache, STORAGE_CEPH_KEYRING, on_change, keeper);
    atl_tree_cache_on_change(agent->tree_cache, ATL_HA_NODE, on_node_change, keeper);
    return keeper;
}

void storage_ceph_keeper_free(struct storage_ceph_keeper **keeper)
{
    if (*keeper == NULL)
        return;
    atl_timer_free((*keeper)->timer);
    free((*keeper)->drained_path);
    free((*keeper)->noout_path);
    free(ATL_STEAL(*keeper));
}
