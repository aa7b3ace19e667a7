/* The task that applies pending changes to a running container. A change that fails stays pending. */
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/hotplug.h"
#include "ct/ct.h"
#include "ct/journal.h"
#include "guest/task_ports.h"
#include "tool/lxc.h"

static enum atl_code describe_mount(struct compute_ct_task *worker, const struct compute_ct_plan *plan,
                                    const char *slot, Atoll__Lxc__V1__HotplugSpec *spec,
                                    struct atl_error *err)
{
    size_t at = 0;
    while (strcmp(plan->mounts[at].slot, slot) != 0) /* the plan has every mount point */
        at++;
    return compute_ct_task_mount(worker, &plan->mounts[at], &spec->mount, err);
}

/* A new link has no bridge and is down until sdn-agent plugs it. A simulated container has no ports. */
static enum atl_code change_net(struct compute_ct_task *worker, const struct compute_ct_plug *change,
                                Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err)
{
    auto slot = pb_lxc_net_slot();
    auto only = pb_lxc_config();
    slot.index = change->index;
    slot.value = change->new_net ?: change->old_net;
    only.hostname = worker->doc.now->config->hostname;
    pb_lxc_config_add_net(&only, &worker->arena, NULL, &slot);
    const Atoll__Network__V1__PortsRequest *ports = compute_ct_ports(
        &only, worker->vmid, worker->driver->start_program != NULL ? NULL : "", &worker->arena);
    spec->veth = compute_ct_veth(worker->vmid, change->index, &worker->arena);
    spec->old_net = change->old_net;
    spec->new_net = change->new_net;
    if (change->new_net != NULL)
        ATL_TRY(compute_ports_check(worker->task, ports, &worker->arena, NULL, err));
    ATL_TRY(worker->driver->hotplug(&worker->host, worker->vmid, spec, err));
    if (change->new_net == NULL)
        compute_ports_unplug(worker->task, ports);
    return change->new_net != NULL ? compute_ports_plug(worker->task, ports, err) : ATL_OK;
}

/* worker->doc already has the change. */
static enum atl_code plug(struct compute_ct_task *worker, const struct compute_ct_plug *change,
                          struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    auto spec = pb_lxc_hotplug_spec();
    const struct atl_line *raw = NULL;
    const size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    struct compute_ct_host_info host_info;
    struct compute_ct_plan plan;
    compute_ct_task_host_info(worker, config, &host_info);
    ATL_TRY(compute_ct_compile(config, raw, raw_count, &host_info, &worker->arena, &plan, err));
    spec.map = compute_ct_map_build(config, raw, raw_count, &host_info, &worker->arena);
    if (!plan.mounts[0].ro)
        spec.setup = compute_ct_setup_build(config, worker->vmid,
                                            compute_read_optional_file("/etc/resolv.conf", &worker->arena),
                                            &worker->arena);
    if (change->old_net != NULL || change->new_net != NULL)
        return change_net(worker, change, &spec, err);
    if (strcmp(change->name, "hostname") == 0)
        spec.hostname = config->hostname;
    else
        ATL_TRY(describe_mount(worker, &plan, change->name, &spec, err));
    return worker->driver->hotplug(&worker->host, worker->vmid, &spec, err);
}

static bool begins_dhcp(const struct compute_ct_plug *change)
{
    const char *old = change->old_net != NULL ? change->old_net->ip : NULL;
    const char *ip = change->new_net != NULL ? change->new_net->ip : NULL;
    return ip != NULL && strcmp(ip, "dhcp") == 0 && (old == NULL || strcmp(old, "dhcp") != 0);
}

/*
 * Restarts the DHCP client of the interface $1, whichever of the usual ones the guest has. It does not wait
 * for the lease, because the new network may have no server.
 */
