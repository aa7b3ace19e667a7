/* Gives each name on a bridge to one guest; see reach.h. */
#include <stdlib.h>
#include <string.h>

#include "core/reach/reach.h"
#include "pure/base/buf.h"
#include "pure/base/map.h"
#include "pure/base/text.h"

static const struct sdn_guest_nic *find_nic_on(const struct sdn_reach_guest *guest, const char *bridge)
{
    for (size_t i = 0; i < guest->nics.count; i++)
        if (guest->nics.items[i].tag == 0 && strcmp(guest->nics.items[i].bridge, bridge) == 0)
            return &guest->nics.items[i];
    return NULL;
}

/* Maps each name to its guest. */
static struct atl_map choose_holders(const struct sdn_reach_guests *guests, const char *bridge,
                                     const char *former, struct atl_arena *arena)
{
    struct atl_map lines = {0};
    struct atl_map holders = {0};
    for (const char *at = former; *at != '\0'; at = atl_text_next_line(at)) {
        char *line = atl_arena_strndup(arena, at, strcspn(at, "\n"));
        atl_map_put(&lines, line, line, arena);
    }
    for (size_t i = 0; i < guests->count; i++) {
        struct sdn_reach_guest *guest = &guests->items[i];
        for (size_t k = 0; k < guest->names.count && find_nic_on(guest, bridge) != NULL; k++) {
            const char *name = guest->names.items[k];
            if (atl_map_get(&holders, name) == NULL ||
                atl_map_get(&lines, atl_arena_format(arena, "%s %" PRIu32, name, guest->vmid)) != NULL)
                atl_map_put(&holders, name, guest, arena);
        }
    }
    return holders;
}

struct sdn_bridge_names sdn_bridge_names(const struct sdn_reach_input *input, const char *bridge,
                                         const char *holders, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf hosts = {0};
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const struct atl_map chosen = choose_holders(input->guests, bridge, holders, arena);
    for (size_t i = 0; i < input->guests->count; i++) {
        const struct sdn_reach_guest *guest = &input->guests->items[i];
        const struct sdn_guest_nic *nic = find_nic_on(guest, bridge);
        if (nic == NULL)
            continue;
        const struct atl_cidr address = sdn_reach_address(input, nic);
        const bool is_reachable = sdn_reach_gateway(input, bridge, &address) != NULL;
        for (size_t k = 0; k < guest->names.count; k++) {
            const char *name = guest->names.items[k];
            if (atl_map_get(&chosen, name) != guest)
                continue;
            atl_buf_printf(&lines, "%s %" PRIu32 "\n", name, guest->vmid);
            if (is_reachable)
                atl_buf_printf(&hosts, "%s %s\n", address.text, name);
        }
    }
    return (struct sdn_bridge_names){.hosts = atl_arena_strdup(arena, hosts.data ?: ""),
                                     .holders = atl_arena_strdup(arena, lines.data ?: "")};
}
