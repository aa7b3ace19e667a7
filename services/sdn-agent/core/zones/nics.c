/* Reads the network interfaces from the files of guests; see nics.h. */
#include "core/zones/nics.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

constexpr int USERS_NAMED = 10;

/* `at` is the value of the line. The MAC address follows hwaddr=, macaddr= or the model's name. */
static void read_parts(const char *at, struct atl_arena *arena, struct sdn_guest_nic *nic)
{
    while (*at != '\0' && *at != '\n') {
        const size_t length = strcspn(at, ",\n");
        const char *value = memchr(at, '=', length);
        if (atl_text_begins(at, "bridge=") && value != NULL)
            nic->bridge = atl_arena_strndup(arena, value + 1, (size_t)(at + length - value - 1));
        else if ((atl_text_begins(at, "ip=") || atl_text_begins(at, "ip6=")) && value != NULL)
            nic->ip[at[2] == '6' ? ATL_IPV6 : ATL_IPV4] =
                atl_arena_strndup(arena, value + 1, (size_t)(at + length - value - 1));
        else if (atl_text_begins(at, "mtu=") && value != NULL)
            nic->mtu = (uint32_t)strtoul(value + 1, NULL, 10);
        else if (atl_text_begins(at, "tag=") && value != NULL)
            nic->tag = (uint32_t)strtoul(value + 1, NULL, 10);
        else if (value != NULL && at + length - value == (ptrdiff_t)3 * SDN_MAC_BYTES && !nic->has_mac)
            nic->has_mac = sdn_mac_from_text(value + 1, nic->mac);
        at += length + (at[length] == ',');
    }
}

/* Returns the part of the path after the node, or NULL if it is not that of a guest. */
static const char *find_kind(const char *path)
{
    const char *kind = atl_text_begins(path, "nodes/") ? strchr(path + strlen("nodes/"), '/') : NULL;
    return kind != NULL && (atl_text_begins(kind, "/lxc/") || atl_text_begins(kind, "/qemu-server/")) ? kind
                                                                                                      : NULL;
}

uint32_t sdn_guest_path_vmid(const char *path)
{
    return find_kind(path) != NULL ? (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10) : 0;
}

const char *sdn_guest_setting(const char *text, const char *key, struct atl_arena *arena)
{
    for (const char *line = text; *line != '\0' && *line != '['; line = atl_text_next_line(line)) {
        const char *value = atl_text_after(atl_text_after(line, key) ?: "", ": ");
        if (value != NULL)
            return atl_arena_strndup(arena, value, strcspn(value, "\n"));
    }
    return NULL;
}

/* Reads the number of a line such as "net0: ...". Returns the value, or NULL for another key. */
static const char *read_slot(const char *line, const char *key, uint32_t *ret_index)
{
    char *end = NULL;
    if (!atl_text_begins(line, key) || line[strlen(key)] < '0' || line[strlen(key)] > '9')
        return NULL;
    *ret_index = (uint32_t)strtoul(line + strlen(key), &end, 10);
    return end + strspn(end, ": ");
}

/* Applies a line about the whole guest, or the addresses of cloud-init, to an interface. */
static void read_guest_line(const char *line, struct atl_arena *arena, struct sdn_guest_nic *nic)
{
    const char *name_key = nic->is_container ? "hostname: " : "name: ";
    uint32_t index = 0;
    const char *value = read_slot(line, "ipconfig", &index);
    nic->is_migrating |= atl_text_begins(line, "lock: migrate");
    nic->is_template |= atl_text_begins(line, "template: 1");
    if (atl_text_begins(line, name_key))
        nic->hostname =
            atl_arena_strndup(arena, line + strlen(name_key), strcspn(line, "\n") - strlen(name_key));
    if (value == NULL || index != nic->index)
        return;
    struct sdn_guest_nic addresses = {0};
    read_parts(value, arena, &addresses);
    memcpy(nic->ip, addresses.ip, sizeof nic->ip);
}

void sdn_guest_nics_read(const char *path, const char *text, struct atl_arena *arena,
                         struct sdn_guest_nics *nics)
{
    const char *kind = find_kind(path);
    if (kind == NULL)
        return;
    const char *node = path + strlen("nodes/");
    struct sdn_guest_nic guest = {.node = atl_arena_strndup(arena, node, (size_t)(kind - node)),
                                  .vmid = sdn_guest_path_vmid(path),
                                  .is_container = atl_text_begins(kind, "/lxc/")};
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        guest.is_pending |= line[0] == '[';
        if (line[0] == '[' && !atl_text_begins(line, "[PENDING]") && !atl_text_begins(line, "[pve:pending]"))
            break;
        struct sdn_guest_nic nic = guest;
        const char *value = read_slot(line, "net", &nic.index);
        if (value != NULL)
            read_parts(value, arena, &nic);
        if (nic.bridge == NULL)
            continue;
        for (const char *other = text; *other != '\0' && *other != '['; other = atl_text_next_line(other))
            read_guest_line(other, arena, &nic);
        ATL_PUSH(arena, nics, nic);
    }
}

void sdn_guest_nics_read_all(const char *path, const char *text, struct atl_arena *arena,
                             struct sdn_guest_nics *nics)
{
    sdn_guest_nics_read(path, text, arena, nics);
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        if (line[0] != '[' || atl_text_begins(line, "[PENDING]") || line[strcspn(line, ":\n")] == ':')
            continue;
        const size_t first = nics->count;
        sdn_guest_nics_read(path, atl_text_next_line(line), arena, nics);
        for (size_t i = first; i < nics->count; i++)
            nics->items[i].snapshot = atl_arena_strndup(arena, line + 1, strcspn(line + 1, "]\n"));
    }
}

const char *sdn_guest_nics_users(const struct sdn_guest_nics *nics, const char *bridge,
                                 struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    size_t count = 0;
    for (size_t i = 0; i < nics->count; i++) {
        const struct sdn_guest_nic *nic = &nics->items[i];
        if (strcmp(nic->bridge, bridge) == 0 && ++count <= USERS_NAMED)
            atl_buf_printf(&users, "%s%s %" PRIu32 " (net%" PRIu32 "%s%s)", count > 1 ? ", " : "",
                           nic->is_container ? "container" : "VM", nic->vmid, nic->index,
                           nic->snapshot != NULL ? " in snapshot " : "", nic->snapshot ?: "");
    }
    if (count > USERS_NAMED)
        atl_buf_printf(&users, " and %zu more", count - USERS_NAMED);
    return count > 0 ? atl_arena_strdup(arena, users.data) : NULL;
}
