/*
 * Notices that an address has gone to another MAC address, and writes the frame that tells the neighbours.
 * Without it, they would send to the former holder for up to a minute.
 */
#ifndef SDN_CORE_ADDRESSES_HANDOVER_H
#define SDN_CORE_ADDRESSES_HANDOVER_H

#include "core/addresses/reservation.h"
#include "core/zones/address.h"

constexpr int SDN_FORMER_HOLDERS = 1024;
constexpr int SDN_ANNOUNCEMENT_MAX = 86;

/* The addresses that were last given up. Starts zeroed. When it is full, it forgets the oldest. */
struct sdn_former_holders {
    struct sdn_former_holder {
        char zone[SDN_NAME_MAX]; /* empty: unused */
        struct atl_cidr address;
        uint8_t mac[SDN_MAC_BYTES];
    } items[SDN_FORMER_HOLDERS];
    size_t next;
};

/* Remembers the holders of `before` that `after` lacks. */
void sdn_former_holders_add(struct sdn_former_holders *holders, const struct sdn_reservations *before,
                            const struct sdn_reservations *after);
/* Returns a reservation that has succeeded a former holder, and forgets that holder; or returns NULL. */
const struct sdn_reservation *sdn_former_holders_take(struct sdn_former_holders *holders,
                                                      const struct sdn_reservations *all);

/* Writes a gratuitous ARP request or a neighbour advertisement from the MAC address `sender`. Returns its
 * size. */
size_t sdn_announcement_write(const struct sdn_reservation *own, const uint8_t sender[SDN_MAC_BYTES],
                              uint8_t ret_frame[SDN_ANNOUNCEMENT_MAX]);

#endif
