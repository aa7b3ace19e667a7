/* The names of protocols, ports, ICMP types, log levels and macros. All names ignore case. */
#ifndef SDN_CORE_FIREWALL_WORDS_H
#define SDN_CORE_FIREWALL_WORDS_H

#include "core/firewall/ranges.h"

constexpr int SDN_FW_ANY = -1;
constexpr int SDN_FW_ICMP = 1;
constexpr int SDN_FW_TCP = 6;
constexpr int SDN_FW_UDP = 17;
constexpr int SDN_FW_ICMP6 = 58;

/* The content of /etc/protocols and /etc/services. */
struct sdn_fw_names {
    const char *protocols;
    const char *services;
};

/* These return SDN_FW_ANY for an unknown word. */
int sdn_fw_protocol_read(const struct sdn_fw_names *names, const char *word);
int sdn_fw_level_read(const char *word);

bool sdn_fw_has_ports(int protocol);
/* Reads "22,80:85,https" into empty ranges, and settles them. */
bool sdn_fw_ports_read(const struct sdn_fw_names *names, const char *list, struct sdn_fw_ranges *ports,
                       struct atl_arena *arena);

/* Each part may be SDN_FW_ANY. */
struct sdn_fw_icmp {
    int type;
    int code;
};
/* Reads a name, TYPE or TYPE/CODE. */
bool sdn_fw_icmp_read(int protocol, const char *word, struct sdn_fw_icmp *ret_icmp);

struct sdn_fw_macro {
    const char *name;
    const char *rows; /* PROTOCOL[/DPORT[/SPORT]], separated by blanks; for ICMP, DPORT is the type */
};
/* The last one has no name. */
extern const struct sdn_fw_macro sdn_fw_macros[];
const struct sdn_fw_macro *sdn_fw_macro_find(const char *name);

#endif
