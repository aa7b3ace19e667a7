/* Finds the settings that will keep a plugged guest from its network, or leave it unprotected. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "atoll/network/v1/port.msg.h"
#include "core/addresses/users.h"
#include "core/firewall/facts.h"
#include "firewall/state.h"
#include "ports/keeper.h"
#include "tree/cache_text.h"
#include "zones/zones.h"

static const char *find_taken_address(struct sdn *sdn, const struct sdn_port *port, struct atl_arena *arena)
{
    const struct sdn_config *config = sdn_zones_running(sdn);
    struct sdn_guest_nics nics = {0};
    if (sdn_config_vnet(config, port->bridge) == NULL)
        return NULL;
    const struct sdn_fw_guest guest =
        sdn_fw_guest_find(sdn, atl_arena_format(arena, "%" PRIu32, port->vmid), arena);
    if (guest.file != NULL)
        sdn_guest_nics_read(guest.file->path, atl_tree_cache_plain(guest.file), arena, &nics);
    for (size_t i = 0; i < nics.count * ATL_IP_FAMILIES; i++) {
        const struct sdn_guest_nic *nic = &nics.items[i / ATL_IP_FAMILIES];
        const struct atl_cidr address = atl_cidr_of(nic->ip[i % ATL_IP_FAMILIES]);
        if (nic->index == port->nic && !nic->is_pending && address.text[0] != '\0' &&
            sdn_static_standing_of(config, sdn_addresses_reservations(sdn->addresses), nic, &address) ==
                SDN_STATIC_TAKEN)
            return atl_arena_format(arena, "the gateway or another guest also has the address %s",
                                    address.text);
    }
    return NULL;
}

void sdn_ports_advise(struct sdn *sdn, const struct sdn_ports *ports, struct atl_arena *arena,
                      Atoll__Network__V1__PortsReply *reply)
{
    size_t capacity = 0;
    for (size_t i = 0; i < ports->count && atl_tree_cache_ready(sdn->tree_cache); i++) {
        const struct sdn_port *port = &ports->ports[i];
        const char *const texts[] = {find_taken_address(sdn, port, arena),
                                     sdn_firewall_advise(sdn->firewall, port, arena)};
        for (size_t k = 0; k < ATL_COUNT(texts); k++)
            if (texts[k] != NULL)
                pb_network_ports_reply_add_warning(
                    reply, arena, &capacity,
                    atl_arena_format(arena, "net%" PRIu32 ": %s", port->nic, texts[k]));
    }
}

static int by_port_name(const void *a, const void *b)
{
    return strcmp((*(const struct sdn_port *const *)a)->name, (*(const struct sdn_port *const *)b)->name);
}

static void complete_record(struct sdn_port_keeper *keeper, const struct sdn_plugged *plugged,
                            const struct sdn_port *configured)
{
    struct sdn_port_record record = plugged->record;
    record.lacks_switch = false;
    record.port.follows_guest = configured->follows_guest;
    memcpy(record.port.address, configured->address, sizeof record.port.address);
    (void)sdn_port_records_put(keeper, &record, NULL); /* without the file, a restart completes it again */
    sdn_firewall_note_port(keeper->sdn->firewall, &plugged->record.port);
}

void sdn_ports_note_differences(struct sdn_port_keeper *keeper, const struct sdn_ports *configured)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    const struct sdn_port **sorted = atl_arena_array(&arena, const struct sdn_port *, configured->count + 1);
    for (size_t i = 0; i < configured->count; i++)
        sorted[i] = &configured->ports[i];
    qsort(sorted, configured->count, sizeof(void *), by_port_name);

    for (const struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next) {
        const struct sdn_port *running = &plugged->record.port;
        const struct sdn_port **found =
            bsearch(&running, sorted, configured->count, sizeof(void *), by_port_name);
        if (found == NULL)
            continue;
        if (plugged->record.lacks_switch)
            complete_record(keeper, plugged, *found);
        struct sdn_port port = **found;
        if (sdn_fw_port_take_state(&port, running))
            atl_buf_text(&words, sdn_fw_facts_of_port(running, &arena));
    }
    sdn_firewall_note_differences(keeper->sdn->firewall, words.data ?: "");
}
