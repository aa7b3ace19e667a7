/* Starts and stops the modules of storage-agent. */
#include <stdlib.h>
#include <string.h>

#include "atoll/image/v1/work.atl.h"
#include "ceph/ceph.h"
#include "content/volume_tasks.h"
#include "disks/disks.h"
#include "images/download.h"
#include "import/import.h"
#include "io/log.h"
#include "pure/guest/ties.h"
#include "pure/storage/replica_record.h"
#include "remains/remains.h"
#include "storage.h"
#include "volumes/bin.h"
#include "workers.atl.h"

/* compute-agent runs 64 tasks that move data. Each gets a thread, so that no guest waits for another. */
constexpr int THREADS = 64;
constexpr int QUEUE_MAX = 256;
constexpr int COPY_THREADS = 64;
constexpr int COPY_QUEUE_MAX = 64;
constexpr int MOVE_THREADS = 16;
constexpr int CLONE_THREADS = 64;
constexpr int SNAPSHOT_THREADS = 64;
constexpr int FETCH_THREADS = 16;
constexpr int DOWNLOADS_MAX = 16;
constexpr int POOL_TASKS_MAX = 32;
constexpr atl_ns TIDY_PERIOD = 10 * ATL_SECOND;

/* Removing a volume must work when the disk is full. */
static const char *const urgent_tasks[] = {"imgdel", "prunebackups", NULL};

/* A download lasts as long as its server likes, so it must not delay the other tasks. */
static const char *const download_tasks[] = {"download", "ociregistrypull", "imageupdate", NULL};
/* These wait for ZFS, which can take days. */
static const char *const pool_tasks[] = {"zfsscrub", "zfsreplace", "zfsattach", NULL};
static const struct atl_task_lane lanes[] = {{download_tasks, DOWNLOADS_MAX}, {pool_tasks, POOL_TASKS_MAX}};

static const struct atl_message *const secret_specs[] = {&atl_msg_image_v1_DownloadJob,
                                                         &atl_msg_image_v1_UpdateJob, NULL};

static const struct storage_driver *find_own_driver(const struct storage_job *job,
                                                    const struct storage_definition *storage)
{
    return !storage->disabled && storage_is_on_node(storage, job->agent->node)
               ? storage_driver_find(storage->type_name)
               : NULL;
}

static void sweep_downloads(struct storage_job *job)
{
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_driver *driver = find_own_driver(job, &job->config.storages[i]);
        if (driver != NULL && driver->sweep_downloads != NULL)
            driver->sweep_downloads(&job->config.storages[i]);
    }
}

static void sweep_storages(struct storage_job *job)
{
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const struct storage_driver *driver = find_own_driver(job, storage);
        if (driver != NULL)
            driver->sweep(storage);
    }
}

static void on_sweep_done(struct storage_job *job)
{
    storage_job_free(job);
}

static void start_sweep(struct storage_agent *agent, void (*act)(struct storage_job *job))
{
    struct storage_job *job = storage_job_new(agent, NULL, NULL, NULL);
    if (job == NULL)
        return;
    job->finish = on_sweep_done;
    storage_job_submit(job, act);
}

/*
 * Runs once, when storage.cfg first becomes available. No request has been served yet, so all temporary files
 * are leftovers.
 */
static void sweep_once(struct storage_agent *agent)
{
    agent->swept = true;
    start_sweep(agent, sweep_storages);
    storage_secrets_request_sweep(agent);
}

static void tidy_storages(struct storage_job *job)
{
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_driver *driver = find_own_driver(job, &job->config.storages[i]);
        if (driver != NULL && driver->tidy != NULL)
            driver->tidy(&job->config.storages[i]);
    }
}

static void on_tidied(struct storage_job *job)
{
    job->agent->is_tidying = false;
    storage_job_free(job);
}

static void start_tidying(void *user)
{
    struct storage_agent *agent = user;
    storage_secrets_continue_sweep(agent);
    struct storage_job *job = agent->is_tidying ? NULL : storage_job_new(agent, NULL, NULL, NULL);
    if (job == NULL)
        return;
    agent->is_tidying = true;
    job->finish = on_tidied;
    storage_job_submit(job, tidy_storages);
}

