/* Ends the connections of deleted guests and released addresses, so that the next holder inherits none. */
#include <string.h>

#include "addresses/state.h"
#include "core/firewall/facts.h"
#include "drivers/conntrack.h"
#include "firewall/state.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/base/fnv.h"

constexpr int HOLDINGS_BYTES_MAX = 64 << 20;

/* On a plain bridge, only the node's own network there tells the address of a guest from that of any host. */
static bool is_neighbour(const char *facts, const struct sdn_fw_holding *holding, struct atl_arena *arena)
{
    const struct atl_cidr address = atl_cidr_of(holding->address);
    const struct atl_list cidrs = sdn_fw_facts_values(facts, "address", holding->bridge, arena);
    bool is_inside = false;
    for (size_t i = 0; i < cidrs.count; i++) {
        const struct atl_cidr own = atl_cidr_of(cidrs.items[i]);
        if (atl_cidr_order(&own, &address) == 0)
            return false;
        is_inside |= atl_cidr_contains(&own, &address);
    }
    return is_inside;
}

static void end_connections(const struct sdn_firewall *firewall, const struct sdn_fw_holdings *ended,
                            struct atl_arena *arena)
{
    const struct sdn_config *zones = sdn_zones_running(firewall->sdn);
    const char *facts = sdn_fw_facts(firewall, arena);
    struct sdn_conntrack_end *ends = atl_arena_array(arena, struct sdn_conntrack_end, ended->count);
    struct atl_error err = {0};
    size_t count = 0;
    for (const struct sdn_fw_holding *holding = ended->items; holding < ended->items + ended->count;
         holding++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(zones, holding->bridge);
        struct sdn_port port = {.has_firewall = true};
        (void)atl_copy(port.mac, sizeof port.mac, holding->mac);
        ends[count] = (struct sdn_conntrack_end){
            .address = atl_cidr_of(holding->address),
            .zone = vnet != NULL && !sdn_fw_has_gateway(zones, vnet) ? sdn_fw_zone_number(vnet->id) : 0};
        if (holding->address[0] == '\0')
            count += sdn_fw_owner_of(&port, &ends[count].owner);
        else
            count += vnet != NULL || is_neighbour(facts, holding, arena);
    }
    if (count > 0 && sdn_conntrack_remove(ends, count, &err) != ATL_OK)
        atl_log(ATL_WARNING, "firewall-failed", "the connections of a removed guest stay: %s", err.text);
}

/* The file is in the run folder, because a boot also ends all connections. */
static const char *holdings_path(const struct sdn *sdn, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/" SDN_FW_HOLDINGS_FILE, sdn->record.folder);
}

void sdn_fw_recall_holdings(struct sdn_firewall *firewall)
{
    struct atl_arena *arena = &firewall->holdings_arena;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (atl_fs_read(holdings_path(firewall->sdn, arena), HOLDINGS_BYTES_MAX, NULL, &text, NULL) == ATL_OK)
        firewall->holdings = sdn_fw_holdings_read(text.data ?: "", arena);
}

static void save_holdings(struct sdn_firewall *firewall, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error err = {0};
    atl_buf_text(&text, "");
    sdn_fw_holdings_write(&firewall->holdings, &text);
    const uint64_t hash = atl_fnv64(ATL_FNV64_INIT, text.data, text.length);
    if (hash == firewall->saved_holdings_hash)
        return;
    if (atl_fs_replace(holdings_path(firewall->sdn, arena), text.data, text.length, NULL, &err) == ATL_OK)
        firewall->saved_holdings_hash = hash;
    else
        atl_log(ATL_WARNING, "firewall-failed", "cannot save the addresses of the guests: %s", err.text);
}

void sdn_fw_forget_connections(struct sdn_firewall *firewall)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct sdn *sdn = firewall->sdn;
    struct atl_arena arena = {0};
    if (!firewall->has_new_holdings || !firewall->is_loaded || !atl_tree_cache_ready(sdn->tree_cache))
        return;
    firewall->has_new_holdings = firewall->has_lost_holdings = false;
    const struct sdn_guest_nics nics = sdn_zones_nics(sdn, &scratch);
    const struct sdn_fw_holdings holdings = sdn_fw_holdings_list(
        sdn_zones_running(sdn), sdn_addresses_reservations(sdn->addresses), &nics, sdn->node, &arena);
    const struct sdn_fw_holdings ended = sdn_fw_holdings_ended(&firewall->holdings, &holdings, &scratch);
    if (ended.count > 0)
        end_connections(firewall, &ended, &scratch);
    atl_arena_done(&firewall->holdings_arena);
    firewall->holdings_arena = arena;
    firewall->holdings = holdings;
    save_holdings(firewall, &scratch);
}
