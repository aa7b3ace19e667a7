/* Client addresses and trusted proxies. */
#include "http/core/address.h"

#include <string.h>

#include "pure/base/fnv.h"

constexpr int NETWORK_BYTES = 8;

uint64_t atl_http_address_key(const struct atl_ip *address, uint64_t seed)
{
    return atl_fnv64(seed, address->bytes, atl_ip_is_v4(address) ? sizeof address->bytes : NETWORK_BYTES);
}

enum atl_code atl_http_proxies_from_text(const char *text, struct atl_http_proxies *ret_proxies,
                                         struct atl_error *err)
{
    static const char separators[] = ", \t";
    struct atl_http_proxies proxies = {0};
    for (text += strspn(text, separators); *text != '\0'; text += strspn(text, separators)) {
        size_t length = strcspn(text, separators);
        if (proxies.count == ATL_HTTP_PROXIES_MAX)
            return atl_fail(err, ATL_E_LIMIT, "trusted-proxies", "--trusted-proxies takes at most %d entries",
                            ATL_HTTP_PROXIES_MAX);
        if (!atl_ip_network_from_text(text, length, &proxies.networks[proxies.count++]))
            return atl_fail(err, ATL_E_INVALID, "trusted-proxies",
                            "--trusted-proxies: '%.*s' is not an IP address or a network such as 10.0.0.0/24",
                            (int)length, text);
        text += length;
    }
    *ret_proxies = proxies;
    return ATL_OK;
}

bool atl_http_proxies_trust(const struct atl_http_proxies *proxies, const struct atl_ip *address)
{
    for (size_t i = 0; i < proxies->count; i++)
        if (atl_ip_network_covers(&proxies->networks[i], address))
            return true;
    return false;
}

/* One entry of the list. Some proxies add the port: "10.0.0.1:80", "[fd00::1]:80". */
static bool read_hop(const char *text, struct atl_ip *ret_address)
{
    text += strspn(text, " \t");
    if (text[0] == '[')
        return atl_ip_from_text(text + 1, strcspn(text + 1, "],"), ret_address);
    return atl_ip_from_text(text, strcspn(text, ", \t"), ret_address) ||
           atl_ip_from_text(text, strcspn(text, ",:"), ret_address);
}

/* Scans one header line from right to left. Returns true if the search continues in the previous line. */
static bool follow_hops(const struct atl_http_proxies *proxies, const char *list, struct atl_ip *client)
{
    for (size_t at = strlen(list) + 1; at-- > 0;) {
        if (at > 0 && list[at - 1] != ',')
            continue;
        if (!atl_http_proxies_trust(proxies, client) || !read_hop(list + at, client))
            return false;
    }
    return true;
}

struct atl_ip atl_http_proxies_client(const struct atl_http_proxies *proxies, const struct atl_ip *peer,
                                      const struct atl_http_head *head)
{
    struct atl_ip client = *peer;
    for (size_t i = head->header_count; i-- > 0;)
        if (strcmp(head->headers[i].name, "x-forwarded-for") == 0 &&
            !follow_hops(proxies, head->headers[i].value, &client))
            break;
    return client;
}