static const char lease_script[] =
    "PATH=/usr/sbin:/usr/bin:/sbin:/bin; exec </dev/null >/dev/null 2>&1\n"
    "detach() { exec setsid sh -c \"{ $1; } &\" sh \"$2\"; }\n" /* our process group is killed at our end */
    "for pid in $(pidof udhcpc); do\n"
    "    tr '\\0' '\\n' </proc/$pid/cmdline | grep -Fqx -e \"$1\" -e \"-i$1\" &&\n"
    "        detach 'kill -USR2 $1; sleep 1; kill -USR1 $1' $pid\n"
    "done\n"
    "if ifquery --state \"$1\"; then detach 'ifdown --force \"$1\"; ifup \"$1\"' \"$1\"; fi\n"
    "if [ -d /run/NetworkManager ]; then exec nmcli --wait 0 device connect \"$1\"; fi\n"
    "exec networkctl reconfigure \"$1\"\n";

static void renew_lease(struct compute_ct_task *worker, const struct compute_ct_plug *change)
{
    const struct atl_lxc_attach attach = {
        .lxc_path = worker->host.run_dir,
        .name = atl_arena_format(&worker->arena, "%" PRIu32, worker->vmid),
        .program = (const char *const[]){"/bin/sh", "-c", lease_script, "sh", change->new_net->name, NULL}};
    struct atl_tool tool = atl_lxc_attach(&attach, &worker->arena);
    tool.input = "";
    tool.timeout = 10 * ATL_SECOND;
    if (atl_tool_run(&tool, &worker->arena, NULL, NULL) == ATL_OK)
        atl_task_log(worker->task, "%s: the guest asks the new network for a lease", change->name);
    else
        atl_task_warn(worker->task,
                      "%s keeps its old address until you restart the container or its DHCP client",
                      change->name);
}

/* Another request may have changed the file meanwhile. Its own task then applies the rest. */
static enum atl_code record_change(struct compute_ct_task *worker, const char *name, const char *value,
                                   struct atl_error *err)
{
    enum atl_code code = compute_ct_write_config(worker, err);
    for (int tries = 0; code == ATL_E_CONFLICT && tries < 10; tries++) {
        code = compute_ct_read_config(worker, err);
        if (code != ATL_OK)
            return code;
        const char *wanted = atl_message_text(
            &atl_msg_lxc_v1_Config, &compute_ct_doc_desired(&worker->doc)->base, name, &worker->arena);
        if (strcmp(wanted ?: "", value ?: "") != 0)
            return atl_fail(err, ATL_E_STATE, NULL, "%s was changed again meanwhile", name);
        compute_ct_doc_apply_one(&worker->doc, name);
        code = compute_ct_write_config(worker, err);
    }
    return code;
}

enum atl_code compute_ct_task_hotplug(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct atl_error first = {0};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err));
    if (!compute_ct_task_is_running(&worker, worker.vmid))
        return ATL_OK;
    for (const struct compute_ct_plug *change = compute_ct_plan_hotplug(&worker.doc); change->name != NULL;
         change++) {
        struct atl_error error = {0};
        compute_ct_doc_apply_one(&worker.doc, change->name);
        if (plug(&worker, change, &error) != ATL_OK) {
            if (first.code == ATL_OK)
                (void)atl_fail(&first, ATL_E_STATE, NULL, "%s stays pending: %s", change->name, error.text);
            ATL_TRY(compute_ct_read_config(&worker, err));
            continue;
        }
        atl_task_log(task, "%s: applied%s", change->name,
                     begins_dhcp(change) ? "; the guest must start its DHCP client, for example with ifup"
                                         : "");
        ATL_TRY(record_change(&worker, change->name,
                              atl_message_text(&atl_msg_lxc_v1_Config, &worker.doc.now->config->base,
                                               change->name, &worker.arena),
                              err));
        if (compute_ct_plug_outdates_lease(change))
            renew_lease(&worker, change);
    }
    return first.code != ATL_OK ? atl_fail(err, first.code, NULL, "%s", first.text) : ATL_OK;
}
