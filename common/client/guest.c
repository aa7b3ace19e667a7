/* Chooses the method of a VM or of a container; see guest.h. */
#include "client/guest.h"

#include "atoll/guest/v1/snapshot.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/lxc/v1/remote.msg.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/remote.msg.h"
#include "atoll/qemu/v1/volumes.msg.h"

/* --- reading --- */

static struct atl_guest_config read_vm(const Atoll__Qemu__V1__Config *vm)
{
    struct atl_guest_settings settings = {.has_onboot = vm->has_onboot,
                                          .onboot = vm->onboot,
                                          .has_protection = vm->has_protection,
                                          .protection = vm->protection,
                                          .cores = vm->cores,
                                          .memory_mib = vm->memory != NULL ? vm->memory->current : 0,
                                          .tags = vm->tags,
                                          .vm_sshkeys = vm->sshkeys};
    for (size_t i = 0; i < vm->n_net; i++)
        if (vm->net[i]->index == 0)
            settings.vm_net0 = vm->net[i]->value;
    for (size_t i = 0; i < vm->n_ipconfig; i++)
        if (vm->ipconfig[i]->index == 0)
            settings.vm_ipconfig0 = vm->ipconfig[i]->value;
    return (struct atl_guest_config){.settings = settings,
                                     .name = vm->name,
                                     .description = vm->description,
                                     .is_template = vm->template_,
                                     .vm = vm};
}

static struct atl_guest_config read_container(const Atoll__Lxc__V1__Config *ct)
{
    struct atl_guest_settings settings = {.has_onboot = ct->has_onboot,
                                          .onboot = ct->onboot,
                                          .has_protection = ct->has_protection,
                                          .protection = ct->protection,
                                          .cores = ct->cores,
                                          .memory_mib = ct->memory,
                                          .tags = ct->tags};
    for (size_t i = 0; i < ct->n_net; i++)
        if (ct->net[i]->index == 0)
            settings.ct_net0 = ct->net[i]->value;
    return (struct atl_guest_config){.settings = settings,
                                     .name = ct->hostname,
                                     .description = ct->description,
                                     .is_template = ct->template_};
}

static enum atl_code read_config(const struct atl_client *client, struct atl_guest_ref guest, bool is_current,
                                 struct atl_guest_config *ret_config, struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__GetConfigRequest *request = ATL_GUEST_REQUEST(lxc_get_config_request, client, guest);
        const Atoll__Lxc__V1__GetConfigReply *reply = NULL;
        request->has_current = request->current = is_current;
        ATL_TRY(ATL_CALL(client, lxc_v1_Lxc_GetConfig, request, &reply, err));
        *ret_config = read_container(reply->config ?: pb_lxc_config_new(client->arena));
        ret_config->lock = reply->state != NULL ? reply->state->lock : NULL;
        ret_config->reply = &reply->base;
        return ATL_OK;
    }
    Atoll__Qemu__V1__GetConfigRequest *request = ATL_GUEST_REQUEST(qemu_get_config_request, client, guest);
    const Atoll__Qemu__V1__GetConfigReply *reply = NULL;
    request->has_current = request->current = is_current;
    ATL_TRY(ATL_CALL(client, qemu_v1_Qemu_GetConfig, request, &reply, err));
    *ret_config = read_vm(reply->config ?: pb_qemu_config_new(client->arena));
    ret_config->lock = reply->state != NULL ? reply->state->lock : NULL;
    ret_config->reply = &reply->base;
    return ATL_OK;
}

enum atl_code atl_guest_read_config(const struct atl_client *client, struct atl_guest_ref guest,
                                    struct atl_guest_config *ret_config, struct atl_error *err)
{
    return read_config(client, guest, false, ret_config, err);
}

enum atl_code atl_guest_read_current_config(const struct atl_client *client, struct atl_guest_ref guest,
                                            struct atl_guest_config *ret_config, struct atl_error *err)
{
    return read_config(client, guest, true, ret_config, err);
}

enum atl_code atl_guest_list_snapshots(const struct atl_client *client, struct atl_guest_ref guest,
                                       const Atoll__Guest__V1__ListSnapshotsReply **ret_list,
                                       struct atl_error *err)
{
    const Atoll__Guest__V1__ListSnapshotsRequest *request =
        ATL_GUEST_REQUEST(guest_list_snapshots_request, client, guest);
    return guest.is_container ? ATL_CALL(client, lxc_v1_LxcVolumes_ListSnapshots, request, ret_list, err)
                              : ATL_CALL(client, qemu_v1_Snapshots_ListSnapshots, request, ret_list, err);
}

