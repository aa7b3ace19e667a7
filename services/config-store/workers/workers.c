/* Gives each worker a forwarder, and tells it when periodic work may run; see workers.h. */
#include "workers/workers.h"

#include <stdlib.h>

#include "io/random.h"
#include "pure/leader.h"
#include "pure/text.h"
#include "service/forward.h"
#include "task/request.h"
#include "view/view.h"
#include "workers.atl.h"

enum { WORKERS_MAX = 4 };

struct config_workers {
    struct atl_forwarder *forwarders[WORKERS_MAX];
};

static enum atl_code start_worker_task(struct atl_request *request, const struct atl_task_start *start,
                                       void *user, struct atl_error *err)
{
    if (request != NULL) {
        atl_task_reply(config_task_runner(user), request, *start);
        return ATL_OK;
    }
    uint8_t id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    struct atl_task_start own = *start;
    atl_random_bytes_or_abort(id, sizeof id);
    own.user = "root@pam";
    own.request_id = id;
    return atl_task_start(config_task_runner(user), &own, upid, err);
}

static bool leads_cluster(const struct config_service *config)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list online = {0};
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_is(nodes[i]->row.status, "online"))
            atl_list_add(&online, nodes[i]->row.node, &arena);
    return atl_node_leads(config->program->node, &online) && !config_store_frozen(config->store);
}

static bool allows_work(const struct atl_work *work, void *user)
{
    return (work->while_file == NULL || config_file_has_content(user, work->while_file)) &&
           (!work->on_leader || leads_cluster(user));
}

struct config_workers *config_workers_new(struct config_service *config,
                                          const struct config_service_options *options)
{
    struct config_workers *workers = atl_new0(struct config_workers);
    for (size_t i = 0; atl_workers_of_config_store[i] != NULL; i++) {
        atl_assert(i < WORKERS_MAX);
        workers->forwarders[i] = atl_forwarder_new(&(const struct atl_forwarder_options){
            .worker = atl_workers_of_config_store[i],
            .loop = config->loop,
            .bus = config->bus,
            .node = config->program->node,
            .run_dir = config->program->run_dir,
            .state_dir = options->tasks_dir ?: config->program->state_dir,
            .start_task = start_worker_task,
            .allows_work = allows_work,
            .user = config});
    }
    return workers;
}

void config_workers_free(struct config_workers **workers)
{
    if (*workers == NULL)
        return;
    for (size_t i = 0; i < WORKERS_MAX; i++)
        atl_forwarder_free(&(*workers)->forwarders[i]);
    free(ATL_STEAL(*workers));
}
