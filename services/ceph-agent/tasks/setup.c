/* Carries out the plan of a setup, installs Ceph on a node, and removes it from all. */
#include <string.h>

#include "core/setup.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "tasks/task.h"

struct setup_op {
    struct ceph_op *op;
    const Atoll__Ceph__V1__SetupRequest *in;
    struct atl_list osds; /* the new ones */
    uint32_t size;
};

static enum atl_code install_on(struct ceph_op *op, const char *node, struct atl_error *err)
{
    Atoll__Ceph__V1__Report *report = NULL;
    atl_task_log(op->task, "installing the packages on %s; apt logs to /var/log/apt there", node);
    ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_INSTALL, NULL, NULL), &report, err));
    if (report->host != NULL && report->host->version != NULL)
        atl_task_log(op->task, "%s has Ceph %s", node, report->host->version);
    return ATL_OK;
}

enum atl_code ceph_install(struct ceph_op *op, struct atl_error *err)
{
    return install_on(op, op->node, err);
}

static enum atl_code write_conf(const struct setup_op *setup, char *network, struct atl_error *err)
{
    struct ceph_op *op = setup->op;
    auto request = pb_ceph_init_request();
    char fsid[ATL_UUID_SIZE];
    request.network = network;
    request.cluster_network = setup->in->cluster_network;
    pb_ceph_init_request_set_size(&request, setup->size);
    return ceph_write_file(op, ATL_CEPH_CONF,
                           ceph_conf_init(op->state->conf, &request, atl_random_uuid(fsid), op->arena), err);
}

static enum atl_code add_osd(struct setup_op *setup, const Atoll__Ceph__V1__Step *step, struct atl_error *err)
{
    struct ceph_op *op = setup->op;
    Atoll__Ceph__V1__Job *job = ceph_new_daemon_job(op, ATL_CEPH_CREATE_OSD, NULL, NULL);
    Atoll__Ceph__V1__Report *report = NULL;
    job->layout = pb_ceph_layout_new(op->arena);
    job->layout->dev = step->target;
    pb_ceph_layout_set_encrypted(job->layout, setup->in->encrypted);
    ATL_TRY(ceph_add_osds(op, step->node, job, &report, err));
    if (report->text != NULL)
        atl_list_add(&setup->osds, report->text, op->arena);
    return ATL_OK;
}

static enum atl_code await_osds(struct setup_op *setup, struct atl_error *err)
{
    const char *ids = atl_list_to_text(&setup->osds, setup->op->arena);
    setup->osds = (struct atl_list){0};
    return ceph_await_osds(setup->op, ids, err);
}

/*
 * Waits for the OSDs that have never started. An interrupted run may have left one that looks complete on its
 * disk.
 */
static enum atl_code await_left_osds(struct ceph_op *op, struct atl_error *err)
{
    struct atl_list ids = {0};
    struct atl_error cause = {0};
    json_object *osd = NULL;
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_TOPIC(OSD_MAP), err));
    for (size_t i = 0; (osd = atl_json_at(ceph_state_get(op->state, CEPH_OSD_MAP, "osds"), i)) != NULL; i++)
        if (atl_json_number(osd, "up_from") == 0)
            atl_list_add(&ids, ceph_number((uint32_t)atl_json_number(osd, "osd"), op->arena), op->arena);

    for (size_t i = 0; i < ids.count; i++) {
        const char *id = ids.items[i];
        const char *remedy = atl_arena_format(op->arena,
                                              "run 'atoll ceph osd out %s' and 'atoll ceph osd delete %s "
                                              "--cleanup 1', and then the setup again",
                                              id, id);
        atl_task_log(op->task, "waiting for osd.%s, which has never started", id);
        atl_task_log(op->task, "if its creation was interrupted, stop this task, %s", remedy);
        if (ceph_await_osds(op, id, &cause) != ATL_OK)
            return atl_fail(err, cause.code, NULL, "%s; %s", cause.text, remedy);
    }
    return ATL_OK;
}

/*
 * Creates the pool and its storage. It sets pg_num_min, so that the autoscaler does not shrink the empty pool
 * only to grow it again.
 */
static enum atl_code add_pool(struct setup_op *setup, char *name, struct atl_error *err)
{
    struct ceph_op *op = setup->op;
    auto request = pb_ceph_create_pool_request();
    ATL_TRY(await_osds(setup, err));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_TOPIC(OSD_MAP), err));

    const uint32_t pgs =
        ceph_choose_pgs(atl_json_length(ceph_state_get(op->state, CEPH_OSD_MAP, "osds")), setup->size);
    request.name = name;
    request.settings = pb_ceph_pool_settings_new(op->arena);
    pb_ceph_pool_settings_set_size(request.settings, setup->size);
    pb_ceph_pool_settings_set_pg_num(request.settings, pgs);
    pb_ceph_pool_settings_set_pg_num_min(request.settings, pgs);
    pb_ceph_pool_settings_set_pg_autoscale_mode(request.settings, "on");
    pb_ceph_create_pool_request_set_add_storages(&request, true);
    return ceph_add_pool(op, &request, true, err);
}

/*
 * Runs one step of the plan. A monitor or OSD that already exists is no error: the worker of an interrupted
 * run may have finished it since the plan was made.
 */