enum atl_code atl_guest_check_remote(const struct atl_client *client, struct atl_guest_ref guest,
                                     bool deletes_source, struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__CheckRemoteRequest *request =
            ATL_GUEST_REQUEST(lxc_check_remote_request, client, guest);
        request->has_remove = request->remove = deletes_source;
        return ATL_CALL(client, lxc_v1_Remote_CheckRemote, request, NULL, err);
    }
    Atoll__Qemu__V1__CheckRemoteRequest *request =
        ATL_GUEST_REQUEST(qemu_check_remote_request, client, guest);
    request->has_remove = request->remove = deletes_source;
    return ATL_CALL(client, qemu_v1_Remote_CheckRemote, request, NULL, err);
}

enum atl_code atl_guest_read_status(const struct atl_client *client, struct atl_guest_ref guest,
                                    struct atl_guest_status *ret_status, struct atl_error *err)
{
    if (guest.is_container) {
        const Atoll__Lxc__V1__GetStatusReply *reply = NULL;
        ATL_TRY(ATL_CALL(client, lxc_v1_Lxc_GetStatus,
                         ATL_GUEST_REQUEST(lxc_get_status_request, client, guest), &reply, err));
        *ret_status = (struct atl_guest_status){reply->status, reply->qmpstatus, reply->lock};
        return ATL_OK;
    }
    const Atoll__Qemu__V1__GetStatusReply *reply = NULL;
    ATL_TRY(ATL_CALL(client, qemu_v1_Qemu_GetStatus,
                     ATL_GUEST_REQUEST(qemu_get_status_request, client, guest), &reply, err));
    *ret_status = (struct atl_guest_status){reply->status, reply->qmpstatus, reply->lock};
    return ATL_OK;
}

/* --- settings --- */

static Atoll__Qemu__V1__Config *write_vm(const struct atl_guest_settings *settings, struct atl_arena *arena)
{
    auto vm = pb_qemu_config_new(arena);
    if (settings->has_onboot)
        pb_qemu_config_set_onboot(vm, settings->onboot);
    if (settings->has_protection)
        pb_qemu_config_set_protection(vm, settings->protection);
    if (settings->cores != 0)
        pb_qemu_config_set_cores(vm, settings->cores);
    if (settings->memory_mib != 0) {
        vm->memory = pb_qemu_memory_new(arena);
        pb_qemu_memory_set_current(vm->memory, settings->memory_mib);
    }
    pb_qemu_config_set_tags(vm, settings->tags);
    pb_qemu_config_set_description(vm, settings->new_description);
    pb_qemu_config_set_sshkeys(vm, settings->vm_sshkeys);
    pb_qemu_config_set_ciproxy(vm, settings->vm_new_ciproxy);
    if (settings->vm_net0 != NULL) {
        auto slot = pb_qemu_net_slot_new(arena);
        pb_qemu_net_slot_set_value(slot, settings->vm_net0);
        pb_qemu_config_add_net(vm, arena, NULL, slot);
    }
    if (settings->vm_ipconfig0 != NULL) {
        auto slot = pb_qemu_ipconfig_slot_new(arena);
        pb_qemu_ipconfig_slot_set_value(slot, settings->vm_ipconfig0);
        pb_qemu_config_add_ipconfig(vm, arena, NULL, slot);
    }
    return vm;
}

static Atoll__Lxc__V1__Config *write_container(const struct atl_guest_settings *settings,
                                               struct atl_arena *arena)
{
    auto ct = pb_lxc_config_new(arena);
    if (settings->has_onboot)
        pb_lxc_config_set_onboot(ct, settings->onboot);
    if (settings->has_protection)
        pb_lxc_config_set_protection(ct, settings->protection);
    if (settings->cores != 0)
        pb_lxc_config_set_cores(ct, settings->cores);
    if (settings->memory_mib != 0)
        pb_lxc_config_set_memory(ct, settings->memory_mib);
    pb_lxc_config_set_tags(ct, settings->tags);
    pb_lxc_config_set_description(ct, settings->new_description);
    if (settings->ct_net0 != NULL) {
        auto slot = pb_lxc_net_slot_new(arena);
        pb_lxc_net_slot_set_value(slot, settings->ct_net0);
        pb_lxc_config_add_net(ct, arena, NULL, slot);
    }
    return ct;
}

enum atl_code atl_guest_configure(const struct atl_client *client, struct atl_guest_ref guest,
                                  struct atl_guest_settings settings, const char *deleted,
                                  struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__UpdateConfigRequest *request =
            ATL_GUEST_REQUEST(lxc_update_config_request, client, guest);
        request->config = write_container(&settings, client->arena);
        pb_lxc_update_config_request_set_lock(request, settings.new_lock);
        pb_lxc_update_config_request_set_delete(request, deleted);
        return ATL_CALL(client, lxc_v1_Lxc_UpdateConfig, request, NULL, err);
    }
    Atoll__Qemu__V1__UpdateConfigRequest *request =
        ATL_GUEST_REQUEST(qemu_update_config_request, client, guest);
    request->config = write_vm(&settings, client->arena);
    request->has_skiplock = request->skiplock = settings.vm_skips_lock;
    pb_qemu_update_config_request_set_lock(request, settings.new_lock);
    pb_qemu_update_config_request_set_delete(request, deleted);
    return ATL_CALL(client, qemu_v1_Qemu_UpdateConfig, request, NULL, err);
}

