/* Opens the shared state and the modules of backup-agent, and starts tasks for them. */
#include "backup.h"

#include <stdlib.h>
#include <string.h>

#include "core/jobs/turns.h"
#include "io/random.h"
#include "jobs/jobs.h"
#include "pure/guest/bin.h"
#include "replication/replication.h"
#include "store/module.h"
#include "task/request.h"

static const struct backup_module *const modules[] = {
    &backup_jobs_module,
    &backup_store_module,
    &backup_replication_module,
};
static_assert(ATL_COUNT(modules) <= BACKUP_MODULES_MAX, "room for all modules");

constexpr int TASK_TYPES_MAX = 32;
constexpr int TASKS_RUNNING_MAX = 32;

/* Most of these tasks wait for their turn, and must not hold the slots of stores and replication. */
static const char *const backup_tasks[] = {"vzdump", NULL};
static const struct atl_task_lane lanes[] = {{backup_tasks, BACKUP_RUNS_MAX}};

const struct atl_task_type *backup_task_types(size_t *ret_count)
{
    static struct atl_task_type types[TASK_TYPES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(modules); i++) {
        for (size_t k = 0; k < modules[i]->task_count; k++) {
            atl_assert(count < TASK_TYPES_MAX);
            types[count++] = modules[i]->tasks[k];
        }
    }
    *ret_count = count;
    return types;
}

static void on_task_changed(const struct atl_task_info *info, void *user)
{
    struct backup_agent *agent = user;
    for (size_t i = 0; i < ATL_COUNT(modules) && i < agent->module_count; i++)
        if (modules[i]->task_changed != NULL)
            modules[i]->task_changed(agent->module_states[i], info);
}

static const char *find_task_program(const char *type, void *user)
{
    const struct backup_agent *agent = user;
    const char *program = NULL;
    for (size_t i = 0; program == NULL && i < ATL_COUNT(modules) && i < agent->module_count; i++)
        if (modules[i]->task_program != NULL)
            program = modules[i]->task_program(agent->module_states[i], type);
    return program;
}

static void on_tree_batch(void *user)
{
    struct backup_agent *agent = user;
    atl_edits_on_cache_update(agent->edits);
    for (size_t i = 0; i < ATL_COUNT(modules) && i < agent->module_count; i++)
        if (modules[i]->tree_changed != NULL)
            modules[i]->tree_changed(agent->module_states[i]);
}

static void open_tree(struct backup_agent *agent)
{
    static const char *const prefixes[] = {
        ATL_AUTHORIZER_PREFIXES, "datacenter.cfg", "storage.cfg",     "jobs.cfg",
        "replication.cfg",       ".state/backup/", ".state/replica/", "nodes/",
        "kubernetes.cfg",        ATL_BIN_FOLDER,   ATL_SEAT_PREFIXES, NULL};
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/backup-agent", agent->program->state_dir);
    agent->tree_cache = atl_tree_cache_open(agent->bus, prefixes);
    agent->authorizer = atl_authorizer_new(agent->bus, agent->tree_cache);
    agent->cluster =
        atl_cluster_open(&(const struct atl_cluster_options){.bus = agent->bus,
                                                             .tree_cache = agent->tree_cache,
                                                             .directory = agent->program->directory,
                                                             .dir = dir});
    agent->edits = atl_edits_new(agent->bus, agent->tree_cache);
    atl_tree_cache_on_batch(agent->tree_cache, on_tree_batch, agent);
}

enum atl_code backup_start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct backup_agent *agent = atl_new0(struct backup_agent);
    *ret_self = agent;
    agent->program = program;
    agent->node = program->node;
    agent->loop = program->loop;
    agent->bus = program->bus;
    open_tree(agent);
    for (size_t i = 0; i < ATL_COUNT(modules); i++) {
        ATL_TRY(modules[i]->open(agent, &agent->module_states[i], err));
        agent->module_count++;
    }
    /* Opened last, because it notifies the modules of tasks that ended while the agent was down. */
    const struct atl_tasks_options tasks = {.loop = agent->loop,
                                            .service = program->name,
                                            .node = agent->node,
                                            .run_dir = program->run_dir,
                                            .state_dir = program->state_dir,
                                            .running_max = TASKS_RUNNING_MAX,
                                            .on_change = on_task_changed,
                                            .program = find_task_program,
                                            .lanes = lanes,
                                            .lane_count = ATL_COUNT(lanes),
                                            .user = agent};
    return atl_tasks_open(&tasks, &agent->tasks, err);
}

void backup_stop(void *self)
{
    struct backup_agent *agent = self;
    if (agent == NULL)
        return;
    atl_tasks_close(&agent->tasks);
    atl_edits_free(&agent->edits);
    for (size_t i = ATL_COUNT(modules); i > 0; i--)
        if (i <= agent->module_count)
            modules[i - 1]->close(agent->module_states[--agent->module_count]);
    atl_authorizer_free(&agent->authorizer);
    atl_cluster_close(&agent->cluster);
    atl_tree_cache_close(&agent->tree_cache);
    free(agent);
}

void backup_task_reply(struct backup_agent *agent, struct atl_request *request, const char *type,
                       const char *id, const ProtobufCMessage *spec)
{
    atl_task_reply(agent->tasks, request, (struct atl_task_start){.type = type, .id = id, .spec = spec});
}
