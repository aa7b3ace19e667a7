/* Registers the methods, finds the file of a request, and answers the small ones. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/firewall/v1/firewall.msg.h"
#include "atoll/firewall/v1/objects.atl.h"
#include "atoll/firewall/v1/rules.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "firewall/state.h"
#include "io/fs.h"
#include "io/log.h"
#include "zones/state.h"

/* In the order of enum sdn_fw_subject. */
static const struct atl_service *const services[SDN_FW_SUBJECTS + 1] = {
    &atl_svc_firewall_v1_Options, &atl_svc_firewall_v1_Rules,   &atl_svc_firewall_v1_Aliases,
    &atl_svc_firewall_v1_Sets,    &atl_svc_firewall_v1_Entries, &atl_svc_firewall_v1_Groups,
    &atl_svc_firewall_v1_Firewall};

static enum sdn_fw_scope scope_of(const struct atl_rpc *rpc)
{
    if (strstr(rpc->path, "{vmid}") != NULL)
        return SDN_FW_GUEST;
    if (strstr(rpc->path, "{vnet}") != NULL)
        return SDN_FW_VNET;
    return strstr(rpc->path, "{node}") != NULL ? SDN_FW_NODE : SDN_FW_CLUSTER;
}

/* The file of a guest has no node, so the guest may have moved. */
static enum atl_code check_guest(const struct sdn *sdn, const struct atl_rpc *rpc, const char *vmid,
                                 struct atl_arena *arena, struct atl_error *err)
{
    const struct sdn_fw_guest guest = sdn_fw_guest_find(sdn, vmid, arena);
    const bool is_container = strstr(rpc->path, "/lxc/") != NULL;
    return guest.file != NULL && guest.is_container == is_container
               ? ATL_OK
               : atl_fail_for(err, ATL_REASON_NO_SUCH_GUEST, NULL,
                              "Configuration file 'nodes/%s/%s/%s.conf' does not exist", sdn->node,
                              is_container ? "lxc" : "qemu-server", vmid);
}

