/* Finds the interfaces of a copied guest that would take the traffic of another guest; see twins.h. */
#include "core/guest/twins.h"

#include <string.h>
#include <strings.h>

#include "core/ct/doc.h"
#include "core/guest/guest.h"
#include "core/vm/config.h"
#include "pure/base/text.h"

/* Returns NULL for "dhcp" and the like. */
static const char *fixed_address(const char *text)
{
    return text != NULL && atl_cidr_of(text).text[0] != '\0' ? text : NULL;
}

struct compute_nics compute_nics_of_vm(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    const size_t count = config != NULL ? config->n_net : 0;
    struct compute_nics nics = {.items = atl_arena_array(arena, struct compute_nic, count + 1)};
    for (size_t i = 0; i < count; i++) {
        Atoll__Qemu__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            nics.items[nics.count++] = (struct compute_nic){.index = config->net[i]->index,
                                                            .bridge = net->bridge,
                                                            .tag = net->tag,
                                                            .mac = &net->macaddr,
                                                            .has_link_down = &net->has_link_down,
                                                            .link_down = &net->link_down};
    }
    for (size_t i = 0; count > 0 && i < config->n_ipconfig; i++) {
        struct compute_nic *nic = compute_nics_find(nics, config->ipconfig[i]->index);
        if (nic == NULL || config->ipconfig[i]->value == NULL)
            continue;
        nic->ip[ATL_IPV4] = fixed_address(config->ipconfig[i]->value->ip);
        nic->ip[ATL_IPV6] = fixed_address(config->ipconfig[i]->value->ip6);
    }
    return nics;
}

struct compute_nics compute_nics_of_ct(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    const size_t count = config != NULL ? config->n_net : 0;
    struct compute_nics nics = {.items = atl_arena_array(arena, struct compute_nic, count + 1)};
    for (size_t i = 0; i < count; i++) {
        Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            nics.items[nics.count++] =
                (struct compute_nic){.index = config->net[i]->index,
                                     .bridge = net->bridge,
                                     .tag = net->tag,
                                     .mac = &net->hwaddr,
                                     .ip = {fixed_address(net->ip), fixed_address(net->ip6)},
                                     .has_link_down = &net->has_link_down,
                                     .link_down = &net->link_down};
    }
    return nics;
}

static struct compute_nics read_nics(bool is_vm, const char *text, struct atl_arena *arena,
                                     bool *ret_is_template)
{
    struct compute_file file;
    struct compute_ct_doc doc;
    if (is_vm && compute_file_read(text, strlen(text), arena, &file, NULL) == ATL_OK) {
        *ret_is_template = file.main->config->template_;
        return compute_nics_of_vm(file.main->config, arena);
    }
    if (!is_vm && compute_ct_doc_read(text, strlen(text), arena, &doc, NULL) == ATL_OK) {
        *ret_is_template = doc.now->config->template_;
        return compute_nics_of_ct(doc.now->config, arena);
    }
    return (struct compute_nics){0};
}

struct compute_nics compute_nics_of_text(bool is_vm, const char *text, struct atl_arena *arena)
{
    return read_nics(is_vm, text, arena, &(bool){false});
}

struct compute_nic *compute_nics_find(struct compute_nics nics, uint32_t index)
{
    for (size_t i = 0; i < nics.count; i++)
        if (nics.items[i].index == index)
            return &nics.items[i];
    return NULL;
}

/* --- the comparison --- */

static bool shares_mac(const struct compute_nic *one, const struct compute_nic *other)
{
    return *one->mac != NULL && *other->mac != NULL && strcasecmp(*one->mac, *other->mac) == 0;
}

/* Returns the address of `one` that both interfaces would answer for, or NULL. */
static const char *find_shared_ip(const struct compute_nic *one, const struct compute_nic *other)
{
    if (*one->link_down || *other->link_down || one->bridge == NULL ||
        !atl_text_is(one->bridge, other->bridge) || one->tag != other->tag)
        return NULL;
    for (size_t i = 0; i < ATL_IP_FAMILIES; i++)
        if (one->ip[i] != NULL && other->ip[i] != NULL &&
            strcmp(atl_cidr_of(one->ip[i]).text, atl_cidr_of(other->ip[i]).text) == 0)
            return one->ip[i];
    return NULL;
}

