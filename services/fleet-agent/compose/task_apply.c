/* Carries out the plan of a Compose file. A repeated run goes on where an interrupted one has stopped. */
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/guest/v1/launch.msg.h"
#include "atoll/lxc/v1/application.msg.h"
#include "atoll/lxc/v1/launch.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/pool/v1/pool.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "compose/apply.h"
#include "io/wait.h"
#include "pure/base/text.h"

constexpr int ID_TRIES = 16;
constexpr int EXIT_CODE_POLLS = 40;
constexpr atl_ns CONDITION_TIMEOUT = 60 * ATL_MINUTE;

struct service_run {
    struct fleet_apply *apply;
    const struct fleet_service_step *step;
    struct atl_guest_ref guest;
    struct atl_list *changed; /* the services that have started anew in this run */
    int polls_without_code;   /* the exit code appears a moment after the end */
};

static enum atl_code await_task(const struct fleet_apply *apply, const char *upid, struct atl_error *err)
{
    const struct atl_client_wait wait = {
        .own_task = apply->call->task, .patience = ATL_MINUTE, .passes_stop = true, .awaits_stop = true};
    return upid != NULL ? atl_client_wait_task(fleet_root(apply->call), upid, wait, err) : ATL_OK;
}

static enum atl_code run_task(const struct fleet_apply *apply, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_client_start_task(apply->client, rpc, input, &upid, err));
    return await_task(apply, upid, err);
}

static enum atl_code run_action(const struct service_run *run, enum atl_guest_action action,
                                struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_guest_act(run->apply->client, run->guest, action, &upid, err));
    return await_task(run->apply, upid, err);
}

static void log_step(const struct service_run *run, const char *text)
{
    atl_task_log(run->apply->call->task, "%s (container %" PRIu32 "): %s",
                 run->step->service != NULL ? run->step->service->name
                                            : run->step->container->config->compose->service,
                 run->guest.vmid, text);
}

static enum atl_code make_surroundings(struct fleet_apply *apply, struct atl_error *err)
{
    auto pool = pb_pool_create_pool_request();
    auto network = pb_sdn_create_network_request();
    if (!apply->has_pool) {
        atl_task_log(apply->call->task, "creating the pool %s", apply->pool);
        pb_pool_create_pool_request_set_poolid(&pool, apply->pool);
        ATL_TRY(ATL_CALL(apply->is_tenant ? fleet_root(apply->call) : apply->client, pool_v1_Pools_CreatePool,
                         &pool, NULL, err));
    }
    if (apply->new_cidr == NULL)
        return ATL_OK;
    atl_task_log(apply->call->task, "creating the network %s (%s)", apply->bridge, apply->new_cidr);
    pb_sdn_create_network_request_set_name(&network, apply->bridge);
    pb_sdn_create_network_request_set_cidr(&network, apply->new_cidr);
    return run_task(apply, ATL_REQUEST(sdn_v1_Sdn_CreateNetwork, &network), err);
}

/* Another client may take the free id first. */
static enum atl_code create_container(struct service_run *run, struct atl_error *err)
{
    const struct fleet_apply *apply = run->apply;
    auto request = pb_lxc_launch_request();
    auto interface = pb_guest_first_interface();
    const char *upid = NULL;
    pb_lxc_launch_request_set_node(&request, apply->node);
    pb_lxc_launch_request_set_image(&request, run->step->service->image);
    pb_lxc_launch_request_set_pool(&request, apply->pool);
    pb_lxc_launch_request_set_storage(&request, apply->changes.storage);
    pb_lxc_launch_request_set_bridge(&request, apply->bridge);
    pb_lxc_launch_request_set_start(&request, false);
    request.has_disk_size = apply->project.request->has_disk_size;
    request.disk_size = apply->project.request->disk_size;
    request.config = run->step->config;
    pb_guest_first_interface_set_vlan(&interface, apply->vlan);
    request.first_interface = apply->vlan != 0 ? &interface : NULL;
    for (int tries = 1;; tries++) {
        const Atoll__Cluster__V1__GetNextIdReply *next = NULL;
        ATL_TRY(ATL_CALL(apply->client, cluster_v1_Cluster_GetNextId,
                         pb_cluster_get_next_id_request_new(apply->call->arena), &next, err));
        request.vmid = run->guest.vmid = next->vmid;
        const enum atl_code code =
            atl_client_start_task(apply->client, ATL_REQUEST(lxc_v1_Launcher_Launch, &request), &upid, err);
        if (code == ATL_OK)
            break;
        if (code != ATL_E_EXISTS || tries == ID_TRIES)
            return code;
    }
    log_step(run, atl_arena_format(apply->call->arena, "creating it from %s", request.image));
    return await_task(apply, upid, err);
}

