/* Watches a new member until it is ready, and puts it under high availability. */
#include "agent.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/ha/v1/ha.msg.h"
#include "atoll/lxc/v1/sockets.msg.h"
#include "atoll/qemu/v1/guest.msg.h"
#include "pure/base/text.h"
#include "pure/formats/socket_table.h"
#include "task/wait.h"

constexpr atl_ns COMMAND_LIMIT = 30 * ATL_SECOND;

constexpr int SOCKET_TABLE_BYTES = 32768;

/* Only its agent tells the address of a VM. */
static bool needs_address(const struct fleet_job *job)
{
    const char *demand = job->settings->policy->ready_when;
    const Atoll__Qemu__V1__Config *vm = job->config.vm;
    const bool can_tell =
        vm != NULL ? vm->agent != NULL && vm->agent->enabled && job->config.settings.vm_net0 != NULL
                   : job->config.settings.ct_net0 != NULL;
    return atl_text_is(demand, "address") ||
           (demand == NULL && job->member.record->needs_address && can_tell);
}

static enum atl_code check_address(const struct fleet_job *job, struct atl_error *err)
{
    auto request = pb_cluster_list_resources_request();
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    pb_cluster_list_resources_request_set_type(&request, "vm");
    ATL_TRY(ATL_CALL(fleet_root(job->call), cluster_v1_Cluster_ListResources, &request, &guests, err));
    for (size_t i = 0; i < guests->n_entry; i++)
        if (guests->entry[i]->vmid == job->member.record->vmid &&
            strchr(guests->entry[i]->ip ?: "", '.') != NULL)
            return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "it has no IPv4 address; check DHCP, or set ready-when=running");
}

static enum atl_code read_vm_file(const struct fleet_job *job, const char *path, const char **ret_text,
                                  struct atl_error *err)
{
    const struct atl_client *owner = fleet_client(job->owner);
    const Atoll__Qemu__V1__AgentFileReadReply *file = NULL;
    Atoll__Qemu__V1__AgentFileReadRequest *request =
        ATL_GUEST_REQUEST(qemu_agent_file_read_request, owner, job->member.guest);
    pb_qemu_agent_file_read_request_set_file(request, path);
    pb_qemu_agent_file_read_request_set_count(request, SOCKET_TABLE_BYTES);
    ATL_TRY(ATL_CALL(owner, qemu_v1_GuestAgent_AgentFileRead, request, &file, err));
    *ret_text = file->content ?: "";
    return ATL_OK;
}

/* The guest's own kernel tells it, so the check needs no route to the guest. */
static enum atl_code check_port(const struct fleet_job *job, struct atl_error *err)
{
    const uint32_t port = job->settings->policy->ready_port;
    const char *tables[2] = {"", ""};
    if (job->member.guest.is_container) {
        const struct atl_client *owner = fleet_client(job->owner);
        const Atoll__Lxc__V1__SocketTables *sockets = NULL;
        const Atoll__Lxc__V1__SocketsRequest *request =
            ATL_GUEST_REQUEST(lxc_sockets_request, owner, job->member.guest);
        ATL_TRY(ATL_CALL(owner, lxc_v1_Sockets_Read, request, &sockets, err));
        tables[0] = sockets->text;
    } else {
        ATL_TRY(read_vm_file(job, "/proc/net/tcp", &tables[0], err));
        (void)read_vm_file(job, "/proc/net/tcp6", &tables[1], NULL); /* IPv6 may be off */
    }
    return atl_sockets_listen(tables[0], port) || atl_sockets_listen(tables[1], port)
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "it does not listen on port %" PRIu32, port);
}

static enum atl_code check_command(const struct fleet_job *job, const char *command, struct atl_error *err)
{
    if (!job->member.guest.is_container)
        return fleet_agent_test(job->owner, &job->member.guest, command, COMMAND_LIMIT, err);
    const struct atl_client *owner = fleet_client(job->owner);
    const Atoll__Lxc__V1__TestCommandReply *result = NULL;
    Atoll__Lxc__V1__TestCommandRequest *request =
        ATL_GUEST_REQUEST(lxc_test_command_request, owner, job->member.guest);
    pb_lxc_test_command_request_set_command(request, command);
    pb_lxc_test_command_request_set_timeout(request, (uint32_t)(COMMAND_LIMIT / ATL_SECOND));
    ATL_TRY(ATL_CALL(owner, lxc_v1_Sockets_Test, request, &result, err));
    if (!result->has_exitcode)
        return atl_fail(err, ATL_E_STATE, NULL, "the command did not end in time");
    return result->exitcode == 0 ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "the command has failed");
}