/* Spares the parsing of most files. An IPv6 address has many spellings. */
static bool may_share_address(struct compute_nics nics, const char *text)
{
    for (size_t i = 0; i < nics.count; i++) {
        const struct compute_nic *nic = &nics.items[i];
        if ((*nic->mac != NULL && strcasestr(text, *nic->mac) != NULL) ||
            (nic->ip[ATL_IPV4] != NULL && strstr(text, atl_cidr_of(nic->ip[ATL_IPV4]).text) != NULL) ||
            (nic->ip[ATL_IPV6] != NULL && strstr(text, "ip6=") != NULL))
            return true;
    }
    return false;
}

/* holder 0: `other` belongs to the overwritten guest. */
static void compare_nic(struct compute_nic *nic, const struct compute_nic *other, uint32_t holder)
{
    const bool has_mac = shares_mac(nic, other);
    const char *ip = find_shared_ip(nic, other);
    nic->owns_mac |= holder == 0 && has_mac;
    nic->owns_ip |= holder == 0 && ip != NULL;
    if (holder != 0 && has_mac)
        nic->conflict.mac_holder = holder;
    if (holder != 0 && ip != NULL) {
        nic->conflict.ip_holder = holder;
        nic->conflict.ip = ip;
    }
}

void compute_nics_compare(struct compute_nics nics, uint32_t vmid, const char *path, const char *text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t holder = compute_guest_vmid_from_path(path);
    bool is_template = false;
    if (holder == 0 || !may_share_address(nics, text))
        return;
    const struct compute_nics others =
        read_nics(strstr(path, "/qemu-server/") != NULL, text, &arena, &is_template);
    for (size_t i = 0; !is_template && i < nics.count; i++)
        for (size_t k = 0; k < others.count; k++)
            compare_nic(&nics.items[i], &others.items[k], holder != vmid ? holder : 0);
}

struct compute_nic_conflict compute_nic_find_conflict(struct compute_nics compared,
                                                      const struct compute_nic *nic)
{
    const struct compute_nic *saved = compute_nics_find(compared, nic->index);
    struct compute_nic_conflict conflict = {0};
    if (saved == NULL)
        return conflict;
    if (!saved->owns_mac && shares_mac(nic, saved))
        conflict.mac_holder = saved->conflict.mac_holder;
    const char *ip = saved->conflict.ip;
    if (!saved->owns_ip && ip != NULL &&
        (atl_text_is(ip, nic->ip[ATL_IPV4]) || atl_text_is(ip, nic->ip[ATL_IPV6]))) {
        conflict.ip_holder = saved->conflict.ip_holder;
        conflict.ip = ip;
    }
    return conflict;
}

/* --- the remedy --- */

char *compute_nic_disconnect(const struct compute_nic *nic, struct compute_nic_conflict conflict,
                             struct atl_arena *arena)
{
    *nic->has_link_down = *nic->link_down = true;
    return atl_arena_format(arena,
                            "net%" PRIu32 " is disconnected, because guest %" PRIu32
                            " has the address %s; change the address, and remove link_down",
                            nic->index, conflict.ip_holder, conflict.ip);
}

char **compute_nics_disconnect_clone(struct compute_nics nics, uint32_t source, struct atl_arena *arena)
{
    char **warnings = atl_arena_array(arena, char *, nics.count + 1);
    for (size_t i = 0, count = 0; i < nics.count; i++) {
        const struct compute_nic_conflict conflict = {.ip_holder = source,
                                                      .ip = find_shared_ip(&nics.items[i], &nics.items[i])};
        if (conflict.ip != NULL)
            warnings[count++] = compute_nic_disconnect(&nics.items[i], conflict, arena);
    }
    return warnings;
}

char *compute_nic_disconnect_in_text(const char *text, uint32_t index, struct atl_arena *arena)
{
    const char *key = atl_arena_format(arena, "net%" PRIu32 ":", index);
    const char *line = text;
    while (*line != '\0' && !atl_text_begins(line, key))
        line += strcspn(line, "\n") + (line[strcspn(line, "\n")] != '\0');
    if (*line == '\0')
        return atl_arena_strdup(arena, text);
    const char *end = line + strcspn(line, "\r\n");
    const char *flag = strstr(line, "link_down=");
    if (flag == NULL || flag > end)
        return atl_arena_format(arena, "%.*s,link_down=1%s", (int)(end - text), text, end);
    return atl_arena_format(arena, "%.*slink_down=1%s", (int)(flag - text), text,
                            flag + strcspn(flag, ",\r\n"));
}
