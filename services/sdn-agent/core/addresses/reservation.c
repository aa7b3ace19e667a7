/* Reads, writes and searches reservations; see reservation.h. */
#include "core/addresses/reservation.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/address.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

static const char *const state_texts[SDN_RESERVATION_STATES] = {"ready",   "claimed",  "changed",
                                                                "unnamed", "released", "imported"};

const char *sdn_reservation_state_to_text(enum sdn_reservation_state state)
{
    atl_assert(state < SDN_RESERVATION_STATES);
    return state_texts[state];
}

struct sdn_reservation sdn_reservation_of(const char *zone, const struct atl_cidr *address)
{
    return (struct sdn_reservation){.zone = zone,
                                    .vnet = "",
                                    .ipam = "",
                                    .node = "",
                                    .mac = "",
                                    .hostname = "",
                                    .domain = "",
                                    .name = "",
                                    .dns = "",
                                    .reversedns = "",
                                    .address = *address};
}

/* These texts reach the files of dnsmasq, URLs and JSON without quoting. */
static bool take_word(const char *text, const char **ret_word)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_-";
    *ret_word = text ?: "";
    return (*ret_word)[strspn(*ret_word, allowed)] == '\0';
}

static bool read_details(const char *text, struct atl_arena *arena, struct sdn_reservation *own)
{
    ProtobufCMessage *message = NULL;
    uint8_t mac[SDN_MAC_BYTES];
    if (atl_property_decode(&atl_msg_sdn_v1_Reservation, atl_arena_strndup(arena, text, strcspn(text, "\n")),
                            "reservation", arena, &message, NULL) != ATL_OK)
        return false;
    const Atoll__Sdn__V1__Reservation *file = (const void *)message;
    if (file->vnet == NULL || file->ipam == NULL || file->node == NULL || file->state == NULL ||
        file->prefix > (own->address.family == ATL_IPV4 ? 32 : 128) ||
        (file->mac != NULL && !sdn_mac_from_text(file->mac, mac)))
        return false;
    while (own->state < SDN_RESERVATION_STATES && strcmp(state_texts[own->state], file->state) != 0)
        own->state++;
    own->mac = file->mac != NULL ? sdn_mac_to_text(mac, arena) : "";
    own->address.prefix = (uint8_t)file->prefix;
    own->vmid = file->vmid;
    own->held_until = file->until;
    own->is_manual = file->manual;
    return own->state < SDN_RESERVATION_STATES && take_word(file->vnet, &own->vnet) &&
           take_word(file->ipam, &own->ipam) && take_word(file->node, &own->node) &&
           take_word(file->hostname, &own->hostname) && take_word(file->domain, &own->domain) &&
           take_word(file->name, &own->name) && take_word(file->dns, &own->dns) &&
           take_word(file->reversedns, &own->reversedns) && own->vnet[0] != '\0' && own->ipam[0] != '\0' &&
           own->node[0] != '\0';
}

bool sdn_reservation_read(const char *path, const char *text, struct atl_arena *arena,
                          struct sdn_reservation *ret_reservation)
{
    if (!atl_text_begins(path, SDN_ADDRESSES_FOLDER))
        return false;
    const char *zone = path + strlen(SDN_ADDRESSES_FOLDER);
    const char *slash = strchr(zone, '/');
    const struct atl_cidr address = atl_cidr_of(slash != NULL ? slash + 1 : NULL);
    if (slash == NULL || address.text[0] == '\0' || strcmp(address.text, slash + 1) != 0)
        return false;
    struct sdn_reservation own =
        sdn_reservation_of(atl_arena_strndup(arena, zone, (size_t)(slash - zone)), &address);
    if (!read_details(text, arena, &own)) {
        own = sdn_reservation_of(own.zone, &address);
        own.is_unreadable = true;
    }
    *ret_reservation = own;
    return true;
}

const char *sdn_reservation_path(const struct sdn_reservation *reservation, struct atl_arena *arena)
{
    return atl_arena_format(arena, SDN_ADDRESSES_FOLDER "%s/%s", reservation->zone,
                            reservation->address.text);
}

