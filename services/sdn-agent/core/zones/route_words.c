/* The conditions and changes of route maps. */
#include <string.h>

#include "core/zones/check.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/formats/format.h"

static const struct sdn_route_word matches[] = {
    {"route-type", "evpn route-type", SDN_WORD, "ead macip multicast es prefix"},
    {"vni", "evpn vni", SDN_NUMBER, NULL},
    {"ip-address-prefix-list", "ip address prefix-list", SDN_PREFIX_LIST, NULL},
    {"ip6-address-prefix-list", "ipv6 address prefix-list", SDN_PREFIX_LIST, NULL},
    {"ip-next-hop-prefix-list", "ip next-hop prefix-list", SDN_PREFIX_LIST, NULL},
    {"ip6-next-hop-prefix-list", "ipv6 next-hop prefix-list", SDN_PREFIX_LIST, NULL},
    {"ip-next-hop-address", "ip next-hop address", SDN_IPV4, NULL},
    {"ip6-next-hop-address", "ipv6 next-hop address", SDN_IPV6, NULL},
    {"metric", "metric", SDN_NUMBER, NULL},
    {"local-preference", "local-preference", SDN_NUMBER, NULL},
    {"peer", "peer", SDN_WORD, NULL},
    {"tag", "tag", SDN_NUMBER, NULL},
};

static const struct sdn_route_word changes[] = {
    {"ip-next-hop-peer-address", "ip next-hop peer-address", SDN_NO_VALUE, NULL},
    {"ip-next-hop", "ip next-hop", SDN_IPV4, NULL},
    {"ip-next-hop-unchanged", "ip next-hop unchanged", SDN_NO_VALUE, NULL},
    {"ip6-next-hop-peer-address", "ipv6 next-hop peer-address", SDN_NO_VALUE, NULL},
    {"ip6-next-hop-prefer-global", "ipv6 next-hop prefer-global", SDN_NO_VALUE, NULL},
    {"ip6-next-hop", "ipv6 next-hop global", SDN_IPV6, NULL},
    {"local-preference", "local-preference", SDN_NUMBER, NULL},
    {"tag", "tag", SDN_NUMBER, NULL},
    {"weight", "weight", SDN_NUMBER, NULL},
    {"metric", "metric", SDN_NUMBER, "rtt +rtt -rtt"},
    {"src", "src", SDN_IP, NULL},
};

const struct sdn_route_word *sdn_route_word(bool is_match, const char *key)
{
    const struct sdn_route_word *words = is_match ? matches : changes;
    return ATL_FIND(words, (is_match ? ATL_COUNT(matches) : ATL_COUNT(changes)), key, key);
}

static bool is_number(const struct sdn_route_word *word, const char *value)
{
    uint64_t number = 0;
    const bool is_relative = word->words != NULL && (value[0] == '+' || value[0] == '-');
    const char *digits = value + is_relative;
    return digits[0] != '+' && atl_uint_from_text(digits, &number) && number <= UINT32_MAX;
}

const char *sdn_route_value_fault(const struct sdn_route_word *word, const char *value)
{
    if (value == NULL)
        return word->value == SDN_NO_VALUE ? NULL : "a value";
    if (sdn_list_has(word->words, value))
        return NULL;
    switch (word->value) {
    case SDN_NO_VALUE:
        return "no value";
    case SDN_NUMBER:
        return is_number(word, value) ? NULL : "a number";
    case SDN_IPV4:
        return atl_format_ipv4(value, strlen(value)) ? NULL : "an IPv4 address";
    case SDN_IPV6:
        return atl_format_ipv6(value, strlen(value)) ? NULL : "an IPv6 address";
    case SDN_IP:
        return atl_format_ip(value, strlen(value)) ? NULL : "an IP address";
    case SDN_WORD:
        return word->words;
    case SDN_PREFIX_LIST:
        break;
    }
    return NULL;
}
