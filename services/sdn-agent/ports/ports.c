/* Repairs and adopts ports; see ports.h. */
#include <stdlib.h>
#include <string.h>

#include "drivers/port_links.h"
#include "io/log.h"
#include "ports/keeper.h"
#include "pure/base/fnv.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "zones/zones.h"

static const struct sdn_port *find_port(const struct sdn_port_keeper *keeper, const char *name)
{
    const struct sdn_plugged *plugged = sdn_port_records_find(keeper, name);
    return plugged != NULL ? &plugged->record.port : NULL;
}

static bool is_mac_plugged(const struct sdn_port_keeper *keeper, const char *bridge, const char *mac)
{
    for (const struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next)
        if (strcasecmp(plugged->record.port.mac, mac) == 0 &&
            strcmp(plugged->record.port.bridge, bridge) == 0)
            return true;
    return false;
}

struct sdn_port_keeper *sdn_ports_open(struct sdn *sdn)
{
    struct sdn_port_keeper *keeper = atl_new0(struct sdn_port_keeper);
    keeper->sdn = sdn;
    keeper->opened_at = atl_clock_monotonic();
    sdn->hooks.find_port = find_port;
    sdn->hooks.is_mac_plugged = is_mac_plugged;
    sdn->hooks.resume_ports = sdn_port_ops_resume;

    sdn_separation_open(keeper);
    sdn_port_records_load(keeper);
    for (const struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next)
        sdn_firewall_note_port(sdn->firewall, &plugged->record.port);
    sdn_ports_serve(keeper);
    return keeper;
}

void sdn_ports_close(struct sdn_port_keeper **keeper)
{
    if (*keeper == NULL)
        return;
    sdn_port_ops_free(*keeper);
    sdn_port_records_free(*keeper);
    sdn_port_rules_done(&(*keeper)->rules);
    sdn_separation_close(*keeper);
    free(ATL_STEAL(*keeper));
}

struct sdn_port_facts sdn_port_facts_read(const struct sdn_port_keeper *keeper, const struct sdn_port *port,
                                          const struct sdn_plugged *plugged, const struct sdn_links *links)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(sdn_zones_running(keeper->sdn), port->bridge);
    struct sdn_port_facts facts = {.links = links,
                                   .record = plugged != NULL ? &plugged->record : NULL,
                                   .vnet.is_applied = vnet != NULL,
                                   .is_admitted =
                                       sdn_port_rules_has(&keeper->rules, SDN_SET_ADMITTED, port->name)};
    if (vnet != NULL && vnet->settings != NULL) {
        facts.vnet.is_vlan_aware = vnet->settings->vlanaware;
        facts.vnet.isolates_ports = vnet->settings->isolate_ports;
    }
    return facts;
}

/* --- repair --- */

static void begin_own_job(struct sdn_port_keeper *keeper, enum sdn_port_job job, struct sdn_port port)
{
    port.trunks = port.address[ATL_IPV4] = port.address[ATL_IPV6] = NULL; /* the job may outlive the record */
    sdn_port_op_begin(keeper, job, &(const struct sdn_ports){.ports = &port, .count = 1}, NULL);
}

static bool is_due(const struct sdn_port_keeper *keeper, const struct sdn_plugged *plugged)
{
    return atl_loop_now(keeper->sdn->loop) >= plugged->retry_at &&
           !sdn_port_op_is_queued(keeper, plugged->record.port.vmid);
}

static bool has_link(const struct sdn_plugged *plugged, const struct sdn_links *links)
{
    const struct sdn_link *link = sdn_links_find(links, plugged->record.port.name);
    return link != NULL && link->index == plugged->record.index;
}

static void unplug_vanished(struct sdn_port_keeper *keeper, const struct sdn_links *links)
{
    for (struct sdn_plugged *plugged = keeper->plugged, *next = NULL; plugged != NULL; plugged = next) {
        next = plugged->next;
        if (!has_link(plugged, links) && is_due(keeper, plugged))
            begin_own_job(keeper, SDN_JOB_UNPLUG, plugged->record.port);
    }
}

/* One transaction covers the new names and admits the adopted ports, so these lose no packet. */
static enum atl_code cover_ports(struct sdn_port_keeper *keeper, const struct sdn_ports *configured,
                                 const struct sdn_links *links, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    for (size_t i = 0; i < configured->count; i++) {
        const struct sdn_port *port = &configured->ports[i];
        struct sdn_port_record record;
        sdn_port_rules_put(&keeper->rules, SDN_SET_GUESTS, port->name, true, &commands);
        if (sdn_port_rules_has(&keeper->rules, SDN_SET_ADMITTED, port->name) ||
            !sdn_port_adopt(port, links, &record) || sdn_port_records_find(keeper, port->name) != NULL)
            continue;
        (void)sdn_port_records_put(keeper, &record, NULL); /* without the file, it is adopted again */
        sdn_firewall_note_port(keeper->sdn->firewall, &record.port);
        sdn_port_rules_put(&keeper->rules, SDN_SET_ADMITTED, port->name, !record.is_stale, &commands);
        atl_log(ATL_INFO, "port-adopted", "adopted the port %s of a running guest", port->name);
    }
    return sdn_base_rule_commit(keeper, &commands, err);
}

struct guest_ids {
    struct atl_map files; /* by their names, such as "100.conf" */
    struct atl_arena arena;
};

static void note_guest(const char *path, const struct atl_file *, void *user)
{
    struct guest_ids *ids = user;
    atl_map_put(&ids->files, atl_path_name(path), ids, &ids->arena);
}

/*
 * Takes the ports of deleted guests out of the sets. A guest of another node keeps its name, because the name
 * must be there before a migration creates the link.
 */
