/* Creates, changes and removes the sections of all files. */
#include "atoll/task/v1/common.msg.h"
#include "io/random.h"
#include "zones/sections.h"

static enum atl_code guard_vnet(const struct sdn_section_request *query, enum atl_verb verb,
                                struct atl_error *err)
{
    struct sdn *sdn = query->sdn;
    if (verb == ATL_POST)
        return sdn_check_vnet_name(sdn, query->request, query->name, "vnet", err);
    ATL_TRY(sdn_require_on_vnet(sdn, query->request, query->name, sdn_may_change, err));

    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(sdn_zones_pending(sdn), query->name);
    if (query->zone != NULL && vnet != NULL && !atl_text_is(query->zone, vnet->zone))
        return atl_authorizer_require(sdn->authorizer, atl_request_principal(query->request),
                                      atl_arena_format(query->arena, "/sdn/zones/%s", query->zone),
                                      sdn_may_change, err);
    if (verb != ATL_DELETE)
        return ATL_OK;

    const struct sdn_guest_nics nics = sdn_zones_all_nics(sdn, query->arena);
    return sdn_check_vnet_unused(&nics, query->name, err);
}

static enum atl_code guard_subnet(const struct sdn_section_request *query, enum atl_verb verb,
                                  struct atl_error *err)
{
    struct sdn *sdn = query->sdn;
    const struct sdn_config *config = sdn_zones_pending(sdn);
    const struct atl_section *section =
        sdn_config_find(config, SDN_SUBNETS, sdn_sections_name(query, config));
    ATL_TRY(sdn_require_on_vnet(sdn, query->request, query->vnet, sdn_may_change, err));
    if (verb == ATL_POST || section == NULL)
        return ATL_OK;
    if (!sdn_sections_match(query, section))
        return atl_fail(err, ATL_E_ABSENT, "subnet", "subnet '%s' does not exist", section->name);

    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, query->vnet);
    if (vnet == NULL || vnet->zone == NULL)
        return ATL_OK;
    return sdn->hooks.check_subnet(sdn->addresses, vnet->zone, section->name, verb == ATL_DELETE,
                                   query->subnet_settings != NULL ? query->subnet_settings->gateway : NULL,
                                   err);
}

/* Checks the permissions and the users that the configuration itself does not show. */
static enum atl_code guard_change(const struct sdn_section_request *query, enum atl_verb verb,
                                  struct atl_txn *txn, struct atl_error *err)
{
    const struct sdn *sdn = query->sdn;
    if (query->file == SDN_ZONES)
        return sdn->hooks.check_zone(sdn->addresses, query->request, query->name, query->zone_settings, txn,
                                     err);
    if (query->file == SDN_VNETS)
        return guard_vnet(query, verb, err);
    return query->file == SDN_SUBNETS ? guard_subnet(query, verb, err) : ATL_OK;
}

static enum atl_code edit_section(const struct sdn_section_request *query, struct sdn_config *config,
                                  struct atl_error *err)
{
    const struct atl_rpc *rpc = atl_request_rpc(query->request);
    struct sdn_edit edit = {.verb = rpc->verb,
                            .file = query->file,
                            .name = sdn_sections_name(query, config),
                            .type = query->type,
                            .protocol = query->protocol,
                            .table = rpc->input,
                            .request = query->input};
    atl_random_bytes_or_abort(edit.random, sizeof edit.random);
    ATL_TRY(sdn_config_edit(config, &edit, query->arena, err));
    sdn_sections_warn(query->request, config, edit.file, sdn_config_find(config, edit.file, edit.name));
    if (edit.file == SDN_SUBNETS)
        return sdn_check_gateway(query->sdn, config, edit.name, edit.verb == ATL_POST ? "subnet" : "gateway",
                                 err);
    return ATL_OK;
}

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *, struct atl_txn *txn,
                                 void *user, struct atl_errors *, struct atl_error *err)
{
    const struct sdn_section_request *query = user;
    const struct sdn_zones *zones = query->sdn->zones;
    ATL_TRY(guard_change(query, atl_request_rpc(request)->verb, txn, err));
    ATL_TRY(sdn_files_check_lock(zones, query->lock_token, txn, err));

    struct sdn_config config = *sdn_zones_pending(query->sdn);
    ATL_TRY(query->entry.list != NULL ? sdn_config_edit_prefix(&config, &query->entry, query->arena, err)
                                      : edit_section(query, &config, err));

    sdn_files_compare(zones, SDN_FILES_FOLDER, txn);
    return sdn_file_put(&config, SDN_FILES_FOLDER, query->file, txn, err);
}

enum atl_code sdn_sections_change(const struct sdn_section_request *query, struct atl_error *)
{
    const struct atl_edit edit = {.request = query->request,
                                  .input = query->input,
                                  .output = &pb_task_nothing_new(query->arena)->base,
                                  .make = make_change,
                                  .user = atl_arena_copy(query->arena, query, sizeof *query)};
    atl_edit_begin(query->sdn->edits, &edit);
    return ATL_OK;
}
