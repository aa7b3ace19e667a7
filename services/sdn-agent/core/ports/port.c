/* Reads and writes the settings of ports; see port.h. */
#include "core/ports/port.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

/* The flags that only a record has. */
#define FOLLOWS  ",follows=1"
#define UNTAGGED ",untagged=1"

constexpr int MEGABYTE = 1 << 20;
constexpr int RATE_MIN_BYTES_S = 1024;
constexpr int RATE_MAX_MB_S = 1000000;
constexpr int MTU_MAX = 65535;

/* Reads at most `digits` digits without a leading zero, and advances *at. */
static bool read_digits(const char **at, size_t digits, uint32_t *ret_value)
{
    const size_t length = strspn(*at, "0123456789");
    if (length == 0 || length > digits || (length > 1 && **at == '0'))
        return false;
    *ret_value = 0;
    for (size_t i = 0; i < length; i++)
        *ret_value = *ret_value * 10 + (uint32_t)((*at)[i] - '0');
    *at += length;
    return true;
}

/* --- names --- */

bool sdn_port_name_read(const char *name, const char *prefix, uint32_t *ret_vmid, uint32_t *ret_nic)
{
    uint32_t vmid = 0;
    uint32_t nic = 0;
    if (!atl_text_begins(name, prefix) || strlen(name) >= SDN_NAME_MAX)
        return false;
    const char *at = name + strlen(prefix);
    if (!read_digits(&at, 9, &vmid) || vmid < 100 || *at++ != 'i' || !read_digits(&at, 2, &nic) ||
        *at != '\0')
        return false;
    if (ret_vmid != NULL)
        *ret_vmid = vmid;
    if (ret_nic != NULL)
        *ret_nic = nic;
    return true;
}

bool sdn_is_port_name(const char *name)
{
    return sdn_port_name_read(name, "tap", NULL, NULL) || sdn_port_name_read(name, "veth", NULL, NULL);
}

void sdn_port_queue_name(const char *port, char ret_name[SDN_NAME_MAX])
{
    (void)snprintf(ret_name, SDN_NAME_MAX, "ifb%.12s", port + strcspn(port, "0123456789"));
}

static bool set_name(struct sdn_port *port, bool container)
{
    return snprintf(port->name, sizeof port->name, "%s%" PRIu32 "i%" PRIu32, container ? "veth" : "tap",
                    port->vmid, port->nic) < SDN_NAME_MAX &&
           port->vmid >= 100;
}

bool sdn_port_relay_names(const struct sdn_port *port, struct sdn_port_relay *ret_relay)
{
    static const char *const prefixes[] = {"fwbr", "fwln", "fwpr"};
    char *const names[] = {ret_relay->bridge, ret_relay->near, ret_relay->far};
    *ret_relay = (struct sdn_port_relay){0};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        char whole[2 * SDN_NAME_MAX];
        if (snprintf(whole, sizeof whole, "%s%" PRIu32 "%c%" PRIu32, prefixes[i], port->vmid,
                     i == 2 ? 'p' : 'i', port->nic) >= SDN_NAME_MAX)
            return false;
        memcpy(names[i], whole, strlen(whole) + 1);
    }
    return true;
}

/* --- VLANs --- */

void sdn_vlans_add(struct sdn_vlans *vlans, uint32_t first, uint32_t last)
{
    for (uint32_t id = first; id <= last && id <= SDN_VLAN_MAX; id++)
        vlans->bits[id / 8] |= (uint8_t)(1U << id % 8);
}

bool sdn_vlans_has(const struct sdn_vlans *vlans, uint32_t id)
{
    return id <= SDN_VLAN_MAX && (vlans->bits[id / 8] >> id % 8 & 1) != 0;
}

bool sdn_vlans_read(const char *trunks, struct sdn_vlans *vlans)
{
    for (const char *at = trunks;; at++) {
        uint32_t first = 0;
        if (!read_digits(&at, 4, &first))
            return false;
        uint32_t last = first;
        if (*at == '-') {
            at++;
            if (!read_digits(&at, 4, &last))
                return false;
        }
        if (first == 0 || last < first || last > SDN_VLAN_MAX)
            return false;
        sdn_vlans_add(vlans, first, last);
        if (*at != ';')
            return *at == '\0';
    }
}

/* --- values --- */

/* A rate beyond any link is no limit. */
static uint64_t rate_bytes_s(double megabytes_s)
{
    if (!(megabytes_s > 0 && megabytes_s <= RATE_MAX_MB_S))
        return 0;
    const uint64_t bytes_s = (uint64_t)(megabytes_s * MEGABYTE);
    return bytes_s > RATE_MIN_BYTES_S ? bytes_s : RATE_MIN_BYTES_S;
}

