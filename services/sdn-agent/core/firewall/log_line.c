/* Describes a logged packet, and reads counters; see log_line.h. */
#include "core/firewall/log_line.h"

#include <stdlib.h>
#include <string.h>

#include "core/firewall/words.h"
#include "pure/base/big_endian.h"
#include "pure/formats/ip.h"

constexpr int IPV4 = 0x0800;
constexpr int IPV6 = 0x86dd;
constexpr int IPV4_BYTES = 20;
constexpr int IPV6_BYTES = 40;

static void write_transport(int protocol, const uint8_t *bytes, size_t size, struct atl_buf *out)
{
    static const char *const names[UINT8_MAX + 1] = {
        [SDN_FW_TCP] = "TCP", [SDN_FW_UDP] = "UDP", [SDN_FW_ICMP] = "ICMP", [SDN_FW_ICMP6] = "ICMPV6"};
    static const char *const flags[] = {"FIN", "SYN", "RST", "PSH", "ACK", "URG"};
    if (names[protocol] != NULL)
        atl_buf_printf(out, " PROTO=%s", names[protocol]);
    else
        atl_buf_printf(out, " PROTO=%d", protocol);
    if (size >= 4 && sdn_fw_has_ports(protocol))
        atl_buf_printf(out, " SPT=%" PRIu64 " DPT=%" PRIu64, atl_big_endian_get(bytes, 2),
                       atl_big_endian_get(bytes + 2, 2));
    if (size >= 2 && (protocol == SDN_FW_ICMP || protocol == SDN_FW_ICMP6))
        atl_buf_printf(out, " TYPE=%u CODE=%u", bytes[0], bytes[1]);
    for (size_t i = 0; i < ATL_COUNT(flags) && size >= 14 && protocol == SDN_FW_TCP; i++)
        if ((bytes[13] & 1U << i) != 0)
            atl_buf_printf(out, " %s", flags[i]);
}

static void write_packet(const struct sdn_fw_logged *logged, struct atl_buf *out)
{
    const uint8_t *bytes = logged->packet;
    const bool is_old = logged->ether_type == IPV4;
    if (is_old ? logged->size < IPV4_BYTES : logged->ether_type != IPV6 || logged->size < IPV6_BYTES) {
        atl_buf_printf(out, " ETHERTYPE=0x%04x", logged->ether_type);
        return;
    }

    const size_t size = is_old ? 4 : 16;
    const struct atl_cidr source = atl_cidr_from_bytes(bytes + (is_old ? 12 : 8), size);
    const struct atl_cidr dest = atl_cidr_from_bytes(bytes + (is_old ? 16 : 24), size);
    atl_buf_printf(out, " SRC=%s DST=%s LEN=%" PRIu64 " TTL=%u", source.text, dest.text,
                   is_old ? atl_big_endian_get(bytes + 2, 2) : atl_big_endian_get(bytes + 4, 2) + IPV6_BYTES,
                   bytes[is_old ? 8 : 7]);
    size_t header = is_old ? 4U * (bytes[0] & 0x0fU) : IPV6_BYTES;
    if (header > logged->size || (is_old && (atl_big_endian_get(bytes + 6, 2) & 0x1fff) != 0))
        header = logged->size;
    write_transport(bytes[is_old ? 9 : 6], bytes + header, logged->size - header, out);
}

void sdn_fw_log_line_write(const struct sdn_fw_logged *logged, struct atl_buf *out)
{
    const char *parts[4] = {logged->prefix};
    for (size_t i = 1; i < ATL_COUNT(parts) && parts[i - 1] != NULL && parts[i - 1][0] == ':'; i++)
        parts[i] = strchr(parts[i - 1] + 1, ':');
    if (parts[3] == NULL || strchr(logged->prefix, '\n') != NULL)
        return;
    for (size_t i = 0; i < 3; i++)
        atl_buf_printf(out, "%.*s ", (int)(parts[i + 1] - parts[i] - 1), parts[i] + 1);
    atl_buf_printf(out, "%s%sIN=%s OUT=%s", logged->time, parts[3] + 1, logged->in, logged->out);
    write_packet(logged, out);
    atl_buf_char(out, '\n');
}

void sdn_fw_counters_read(const char *listing,
                          void (*fn)(const char *id, uint64_t packets, uint64_t bytes, void *user),
                          void *user)
{
    static const char start[] = "counter packets ";
    static const char comment[] = " comment \"";
    for (const char *line = listing; *line != '\0'; line += strspn(line, "\n")) {
        const size_t length = strcspn(line, "\n");
        const char *at = memmem(line, length, start, strlen(start));
        line += length;
        if (at == NULL)
            continue;
        char *end = NULL;
        char id[16] = "";
        const uint64_t packets = strtoull(at + strlen(start), &end, 10);
        const uint64_t bytes = strtoull(end + strcspn(end, "0123456789\n"), NULL, 10);
        const char *name = memmem(end, strcspn(end, "\n"), comment, strlen(comment));
        if (name == NULL || strcspn(name + strlen(comment), "\"") >= sizeof id)
            continue;
        memcpy(id, name + strlen(comment), strcspn(name + strlen(comment), "\""));
        fn(id, packets, bytes, user);
    }
}
