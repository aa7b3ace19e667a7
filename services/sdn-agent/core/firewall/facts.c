/* Writes and reads the words about a node's network; see facts.h. */
#include "core/firewall/facts.h"

#include <string.h>

#include "core/zones/address.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

const char *sdn_fw_facts_of_file(const struct sdn_file *file, const struct sdn_bridge_configs *bridge_configs,
                                 struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    atl_buf_text(&words, "");
    for (size_t i = 0; i < bridge_configs->count; i++) {
        const struct sdn_bridge_config *bridge = &bridge_configs->items[i];
        for (size_t k = 0; k < bridge->address_count && bridge->is_private; k++)
            atl_buf_printf(&words, " private=%s=%s", bridge->name,
                           atl_cidr_to_text(&bridge->addresses[k], arena));
        if (sdn_nat_network(bridge) != NULL)
            atl_buf_printf(&words, " nat=%s", atl_cidr_to_text(sdn_nat_network(bridge), arena));
    }
    for (size_t i = 0; i < file->count; i++) {
        const char *card = sdn_iface_get(&file->ifaces[i], "atoll-replaces");
        if (card != NULL && sdn_name_ok(card, strlen(card)))
            atl_buf_printf(&words, " moved=%s=%s", card, file->ifaces[i].name);
    }
    return atl_arena_strdup(arena, words.data);
}

struct atl_list sdn_fw_facts_values(const char *facts, const char *kind, const char *link,
                                    struct atl_arena *arena)
{
    struct atl_list values = {0};
    const char *start =
        link != NULL ? atl_arena_format(arena, "%s=%s=", kind, link) : atl_arena_format(arena, "%s=", kind);
    for (const char *const *word = sdn_list_split(facts, arena); *word != NULL; word++)
        if (atl_text_after(*word, start) != NULL)
            atl_list_append(&values, strrchr(*word, '=') + 1, arena);
    return values;
}

const char *sdn_fw_facts_link(const char *facts, const char *address, struct atl_arena *arena)
{
    const struct atl_cidr wanted = atl_cidr_of(address);
    for (const char *const *word = sdn_list_split(facts, arena); *word != NULL; word++) {
        const char *link = atl_text_after(*word, "address=");
        const char *end = link != NULL ? strrchr(link, '=') : NULL;
        if (end != NULL && wanted.text[0] != '\0' && strcmp(atl_cidr_of(end + 1).text, wanted.text) == 0)
            return atl_arena_strndup(arena, link, (size_t)(end - link));
    }
    return NULL;
}

/* Returns the value of the setting `firewall`, or '-' without it. */
static char switch_of(const struct sdn_port *port)
{
    if (port->follows_guest)
        return '-';
    return port->has_firewall ? '1' : '0';
}

bool sdn_fw_port_take_state(struct sdn_port *port, const struct sdn_port *running)
{
    if (running == NULL ||
        (switch_of(port) == switch_of(running) && strcmp(port->bridge, running->bridge) == 0))
        return false;
    port->has_firewall = running->has_firewall;
    port->follows_guest = running->follows_guest;
    memcpy(port->bridge, running->bridge, sizeof port->bridge);
    return true;
}

const char *sdn_fw_facts_of_port(const struct sdn_port *running, struct atl_arena *arena)
{
    return atl_arena_format(arena, " plugged=%s=%c:%s", running->name, switch_of(running), running->bridge);
}

const struct sdn_port *sdn_fw_facts_port(const char *facts, const char *name, struct atl_arena *arena)
{
    const struct atl_list values = sdn_fw_facts_values(facts, "plugged", name, arena);
    const char *colon = values.count > 0 ? strchr(values.items[0], ':') : NULL;
    if (colon == NULL)
        return NULL;
    struct sdn_port *port = atl_arena_new(arena, struct sdn_port);
    port->has_firewall = values.items[0][0] == '1';
    port->follows_guest = values.items[0][0] == '-';
    return atl_copy(port->bridge, sizeof port->bridge, colon + 1) ? port : NULL;
}
