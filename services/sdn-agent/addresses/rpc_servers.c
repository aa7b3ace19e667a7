/* Lists, shows, adds, changes and removes IPAMs and DNS servers. */
#include <string.h>

#include "addresses/state.h"
#include "atoll/sdn/v1/address.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "zones/state.h"

static enum sdn_server_file file_of(const struct atl_request *request)
{
    return atl_request_rpc(request)->service == &atl_svc_sdn_v1_Ipams ? SDN_IPAMS : SDN_NAME_SERVERS;
}

static const char *param_of(struct atl_request *request, const ProtobufCMessage *input, const char *name)
{
    return atl_message_text(atl_request_rpc(request)->input, input, name, atl_request_arena(request));
}

/* Returns NULL for a section with a faulty header. */
static void *make_row(const struct sdn_servers *servers, enum sdn_server_file file,
                      const struct atl_section *section, struct atl_arena *arena)
{
    const struct sdn_server_kind *kind = &sdn_server_kinds[file];
    struct atl_param *settings = NULL;
    ProtobufCMessage *row = NULL;
    size_t count = 0;
    size_t kept = 0;
    atl_params_encode(kind->table, section->message, arena, &settings, &count);
    struct atl_param *params = atl_arena_array(arena, struct atl_param, count + 2);
    params[kept++] = (struct atl_param){kind->key, section->name};
    params[kept++] = (struct atl_param){"digest", servers->files[file].digest};
    for (size_t i = 0; i < count; i++)
        if (strcmp(settings[i].name, "id") != 0 && strcmp(settings[i].name, kind->secret) != 0)
            params[kept++] = settings[i];
    const bool is_made = atl_params_decode(kind->row, params, kept, arena, &row, NULL) == ATL_OK;
    return is_made && atl_message_given(kind->row, row, "type") ? row : NULL;
}

static void rpc_list(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct sdn_addresses *addresses = user;
    struct atl_arena *arena = atl_request_arena(request);
    const enum sdn_server_file file = file_of(request);
    const struct sdn_server_kind *kind = &sdn_server_kinds[file];
    const struct sdn_servers *servers = sdn_addresses_servers(addresses);
    const char *asked = param_of(request, input, "type");
    Atoll__Sdn__V1__IpamList ipams = pb_sdn_ipam_list();
    Atoll__Sdn__V1__NameServerList name_servers = pb_sdn_name_server_list();
    for (size_t i = 0; i < servers->files[file].count; i++) {
        const struct atl_section *section = &servers->files[file].items[i];
        void *row = make_row(servers, file, section, arena);
        if (row == NULL ||
            (asked != NULL && strcmp(asked, atl_message_text(kind->row, row, "type", arena)) != 0) ||
            !sdn_request_may(addresses->sdn, request,
                             atl_arena_format(arena, "%s/%s", kind->acl_path, section->name), sdn_may_read))
            continue;
        if (file == SDN_IPAMS)
            pb_sdn_ipam_list_add_entry(&ipams, arena, NULL, row);
        else
            pb_sdn_name_server_list_add_entry(&name_servers, arena, NULL, row);
    }
    atl_request_reply(request, file == SDN_IPAMS ? &ipams.base : &name_servers.base);
}