static const char *if_given(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

const char *sdn_reservation_to_text(const struct sdn_reservation *reservation, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    auto file = pb_sdn_reservation();
    pb_sdn_reservation_set_vnet(&file, reservation->vnet);
    pb_sdn_reservation_set_prefix(&file, reservation->address.prefix);
    pb_sdn_reservation_set_ipam(&file, reservation->ipam);
    pb_sdn_reservation_set_node(&file, reservation->node);
    pb_sdn_reservation_set_state(&file, sdn_reservation_state_to_text(reservation->state));
    pb_sdn_reservation_set_mac(&file, if_given(reservation->mac));
    pb_sdn_reservation_set_hostname(&file, if_given(reservation->hostname));
    pb_sdn_reservation_set_domain(&file, if_given(reservation->domain));
    pb_sdn_reservation_set_name(&file, if_given(reservation->name));
    pb_sdn_reservation_set_dns(&file, if_given(reservation->dns));
    pb_sdn_reservation_set_reversedns(&file, if_given(reservation->reversedns));
    if (reservation->vmid != 0)
        pb_sdn_reservation_set_vmid(&file, reservation->vmid);
    if (reservation->held_until != 0)
        pb_sdn_reservation_set_until(&file, reservation->held_until);
    if (reservation->is_manual)
        pb_sdn_reservation_set_manual(&file, true);
    atl_property_encode(&atl_msg_sdn_v1_Reservation, &file.base, &text);
    return atl_arena_format(arena, "%s\n", text.data);
}

bool sdn_reservation_is_usable(const struct sdn_reservation *reservation)
{
    return !reservation->is_unreadable && reservation->state != SDN_CLAIMED &&
           reservation->state != SDN_RELEASED;
}

bool sdn_reservation_is_in_dns(const struct sdn_reservation *reservation)
{
    return reservation->dns[0] != '\0' || reservation->reversedns[0] != '\0';
}

/* --- all reservations --- */

void sdn_reservations_add(struct sdn_reservations *all, const struct sdn_reservation *reservation,
                          struct atl_arena *arena)
{
    ATL_PUSH(arena, all, *reservation);
}

static int compare_place(const struct sdn_reservation *reservation, const char *zone,
                         const struct atl_cidr *address)
{
    const int order = strcmp(reservation->zone, zone);
    return order != 0 ? order : atl_cidr_order(&reservation->address, address);
}

static int by_place(const void *a, const void *b)
{
    const struct sdn_reservation *right = b;
    return compare_place(a, right->zone, &right->address);
}

static int by_mac(const void *a, const void *b)
{
    const struct sdn_reservation *left = *(const struct sdn_reservation *const *)a;
    const struct sdn_reservation *right = *(const struct sdn_reservation *const *)b;
    const int order = strcmp(left->mac, right->mac);
    return order != 0 ? order : ATL_COMPARE(left, right);
}

void sdn_reservations_index(struct sdn_reservations *all, struct atl_arena *arena)
{
    if (all->count == 0)
        return;
    qsort(all->items, all->count, sizeof *all->items, by_place);
    all->by_mac = atl_arena_array(arena, const struct sdn_reservation *, all->count);
    for (size_t i = 0; i < all->count; i++)
        all->by_mac[i] = &all->items[i];
    qsort(all->by_mac, all->count, sizeof(void *), by_mac);
}

/* The position of the first reservation that is not smaller. */
static size_t find_position(const struct sdn_reservations *all, const char *zone,
                            const struct atl_cidr *address)
{
    size_t low = 0;
    for (size_t high = all->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (compare_place(&all->items[middle], zone, address) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct sdn_reservation *sdn_reservations_find(const struct sdn_reservations *all, const char *zone,
                                                    const struct atl_cidr *address)
{
    const size_t at = find_position(all, zone, address);
    return at < all->count && compare_place(&all->items[at], zone, address) == 0 ? &all->items[at] : NULL;
}

struct sdn_reservation_range sdn_reservations_within(const struct sdn_reservations *all, const char *zone,
                                                     const struct atl_cidr *network)
{
    const struct atl_cidr last = atl_cidr_last(network, 0);
    const size_t begin = find_position(all, zone, network);
    const size_t end = find_position(all, zone, &last) + (sdn_reservations_find(all, zone, &last) != NULL);
    return (struct sdn_reservation_range){.items = end > begin ? &all->items[begin] : NULL,
                                          .count = end - begin};
}

const struct sdn_reservation *sdn_reservations_next_of(const struct sdn_reservations *all, const char *vnet,
                                                       const char *mac, size_t *at)
{
    for (size_t high = all->count; *at < high;) {
        const size_t middle = *at + (high - *at) / 2;
        if (strcmp(all->by_mac[middle]->mac, mac) < 0)
            *at = middle + 1;
        else
            high = middle;
    }
    while (*at < all->count && strcmp(all->by_mac[*at]->mac, mac) == 0) {
        const struct sdn_reservation *found = all->by_mac[(*at)++];
        if (found->state != SDN_RELEASED && strcmp(found->vnet, vnet) == 0)
            return found;
    }
    return NULL;
}
