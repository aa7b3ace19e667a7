/* What the kernel reports: logged packets and counters. */
#ifndef SDN_CORE_FIREWALL_LOG_LINE_H
#define SDN_CORE_FIREWALL_LOG_LINE_H

#include "pure/base/buf.h"

struct sdn_fw_logged {
    const char *prefix; /* ":VMID:LEVEL:CHAIN: ACTION: " */
    const char *time;
    const char *in; /* names of links, or "" */
    const char *out;
    const uint8_t *packet; /* from its network header on; any sender controls these bytes */
    size_t size;
    uint16_t ether_type;
};

/* Appends "VMID LEVEL CHAIN TIME ACTION: DETAILS" and a newline. It ignores a foreign prefix. */
void sdn_fw_log_line_write(const struct sdn_fw_logged *logged, struct atl_buf *out);

/* Calls fn for each counter with an id in the listing of a chain. */
void sdn_fw_counters_read(const char *listing,
                          void (*fn)(const char *id, uint64_t packets, uint64_t bytes, void *user),
                          void *user);

#endif