/* The list of resources is large, so it is read only until it has shown an address. */
static enum atl_code check_health(const struct fleet_job *job, bool *has_address, struct atl_error *err)
{
    const Atoll__Fleet__V1__Policy *policy = job->settings->policy;
    if (!*has_address && needs_address(job))
        ATL_TRY(check_address(job, err));
    *has_address = true;
    if (atl_text_is(policy->ready_when, "agent"))
        ATL_TRY(fleet_agent_ping(job->owner, &job->member.guest, err));
    if (policy->has_ready_port)
        ATL_TRY(check_port(job, err));
    return policy->ready_command != NULL ? check_command(job, policy->ready_command, err) : ATL_OK;
}

/* Errors: ATL_E_UNAVAILABLE a later job must watch the guest; those of fleet_job_check(). */
static enum atl_code observe_newcomer(const struct fleet_job *job, struct fleet_guest *guest,
                                      struct atl_error *err)
{
    *guest = job->member.guest;
    ATL_TRY(fleet_job_check(job, err));
    fleet_guest_observe(job->call, job->member.record, guest, NULL);
    if (guest->presence != FLEET_PRESENT || !atl_text_is(guest->node, job->member.guest.node))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "node %s no longer answers for the guest",
                        job->member.guest.node);
    return ATL_OK;
}

static enum atl_code watch_member(const struct fleet_job *job, struct atl_error *err)
{
    const Atoll__Fleet__V1__Policy *policy = job->settings->policy;
    const Atoll__Fleet__V1__Record *record = job->member.record;
    struct fleet_watch watch = {0};
    bool has_address = false;
    for (;; atl_task_pause(job->call->task, 2 * ATL_SECOND)) {
        FLEET_SCOPE(job->call);
        struct atl_error cause = {.text = "it does not run"};
        struct fleet_guest guest;
        ATL_TRY(observe_newcomer(job, &guest, err));
        enum fleet_health health = guest.is_running ? FLEET_IS_UNHEALTHY : FLEET_IS_STOPPED;
        if (guest.is_running && !guest.is_resting && check_health(job, &has_address, &cause) == ATL_OK)
            health = FLEET_IS_HEALTHY;

        const int64_t now = atl_clock_monotonic() / ATL_SECOND + 1;
        const enum fleet_verdict verdict = fleet_judge_health(&watch, policy, record, health, now);
        if (verdict == FLEET_HAS_PASSED)
            return ATL_OK;
        if (verdict == FLEET_HAS_STOPPED)
            return atl_fail(err, ATL_E_STATE, NULL, "its guest has stopped after %" PRId64 " s",
                            watch.stopped_since - watch.began);
        if (verdict == FLEET_HAS_TIMED_OUT)
            return atl_fail(err, ATL_E_STATE, NULL, "not ready after %" PRIu32 " s: %s",
                            fleet_ready_limit_s(policy), cause.text);
        if (health == FLEET_IS_HEALTHY)
            atl_task_progress(job->call->task, 0.75, "healthy for %" PRId64 " of %" PRIu32 " s",
                              now - watch.healthy_since, fleet_healthy_time_s(policy, record));
        else
            atl_task_progress(job->call->task, 0.75, "%s", cause.text);
    }
}

/* HA comes last, because its restarts would hide a guest that dies. */
enum atl_code fleet_await_ready(struct fleet_job *job, struct atl_error *err)
{
    if (job->member.record->is_base)
        return ATL_OK;
    ATL_TRY(watch_member(job, err));
    return job->member.record->wants_ha ? fleet_protect_member(job, err) : ATL_OK;
}

static bool note_protection(Atoll__Fleet__V1__Record *record, const void *has_ha)
{
    pb_fleet_record_set_has_ha(record, *(const bool *)has_ha);
    return true;
}

enum atl_code fleet_protect_member(struct fleet_job *job, struct atl_error *err)
{
    const struct fleet_guest *guest = &job->member.guest;
    const bool wants_ha = job->member.record->wants_ha;
    char *sid =
        atl_arena_format(job->call->arena, "%s:%" PRIu32, guest->is_container ? "ct" : "vm", guest->vmid);
    auto addition = pb_ha_add_resource_request();
    auto removal = pb_ha_remove_resource_request();
    addition.sid = removal.sid = sid;
    pb_ha_add_resource_request_set_state(&addition, guest->is_running ? "started" : "stopped");
    const struct atl_client *owner = fleet_client(job->owner);
    const enum atl_code code = wants_ha ? ATL_CALL(owner, ha_v1_Ha_AddResource, &addition, NULL, err)
                                        : ATL_CALL(owner, ha_v1_Ha_RemoveResource, &removal, NULL, err);
    if (code != ATL_OK && code != (wants_ha ? ATL_E_EXISTS : ATL_E_ABSENT))
        return code;
    return fleet_job_change(job, note_protection, &wants_ha, err);
}
