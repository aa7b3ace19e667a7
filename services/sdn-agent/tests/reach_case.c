/* Builds the input of core/reach; see reach_case.h. */
#include "reach_case.h"

static const char *find_any_lease(void *, const char *, const char *)
{
    return "10.0.0.50";
}

static bool is_always_plugged(void *, const struct sdn_guest_nic *)
{
    return true;
}

struct sdn_reach_input sdn_reach_case(const char *const *files, struct atl_arena *arena)
{
    static const struct sdn_bridge_configs bridges = {
        .items = {{.name = "vmbr0", .nat = true}, {.name = "lan"}}, .count = 2};
    static const struct sdn_config zones;
    static const struct sdn_reservations reservations;
    static struct sdn_link links[] = {{.name = "lan", .index = 2}, {.name = "vmbr0", .index = 1}};
    static int address_links[] = {1, 2};
    const struct atl_cidr addresses[] = {atl_cidr_of("10.0.0.1/24"), atl_cidr_of("192.0.2.1/24")};
    struct sdn_state *state = atl_arena_new(arena, struct sdn_state);
    *state = (struct sdn_state){.links = {.links = links, .count = ATL_COUNT(links)},
                                .addresses = atl_arena_copy(arena, addresses, sizeof addresses),
                                .address_links = address_links,
                                .address_count = ATL_COUNT(addresses),
                                .forwarding = true};
    sdn_links_index(&state->links, arena);
    struct sdn_reach_guests *guests = atl_arena_new(arena, struct sdn_reach_guests);
    for (size_t i = 0; files[i] != NULL; i++)
        sdn_reach_guests_add(guests, atl_arena_format(arena, "nodes/n1/lxc/%zu.conf", 100 + i), files[i],
                             arena);
    return (struct sdn_reach_input){.guests = guests,
                                    .bridges = &bridges,
                                    .zones = &zones,
                                    .reservations = &reservations,
                                    .state = state,
                                    .find_lease = find_any_lease,
                                    .is_plugged = is_always_plugged};
}
