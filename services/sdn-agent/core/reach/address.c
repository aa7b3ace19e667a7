/* Reads the guests, and finds the addresses of their interfaces; see reach.h. */
#include <stdlib.h>
#include <string.h>

#include "core/addresses/users.h"
#include "core/reach/reach.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static void add_guest_names(struct sdn_reach_guest *guest, const char *text, struct atl_arena *arena)
{
    const char *name = guest->nics.count > 0 ? guest->nics.items[0].hostname ?: "" : "";
    char *names = atl_arena_format(arena, "%.*s %s", (int)strcspn(name, "."), name,
                                   sdn_guest_setting(text, "aliases", arena) ?: "");
    for (char *at = names; *at != '\0'; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    guest->names = atl_list_from_text(names, arena);
}

void sdn_reach_guests_add(struct sdn_reach_guests *guests, const char *path, const char *text,
                          struct atl_arena *arena)
{
    struct sdn_reach_guest guest = {.vmid = sdn_guest_path_vmid(path)};
    if (guest.vmid == 0 || atl_text_is(sdn_guest_setting(text, "template", arena), "1"))
        return;
    sdn_guest_nics_read(path, text, arena, &guest.nics);
    while (guest.nics.count > 0 && guest.nics.items[guest.nics.count - 1].is_pending)
        guest.nics.count--;
    guest.published = atl_published_read(sdn_guest_setting(text, "publish", arena), arena);
    add_guest_names(&guest, text, arena);
    ATL_PUSH(arena, guests, guest);
}

static int by_guest_id(const void *a, const void *b)
{
    return ATL_COMPARE(((const struct sdn_reach_guest *)a)->vmid, ((const struct sdn_reach_guest *)b)->vmid);
}

void sdn_reach_guests_sort(struct sdn_reach_guests *guests)
{
    if (guests->count > 1)
        qsort(guests->items, guests->count, sizeof *guests->items, by_guest_id);
}

struct atl_cidr sdn_reach_address(const struct sdn_reach_input *input, const struct sdn_guest_nic *nic)
{
    const struct atl_cidr fixed = atl_cidr_of(nic->ip[ATL_IPV4]);
    if (fixed.text[0] != '\0')
        return sdn_static_standing_of(input->zones, input->reservations, nic, &fixed) == SDN_STATIC_OWN
                   ? fixed
                   : (struct atl_cidr){0};
    if (!nic->has_mac)
        return fixed;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *mac = sdn_mac_to_text(nic->mac, &arena);
    size_t at = 0;
    for (const struct sdn_reservation *own;
         (own = sdn_reservations_next_of(input->reservations, nic->bridge, mac, &at)) != NULL;)
        if (own->address.family == ATL_IPV4 && sdn_reservation_is_usable(own))
            return own->address;
    return atl_cidr_of(input->find_lease(input->user, nic->bridge, mac));
}

bool sdn_reach_is_local(const struct sdn_state *state, const struct atl_cidr *address)
{
    for (size_t i = 0; i < state->address_count; i++)
        if (atl_cidr_order(&state->addresses[i], address) == 0)
            return true;
    return atl_text_begins(address->text, "127.");
}

const struct atl_cidr *sdn_reach_gateway(const struct sdn_reach_input *input, const char *bridge,
                                         const struct atl_cidr *address)
{
    const struct sdn_state *state = input->state;
    const struct sdn_link *link = sdn_links_find(&state->links, bridge);
    if (link == NULL || address->text[0] == '\0' || sdn_reach_is_local(state, address))
        return NULL;
    for (size_t i = 0; i < state->address_count; i++) {
        const struct atl_cidr *own = &state->addresses[i];
        if (state->address_links[i] != link->index || !atl_cidr_contains(own, address))
            continue;
        const struct atl_cidr broadcast = atl_cidr_last(own, 0);
        return atl_cidr_order(&broadcast, address) != 0 ? own : NULL;
    }
    return NULL;
}