static void rpc_get(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const enum sdn_server_file file = file_of(request);
    const struct sdn_server_kind *kind = &sdn_server_kinds[file];
    const struct sdn_servers *servers = sdn_addresses_servers(user);
    const char *name = param_of(request, input, kind->key);
    const struct atl_section *section = sdn_servers_find(servers, file, name);
    const ProtobufCMessage *row =
        section != NULL ? make_row(servers, file, section, atl_request_arena(request)) : NULL;
    struct atl_error err = {0};
    if (row != NULL) {
        atl_request_reply(request, row);
        return;
    }
    (void)atl_fail(&err, ATL_E_ABSENT, kind->key, "%s '%s' does not exist", kind->word, name);
    atl_request_fail(request, &err, NULL);
}

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *input,
                                 struct atl_txn *txn, void *user, struct atl_errors *errors,
                                 struct atl_error *err)
{
    struct sdn_addresses *addresses = user;
    struct sdn *sdn = addresses->sdn;
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct sdn_server_change change = {
        .file = file_of(request),
        .edit = {.verb = sdn_verb_of(rpc), .table = rpc->input, .request = input},
        .configs = {sdn_zones_pending(sdn), sdn_zones_running(sdn)}};
    const char *path = sdn_server_kinds[change.file].path;
    (void)errors;
    ATL_TRY(sdn_files_check_lock(sdn->zones, param_of(request, input, "lock-token"), txn, err));
    ATL_TRY(sdn_servers_edit(sdn_addresses_servers(addresses), &change, atl_request_arena(request), err));
    const char *secret_path = sdn_server_secret_path(change.file, change.name, &txn->arena);
    (void)sdn_file_compare(sdn->zones, sdn_file_path(SDN_FILES_FOLDER, SDN_ZONES, &txn->arena), txn);
    (void)sdn_file_compare(sdn->zones, sdn_file_path(SDN_RUNNING_FOLDER, SDN_ZONES, &txn->arena), txn);
    (void)sdn_file_compare(sdn->zones, path, txn);
    atl_txn_put(txn, path, change.text, strlen(change.text));
    if (change.secret != NULL)
        atl_txn_put(txn, secret_path, change.secret, strlen(change.secret));
    else if (change.edit.verb == SDN_DELETE && sdn_file_compare(sdn->zones, secret_path, txn) != NULL)
        atl_txn_delete(txn, secret_path);
    return ATL_OK;
}

static void rpc_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct sdn_addresses *addresses = user;
    const struct atl_edit edit = {.request = request,
                                  .input = input,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = make_change,
                                  .user = user};
    atl_edit_begin(addresses->sdn->edits, &edit);
}

/* A zone writes to its servers with their secrets, so a new one needs the permission on that server. */
static enum atl_code check_reference(struct sdn_addresses *addresses, struct atl_request *request,
                                     const ProtobufCMessage *input, const char *setting,
                                     struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const enum sdn_server_file file = strcmp(setting, "ipam") == 0 ? SDN_IPAMS : SDN_NAME_SERVERS;
    const struct sdn_servers *servers = sdn_addresses_servers(addresses);
    const Atoll__Sdn__V1__Zone *zone =
        sdn_config_zone(sdn_zones_pending(addresses->sdn), param_of(request, input, "zone"));
    const char *old =
        zone != NULL ? atl_message_text(sdn_file_kinds[SDN_ZONES].table, &zone->base, setting, arena) : NULL;
    const char *name = param_of(request, input, setting);
    if (name == NULL || name[0] == '\0' || (old != NULL && strcmp(old, name) == 0))
        return ATL_OK;
    if (sdn_servers_find(servers, file, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, setting, "%s '%s' does not exist", sdn_server_kinds[file].word,
                        name);
    if (file == SDN_IPAMS && !sdn_servers_is_outside_ipam(servers, name))
        return ATL_OK;
    return atl_authorizer_require(addresses->sdn->authorizer, atl_request_principal(request),
                                  atl_arena_format(arena, "%s/%s", sdn_server_kinds[file].acl_path, name),
                                  sdn_may_change, err);
}

enum atl_code sdn_addresses_check_zone(struct sdn_addresses *addresses, struct atl_request *request,
                                       const ProtobufCMessage *input, struct atl_txn *txn,
                                       struct atl_error *err)
{
    static const char *const settings[] = {"ipam", "dns", "reversedns"};
    for (enum sdn_server_file file = 0; file < SDN_SERVER_FILES; file++)
        (void)sdn_file_compare(addresses->sdn->zones, sdn_server_kinds[file].path, txn);
    for (size_t i = 0; i < ATL_COUNT(settings); i++)
        ATL_TRY(check_reference(addresses, request, input, settings[i], err));
    return ATL_OK;
}

ATL_HANDLERS(sdn_v1_Ipams, struct sdn_addresses, .List_any = rpc_list, .Get_any = rpc_get,
             .Create_any = rpc_change, .Update_any = rpc_change, .Delete_any = rpc_change,
             .Status_try = sdn_rpc_list_addresses);

ATL_HANDLERS(sdn_v1_NameServers, struct sdn_addresses, .List_any = rpc_list, .Get_any = rpc_get,
             .Create_any = rpc_change, .Update_any = rpc_change, .Delete_any = rpc_change);

void sdn_serve_servers(struct sdn_addresses *addresses)
{
    ATL_SERVE(addresses->sdn->bus, sdn_v1_Ipams, addresses);
    ATL_SERVE(addresses->sdn->bus, sdn_v1_NameServers, addresses);
}
