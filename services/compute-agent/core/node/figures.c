/* Parses /proc/PID/cgroup and /proc/net/dev. */
#include "core/node/figures.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"

bool compute_node_parse_vm_cgroup(const char *text, char *ret_path, size_t size)
{
    const char *line = atl_text_begins(text, "0::/") ? text : strstr(text, "\n0::/");
    if (line == NULL)
        return false;
    const char *path = line + strcspn(line, "/");
    size_t length = strcspn(path, "\n");
    /* libvirt names it "machine-qemu\x2d1\x2dNAME.scope" with systemd, and "NAME.libvirt-qemu" without. */
    const char *name = memmem(path, length, "/machine-qemu", strlen("/machine-qemu"));
    if (name == NULL)
        name = memmem(path, length, ".libvirt-qemu", strlen(".libvirt-qemu"));
    if (name == NULL)
        return false;
    length = (size_t)(name + 1 - path) + strcspn(name + 1, "/\n");
    if (length >= size)
        return false;
    memcpy(ret_path, path, length);
    ret_path[length] = '\0';
    return true;
}

/* The name ends with a colon. Eight counters of received traffic follow, and then those of sent traffic. */
static bool parse_line(const char *line, size_t length, struct compute_traffic *ret_traffic)
{
    constexpr int SENT_COLUMN = 8;
    char copy[512];
    if (length >= sizeof copy)
        return false;
    memcpy(copy, line, length);
    copy[length] = '\0';
    char *at = strchr(copy, ':');
    struct compute_traffic traffic = {0};
    if (at == NULL)
        return false;
    *at++ = '\0';
    if (!atl_copy(traffic.name, sizeof traffic.name, copy + strspn(copy, " ")))
        return false;
    traffic.received_bytes = strtoull(at, &at, 10);
    for (int column = 1; column <= SENT_COLUMN; column++)
        traffic.sent_bytes = strtoull(at, &at, 10);
    *ret_traffic = traffic;
    return true;
}

bool compute_node_parse_traffic(const char **text, struct compute_traffic *ret_traffic)
{
    while (**text != '\0') {
        const char *line = *text;
        size_t length = strcspn(line, "\n");
        *text += length + (line[length] == '\n');
        if (parse_line(line, length, ret_traffic))
            return true;
    }
    return false;
}

bool compute_node_parse_guest_interface(const char *name, uint32_t *ret_vmid, uint32_t *ret_index)
{
    char copy[16];
    uint64_t vmid = 0;
    uint64_t index = 0;
    size_t prefix = atl_text_begins(name, "tap") ? 3 : 4;
    if ((prefix == 4 && !atl_text_begins(name, "veth")) || !atl_copy(copy, sizeof copy, name + prefix))
        return false;
    char *separator = strchr(copy, 'i');
    if (separator == NULL)
        return false;
    *separator = '\0';
    if (!atl_uint_from_text(copy, &vmid) || !atl_uint_from_text(separator + 1, &index) || vmid > UINT32_MAX ||
        index > UINT32_MAX)
        return false;
    *ret_vmid = (uint32_t)vmid;
    *ret_index = (uint32_t)index;
    return true;
}
