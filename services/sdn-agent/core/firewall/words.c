/* Turns names into numbers; see words.h. */
#include "core/firewall/words.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/base/number.h"

/* The tables have the form of /etc/services: a name, a number, and other names. */
static const char common_protocols[] = "tcp 6\nudp 17\nicmp 1\nicmpv6 58 ipv6-icmp\n";
static const char levels[] = "emerg 0\nalert 1\ncrit 2\nerr 3\nwarning 4\nnotice 5\ninfo 6\ndebug 7\n";
static const char icmp_types[] =
    "echo-reply 0 pong\ndestination-unreachable 3\nnetwork-unreachable 3/0\nhost-unreachable 3/1\n"
    "protocol-unreachable 3/2\nport-unreachable 3/3\nfragmentation-needed 3/4\nsource-route-failed 3/5\n"
    "network-unknown 3/6\nhost-unknown 3/7\nnetwork-prohibited 3/9\nhost-prohibited 3/10\n"
    "tos-network-unreachable 3/11\ntos-host-unreachable 3/12\ncommunication-prohibited 3/13\n"
    "host-precedence-violation 3/14\nprecedence-cutoff 3/15\nsource-quench 4\nredirect 5\n"
    "network-redirect 5/0\nhost-redirect 5/1\ntos-network-redirect 5/2\ntos-host-redirect 5/3\n"
    "echo-request 8 ping\nrouter-advertisement 9\nrouter-solicitation 10\ntime-exceeded 11\n"
    "ttl-zero-during-transit 11/0\nttl-zero-during-reassembly 11/1\nparameter-problem 12\n"
    "ip-header-bad 12/0\nrequired-option-missing 12/1\ntimestamp-request 13\ntimestamp-reply 14\n"
    "address-mask-request 17\naddress-mask-reply 18\n";
static const char icmp6_types[] =
    "destination-unreachable 1\nno-route 1/0\ncommunication-prohibited 1/1\nbeyond-scope 1/2\n"
    "address-unreachable 1/3\nport-unreachable 1/4\nfailed-policy 1/5\nreject-route 1/6\npacket-too-big 2\n"
    "time-exceeded 3\nttl-zero-during-transit 3/0\nttl-zero-during-reassembly 3/1\nparameter-problem 4\n"
    "bad-header 4/0\nunknown-header-type 4/1\nunknown-option 4/2\necho-request 128 ping\n"
    "echo-reply 129 pong\nrouter-solicitation 133\nrouter-advertisement 134\n"
    "neighbor-solicitation 135 neighbour-solicitation\nneighbor-advertisement 136 neighbour-advertisement\n"
    "redirect 137\n";

/* Returns the second column of the first line that has the name, or NULL. */
static const char *look_up(const char *table, const char *name)
{
    const size_t wanted = strlen(name);
    for (const char *line = table; *line != '\0'; line += strcspn(line, "\n"), line += *line == '\n') {
        const char *number = line + strcspn(line, " \t\n#");
        number += strspn(number, " \t");
        size_t length = 0;
        for (const char *word = line; (length = strcspn(word, " \t\n#")) > 0;
             word += length + strspn(word + length, " \t"))
            if (word != number && length == wanted && strncasecmp(word, name, length) == 0)
                return number;
    }
    return NULL;
}

static int read_number(const char *table, const char *word, uint64_t most)
{
    uint64_t number = 0;
    if (atl_uint_from_text(word, &number))
        return number <= most ? (int)number : SDN_FW_ANY;
    const char *found = look_up(table, word);
    if (found == NULL || *found < '0' || *found > '9')
        return SDN_FW_ANY;
    number = strtoull(found, NULL, 10);
    return number <= most ? (int)number : SDN_FW_ANY;
}

int sdn_fw_protocol_read(const struct sdn_fw_names *names, const char *word)
{
    const int common = read_number(common_protocols, word, UINT8_MAX);
    return common != SDN_FW_ANY ? common : read_number(names->protocols, word, UINT8_MAX);
}

int sdn_fw_level_read(const char *word)
{
    const char *found = word != NULL ? look_up(levels, word) : NULL;
    return found != NULL ? *found - '0' : SDN_FW_ANY;
}

bool sdn_fw_has_ports(int protocol)
{
    constexpr int DCCP = 33;
    constexpr int SCTP = 132;
    constexpr int UDP_LITE = 136;
    return protocol == SDN_FW_TCP || protocol == SDN_FW_UDP || protocol == DCCP || protocol == SCTP ||
           protocol == UDP_LITE;
}

bool sdn_fw_ports_read(const struct sdn_fw_names *names, const char *list, struct sdn_fw_ranges *ports,
                       struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, list);
    for (char *last; (last = strsep(&rest, ",")) != NULL;) {
        const char *first = strsep(&last, ":");
        const int from = read_number(names->services, first, UINT16_MAX);
        const int to = last != NULL ? read_number(names->services, last, UINT16_MAX) : from;
        if (from == SDN_FW_ANY || to < from)
            return false;
        sdn_fw_ranges_add(ports, &(const struct atl_ip_range){.first = (uint16_t)from, .last = (uint16_t)to},
                          arena);
    }
    sdn_fw_ranges_settle(ports, arena);
    return true;
}

bool sdn_fw_icmp_read(int protocol, const char *word, struct sdn_fw_icmp *ret_icmp)
{
    const char *found = look_up(protocol == SDN_FW_ICMP ? icmp_types : icmp6_types, word);
    const char *text = found ?: word;
    *ret_icmp = (struct sdn_fw_icmp){SDN_FW_ANY, SDN_FW_ANY};
    if (strcasecmp(word, "any") == 0)
        return true;
    for (int *part = &ret_icmp->type;; part = &ret_icmp->code) {
        const size_t digits = strspn(text, "0123456789");
        if (digits == 0 || digits > 3 || (*part = (int)strtol(text, NULL, 10)) > UINT8_MAX)
            return false;
        text += digits;
        if (*text != '/' || part == &ret_icmp->code)
            return found != NULL || *text == '\0';
        text++;
    }
}