/* Ignores a text that is no MAC address. */
static void set_mac(struct sdn_port *port, const char *text)
{
    if (text == NULL || strlen(text) != SDN_MAC_SIZE - 1)
        return;
    for (size_t i = 0; i < SDN_MAC_SIZE - 1; i++) {
        if (i % 3 == 2 ? text[i] != ':' : atl_hex_value(text[i]) < 0)
            return;
    }
    for (size_t i = 0; i < SDN_MAC_SIZE; i++)
        port->mac[i] = (char)(text[i] >= 'a' ? text[i] - 'a' + 'A' : text[i]);
}

static bool set_bridge(struct sdn_port *port, const char *name)
{
    return sdn_name_ok(name, strlen(name)) && strpbrk(name, ",=") == NULL &&
           atl_copy(port->bridge, sizeof port->bridge, name);
}

static bool read_number(const char *text, uint32_t max, uint32_t *ret_value)
{
    uint64_t value = 0;
    if (!atl_uint_from_text(text, &value) || value > max)
        return false;
    *ret_value = (uint32_t)value;
    return true;
}

enum atl_code sdn_port_from_request(const Atoll__Network__V1__PortsRequest *request, size_t at,
                                    struct sdn_port *ret_port, struct atl_error *err)
{
    const Atoll__Network__V1__Nic *nic = request->nic[at];
    struct sdn_vlans vlans = {0};
    struct sdn_port port = {.vmid = request->vmid,
                            .nic = nic->index,
                            .tag = nic->tag,
                            .mtu = nic->mtu > 1 ? nic->mtu : 0,
                            .rate_bytes_s = rate_bytes_s(nic->rate),
                            .trunks = nic->trunks,
                            .address = {nic->ip, nic->ip6},
                            .hostname = request->hostname,
                            .link_down = nic->link_down,
                            .has_firewall = nic->firewall,
                            .follows_guest = !nic->has_firewall};
    set_mac(&port, nic->mac);
    if (!set_name(&port, request->container))
        return atl_fail(err, ATL_E_INVALID, NULL, "the guest's id is too long for the name of its link");
    if (nic->bridge != NULL && !set_bridge(&port, nic->bridge))
        return atl_fail(err, ATL_E_INVALID, NULL, ATL_CODED("no-such-bridge", "bridge '%s' does not exist"),
                        nic->bridge);
    if (nic->trunks != NULL && !sdn_vlans_read(nic->trunks, &vlans))
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            ATL_CODED("vm-trunks-range", "trunks must be VLANs from 1 to 4094, such as 10;20-29"));
    *ret_port = port;
    return ATL_OK;
}

struct sdn_port sdn_port_copy(const struct sdn_port *port, struct atl_arena *arena)
{
    struct sdn_port copy = *port;
    const char **texts[] = {&copy.trunks, &copy.address[ATL_IPV4], &copy.address[ATL_IPV6]};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        *texts[i] = atl_arena_copy_text(arena, *texts[i]);
    copy.hostname = NULL;
    return copy;
}

/* --- texts --- */

/* Returns false if the port must not be used. A VLAN that cannot be read must not leave it untagged. */
static bool read_setting(const char *key, const char *value, struct sdn_port *port)
{
    double rate = 0;
    if (strcmp(key, "bridge") == 0)
        return set_bridge(port, value);
    if (strcmp(key, "tag") == 0)
        return read_number(value, SDN_VLAN_MAX, &port->tag);
    if (strcmp(key, "trunks") == 0) {
        port->trunks = value;
        return sdn_vlans_read(value, &(struct sdn_vlans){0});
    }
    if (strcmp(key, "firewall") == 0) {
        port->has_firewall = strcmp(value, "0") != 0;
        port->follows_guest = false;
        return true;
    }
    if (strcmp(key, "mtu") == 0)
        port->mtu = read_number(value, MTU_MAX, &port->mtu) && port->mtu > 1 ? port->mtu : 0;
    else if (strcmp(key, "rate") == 0)
        port->rate_bytes_s = atl_double_from_text(value, &rate) ? rate_bytes_s(rate) : 0;
    else if (strcmp(key, "link_down") == 0)
        port->link_down = strcmp(value, "1") == 0;
    else if (strcmp(key, "ip") == 0 || strcmp(key, "ip6") == 0)
        port->address[key[2] == '6' ? ATL_IPV6 : ATL_IPV4] = value;
    else
        set_mac(port, value); /* its key is hwaddr, macaddr or the model */
    return true;
}

/* Splits "a=b,c=d" in place. */
static bool read_settings(char *text, struct sdn_port *port)
{
    for (char *key = text, *next = NULL; key != NULL; key = next) {
        next = strchr(key, ',');
        if (next != NULL)
            *next++ = '\0';
        char *value = strchr(key, '=');
        if (value == NULL)
            continue;
        *value++ = '\0';
        if (!read_setting(key, value, port))
            return false;
    }
    return true;
}

