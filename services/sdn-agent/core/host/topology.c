/* The stacking of interfaces; see topology.h. */
#include "core/host/topology.h"

#include <string.h>

#include "core/option.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/formats/lines.h"

bool sdn_name_list_has(const struct sdn_name_list *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], name) == 0)
            return true;
    }
    return false;
}

void sdn_name_list_add(struct sdn_name_list *list, const char *name, struct atl_arena *arena)
{
    if (sdn_name_list_has(list, name))
        return;
    ATL_PUSH(arena, list, name);
}

struct sdn_name_list sdn_name_list_read(const char *text, struct atl_arena *arena)
{
    struct sdn_name_list list = {0};
    if (text == NULL || strcmp(text, "none") == 0)
        return list;
    char *rest = atl_arena_strdup(arena, text);
    for (const char *word; list.count < SDN_IFACES_MAX && (word = atl_text_item(&rest, ",;")) != NULL;)
        sdn_name_list_add(&list, word, arena);
    return list;
}

const char *sdn_name_list_join(const struct sdn_name_list *list, const char *separator,
                               struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < list->count; i++)
        atl_buf_printf(&out, "%s%s", i > 0 ? separator : "", list->items[i]);
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : "";
}

const struct sdn_iface *sdn_host_find(const struct sdn_file *file, const char *name)
{
    const struct sdn_iface *iface = sdn_file_find(file, name);
    return iface != NULL && iface->described ? iface : NULL;
}

bool sdn_host_is(const struct sdn_iface *iface, const char *type)
{
    return iface != NULL && strcmp(sdn_show_type(iface->name, iface, NULL), type) == 0;
}

bool sdn_host_is_virtual(const struct sdn_iface *iface)
{
    return iface != NULL && !sdn_host_is(iface, "eth") && !sdn_host_is(iface, "unknown") &&
           !sdn_host_is(iface, "OVSPort") && !sdn_host_is(iface, "alias");
}

const struct sdn_option *sdn_host_ports_option(const struct sdn_iface *iface)
{
    static const char *const keys[] = {"bridge-ports", "bond-slaves", "slaves", "ovs-bonds", "ovs-ports"};
    const struct sdn_option *option = NULL;
    for (size_t i = 0; i < ATL_COUNT(keys) && option == NULL; i++)
        option = sdn_iface_option(iface, keys[i]);
    return option;
}

struct sdn_name_list sdn_host_ports(const struct sdn_iface *iface, struct atl_arena *arena)
{
    const struct sdn_option *option = sdn_host_ports_option(iface);
    const struct sdn_name_list ports = sdn_name_list_read(option != NULL ? option->value : NULL, arena);
    if (sdn_name_list_has(&ports, "all") || sdn_name_list_has(&ports, "regex") ||
        sdn_name_list_has(&ports, "glob"))
        return (struct sdn_name_list){0};
    return ports;
}

const char *sdn_host_parent(const char *name, const struct sdn_iface *iface, struct atl_arena *arena)
{
    const char *raw = iface != NULL ? sdn_iface_get(iface, "vlan-raw-device") : NULL;
    const char *end = strchr(name, ':') != NULL ? strchr(name, ':') : strrchr(name, '.');
    if (raw != NULL)
        return raw;
    return end != NULL ? atl_arena_strndup(arena, name, (size_t)(end - name)) : NULL;
}

struct sdn_name_list sdn_host_lowers(const struct sdn_iface *iface, struct atl_arena *arena)
{
    struct sdn_name_list lowers = {0};
    if (sdn_host_is(iface, "OVSBridge"))
        return lowers;
    lowers = sdn_host_ports(iface, arena);
    /* A port such as bond0.10 needs no stanza, but it needs its parent. */
    for (size_t i = 0, count = lowers.count; i < count; i++) {
        const char *parent = sdn_host_parent(lowers.items[i], NULL, arena);
        if (parent != NULL)
            sdn_name_list_add(&lowers, parent, arena);
    }
    const char *const others[] = {sdn_host_parent(iface->name, iface, arena),
                                  sdn_iface_get(iface, "ovs-bridge")};
    for (size_t i = 0; i < ATL_COUNT(others); i++) {
        if (others[i] != NULL)
            sdn_name_list_add(&lowers, others[i], arena);
    }
    return lowers;
}

bool sdn_host_has_address(const struct sdn_iface *iface)
{
    for (size_t i = 0; i < iface->stanza_count; i++) {
        if (strcmp(iface->stanzas[i].method, "dhcp") == 0 || strcmp(iface->stanzas[i].method, "auto") == 0)
            return true;
    }
    return sdn_iface_get(iface, "address") != NULL;
}

bool sdn_host_is_command(const char *key)
{
    static const char *const keys[] = {"up", "down", "pre-up", "post-up", "pre-down", "post-down"};
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        if (sdn_option_is(key, keys[i]))
            return true;
    }
    return false;
}

const struct atl_cidr *sdn_host_addresses(const struct sdn_iface *iface, struct atl_arena *arena,
                                          size_t *ret_count)
{
    struct atl_cidr *addresses = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < iface->stanza_count; i++) {
        const struct sdn_stanza *stanza = &iface->stanzas[i];
        for (size_t k = 0; k < stanza->option_count; k++) {
            if (strcmp(stanza->options[k].key, "address") != 0)
                continue;
            addresses = atl_arena_grow(arena, addresses, count, &capacity, sizeof *addresses);
            count += sdn_address_parse(stanza->options[k].value, sdn_stanza_get(stanza, "netmask"),
                                       &addresses[count], NULL) == ATL_OK;
        }
    }
    *ret_count = count;
    return addresses;
}