enum atl_code sdn_fw_request_open(struct sdn_firewall *firewall, struct atl_request *request,
                                  const ProtobufCMessage *input, struct sdn_fw_request *ret_opened,
                                  struct atl_error *err)
{
    static const char *const owners[SDN_FW_SCOPES] = {"node", "node", "vmid", "vnet"};
    const struct atl_rpc *rpc = atl_request_rpc(request);
    const enum sdn_fw_scope scope = scope_of(rpc);
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn *sdn = firewall->sdn;
    struct sdn_fw_request opened = {.context.arena = arena, .table = rpc->input, .params = input};
    const char *owner = sdn_fw_param(&opened, owners[scope]);
    opened.is_command = strcmp(atl_request_principal(request)->service, "cli") == 0;
    if (!atl_tree_cache_ready(sdn->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the agent has not read the configuration yet");
    enum atl_code code = scope == SDN_FW_GUEST ? check_guest(sdn, rpc, owner, arena, err) : ATL_OK;
    if (scope == SDN_FW_VNET)
        code = sdn_require_on_vnet(sdn, request, owner, rpc->verb == ATL_GET ? sdn_may_read : sdn_may_change,
                                   err);
    if (code != ATL_OK)
        return code;
    while (services[opened.subject] != rpc->service)
        opened.subject++;
    opened.context.world = scope == SDN_FW_GUEST ? sdn_fw_world_borrow(firewall, arena)
                                                 : sdn_fw_world_new(firewall, sdn->node, arena);
    opened.file = sdn_fw_read(sdn, scope, owner, arena);
    opened.context.guest = scope == SDN_FW_GUEST ? opened.file : NULL;
    if (scope == SDN_FW_CLUSTER)
        opened.context.world->cluster = opened.file;
    *ret_opened = opened;
    return ATL_OK;
}

static void rpc_list_macros(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Firewall__V1__MacroList reply = pb_firewall_macro_list();
    size_t capacity = 0;
    (void)input;
    (void)user;
    for (const struct sdn_fw_macro *macro = sdn_fw_macros; macro->name != NULL; macro++) {
        Atoll__Firewall__V1__MacroRow *row = pb_firewall_macro_row_new(arena);
        pb_firewall_macro_row_set_macro(row, macro->name);
        pb_firewall_macro_row_set_descr(row, macro->rows);
        pb_firewall_macro_list_add_entry(&reply, arena, &capacity, row);
    }
    atl_request_reply(request, &reply.base);
}

static void rpc_compile(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    Atoll__Firewall__V1__Ruleset reply = pb_firewall_ruleset();
    struct sdn_fw_request opened;
    struct atl_error err = {0};
    if (sdn_fw_request_open(user, request, input, &opened, &err) != ATL_OK) {
        atl_request_fail(request, &err, NULL);
        return;
    }
    sdn_fw_ruleset_write(user, &commands);
    reply.text = commands.data;
    atl_request_reply(request, &reply.base);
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

static void answer_suspension(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct sdn_firewall *firewall = user;
    (void)input;
    if (firewall->error.code == ATL_OK)
        atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
    else
        atl_request_fail(request, &firewall->error, NULL);
}

static void rpc_suspend(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Firewall__V1__SuspendRequest *params = (const void *)input;
    struct atl_error err = {0};
    if (set_suspension(user, !params->has_suspended || params->suspended, &err) == ATL_OK)
        sdn_fw_after_load(user, request, input, answer_suspension);
    else
        atl_request_fail(request, &err, NULL);
}

/* The services share the names of their methods, and the handlers. */
static const struct atl_handler all_handlers[] = {
    {"Compile", rpc_compile},
    {"ListMacros", rpc_list_macros},
    {"Suspend", rpc_suspend},
    {"Create", sdn_fw_rpc_change},
    {"CreateCluster", sdn_fw_rpc_change},
    {"CreateCt", sdn_fw_rpc_change},
    {"CreateGroup", sdn_fw_rpc_change},
    {"CreateNode", sdn_fw_rpc_change},
    {"CreateVm", sdn_fw_rpc_change},
    {"CreateVnet", sdn_fw_rpc_change},
    {"Delete", sdn_fw_rpc_change},
    {"DeleteCluster", sdn_fw_rpc_change},
    {"DeleteCt", sdn_fw_rpc_change},
    {"DeleteGroup", sdn_fw_rpc_change},
    {"DeleteNode", sdn_fw_rpc_change},
    {"DeleteVm", sdn_fw_rpc_change},
    {"DeleteVnet", sdn_fw_rpc_change},
    {"SetCluster", sdn_fw_rpc_change},
    {"SetCt", sdn_fw_rpc_change},
    {"SetNode", sdn_fw_rpc_change},
    {"SetVm", sdn_fw_rpc_change},
    {"SetVnet", sdn_fw_rpc_change},
    {"UpdateCluster", sdn_fw_rpc_change},
    {"UpdateCt", sdn_fw_rpc_change},
    {"UpdateGroup", sdn_fw_rpc_change},
    {"UpdateNode", sdn_fw_rpc_change},
    {"UpdateVm", sdn_fw_rpc_change},
    {"UpdateVnet", sdn_fw_rpc_change},
    {"Explain", sdn_fw_rpc_explain},
    {"ListRefsCluster", sdn_fw_rpc_list_refs},
    {"ListRefsCt", sdn_fw_rpc_list_refs},
    {"ListRefsVm", sdn_fw_rpc_list_refs},
    {"GetCluster", sdn_fw_rpc_read},
    {"GetCt", sdn_fw_rpc_read},
    {"GetGroup", sdn_fw_rpc_read},
    {"GetNode", sdn_fw_rpc_read},
    {"GetVm", sdn_fw_rpc_read},
    {"GetVnet", sdn_fw_rpc_read},
    {"List", sdn_fw_rpc_read},
    {"ListCluster", sdn_fw_rpc_read},
    {"ListCt", sdn_fw_rpc_read},
    {"ListGroup", sdn_fw_rpc_read},
    {"ListNode", sdn_fw_rpc_read},
    {"ListVm", sdn_fw_rpc_read},
    {"ListVnet", sdn_fw_rpc_read},
    {"ReadLogCt", sdn_fw_rpc_read_log},
    {"ReadLogNode", sdn_fw_rpc_read_log},
    {"ReadLogVm", sdn_fw_rpc_read_log},
    {"GetStatusCt", sdn_fw_rpc_status},
    {"GetStatusNode", sdn_fw_rpc_status},
    {"GetStatusVm", sdn_fw_rpc_status},
    {"GetStatusVnet", sdn_fw_rpc_status},
};

static void dispatch(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const char *method = strrchr(atl_request_rpc(request)->name, '.') + 1;
    const struct atl_handler *handler = all_handlers;
    while (strcmp(handler->method, method) != 0)
        handler++;
    if (handler->fn == rpc_suspend) /* it takes effect even if its caller stops waiting */
        rpc_suspend(request, input, user);
    else
        sdn_fw_after_load(user, request, input, handler->fn);
}

void sdn_fw_serve(struct sdn_firewall *firewall)
{
    for (size_t i = 0; i < ATL_COUNT(services); i++) {
        struct atl_handler handlers[ATL_COUNT(all_handlers)];
        size_t count = 0;
        for (size_t k = 0; k < ATL_COUNT(all_handlers); k++)
            if (protobuf_c_service_descriptor_get_method_by_name(services[i]->descriptor,
                                                                 all_handlers[k].method) != NULL)
                handlers[count++] = (struct atl_handler){all_handlers[k].method, dispatch};
        atl_bus_serve(firewall->sdn->bus, services[i], handlers, count, firewall);
    }
}
