/* Lists and compares what guests hold; see holdings.h. */
#include "core/firewall/holdings.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"

static void add_holding(struct sdn_fw_holdings *holdings, struct sdn_fw_holding holding,
                        struct atl_arena *arena)
{
    ATL_PUSH(arena, holdings, holding);
}

static void add_copy(struct sdn_fw_holdings *holdings, struct sdn_fw_holding holding, struct atl_arena *arena)
{
    holding.bridge = atl_arena_strdup(arena, holding.bridge);
    holding.address = atl_arena_strdup(arena, holding.address);
    holding.mac = atl_arena_strdup(arena, holding.mac);
    add_holding(holdings, holding, arena);
}

static int compare_addresses(const struct sdn_fw_holding *left, const struct sdn_fw_holding *right)
{
    const int order = strcmp(left->address, right->address);
    return order != 0 ? order : strcmp(left->bridge, right->bridge);
}

static int by_holding(const void *a, const void *b)
{
    const struct sdn_fw_holding *left = a;
    const struct sdn_fw_holding *right = b;
    const int order = compare_addresses(left, right);
    return order != 0 ? order : strcmp(left->mac, right->mac);
}

struct sdn_fw_holdings sdn_fw_holdings_list(const struct sdn_config *config,
                                            const struct sdn_reservations *all,
                                            const struct sdn_guest_nics *nics, const char *node,
                                            struct atl_arena *arena)
{
    struct sdn_fw_holdings holdings = {0};
    for (const struct sdn_guest_nic *nic = nics->items; nic != NULL && nic < nics->items + nics->count;
         nic++) {
        if (!nic->has_mac || nic->is_template)
            continue;
        const char *mac = sdn_mac_to_text(nic->mac, arena);
        const bool is_near = sdn_config_vnet(config, nic->bridge) != NULL || strcmp(nic->node, node) == 0;
        add_holding(&holdings, (struct sdn_fw_holding){"", "", mac, true, true}, arena);
        for (enum atl_ip_family family = 0; family < ATL_IP_FAMILIES; family++) {
            const struct atl_cidr address = atl_cidr_of(nic->ip[family]);
            if (address.text[0] == '\0')
                continue;
            /* The owner of a guest may enter any address, and must not end the connections of its holder. */
            const bool is_own = sdn_static_standing_of(config, all, nic, &address) == SDN_STATIC_OWN;
            add_copy(&holdings, (struct sdn_fw_holding){nic->bridge, address.text, mac, is_near, is_own},
                     arena);
        }
    }
    for (size_t i = 0; i < all->count; i++) {
        const struct sdn_reservation *own = &all->items[i];
        if (own->vmid != 0 && (sdn_reservation_is_usable(own) || own->held_until != 0))
            add_copy(&holdings, (struct sdn_fw_holding){own->vnet, own->address.text, own->mac, true, true},
                     arena);
    }
    if (holdings.count > 0)
        qsort(holdings.items, holdings.count, sizeof *holdings.items, by_holding);
    return holdings; /* NOLINT(clang-analyzer-core.StackAddressEscape): add_copy() copies the address */
}

static bool has_holding(const struct sdn_fw_holdings *holdings, const struct sdn_fw_holding *holding)
{
    return holdings->count > 0 &&
           bsearch(holding, holdings->items, holdings->count, sizeof *holding, by_holding) != NULL;
}

/* True if another guest has had the address all the time. */
static bool is_still_shared(const struct sdn_fw_holdings *before, const struct sdn_fw_holdings *after,
                            size_t at)
{
    const struct sdn_fw_holding *own = &before->items[at];
    while (at > 0 && compare_addresses(&before->items[at - 1], own) == 0)
        at--;
    for (; at < before->count && compare_addresses(&before->items[at], own) == 0; at++)
        if (before->items[at].is_near && has_holding(after, &before->items[at]))
            return true;
    return false;
}

struct sdn_fw_holdings sdn_fw_holdings_ended(const struct sdn_fw_holdings *before,
                                             const struct sdn_fw_holdings *after, struct atl_arena *arena)
{
    struct sdn_fw_holdings ended = {0};
    for (size_t i = 0; i < before->count; i++) {
        const struct sdn_fw_holding *own = &before->items[i];
        if (own->is_near && own->is_own && !has_holding(after, own) &&
            (own->address[0] == '\0' || !is_still_shared(before, after, i)))
            add_holding(&ended, *own, arena);
    }
    return ended;
}

void sdn_fw_holdings_write(const struct sdn_fw_holdings *holdings, struct atl_buf *out)
{
    for (size_t i = 0; i < holdings->count; i++) {
        const struct sdn_fw_holding *one = &holdings->items[i];
        atl_buf_printf(out, "%d%d\t%s\t%s\t%s\n", one->is_near, one->is_own, one->bridge, one->address,
                       one->mac);
    }
}

struct sdn_fw_holdings sdn_fw_holdings_read(const char *text, struct atl_arena *arena)
{
    struct sdn_fw_holdings holdings = {0};
    char *rest = atl_arena_strdup(arena, text);
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *flags = strsep(&line, "\t");
        const char *bridge = strsep(&line, "\t");
        const char *address = strsep(&line, "\t");
        if (line != NULL && strlen(flags) == 2)
            add_holding(&holdings,
                        (struct sdn_fw_holding){bridge, address, line, flags[0] == '1', flags[1] == '1'},
                        arena);
    }
    if (holdings.count > 0)
        qsort(holdings.items, holdings.count, sizeof *holdings.items, by_holding);
    return holdings;
}
