/* Finds the addresses in the file of a guest; see addresses.h. */
#include "core/view/addresses.h"

#include <string.h>

#include "pure/base/text.h"

constexpr int MAC_LENGTH = 17;

static void append(struct atl_buf *list, const char *value, size_t length)
{
    if (list->length > 0)
        atl_buf_char(list, ',');
    atl_buf_add(list, value, length);
}

/* The key of a hardware address is hwaddr, macaddr or the model of the card. */
static void read_part(const char *part, struct atl_buf *macs, struct atl_buf *ips)
{
    const char *value = part + strcspn(part, "=,\n");
    if (*value++ != '=')
        return;
    size_t length = strspn(value, "0123456789abcdefABCDEF:.");
    if (atl_text_begins(part, "ip=") || atl_text_begins(part, "ip6=")) {
        if (value[length] == '/')
            append(ips, value, length);
    } else if (length == MAC_LENGTH && value[2] == ':' && !atl_text_begins(part, "gw")) {
        append(macs, value, length);
    }
}

static void read_line(const char *line, struct atl_buf *macs, struct atl_buf *ips)
{
    for (const char *at = line + strcspn(line, ":\n"); *at == ':' || *at == ','; at += strcspn(at, ",\n")) {
        at += 1 + strspn(at + 1, " ");
        read_part(at, macs, ips);
    }
}

void config_addresses_read(const char *text, struct atl_buf *macs, struct atl_buf *ips)
{
    for (const char *line = text; *line != '\0' && *line != '[';) {
        if (atl_text_begins(line, "net") || atl_text_begins(line, "ipconfig"))
            read_line(line, macs, ips);
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
}