static enum atl_code take_step(struct setup_op *setup, const Atoll__Ceph__V1__Step *step,
                               struct atl_error *err)
{
    struct ceph_op *op = setup->op;
    if (strcmp(step->action, "install") == 0)
        return install_on(op, step->node, err);
    if (strcmp(step->action, "init") == 0)
        return write_conf(setup, step->target, err);
    if (strcmp(step->action, "monitor") == 0) {
        const enum atl_code code = ceph_add_monitor(op, step->node, step->node, step->target, err);
        return code == ATL_E_EXISTS ? ATL_OK : code;
    }
    if (strcmp(step->action, "manager") == 0)
        return ceph_add_daemon(op, step->node, "mgr", step->node, err);
    if (strcmp(step->action, "pool") == 0)
        return add_pool(setup, step->target, err);
    const enum atl_code code = add_osd(setup, step, err);
    return code != ATL_OK && err->reason == ATL_REASON_DISK_IS_OSD ? ATL_OK : code;
}

static bool is_ready(struct ceph_op *op, const struct ceph_goal *, struct atl_error *err)
{
    json_object *pgs = ceph_state_get(op->state, CEPH_STATUS, "pgmap");
    const size_t pools = atl_json_length(ceph_state_get(op->state, CEPH_OSD_MAP, "pools"));
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "Ceph is set up, but not all its data is available; see 'atoll ceph health'");
    return atl_json_number(pgs, "num_pools") >= (int64_t)pools &&
           ceph_count_pgs(op->state, CEPH_PGS_BLOCKED) == 0;
}

enum atl_code ceph_setup(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__Plan *plan = op->work->plan;
    struct setup_op setup = {.op = op, .in = op->input};
    setup.size = setup.in->has_size ? setup.in->size : 3;
    for (size_t i = 0; i < plan->n_steps; i++)
        atl_task_log(op->task, "%s: %s", plan->steps[i]->done ? "done" : "plan", plan->steps[i]->text);
    for (size_t i = 0; i < plan->n_warnings; i++)
        atl_task_log(op->task, "note: %s", plan->warnings[i]);

    enum atl_code code = ceph_lock(op, err);
    for (size_t i = 0; code == ATL_OK && i < plan->n_steps; i++) {
        atl_task_progress(op->task, (double)i / (double)plan->n_steps, "%s", plan->steps[i]->text);
        code = plan->steps[i]->done ? ATL_OK : take_step(&setup, plan->steps[i], err);
    }

    if (code == ATL_OK)
        code = await_osds(&setup, err);
    if (code == ATL_OK)
        code = await_left_osds(op, err);
    for (size_t i = 0; code == ATL_OK && i < op->state->host_count; i++)
        code = ceph_run_on_node(op, op->state->hosts[i]->node,
                                ceph_new_daemon_job(op, ATL_CEPH_SYNC, NULL, NULL), NULL, err);

    const struct ceph_goal goal = {CEPH_TOPIC(STATUS) | CEPH_TOPIC(OSD_MAP), is_ready,
                                   .timeout = CEPH_START_TIMEOUT};
    return code != ATL_OK ? code : ceph_await(op, &goal, err);
}

/* --- the purge --- */

static enum atl_code inspect_empty(struct ceph_op *op, Atoll__Ceph__V1__Host **host, struct atl_error *err)
{
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_run_on_node(op, (*host)->node, ceph_new_daemon_job(op, ATL_CEPH_INSPECT, NULL, NULL),
                             &report, err));
    if (report->host == NULL || report->host->node == NULL)
        return ATL_OK;

    *host = report->host;
    for (size_t i = 0; i < (*host)->n_daemons; i++)
        if (atl_text_begins((*host)->daemons[i], "osd."))
            return atl_fail(err, ATL_E_STATE, NULL, "%s still has %s; destroy all OSDs first", (*host)->node,
                            (*host)->daemons[i]);
    return ATL_OK;
}

static enum atl_code remove_daemons(struct ceph_op *op, const Atoll__Ceph__V1__Host *host,
                                    struct atl_error *err)
{
    for (size_t i = host->n_daemons; i > 0; i--) {
        char *name = atl_arena_strdup(op->arena, host->daemons[i - 1]);
        const char *kind = strsep(&name, ".");
        atl_task_log(op->task, "removing %s from %s", host->daemons[i - 1], host->node);
        ATL_TRY(ceph_run_on_node(op, host->node, ceph_new_daemon_job(op, ATL_CEPH_REMOVE, kind, name), NULL,
                                 err));
    }
    return ATL_OK;
}

enum atl_code ceph_purge(struct ceph_op *op, struct atl_error *err)
{
    static const char *const files[] = {ATL_CEPH_CONF, ATL_CEPH_KEYRING, CEPH_MON_KEYRING};
    const struct ceph_state *state = op->state;
    ATL_TRY(ceph_lock(op, err));
    for (size_t i = 0; i < state->host_count; i++)
        ATL_TRY(inspect_empty(op, &state->hosts[i], err));
    if (ceph_read_state(&op->ceph, CEPH_TOPIC(OSD_MAP), NULL) == ATL_OK &&
        atl_json_length(ceph_state_get(state, CEPH_OSD_MAP, "osds")) > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "Ceph still has OSDs; destroy them first");

    for (size_t i = 0; i < state->host_count; i++)
        ATL_TRY(remove_daemons(op, state->hosts[i], err));
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        ATL_TRY(ceph_write_file(op, files[i], NULL, err));
    for (size_t i = 0; i < state->host_count; i++) {
        const char *node = state->hosts[i]->node;
        ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_PURGE, NULL, NULL), NULL, err));
        ATL_TRY(ceph_write_file(op, atl_arena_format(op->arena, ATL_CEPH_HOSTS "%s", node), NULL, err));
    }
    return ATL_OK;
}
