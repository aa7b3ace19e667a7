/* The IP addresses of a running guest; see addresses.h. */
#include "core/guest/addresses.h"

#include <string.h>

constexpr int ADDRESS_MAX = 45;
constexpr int PAUSE_MIN_S = 2;
constexpr int PAUSE_MAX_S = 120;

static bool is_reachable(const char *address)
{
    static const char *const local[] = {"127.", "169.254.", "fe80:", "FE80:", "::"};
    for (size_t i = 0; i < sizeof local / sizeof local[0]; i++)
        if (strncmp(address, local[i], strlen(local[i])) == 0)
            return false;
    return true;
}

void compute_addresses_add(struct compute_addresses *addresses, const char *address)
{
    size_t length = address != NULL ? strspn(address, "0123456789abcdefABCDEF:.") : 0;
    size_t used = strlen(addresses->text);
    if (length == 0 || length > ADDRESS_MAX || address[length] != '\0' || !is_reachable(address) ||
        used + length + 2 > sizeof addresses->text)
        return;
    if (used > 0)
        addresses->text[used++] = ',';
    memcpy(addresses->text + used, address, length + 1);
}

uint64_t compute_addresses_pause_s(const struct compute_addresses *addresses, uint64_t uptime_s)
{
    uint64_t pause_s = PAUSE_MIN_S + uptime_s / 4;
    return strchr(addresses->text, '.') != NULL || pause_s > PAUSE_MAX_S ? PAUSE_MAX_S : pause_s;
}
