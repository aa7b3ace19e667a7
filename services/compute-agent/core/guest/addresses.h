/* The IP addresses of a running guest, as the list of guests shows them, and the time to ask for them. */
#ifndef COMPUTE_CORE_GUEST_ADDRESSES_H
#define COMPUTE_CORE_GUEST_ADDRESSES_H

#include <stdint.h>

constexpr int COMPUTE_ADDRESSES_SIZE = 112;

struct compute_addresses {
    char text[COMPUTE_ADDRESSES_SIZE]; /* separated by commas */
};

/*
 * Appends an address that a guest has reported. Ignores NULL, loopback and link-local addresses, text with
 * characters that no address has, and an address that does not fit.
 */
void compute_addresses_add(struct compute_addresses *addresses, const char *address);

/* Returns the seconds until the next question. They are few while a guest boots and has no IPv4 address. */
uint64_t compute_addresses_pause_s(const struct compute_addresses *addresses, uint64_t uptime_s);

#endif