static void on_task_change(const struct atl_task_info *info, void *user)
{
    struct storage_agent *agent = user;
    const bool is_download =
        strcmp(info->parts.type, "download") == 0 || strcmp(info->parts.type, "ociregistrypull") == 0;
    if (agent->pusher != NULL)
        storage_pusher_task(agent->pusher, info);
    if (info->state != ATL_TASK_STOPPED)
        return;
    storage_import_task_ended(agent, info);
    if (is_download && !atl_outcome_is_success(info->outcome)) /* the worker may have been killed */
        start_sweep(agent, sweep_downloads);
    else if (!is_download && strcmp(info->parts.type, "imgcopy") != 0)
        storage_sweeper_wake(agent->sweeper);
}

static void on_cache_batch(void *user)
{
    struct storage_agent *agent = user;
    if (!agent->swept && atl_tree_cache_ready(agent->tree_cache))
        sweep_once(agent);
    atl_edits_on_cache_update(agent->edits);
}

static void on_config_change(const char *, const struct atl_file *, void *user)
{
    struct storage_agent *agent = user;
    storage_pusher_wake(agent->pusher);
    storage_secrets_request_sweep(agent);
}

const char *storage_address(const struct storage_agent *agent)
{
    const struct atl_directory_node *node = atl_directory_node(agent->program->directory, agent->node);
    return node != NULL ? node->address : "127.0.0.1";
}

static struct atl_pool *open_pool(const struct storage_agent *agent, unsigned int threads,
                                  unsigned int queue_max)
{
    return atl_pool_new(
        &(const struct atl_pool_options){.loop = agent->loop, .threads = threads, .queue_max = queue_max});
}

static const char *const cached_paths[] = {ATL_AUTHORIZER_PREFIXES,
                                           "storage.cfg",
                                           "ha/resources.cfg",
                                           "priv/storage/",
                                           "priv/ceph/",
                                           "priv/zfs/",
                                           "corosync.conf",
                                           "nodes/",
                                           "jobs.cfg",
                                           "datacenter.cfg",
                                           STORAGE_SOURCES_FILE,
                                           "recovery.cfg",
                                           "replication.cfg",
                                           ATL_REPLICA_RECORDS,
                                           ATL_RETIRED_FOLDER,
                                           ATL_BIN_FOLDER,
                                           ATL_TIES_ZONES,
                                           ATL_TIES_VNETS,
                                           ATL_TIES_RULES,
                                           ATL_TIES_GROUPS,
                                           STORAGE_CEPH_PREFIXES,
                                           NULL};

