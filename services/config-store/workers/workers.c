/* Gives each worker a forwarder, and finds out for whom a worker calls; see workers.h. */
#include "workers/workers.h"

#include <stdlib.h>

#include "io/random.h"
#include "pure/access/assertion.h"
#include "pure/access/leader.h"
#include "pure/base/text.h"
#include "service/forward.h"
#include "task/request.h"
#include "view/view.h"
#include "workers.atl.h"

constexpr int WORKERS_MAX = 4;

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

/* A worker proves its user by the assertion of a call that it runs now, or by a task that it runs now. */
static const char *find_worker_caller(const struct config_service *config, size_t index,
                                      struct atl_request *request)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *upid = atl_request_principal(request)->task;
    struct atl_upid task;
    if (upid != NULL && atl_task_alive(config_task_runner(config), upid) &&
        atl_upid_from_text(upid, &task, NULL) == ATL_OK &&
        atl_worker_of_task(atl_workers_of_config_store, task.type) == atl_workers_of_config_store[index])
        return atl_arena_strdup(arena, task.user);

    size_t size = 0;
    const uint8_t *assertion = atl_request_assertion(request, &size);
    struct atl_assertion claims;
    if (!atl_forwarder_runs_for(config->workers->forwarders[index], assertion, size) ||
        atl_assertion_read(assertion, size, arena, &claims, NULL) != ATL_OK)
        return NULL;
    return claims.token != NULL ? atl_arena_format(arena, "%s!%s", claims.user, claims.token) : claims.user;
}

bool config_worker_facts_of(const struct config_service *config, struct atl_request *request,
                            struct config_worker_facts *ret_facts)
{
    for (size_t i = 0; atl_workers_of_config_store[i] != NULL; i++) {
        if (strcmp(atl_workers_of_config_store[i]->name, atl_request_principal(request)->service) != 0)
            continue;
        *ret_facts = (struct config_worker_facts){.worker = atl_workers_of_config_store[i],
                                                  .caller = find_worker_caller(config, i, request),
                                                  .acl = atl_authorizer_acl(config->authorizer),
                                                  .arena = atl_request_arena(request)};
        ret_facts->fleets = config_text_ahead(config, CONFIG_FLEETS, &ret_facts->fleets_size);
        return true;
    }
    return false;
}

enum atl_code config_workers_guard_txn(const struct config_service *config, struct atl_request *request,
                                       const struct config_txn *txn, struct atl_error *err)
{
    struct config_worker_facts facts;
    for (const struct config_op *op = txn->ops; op < txn->ops + txn->op_count; op++) {
        const bool is_renamed = op->kind == CONFIG_RENAME;
        if (!atl_text_is(is_renamed ? op->to : op->path, CONFIG_FLEETS) ||
            !config_worker_facts_of(config, request, &facts))
            continue;
        if (is_renamed)
            return atl_fail(err, ATL_E_DENIED, "to", "%s may not rename a file to '%s'", facts.worker->name,
                            op->to);
        ATL_TRY(config_worker_check_owners(&facts, (const char *)op->bytes, op->size, err));
    }
    return ATL_OK;
}

struct config_workers *config_workers_new(struct config_service *config,
                                          const struct config_service_options *options)
{
    struct config_workers *workers = atl_new0(struct config_workers);
    for (size_t i = 0; atl_workers_of_config_store[i] != NULL; i++) {
        atl_assert(i < WORKERS_MAX);
        workers->forwarders[i] = atl_forwarder_new(&(const struct atl_forwarder_options){
            .worker = atl_workers_of_config_store[i],
            .launcher = config->worker_launcher,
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