static enum atl_code forget_deleted(struct sdn_port_keeper *keeper, const struct sdn_ports *configured,
                                    const struct sdn_links *links, struct atl_error *err)
{
    constexpr atl_ns SWEEP_PERIOD = 10 * ATL_SECOND;
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct guest_ids ids = {0};
    const atl_ns now = atl_loop_now(keeper->sdn->loop);
    if (keeper->rules.sets[SDN_SET_GUESTS].count <= configured->count || keeper->op_count > 0 ||
        now < keeper->swept_at + SWEEP_PERIOD || !atl_tree_cache_ready(keeper->sdn->tree_cache))
        return ATL_OK;
    keeper->swept_at = now;
    atl_tree_cache_each(keeper->sdn->tree_cache, "nodes/", note_guest, &ids);
    for (size_t i = keeper->rules.sets[SDN_SET_GUESTS].count; i-- > 0;) {
        const char *name = atl_arena_strdup(&ids.arena, keeper->rules.sets[SDN_SET_GUESTS].names[i]);
        const char *id = name + strcspn(name, "0123456789");
        if (atl_map_get(&ids.files, atl_arena_format(&ids.arena, "%.*s.conf", (int)strcspn(id, "i"), id)) !=
                NULL ||
            sdn_links_find(links, name) != NULL || sdn_port_records_find(keeper, name) != NULL)
            continue;
        sdn_port_rules_put(&keeper->rules, SDN_SET_ADMITTED, name, false, &commands);
        sdn_port_rules_put(&keeper->rules, SDN_SET_GUESTS, name, false, &commands);
    }
    atl_arena_done(&ids.arena);
    return sdn_base_rule_commit(keeper, &commands, err);
}

/* Returns true if all ports were correct. */
static bool repair_plugged(struct sdn_port_keeper *keeper, const struct sdn_links *links,
                           struct atl_arena *arena)
{
    bool is_quiet = true;
    for (struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next) {
        struct sdn_port port = plugged->record.port;
        const struct sdn_port_facts facts = sdn_port_facts_read(keeper, &port, plugged, links);
        struct sdn_port_plan plan = {0};
        if (!has_link(plugged, links) || !is_due(keeper, plugged))
            continue;
        if (plugged->record.attachment == SDN_ON_SWITCH) /* only there a filtered port has other links */
            sdn_firewall_resolve(keeper->sdn->firewall, &port);
        sdn_separation_resolve(keeper, &port);
        if (sdn_port_plan_plug(&port, &facts, arena, &plan, NULL) == ATL_OK && plan.count == 0 &&
            port.is_untagged == plugged->record.port.is_untagged) {
            plugged->failure_hash = 0;
            continue;
        }
        is_quiet = is_quiet && plan.count == 0;
        begin_own_job(keeper, SDN_JOB_REPAIR, port);
    }
    return is_quiet;
}

static enum atl_code remove_leftovers(const struct sdn *sdn, const struct sdn_links *links,
                                      struct atl_arena *arena, struct atl_error *err)
{
    struct sdn_port_plan plan = {0};
    sdn_port_plan_leftovers(links, arena, &plan);
    for (size_t i = 0; i < plan.count; i++)
        ATL_TRY(sdn_linux_run_port_step(sdn->host, &plan.steps[i], NULL, err));
    return ATL_OK;
}

static bool uses_filters(const struct sdn_port_keeper *keeper)
{
    const struct sdn_plugged *plugged = keeper->plugged;
    while (plugged != NULL && plugged->record.attachment != SDN_ON_FILTER)
        plugged = plugged->next;
    return plugged != NULL;
}

static enum atl_code repair_all(struct sdn_port_keeper *keeper, const struct sdn_ports *configured,
                                struct sdn_links *links, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_TRY(sdn_base_rule_refresh(keeper, err));
    unplug_vanished(keeper, links);
    ATL_TRY(cover_ports(keeper, configured, links, err));
    ATL_TRY(forget_deleted(keeper, configured, links, err));
    ATL_TRY(sdn_separation_update(keeper, NULL, err));
    if (uses_filters(keeper))
        ATL_TRY(sdn_linux_read_vlans(keeper->sdn->host, links, err));
    /* After a change, `links` is out of date. The kernel's event causes another round. */
    if (!repair_plugged(keeper, links, &arena) || keeper->op_count > 0)
        return ATL_OK;
    return remove_leftovers(keeper->sdn, links, &arena, err);
}

void sdn_ports_repair(struct sdn_port_keeper *keeper, const struct sdn_ports *configured,
                      struct sdn_links *links)
{
    struct atl_error error = {0};
    const bool has_failed = repair_all(keeper, configured, links, &error) != ATL_OK;
    const uint64_t hash = has_failed ? atl_fnv64_text(ATL_FNV64_INIT, error.text) : 0;
    if (has_failed && hash != keeper->failure_hash)
        atl_log(ATL_WARNING, "network-step-failed",
                "repairing the guests' ports failed, retrying every 2 s: %s", error.text);
    keeper->failure_hash = hash;
    sdn_ports_note_differences(keeper, configured);
}

enum atl_code sdn_ports_tear_down(struct sdn *sdn, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_port_keeper keeper = {.sdn = sdn};
    struct sdn_state state = {0};
    sdn_port_records_load(&keeper);
    while (keeper.plugged != NULL)
        sdn_port_records_remove(&keeper, keeper.plugged->record.port.name);
    sdn_port_rules_write(NULL, &commands);
    atl_buf_text(&commands, sdn_separation_removal);
    ATL_TRY(sdn_nft_run(sdn->host, commands.data, NULL, err));
    ATL_TRY(sdn->driver->observe(sdn->host, &arena, &state, err));
    return remove_leftovers(sdn, &state.links, &arena, err);
}
