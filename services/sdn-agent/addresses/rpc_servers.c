/* Lists, shows, adds, changes and removes IPAMs and DNS servers. */

#include "addresses/state.h"
#include "atoll/sdn/v1/address.msg.h"
#include "bus/handlers.h"
#include "tree/collection.h"
#include "zones/state.h"

static bool may_list(const struct atl_query *query, const char *id, void *)
{
    const enum sdn_server_file file =
        query->rpc->service == &atl_svc_sdn_v1_Ipams ? SDN_IPAMS : SDN_NAME_SERVERS;
    const char *path =
        atl_arena_format(atl_request_arena(query->request), "%s/%s", sdn_server_kinds[file].acl_path, id);
    return query->rpc->output->style != ATL_STYLE_LIST || /* the contract has checked the caller */
           sdn_request_may(query->user, query->request, path, sdn_may_read);
}

static enum atl_code check_lock(const struct atl_objects *servers, struct atl_change *change,
                                struct atl_txn *txn, struct atl_error *err)
{
    const struct sdn *sdn = change->user;
    return sdn_files_check_lock(
        sdn->zones, atl_message_text(change->table, change->input, "lock-token", servers->arena), txn, err);
}

static void answer(const struct sdn_addresses *addresses, enum sdn_server_file file,
                   struct atl_request *request, const ProtobufCMessage *input)
{
    const struct atl_collection_server server = {.collection = &sdn_server_kinds[file].collection,
                                                 .cache = addresses->sdn->tree_cache,
                                                 .edits = addresses->sdn->edits,
                                                 .user = addresses->sdn,
                                                 .before = check_lock,
                                                 .fill_row = may_list};
    atl_collection_answer(&server, request, input);
}

static void handle_ipam(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    answer(user, SDN_IPAMS, request, input);
}

static void handle_name_server(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    answer(user, SDN_NAME_SERVERS, request, input);
}

/* A setting of a zone that names a server. */
struct reference {
    const char *setting;
    enum sdn_server_file file;
    const char *old;
    const char *name;
};

/* Checks a new reference. A zone writes to its servers with their secrets, so it needs the permission on
 * them. */
static enum atl_code check_reference(struct sdn_addresses *addresses, struct atl_request *request,
                                     const struct reference *reference, struct atl_error *err)
{
    const struct sdn_server_kind *kind = &sdn_server_kinds[reference->file];
    const struct sdn_servers *servers = sdn_addresses_servers(addresses);
    const char *name = reference->name;
    if (name == NULL || name[0] == '\0' || atl_text_is(reference->old, name))
        return ATL_OK;
    if (sdn_servers_find(servers, reference->file, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, reference->setting,
                        ATL_CODED("object-absent", "%s '%s' does not exist"), kind->collection.noun, name);
    if (reference->file == SDN_IPAMS && !sdn_servers_is_outside_ipam(servers, name))
        return ATL_OK;
    return atl_authorizer_require(addresses->sdn->authorizer, atl_request_principal(request),
                                  atl_arena_format(atl_request_arena(request), "%s/%s", kind->acl_path, name),
                                  sdn_may_change, err);
}

static enum atl_code check_zone(struct sdn_addresses *addresses, struct atl_request *request,
                                const char *name, const Atoll__Sdn__V1__ZoneSettings *settings,
                                struct atl_txn *txn, struct atl_error *err)
{
    static const Atoll__Sdn__V1__ZoneSettings none = ATOLL__SDN__V1__ZONE_SETTINGS__INIT;
    for (enum sdn_server_file file = 0; file < SDN_SERVER_FILES; file++)
        (void)atl_txn_depend(txn, addresses->sdn->tree_cache, sdn_server_kinds[file].collection.path);
    if (settings == NULL)
        return ATL_OK;

    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(sdn_zones_pending(addresses->sdn), name);
    const Atoll__Sdn__V1__ZoneSettings *old = zone != NULL ? zone->settings : &none;
    const struct reference references[] = {
        {"ipam", SDN_IPAMS, old->ipam, settings->ipam},
        {"dns", SDN_NAME_SERVERS, old->dns, settings->dns},
        {"reversedns", SDN_NAME_SERVERS, old->reversedns, settings->reversedns}};
    for (size_t i = 0; i < ATL_COUNT(references); i++)
        ATL_TRY(check_reference(addresses, request, &references[i], err));
    return ATL_OK;
}

ATL_HANDLERS(sdn_v1_Ipams, struct sdn_addresses, .List_any = handle_ipam, .Get_any = handle_ipam,
             .Create_any = handle_ipam, .Update_any = handle_ipam, .Delete_any = handle_ipam,
             .Status_try = sdn_rpc_list_addresses);

ATL_HANDLERS(sdn_v1_NameServers, struct sdn_addresses, .List_any = handle_name_server,
             .Get_any = handle_name_server, .Create_any = handle_name_server,
             .Update_any = handle_name_server, .Delete_any = handle_name_server);

void sdn_serve_servers(struct sdn_addresses *addresses)
{
    addresses->sdn->hooks.check_zone = check_zone;
    ATL_SERVE(addresses->sdn->bus, sdn_v1_Ipams, addresses);
    ATL_SERVE(addresses->sdn->bus, sdn_v1_NameServers, addresses);
}