static enum atl_code change_settings(const struct service_run *run, struct atl_error *err)
{
    const struct fleet_service_step *step = run->step;
    Atoll__Lxc__V1__UpdateConfigRequest *request =
        ATL_GUEST_REQUEST(lxc_update_config_request, run->apply->client, run->guest);
    ATL_BUF_AT_EXIT struct atl_buf deleted = {};
    if (step->settings.count + step->deleted.count == 0)
        return ATL_OK;
    for (size_t i = 0; i < step->deleted.count; i++)
        atl_buf_printf(&deleted, "%s%s", i > 0 ? "," : "", step->deleted.items[i]);
    log_step(run, "changing its settings");
    request->config = step->config;
    request->delete_ = deleted.data;
    return ATL_CALL(run->apply->client, lxc_v1_Lxc_UpdateConfig, request, NULL, err);
}

static enum atl_code read_status(const struct service_run *run,
                                 const Atoll__Lxc__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    const struct atl_client *client =
        fleet_client((struct fleet_api){run->apply->call, run->apply->inventory.caller});
    return ATL_CALL(client, lxc_v1_Lxc_GetStatus,
                    ATL_GUEST_REQUEST(lxc_get_status_request, client, run->guest), ret_status, err);
}

static enum atl_code needs_restart(const struct service_run *run, bool *ret_needs, struct atl_error *err)
{
    const struct atl_list *others = &run->step->service->restarts_with;
    const Atoll__Lxc__V1__GetPendingReply *rows = NULL;
    ATL_TRY(ATL_CALL(run->apply->client, lxc_v1_Lxc_GetPending,
                     ATL_GUEST_REQUEST(lxc_get_pending_request, run->apply->client, run->guest), &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        *ret_needs |= rows->entry[i]->pending != NULL || rows->entry[i]->delete_ != 0;
    for (size_t i = 0; i < others->count && !run->step->has_new_image; i++)
        *ret_needs |= atl_list_has(run->changed, others->items[i]);
    return ATL_OK;
}

/* The start of a service that must complete fails if it ends at once, so only its exit code counts. */
static enum atl_code bring_up(const struct service_run *run, bool *ret_has_started, struct atl_error *err)
{
    const struct fleet_service_step *step = run->step;
    const Atoll__Lxc__V1__GetStatusReply *status = NULL;
    ATL_TRY(read_status(run, &status, err));
    const bool is_running = !atl_text_is(status->status, "stopped");
    const bool is_unchanged = step->settings.count + step->deleted.count == 0 && !step->has_new_image;
    *ret_has_started =
        !is_running && !(step->service->must_complete && is_unchanged && step->container->has_completed);
    if (is_running)
        ATL_TRY(needs_restart(run, ret_has_started, err));
    if (!*ret_has_started)
        return ATL_OK;
    log_step(run, is_running ? "restarting it" : "starting it");
    const enum atl_code code = run_action(run, is_running ? ATL_GUEST_REBOOT : ATL_GUEST_START, err);
    if (code != ATL_E_STATE || !step->service->must_complete || read_status(run, &status, NULL) != ATL_OK)
        return code;
    return status->has_exitcode && status->exitcode == 0 ? ATL_OK : code;
}

/* Returns ATL_E_UNAVAILABLE while the condition may still come true. */
static enum atl_code judge_condition(struct service_run *run, struct atl_error *err)
{
    FLEET_SCOPE(run->apply->call);
    const Atoll__Lxc__V1__GetStatusReply *status = NULL;
    ATL_TRY(read_status(run, &status, err));
    const bool has_ended = atl_text_is(status->status, "stopped");
    if (has_ended && run->step->service->must_complete && status->has_exitcode && status->exitcode == 0)
        return ATL_OK;
    if (has_ended && !status->has_exitcode && run->polls_without_code++ < EXIT_CODE_POLLS)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "its exit code is not known");
    if (has_ended)
        return atl_fail(err, ATL_E_STATE, NULL, "it has ended, but other services need it");
    if (run->step->service->must_complete || atl_text_is(status->health, "starting"))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "it did not get ready within an hour");
    return atl_text_is(status->health, "healthy")
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "other services need it healthy, but it %s",
                          status->health != NULL ? "fails its health check" : "has no health check");
}

