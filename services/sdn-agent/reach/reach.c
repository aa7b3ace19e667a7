/* Gathers the node's guests, writes their names for dnsmasq, and lists their published ports. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "atoll/network/v1/publish.atl.h"
#include "atoll/network/v1/publish.msg.h"
#include "bus/handlers.h"
#include "io/log.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "reach/state.h"
#include "tree/cache_text.h"
#include "zones/state.h"

static void add_own_guest(const char *path, const struct atl_file *file, void *user)
{
    struct sdn_reach *reach = user;
    sdn_reach_guests_add(&reach->guests, path, atl_tree_cache_plain(file), &reach->guest_arena);
}

static void read_own_guests(struct sdn_reach *reach)
{
    if (reach->has_guests)
        return;
    atl_arena_done(&reach->guest_arena);
    reach->guests = (struct sdn_reach_guests){0};
    atl_tree_cache_each(reach->sdn->tree_cache,
                        atl_arena_format(&reach->guest_arena, "nodes/%s/", reach->sdn->node), add_own_guest,
                        reach);
    sdn_reach_guests_sort(&reach->guests);
    reach->has_guests = true;
}

static void on_own_guest_change(const char *path, const struct atl_file *, void *user)
{
    struct sdn_reach *reach = user;
    const char *rest = atl_text_after(path + strlen("nodes/"), reach->sdn->node);
    reach->has_guests = reach->has_guests && (rest == NULL || *rest != '/');
}

static const char *find_guest_lease(void *user, const char *bridge, const char *mac)
{
    const struct sdn *sdn = user;
    return sdn_leases_find(sdn->leases, bridge, mac);
}

static bool is_nic_plugged(void *user, const struct sdn_guest_nic *nic)
{
    const struct sdn *sdn = user;
    ATL_FREE_AT_EXIT char *name =
        atl_format("%s%" PRIu32 "i%" PRIu32, nic->is_container ? "veth" : "tap", nic->vmid, nic->index);
    const struct sdn_port *port = sdn->hooks.find_port(sdn->ports, name);
    return port != NULL && !port->link_down && strcmp(port->bridge, nic->bridge) == 0;
}

static enum atl_code write_bridge_names(const struct sdn *sdn, const struct sdn_reach_input *input,
                                        const char *bridge, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *hosts_file = atl_arena_format(&arena, "dnsmasq-%s.names", bridge);
    const char *holders_file = atl_arena_format(&arena, "dnsmasq-%s.holders", bridge);
    ATL_FREE_AT_EXIT char *hosts = sdn_read_file(sdn->paths.run, hosts_file);
    ATL_FREE_AT_EXIT char *holders = sdn_read_file(sdn->paths.state, holders_file);
    const struct sdn_bridge_names names = sdn_bridge_names(input, bridge, holders ?: "", &arena);
    if (!atl_text_is(hosts, names.hosts)) {
        ATL_TRY(sdn_write_file(sdn->paths.run, hosts_file, names.hosts, err));
        sdn_dhcp_reload(sdn->dhcp, bridge);
    }
    return strcmp(holders ?: "", names.holders) != 0
               ? sdn_write_file(sdn->paths.state, holders_file, names.holders, err)
               : ATL_OK;
}

void sdn_reach_update(struct sdn_reach *reach, const struct sdn_bridge_configs *bridges,
                      struct sdn_state *state)
{
    struct sdn *sdn = reach->sdn;
    struct atl_error error = {0};
    if (!atl_tree_cache_ready(sdn->tree_cache) || sdn_zones_running(sdn)->fault != NULL)
        return;
    read_own_guests(reach);
    const struct sdn_reach_input input = {.guests = &reach->guests,
                                          .bridges = bridges,
                                          .zones = sdn_zones_running(sdn),
                                          .reservations = sdn_addresses_reservations(sdn->addresses),
                                          .state = state,
                                          .find_lease = find_guest_lease,
                                          .is_plugged = is_nic_plugged,
                                          .user = sdn};
    bool has_failed = sdn->driver->get_forwarding(sdn->host, &state->forwarding, &error) != ATL_OK ||
                      sdn_reach_publish(reach, &input, &error) != ATL_OK;
    for (size_t i = 0; i < bridges->count; i++)
        if (bridges->items[i].dhcp &&
            write_bridge_names(sdn, &input, bridges->items[i].name, &error) != ATL_OK)
            has_failed = true;
    const uint64_t hash = has_failed ? atl_fnv64_text(ATL_FNV64_INIT, error.text) : 0;
    if (has_failed && hash != reach->failure_hash)
        atl_log(ATL_WARNING, "network-step-failed",
                "publishing ports and names failed, retrying every 2 s: %s", error.text);
    reach->failure_hash = hash;
}

static enum atl_code list_published(struct sdn_reach *reach, struct atl_request *request,
                                    const Atoll__Network__V1__PublishedRequest *params, struct atl_error *err)
{
    struct sdn *sdn = reach->sdn;
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_network_published_reply();
    size_t capacity = 0;
    if (!atl_tree_cache_ready(sdn->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the node is still reading the guests of the cluster; try again");
    if (sdn->soon != NULL) /* the caller may have made the change that waits for its round */
        sdn_reconcile(sdn);
    for (size_t i = 0; i < reach->forwards.count; i++) {
        struct sdn_forward *forward = &reach->forwards.items[i];
        if ((params->has_vmid && params->vmid != forward->vmid) ||
            !sdn_request_may_see_guest(sdn, request, forward->vmid))
            continue;
        const bool has_failed = reach->has_failed && forward->state == SDN_FORWARD_OPEN;
        auto row = pb_network_published_port_new(arena);
        row->vmid = forward->vmid;
        pb_network_published_port_set_publish(row, atl_published_to_text(&forward->published, arena));
        pb_network_published_port_set_state(row, has_failed ? "failed"
                                                            : sdn_forward_state_to_text(forward->state));
        row->address = forward->target.text[0] != '\0' ? forward->target.text : NULL;
        pb_network_published_reply_add_entry(&reply, arena, &capacity, row);
    }
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(network_v1_Published, struct sdn_reach, .List_try = list_published);

struct sdn_reach *sdn_reach_open(struct sdn *sdn)
{
    struct sdn_reach *reach = atl_new0(struct sdn_reach);
    reach->sdn = sdn;
    atl_tree_cache_on_change(sdn->tree_cache, "nodes/", on_own_guest_change, reach);
    ATL_SERVE(sdn->bus, network_v1_Published, reach);
    return reach;
}

void sdn_reach_close(struct sdn_reach **reach)
{
    if (*reach == NULL)
        return;
    atl_arena_done(&(*reach)->guest_arena);
    atl_arena_done(&(*reach)->forward_arena);
    free(ATL_STEAL(*reach));
}