static void read_nic_line(char *line, uint32_t vmid, bool container, struct atl_arena *arena,
                          struct sdn_ports *ports)
{
    struct sdn_port port = {.vmid = vmid, .follows_guest = true};
    const char *at = line + strlen("net");
    if (!read_digits(&at, 2, &port.nic) || !atl_text_begins(at, ": ") || ports->count >= SDN_PORTS_MAX ||
        !read_settings(line + (at - line) + 2, &port) || port.bridge[0] == '\0' ||
        !set_name(&port, container))
        return;
    ATL_APPEND(arena, ports->ports, ports->count, &ports->capacity, port);
}

void sdn_ports_read(const char *text, size_t length, uint32_t vmid, bool container, struct atl_arena *arena,
                    struct sdn_ports *ports)
{
    const char *name_key = container ? "hostname: " : "name: ";
    const size_t key_size = strlen(name_key);
    const size_t first = ports->count;
    const char *hostname = NULL;
    for (size_t at = 0; at < length && text[at] != '[';) { /* snapshots and pending changes follow */
        const char *line = text + at;
        const char *stop = memchr(line, '\n', length - at);
        const size_t size = stop != NULL ? (size_t)(stop - line) : length - at;
        if (size > 4 && memcmp(line, "net", 3) == 0)
            read_nic_line(atl_arena_strndup(arena, line, size), vmid, container, arena, ports);
        else if (size > key_size && memcmp(line, name_key, key_size) == 0)
            hostname = atl_arena_strndup(arena, line + key_size, size - key_size);
        at += size + 1;
    }
    for (size_t i = first; i < ports->count; i++)
        ports->ports[i].hostname = hostname;
}

const char *sdn_port_record_to_text(const struct sdn_port_record *record, struct atl_arena *arena)
{
    const struct sdn_port *port = &record->port;
    const bool may_filter = port->has_firewall || port->follows_guest;
    const char *filter =
        atl_arena_format(arena, ",firewall=%d%s%s", port->has_firewall, port->follows_guest ? FOLLOWS : "",
                         port->is_untagged ? UNTAGGED : "");
    for (enum atl_ip_family family = 0; family < ATL_IP_FAMILIES && may_filter; family++)
        if (port->address[family] != NULL)
            filter = atl_arena_format(arena, "%s,%s=%.*s", filter, family == ATL_IPV4 ? "ip" : "ip6",
                                      (int)strcspn(port->address[family], ",\n"), port->address[family]);
    return atl_arena_format(
        arena, "%d %d %u %d %" PRIu64 " mac=%s,tag=%" PRIu32 ",mtu=%" PRIu32 ",link_down=%d%s%s%s%s%s\n",
        record->index, record->bridge_index, (unsigned int)record->attachment, record->is_stale,
        port->rate_bytes_s, port->mac, port->tag, port->mtu, port->link_down, filter,
        port->bridge[0] != '\0' ? ",bridge=" : "", port->bridge, port->trunks != NULL ? ",trunks=" : "",
        port->trunks ?: "");
}

bool sdn_port_record_from_text(const char *name, const char *text, struct atl_arena *arena,
                               struct sdn_port_record *ret_record)
{
    enum { INDEX, BRIDGE_INDEX, ATTACHMENT, STALE, RATE, NUMBERS };
    struct sdn_port_record record = {0};
    struct sdn_port *port = &record.port;
    uint64_t numbers[NUMBERS];
    for (size_t i = 0; i < NUMBERS; i++) {
        const size_t length = strcspn(text, " ");
        if (text[length] != ' ' || !atl_uint_from_text(atl_arena_strndup(arena, text, length), &numbers[i]) ||
            (i != RATE && numbers[i] > INT32_MAX))
            return false;
        text += length + 1;
    }
    if (!sdn_port_name_read(name, name[0] == 't' ? "tap" : "veth", &port->vmid, &port->nic) ||
        numbers[ATTACHMENT] >= SDN_ATTACHMENTS || strchr(text, '\n') == NULL ||
        !read_settings(atl_arena_strndup(arena, text, strcspn(text, "\n")), port))
        return false;
    (void)atl_copy(port->name, sizeof port->name, name); /* its length was checked */
    port->rate_bytes_s = numbers[RATE];
    port->follows_guest = strstr(text, FOLLOWS) != NULL;
    port->is_untagged = strstr(text, UNTAGGED) != NULL;
    record.lacks_switch = strstr(text, ",firewall=") == NULL;
    record.index = (int)numbers[INDEX];
    record.bridge_index = (int)numbers[BRIDGE_INDEX];
    record.attachment = (enum sdn_attachment)numbers[ATTACHMENT];
    record.is_stale = numbers[STALE] != 0;
    *ret_record = record;
    return true;
}