static enum atl_code open_modules(struct storage_agent *agent, struct atl_error *err)
{
    struct atl_program *program = agent->program;
    struct atl_tasks_options tasks = {.loop = program->loop,
                                      .service = program->name,
                                      .node = program->node,
                                      .run_dir = program->run_dir,
                                      .state_dir = program->state_dir,
                                      .on_change = on_task_change,
                                      .workers = atl_workers_of_storage_agent,
                                      .urgent_types = urgent_tasks,
                                      .lanes = lanes,
                                      .lane_count = ATL_COUNT(lanes),
                                      .shares_lanes = true,
                                      .has_standby = true,
                                      .secret_specs = secret_specs,
                                      .user = agent};
    storage_process_set_node(program->node);
    storage_process_set_folders(program->run_dir, program->state_dir);
    agent->tree_cache = atl_tree_cache_open(agent->bus, cached_paths);
    agent->authorizer = atl_authorizer_new(agent->bus, agent->tree_cache);
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/storage-agent", program->state_dir);
    agent->cluster = atl_cluster_open(&(const struct atl_cluster_options){
        .bus = agent->bus, .tree_cache = agent->tree_cache, .directory = program->directory, .dir = dir});
    agent->pool = open_pool(agent, THREADS, QUEUE_MAX);
    agent->copy_pool = open_pool(agent, COPY_THREADS, COPY_QUEUE_MAX);
    agent->move_pool = open_pool(agent, MOVE_THREADS, MOVE_THREADS);
    agent->clone_pool = open_pool(agent, CLONE_THREADS, QUEUE_MAX);
    agent->snapshot_pool = open_pool(agent, SNAPSHOT_THREADS, QUEUE_MAX);
    agent->backup_pool = open_pool(agent, THREADS, QUEUE_MAX);
    agent->fetch_pool = open_pool(agent, FETCH_THREADS, QUEUE_MAX);
    agent->ceph = storage_ceph_forwarder_new(agent);
    agent->ceph_keeper = storage_ceph_keeper_new(agent);
    agent->edits = atl_edits_new(agent->bus, agent->tree_cache);
    agent->copies = storage_copies_new(agent);
    agent->pusher = storage_pusher_new(agent);
    agent->lister = storage_lister_new(agent->loop);
    agent->sweeper = storage_sweeper_new(agent);
    agent->bin_keeper = storage_bin_keeper_new(agent);
    agent->tidy_timer = atl_loop_timer(agent->loop, TIDY_PERIOD, TIDY_PERIOD, start_tidying, agent);
    agent->scrub_timer =
        atl_loop_timer(agent->loop, ATL_MINUTE, ATL_MINUTE, storage_disks_start_scrubs, agent);
    ATL_TRY(atl_tasks_open(&tasks, &agent->tasks, err));
    ATL_TRY(storage_uploads_new(agent, &agent->uploads, err));
    atl_tree_cache_on_batch(agent->tree_cache, on_cache_batch, agent);
    atl_tree_cache_on_change(agent->tree_cache, "storage.cfg", on_config_change, agent);
    storage_serve_snippets(agent);
    storage_serve_path(agent);
    storage_serve_about(agent);
    storage_serve_imports(agent);
    storage_serve_scans(agent);
    storage_serve_disks(agent);
    storage_serve_ceph_node(agent);
    storage_serve_ceph_storages(agent);
    storage_serve_storage(agent);
    storage_serve_volumes(agent);
    storage_serve_bin(agent);
    storage_serve_conversions(agent);
    storage_serve_locks(agent);
    storage_serve_backups(agent);
    storage_serve_check(agent);
    storage_serve_remains(agent);
    storage_serve_downloads(agent);
    storage_serve_catalogue(agent);
    storage_serve_sources(agent);
    return ATL_OK;
}

enum atl_code storage_start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct storage_agent *agent = atl_new0(struct storage_agent);
    agent->program = program;
    agent->node = program->node;
    agent->loop = program->loop;
    agent->bus = program->bus;
    *ret_self = agent;
    return open_modules(agent, err);
}

void storage_stop(void *self)
{
    struct storage_agent *agent = self;
    if (agent == NULL)
        return;
    /*
     * Stop the threads first, because they use the data freed below. Their requests end when the bus closes.
     */
    atl_timer_free(agent->tidy_timer);
    atl_timer_free(agent->scrub_timer);
    (void)atl_pool_free(&agent->pool);
    (void)atl_pool_free(&agent->backup_pool);
    (void)atl_pool_free(&agent->fetch_pool);
    atl_forwarder_free(&agent->ceph);
    storage_lister_free(&agent->lister);
    storage_ceph_keeper_free(&agent->ceph_keeper);
    storage_copies_stop(agent->copies);
    (void)atl_pool_free(&agent->copy_pool);
    (void)atl_pool_free(&agent->move_pool);
    (void)atl_pool_free(&agent->clone_pool);
    (void)atl_pool_free(&agent->snapshot_pool);
    storage_uploads_free(&agent->uploads);
    storage_copies_free(&agent->copies);
    storage_pusher_free(&agent->pusher);
    atl_edits_free(&agent->edits);
    if (agent->tasks != NULL)
        atl_tasks_close(&agent->tasks);
    storage_bin_keeper_free(&agent->bin_keeper);
    storage_sweeper_free(&agent->sweeper);
    atl_authorizer_free(&agent->authorizer);
    atl_cluster_close(&agent->cluster);
    if (agent->tree_cache != NULL)
        atl_tree_cache_close(&agent->tree_cache);
    atl_arena_done(&agent->saved_names.arena);
    free(agent);
}
