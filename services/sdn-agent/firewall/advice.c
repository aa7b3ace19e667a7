/* Notices settings that are valid, but may not do what their owner wants. */
#include <string.h>

#include "atoll/network/v1/network.msg.h"
#include "core/firewall/explain.h"
#include "firewall/state.h"
#include "tree/cache_text.h"
#include "zones/state.h"

const char *sdn_fw_dhcp_advice(struct sdn *sdn, const struct sdn_fw_guest *guest,
                               const struct atl_fw_file *rules, const struct sdn_port *port,
                               struct atl_arena *arena)
{
    if (!port->has_firewall || atl_fw_is_on(rules, "dhcp") ||
        strcmp(atl_fw_option(rules, "policy_in"), "ACCEPT") == 0)
        return NULL;
    const bool asks = port->address[ATL_IPV4] != NULL && strcmp(port->address[ATL_IPV4], "dhcp") == 0;
    const bool is_offered =
        sdn_fw_member_read(atl_tree_cache_plain(guest->file), (int)port->nic, arena).addresses == NULL &&
        sdn_fw_assigned(sdn, port, arena) != NULL;
    return asks || is_offered ? "the firewall may keep DHCP from the guest; turn its option dhcp on" : NULL;
}

static bool has_filtered_port(const struct sdn *sdn, const struct sdn_fw_guest *guest,
                              const struct atl_fw_file *rules, struct atl_arena *arena)
{
    const struct sdn_ports ports = sdn_fw_guest_ports(guest, arena);
    for (size_t i = 0; i < ports.count; i++)
        if (sdn_fw_covers_port(rules, &ports.ports[i], sdn_stored_format(sdn)))
            return true;
    return false;
}

const char *sdn_firewall_advise(struct sdn_firewall *firewall, const struct sdn_port *port,
                                struct atl_arena *arena)
{
    if (firewall->input == NULL || !firewall->is_loaded)
        return NULL;
    const char *vmid = atl_arena_format(arena, "%" PRIu32, port->vmid);
    const struct atl_fw_file *rules = sdn_fw_read(firewall->sdn, ATL_FW_GUEST, vmid, arena);
    const struct sdn_fw_guest guest = sdn_fw_guest_find(firewall->sdn, vmid, arena);
    if (!atl_fw_is_on(rules, "enable") || guest.file == NULL)
        return NULL;
    if (!port->has_firewall)
        return has_filtered_port(firewall->sdn, &guest, rules, arena)
                   ? NULL
                   : "the guest's firewall is on, but filters nothing without firewall=1";
    const struct sdn_fw_port *known = sdn_fw_port_find(firewall, port->name);
    if (known != NULL && known->fault != NULL)
        return atl_arena_format(arena, "the firewall may drop all new connections, because of %s",
                                known->fault);
    return sdn_fw_dhcp_advice(firewall->sdn, &guest, rules, port, arena);
}

static void note_rules(const struct atl_fw_file *file, bool shows_text, Atoll__Network__V1__UplinkPlan *plan,
                       struct atl_arena *arena)
{
    const struct atl_fw_section *rules = atl_fw_section_find(file, ATL_FW_RULES, NULL);
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        const struct atl_fw_entry *entry = &rules->entries[i];
        if (entry->fault.text != NULL || entry->rule[ATL_FW_IFACE] == NULL ||
            strcmp(entry->rule[ATL_FW_IFACE], plan->uplink) != 0)
            continue;
        const char *text =
            shows_text ? atl_arena_format(arena, " (%s)", atl_fw_rule_to_text(entry, arena)) : "";
        pb_network_uplink_plan_add_notes(
            plan, arena, NULL,
            atl_arena_format(arena, "rule %zu of %s%s names %s; on this node, it then also applies to %s", i,
                             file->path, text, plan->uplink, plan->bridge));
    }
}

void sdn_firewall_note_uplink(const struct sdn_firewall *firewall, struct atl_request *request,
                              Atoll__Network__V1__UplinkPlan *plan)
{
    static const char *const audit[] = {"Sys.Audit", NULL};
    const struct sdn *sdn = firewall->sdn;
    struct atl_arena *arena = atl_request_arena(request);
    note_rules(sdn_fw_read(sdn, ATL_FW_NODE, sdn->node, arena), true, plan, arena);
    /* The log of the task has more readers than the caller. */
    const bool shows_text =
        atl_request_rpc(request)->verb == ATL_GET && sdn_request_may(sdn, request, "/", audit);
    note_rules(sdn_fw_read(sdn, ATL_FW_CLUSTER, NULL, arena), shows_text, plan, arena);
}
