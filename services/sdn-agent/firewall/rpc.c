/* Finds the file of a request, and binds the methods that report on the firewall or suspend it. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/firewall/v1/firewall.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "firewall/handler.h"
#include "io/fs.h"
#include "io/log.h"
#include "tree/cache_text.h"
#include "zones/state.h"

/* Checks that the guest exists and is of this kind. Its rules have no node, so it may have moved. */
static enum atl_code check_guest(const struct sdn *sdn, const struct sdn_fw_params *params,
                                 struct atl_arena *arena, struct atl_error *err)
{
    const struct sdn_fw_guest guest = sdn_fw_guest_find(sdn, params->owner, arena);
    if (guest.file != NULL && guest.is_container == params->is_container)
        return ATL_OK;
    return atl_fail_for(err, ATL_REASON_NO_SUCH_GUEST, NULL,
                        "Configuration file 'nodes/%s/%s/%s.conf' does not exist", sdn->node,
                        params->is_container ? "lxc" : "qemu-server", params->owner);
}

enum atl_code sdn_fw_request_open(struct sdn_firewall *firewall, struct atl_request *request,
                                  const struct sdn_fw_params *params, struct sdn_fw_request *ret_opened,
                                  struct atl_error *err)
{
    const enum atl_fw_scope scope = params->scope;
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn *sdn = firewall->sdn;
    if (!atl_tree_cache_ready(sdn->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the agent has not read the configuration yet");
    if (scope == ATL_FW_GUEST)
        ATL_TRY(check_guest(sdn, params, arena, err));
    if (scope == ATL_FW_VNET)
        ATL_TRY(sdn_require_on_vnet(sdn, request, params->owner,
                                    atl_request_rpc(request)->verb == ATL_GET ? sdn_may_read : sdn_may_change,
                                    err));

    struct sdn_fw_request opened = {.context.arena = arena, .params = params};
    opened.is_command = strcmp(atl_request_principal(request)->service, "cli") == 0;
    const char *node = scope == ATL_FW_NODE ? params->owner : sdn->node; /* another node may be down */
    opened.context.input = scope == ATL_FW_GUEST ? sdn_fw_input_borrow(firewall, arena)
                                                 : sdn_fw_input_new(firewall, node, arena);
    opened.file = sdn_fw_read(sdn, scope, params->owner, arena);
    opened.context.guest = scope == ATL_FW_GUEST ? opened.file : NULL;
    if (scope == ATL_FW_CLUSTER)
        opened.context.input->cluster = opened.file;
    *ret_opened = opened;
    return ATL_OK;
}

void sdn_fw_warn_of_options(struct atl_request *request, const struct sdn_fw_request *opened)
{
    struct atl_warnings warnings = {.arena = opened->context.arena};
    sdn_fw_options_check(opened->context.input->cluster, opened->file, &warnings);
    atl_request_warn_all(request, &warnings);
}

static void list_macros(struct sdn_firewall *, struct atl_request *request,
                        const Atoll__Firewall__V1__ClusterRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_firewall_macro_list();
    size_t capacity = 0;
    for (const struct sdn_fw_macro *macro = sdn_fw_macros; macro->name != NULL; macro++) {
        auto row = pb_firewall_macro_row_new(arena);
        pb_firewall_macro_row_set_macro(row, macro->name);
        pb_firewall_macro_row_set_descr(row, macro->rows);
        pb_firewall_macro_list_add_entry(&reply, arena, &capacity, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

static enum atl_code answer_ruleset(struct sdn_firewall *firewall, struct atl_request *request,
                                    const struct sdn_fw_params *params, struct atl_error *err)
{
    struct sdn_fw_request opened;
    ATL_TRY(sdn_fw_request_open(firewall, request, params, &opened, err));

    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    auto reply = pb_firewall_ruleset();
    sdn_fw_ruleset_write(firewall, &commands);
    reply.text = commands.data;
    return atl_request_reply(request, &reply.base);
}

static enum atl_code set_suspension(struct sdn_firewall *firewall, bool is_suspended, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" SDN_FW_SUSPENDED_FILE, firewall->sdn->state_folder);
    if (is_suspended &&
        atl_fs_write(path, "", 0, &(const struct atl_fs_write_options){.open_flags = O_CREAT}, err) != ATL_OK)
        return ATL_E_IO;
    if (!is_suspended && unlink(path) < 0 && errno != ENOENT)
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove %s: %s", path, strerror(errno));
    atl_log(ATL_WARNING, "firewall-suspension", "the firewall of the node is %s",
            is_suspended ? "suspended" : "no longer suspended");
    firewall->is_suspended = is_suspended;
    firewall->repair_due = 0;
    sdn_fw_outdate(firewall);
    sdn_firewall_update(firewall);
    return ATL_OK;
}

static enum atl_code answer_suspension(struct sdn_firewall *firewall, struct atl_request *request,
                                       const struct sdn_fw_params *, struct atl_error *err)
{
    if (firewall->error.code == ATL_OK)
        return atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
    *err = firewall->error;
    return err->code;
}

/* Does not wait for a running load first, so it takes effect even if its caller stops waiting. */
static enum atl_code suspend(struct sdn_firewall *firewall, struct atl_request *request,
                             const Atoll__Firewall__V1__SuspendRequest *in, struct atl_error *err)
{
    ATL_TRY(set_suspension(firewall, !in->has_suspended || in->suspended, err));
    sdn_fw_after_load(firewall, request, &(const struct sdn_fw_params){SDN_FW_IN_NODE}, answer_suspension);
    return ATL_OK;
}

SDN_FW_HANDLER(list_refs_cluster, ClusterRefs, sdn_fw_rpc_list_refs, SDN_FW_IN_CLUSTER, .ref_type = in->type);
SDN_FW_HANDLER(list_refs_vm, GuestRefs, sdn_fw_rpc_list_refs, SDN_FW_IN_VM, .ref_type = in->type);
SDN_FW_HANDLER(list_refs_ct, GuestRefs, sdn_fw_rpc_list_refs, SDN_FW_IN_CT, .ref_type = in->type);
SDN_FW_HANDLER(get_status_node, Node, sdn_fw_rpc_status, SDN_FW_IN_NODE);
SDN_FW_HANDLER(get_status_vnet, VnetStatus, sdn_fw_rpc_status, SDN_FW_IN_VNET);
SDN_FW_HANDLER(get_status_vm, Guest, sdn_fw_rpc_status, SDN_FW_IN_VM);
SDN_FW_HANDLER(get_status_ct, Guest, sdn_fw_rpc_status, SDN_FW_IN_CT);
SDN_FW_HANDLER(read_log_node, NodeLog, sdn_fw_rpc_read_log, SDN_FW_IN_NODE, .filter = in->filter);
SDN_FW_HANDLER(read_log_vm, GuestLog, sdn_fw_rpc_read_log, SDN_FW_IN_VM, .filter = in->filter);
SDN_FW_HANDLER(read_log_ct, GuestLog, sdn_fw_rpc_read_log, SDN_FW_IN_CT, .filter = in->filter);
SDN_FW_HANDLER(explain, Explain, sdn_fw_rpc_explain, .question = in);
SDN_FW_HANDLER(compile, Node, answer_ruleset, SDN_FW_IN_NODE);

ATL_HANDLERS(firewall_v1_Firewall, struct sdn_firewall, .ListMacros = list_macros,
             .ListRefsCluster = list_refs_cluster, .ListRefsVm = list_refs_vm, .ListRefsCt = list_refs_ct,
             .GetStatusNode = get_status_node, .GetStatusVnet = get_status_vnet, .GetStatusVm = get_status_vm,
             .GetStatusCt = get_status_ct, .ReadLogNode = read_log_node, .ReadLogVm = read_log_vm,
             .ReadLogCt = read_log_ct, .Explain = explain, .Compile = compile, .Suspend_try = suspend);

void sdn_fw_serve(struct sdn_firewall *firewall)
{
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Firewall, firewall);
    sdn_fw_serve_objects(firewall);
}