static enum atl_code await_condition(struct service_run *run, struct atl_error *err)
{
    struct atl_task *task = run->apply->call->task;
    enum atl_code code = judge_condition(run, err);
    if (code == ATL_E_UNAVAILABLE)
        log_step(run,
                 run->step->service->must_complete ? "waiting for its end" : "waiting until it is healthy");
    for (struct atl_wait wait = atl_wait_begin(CONDITION_TIMEOUT, 250 * ATL_MS);
         code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait);)
        code = atl_task_stopped(task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped")
                                      : judge_condition(run, err);
    return code;
}

static enum atl_code apply_service(struct service_run *run, struct atl_error *err)
{
    const struct fleet_service_step *step = run->step;
    bool has_started = false;
    ATL_TRY(step->container == NULL ? create_container(run, err) : change_settings(run, err));
    if (step->has_new_image) {
        Atoll__Lxc__V1__UpdateRequest *update =
            ATL_GUEST_REQUEST(lxc_update_request, run->apply->client, run->guest);
        pb_lxc_update_request_set_image(update, step->service->image);
        log_step(run, atl_arena_format(run->apply->call->arena, "updating it to %s", update->image));
        ATL_TRY(run_task(run->apply, ATL_REQUEST(lxc_v1_Applications_Update, update), err));
    }
    ATL_TRY(bring_up(run, &has_started, err));
    if (has_started || step->has_new_image)
        atl_list_add(run->changed, step->service->name, run->apply->call->arena);
    else if (step->settings.count + step->deleted.count == 0)
        log_step(run, "unchanged");
    return step->service->must_get_healthy || step->service->must_complete ? await_condition(run, err)
                                                                           : ATL_OK;
}

/* A clean shutdown leaves whole data in the bin. The deletion stops a container that has ignored it. */
static enum atl_code remove_service(const struct service_run *run, struct atl_error *err)
{
    log_step(run, "it has left the file, and goes into the bin");
    if (run->step->container->is_running && run_action(run, ATL_GUEST_SHUT_DOWN, err) == ATL_E_CANCELLED)
        return ATL_E_CANCELLED;
    return run_task(run->apply,
                    ATL_REQUEST(lxc_v1_Lxc_Delete, fleet_apply_removal(run->apply, run->step->container)),
                    err);
}

enum atl_code fleet_apply_run(struct fleet_apply *apply, struct atl_error *err)
{
    struct atl_list changed = {};
    ATL_TRY(make_surroundings(apply, err));
    for (size_t i = 0; i < apply->changes.steps.count; i++) {
        const struct fleet_service_step *step = &apply->changes.steps.items[i];
        const struct fleet_container *container = step->container;
        struct service_run run = {.apply = apply,
                                  .step = step,
                                  .guest = {container != NULL ? container->node : apply->node,
                                            container != NULL ? container->vmid : 0, true},
                                  .changed = &changed};
        const char *name = step->service != NULL ? step->service->name : container->config->compose->service;
        atl_task_progress(apply->call->task, (double)i / (double)apply->changes.steps.count, "%s", name);
        if (atl_task_stopped(apply->call->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        if ((step->service != NULL ? apply_service(&run, err) : remove_service(&run, err)) != ATL_OK)
            return atl_fail_from(err, err, "service %s: %s", name, err->text);
    }
    return ATL_OK;
}