/* --- tasks --- */

struct guest_call {
    const struct atl_rpc *rpc;
    const ProtobufCMessage *input;
};
#define GUEST_CALL(rpc, kind, client, guest)                                                                 \
    ((struct guest_call){&(rpc), &ATL_GUEST_REQUEST(kind, client, guest)->base})

static struct guest_call choose_vm_call(const struct atl_client *client, struct atl_guest_ref guest,
                                        enum atl_guest_action action)
{
    switch (action) {
    case ATL_GUEST_START:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Start, qemu_start_request, client, guest);
    case ATL_GUEST_STOP:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Stop, qemu_stop_request, client, guest);
    case ATL_GUEST_SHUT_DOWN:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Shutdown, qemu_shutdown_request, client, guest);
    case ATL_GUEST_REBOOT:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Reboot, qemu_reboot_request, client, guest);
    case ATL_GUEST_SUSPEND:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Suspend, qemu_suspend_request, client, guest);
    case ATL_GUEST_RESUME:
        return GUEST_CALL(atl_rpc_qemu_v1_Qemu_Resume, qemu_resume_request, client, guest);
    case ATL_GUEST_MAKE_TEMPLATE:
        return GUEST_CALL(atl_rpc_qemu_v1_Disks_Template, qemu_template_request, client, guest);
    case ATL_GUEST_PURGE:
    case ATL_GUEST_DISCARD:
        break;
    }
    Atoll__Qemu__V1__DeleteRequest *request = ATL_GUEST_REQUEST(qemu_delete_request, client, guest);
    pb_qemu_delete_request_set_purge(request, true);
    request->has_for_good = request->for_good = action == ATL_GUEST_DISCARD;
    return (struct guest_call){&atl_rpc_qemu_v1_Qemu_Delete, &request->base};
}

static struct guest_call choose_container_call(const struct atl_client *client, struct atl_guest_ref guest,
                                               enum atl_guest_action action)
{
    switch (action) {
    case ATL_GUEST_START:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Start, lxc_start_request, client, guest);
    case ATL_GUEST_STOP:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Stop, lxc_stop_request, client, guest);
    case ATL_GUEST_SHUT_DOWN:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Shutdown, lxc_shutdown_request, client, guest);
    case ATL_GUEST_REBOOT:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Reboot, lxc_reboot_request, client, guest);
    case ATL_GUEST_SUSPEND:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Suspend, lxc_suspend_request, client, guest);
    case ATL_GUEST_RESUME:
        return GUEST_CALL(atl_rpc_lxc_v1_Lxc_Resume, lxc_resume_request, client, guest);
    case ATL_GUEST_MAKE_TEMPLATE:
        return GUEST_CALL(atl_rpc_lxc_v1_LxcVolumes_Template, lxc_container_ref, client, guest);
    case ATL_GUEST_PURGE:
    case ATL_GUEST_DISCARD:
        break;
    }
    Atoll__Lxc__V1__DeleteRequest *request = ATL_GUEST_REQUEST(lxc_delete_request, client, guest);
    pb_lxc_delete_request_set_purge(request, true);
    request->has_for_good = request->for_good = action == ATL_GUEST_DISCARD;
    return (struct guest_call){&atl_rpc_lxc_v1_Lxc_Delete, &request->base};
}

enum atl_code atl_guest_act(const struct atl_client *client, struct atl_guest_ref guest,
                            enum atl_guest_action action, const char **ret_upid, struct atl_error *err)
{
    const struct guest_call call =
        (guest.is_container ? choose_container_call : choose_vm_call)(client, guest, action);
    if (call.rpc->output == &atl_msg_task_v1_TaskRef)
        return atl_client_start_task(client, call.rpc, call.input, ret_upid, err);
    ATL_TRY(atl_client_call(client, call.rpc, call.input, NULL, err));
    if (ret_upid != NULL)
        *ret_upid = NULL;
    return ATL_OK;
}

enum atl_code atl_guest_stop_locked(const struct atl_client *client, struct atl_guest_ref guest,
                                    const char **ret_upid, struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__StopRequest *request = ATL_GUEST_REQUEST(lxc_stop_request, client, guest);
        pb_lxc_stop_request_set_skiplock(request, true);
        return atl_client_start_task(client, ATL_REQUEST(lxc_v1_Lxc_Stop, request), ret_upid, err);
    }
    Atoll__Qemu__V1__StopRequest *request = ATL_GUEST_REQUEST(qemu_stop_request, client, guest);
    pb_qemu_stop_request_set_skiplock(request, true);
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Qemu_Stop, request), ret_upid, err);
}

enum atl_code atl_guest_shut_down(const struct atl_client *client, struct atl_guest_ref guest,
                                  int64_t timeout_s, const char **ret_upid, struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__ShutdownRequest *request = ATL_GUEST_REQUEST(lxc_shutdown_request, client, guest);
        pb_lxc_shutdown_request_set_timeout(request, timeout_s);
        return atl_client_start_task(client, ATL_REQUEST(lxc_v1_Lxc_Shutdown, request), ret_upid, err);
    }
    Atoll__Qemu__V1__ShutdownRequest *request = ATL_GUEST_REQUEST(qemu_shutdown_request, client, guest);
    pb_qemu_shutdown_request_set_timeout(request, timeout_s);
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Qemu_Shutdown, request), ret_upid, err);
}

enum atl_code atl_guest_migrate_remote(const struct atl_client *client, struct atl_guest_ref guest,
                                       struct atl_guest_remote remote, const char **ret_upid,
                                       struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__RemoteMigrateRequest *request =
            ATL_GUEST_REQUEST(lxc_remote_migrate_request, client, guest);
        pb_lxc_remote_migrate_request_set_target(request, remote.target);
        pb_lxc_remote_migrate_request_set_restart(request, true);
        if (remote.has_bwlimit)
            pb_lxc_remote_migrate_request_set_bwlimit(request, (double)remote.bwlimit_kib);
        return atl_client_start_task(client, ATL_REQUEST(lxc_v1_Remote_RemoteMigrate, request), ret_upid,
                                     err);
    }
    Atoll__Qemu__V1__RemoteMigrateRequest *request =
        ATL_GUEST_REQUEST(qemu_remote_migrate_request, client, guest);
    pb_qemu_remote_migrate_request_set_target(request, remote.target);
    request->has_online = request->online = remote.vm_may_run;
    if (remote.has_bwlimit)
        pb_qemu_remote_migrate_request_set_bwlimit(request, remote.bwlimit_kib);
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Remote_RemoteMigrate, request), ret_upid, err);
}

enum atl_code atl_guest_migrate(const struct atl_client *client, struct atl_guest_ref guest,
                                const char *target, const char **ret_upid, struct atl_error *err)
{
    if (guest.is_container) {
        Atoll__Lxc__V1__MigrateRequest *request = ATL_GUEST_REQUEST(lxc_migrate_request, client, guest);
        pb_lxc_migrate_request_set_target(request, target);
        return atl_client_start_task(client, ATL_REQUEST(lxc_v1_Lxc_Migrate, request), ret_upid, err);
    }
    Atoll__Qemu__V1__MigrateRequest *request = ATL_GUEST_REQUEST(qemu_migrate_request, client, guest);
    pb_qemu_migrate_request_set_target(request, target);
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Qemu_Migrate, request), ret_upid, err);
}

enum atl_code atl_guest_clone(const struct atl_client *client, struct atl_guest_ref source,
                              struct atl_guest_clone clone, const char **ret_upid, struct atl_error *err)
{
    if (source.is_container) {
        Atoll__Lxc__V1__CloneRequest *request = ATL_GUEST_REQUEST(lxc_clone_request, client, source);
        pb_lxc_clone_request_set_newid(request, clone.vmid);
        pb_lxc_clone_request_set_hostname(request, clone.name);
        pb_lxc_clone_request_set_description(request, clone.description);
        pb_lxc_clone_request_set_pool(request, clone.pool);
        pb_lxc_clone_request_set_storage(request, clone.storage);
        pb_lxc_clone_request_set_target(request, clone.target);
        request->has_full = request->full = clone.is_full;
        return atl_client_start_task(client, ATL_REQUEST(lxc_v1_LxcVolumes_Clone, request), ret_upid, err);
    }
    Atoll__Qemu__V1__CloneRequest *request = ATL_GUEST_REQUEST(qemu_clone_request, client, source);
    pb_qemu_clone_request_set_newid(request, clone.vmid);
    pb_qemu_clone_request_set_name(request, clone.name);
    pb_qemu_clone_request_set_description(request, clone.description);
    pb_qemu_clone_request_set_pool(request, clone.pool);
    pb_qemu_clone_request_set_storage(request, clone.storage);
    pb_qemu_clone_request_set_target(request, clone.target);
    request->has_full = request->full = clone.is_full;
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Disks_Clone, request), ret_upid, err);
}
