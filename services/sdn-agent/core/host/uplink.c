/* Turns an uplink into the port of a bridge; see uplink.h. */
#include "core/host/uplink.h"

#include <string.h>

#include "core/host/document.h"
#include "core/host/edit.h"
#include "core/option.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

static bool has_prefix(const char *key, const char *const *prefixes)
{
    while (*prefixes != NULL && strncmp(key, *prefixes, strlen(*prefixes)) != 0)
        prefixes++;
    return *prefixes != NULL;
}

/* The settings of the link stay. Those of its addresses and routes move. */
static bool stays_on_uplink(const struct sdn_line *line)
{
    static const char *const link_keys[] = {"mtu",      "hwaddress", "bond",    "slaves",   "vlan",
                                            "ethernet", "link",      "offload", "hardware", NULL};
    if (sdn_host_is_command(line->key))
        return strstr(line->value, "ethtool") != NULL || strstr(line->value, "ip link") != NULL;
    return line->kind != SDN_LINE_OPTION || has_prefix(line->key, link_keys);
}

static bool is_name_at(const char *text, const char *at, const char *name)
{
    static const char boundaries[] = " \t\n/;\"'=";
    const size_t length = strlen(name);
    const bool is_key_of_sysctl = at - text >= 5 && atl_text_begins(at - 5, "conf.");
    return strncmp(at, name, length) == 0 &&
           (is_key_of_sysctl ? at[length] == '.'
                             : (at == text || strchr(boundaries, at[-1]) != NULL) &&
                                   strchr(boundaries, at[length]) != NULL);
}

static bool has_name(const char *text, const char *name)
{
    for (const char *at = text; *at != '\0'; at++)
        if (is_name_at(text, at, name))
            return true;
    return false;
}

/* Filters, routes and their settings in the kernel concern the interface that has the addresses. */
static bool follows_addresses(const char *key, const char *value)
{
    static const char *const words[] = {"iptables", "ip6tables", "nft ",    "route ",
                                        "ip rule",  "neigh ",    "net/ipv", "net.ipv"};
    for (size_t i = 0; i < ATL_COUNT(words) && sdn_host_is_command(key); i++)
        if (strstr(value, words[i]) != NULL)
            return true;
    return false;
}

/* A command that moves must name the bridge. */
static const char *rename_in_command(const struct sdn_line *line, const struct sdn_uplink_move *move,
                                     struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const size_t length = strlen(move->uplink);
    if (!sdn_host_is_command(line->key))
        return line->text;
    for (const char *at = line->text; *at != '\0'; at++) {
        const bool is_name = is_name_at(line->text, at, move->uplink);
        atl_buf_add(&out, is_name ? move->bridge : at, is_name ? strlen(move->bridge) : 1);
        at += is_name ? length - 1 : 0;
    }
    return atl_arena_strdup(arena, out.data);
}

static void move_stanza(struct sdn_document *document, size_t header, const struct sdn_uplink_move *move,
                        struct sdn_document *bridge)
{
    sdn_document_insert(bridge, bridge->count,
                        atl_arena_format(document->arena, "iface %s%s", move->bridge,
                                         document->lines[header].value + strlen(move->uplink)));
    sdn_document_set_method(document, header, "manual");
    for (size_t at = header + 1; at < document->count && document->lines[at].kind != SDN_LINE_KEYWORD;) {
        if (stays_on_uplink(&document->lines[at])) {
            at++;
            continue;
        }
        sdn_document_insert(bridge, bridge->count,
                            rename_in_command(&document->lines[at], move, document->arena));
        sdn_document_remove(document, at);
    }
    sdn_document_insert(bridge, bridge->count, "");
}

/* The commands of the uplink have already moved. */
static void rename_in_other_stanzas(struct sdn_document *document, const struct sdn_uplink_move *move)
{
    for (size_t at = 0; at < document->count; at++) {
        const struct sdn_line *line = &document->lines[at];
        if (!follows_addresses(line->key, line->value))
            continue;
        const char *text = rename_in_command(line, move, document->arena);
        sdn_document_remove(document, at);
        sdn_document_insert(document, at, text);
    }
}

static void note_stanza(const struct sdn_host_config *config, const char *iface,
                        const struct sdn_stanza *stanza, const struct sdn_uplink_move *move,
                        struct sdn_name_list *notes, struct atl_arena *arena)
{
    const bool is_editable = stanza->file == NULL || strcmp(stanza->file, config->path) == 0;
    for (size_t i = 0; i < stanza->option_count; i++) {
        const struct sdn_option *option = &stanza->options[i];
        if (!has_name(option->value, move->uplink))
            continue;
        const char *outcome =
            is_editable && follows_addresses(option->key, option->value)
                ? atl_arena_format(arena, "it changes to %s", move->bridge)
                : atl_arena_format(arena, "it stays, so check whether it needs %s", move->bridge);
        sdn_name_list_add(notes,
                          atl_arena_format(arena, "%s:%" PRIu32 ": '%s' of %s names %s; %s",
                                           is_editable ? config->path : stanza->file, option->line,
                                           option->key, iface, move->uplink, outcome),
                          arena);
    }
}

struct sdn_name_list sdn_uplink_notes(const struct sdn_host_config *config,
                                      const struct sdn_uplink_move *move, struct atl_arena *arena)
{
    struct sdn_name_list notes = {0};
    for (size_t i = 0; i < config->file.count; i++) {
        const struct sdn_iface *iface = &config->file.ifaces[i];
        for (size_t k = 0; k < iface->stanza_count && strcmp(iface->name, move->uplink) != 0; k++)
            note_stanza(config, iface->name, &iface->stanzas[k], move, &notes, arena);
    }
    return notes;
}

static const char *find_obstacle(const struct sdn_host_config *config, const struct sdn_iface *uplink,
                                 struct atl_arena *arena)
{
    if (uplink == NULL)
        return atl_arena_format(arena, "it is not in %s", config->path);
    if (sdn_host_is(uplink, "bridge") || sdn_iface_get(uplink, "ovs-type") != NULL)
        return "it already is a bridge, or part of one";
    if (atl_text_begins(uplink->name, "wl") || sdn_iface_get(uplink, "wpa-ssid") != NULL ||
        sdn_iface_get(uplink, "wpa-conf") != NULL)
        return "a wireless card cannot carry the traffic of guests; use a private bridge with NAT";
    if (!sdn_host_has_address(uplink) || sdn_host_is(uplink, "alias") || strcmp(uplink->name, "lo") == 0)
        return "it has no address of its own";
    for (size_t i = 0; i < config->file.count; i++) {
        const struct sdn_iface *other = &config->file.ifaces[i];
        if (sdn_host_is(other, "alias") &&
            strcmp(sdn_host_parent(other->name, NULL, arena), uplink->name) == 0)
            return atl_arena_format(arena, "it has the alias %s; make that a further address first",
                                    other->name);
    }
    return NULL;
}

enum atl_code sdn_uplink_edit(const struct sdn_host_config *config, const struct sdn_links *links,
                              const struct sdn_uplink_move *move, struct atl_arena *arena,
                              const char **ret_text, struct atl_error *err)
{
    const struct sdn_iface *uplink = sdn_host_find(&config->file, move->uplink);
    const char *obstacle = find_obstacle(config, uplink, arena);
    if (config->file.fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", config->file.fault);
    if (obstacle != NULL)
        return atl_fail(err, ATL_E_STATE, "uplink", "cannot move %s into a bridge: %s", move->uplink,
                        obstacle);
    if (strpbrk(move->bridge, ".:") != NULL)
        return atl_fail(err, ATL_E_INVALID, "bridge", "the name of a bridge has no dot or colon");
    if (sdn_file_find(&config->file, move->bridge) != NULL || sdn_links_find(links, move->bridge) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "bridge", "%s already exists; give the new bridge another name",
                        move->bridge);
    ATL_TRY(sdn_host_require_main_file(config, uplink, arena, err));
    struct sdn_document document = sdn_document_read(config->text, arena);
    struct sdn_document bridge = {.arena = arena};
    size_t end = 0;
    for (size_t header;
         (header = sdn_document_find(&document, move->uplink, ATL_IP_FAMILIES, end)) != SDN_NO_LINE;) {
        move_stanza(&document, header, move, &bridge);
        end = sdn_document_stanza_end(&document, header);
    }
    rename_in_other_stanzas(&document, move);
    sdn_document_set(&bridge, move->bridge, "bridge-ports", move->uplink);
    sdn_document_set(&bridge, move->bridge, "bridge-stp", "off");
    sdn_document_set(&bridge, move->bridge, "bridge-fd", "0");
    sdn_document_set(&bridge, move->bridge, "hwaddress", move->mac);
    sdn_document_set(&bridge, move->bridge, "mtu", sdn_iface_get(uplink, "mtu"));
    sdn_document_set(&bridge, move->bridge, "atoll-replaces", move->uplink);
    sdn_document_set_class(&bridge, move->bridge, "auto", true);
    sdn_document_insert(&document, end++, "");
    for (size_t i = 0; i + 1 < bridge.count; i++)
        sdn_document_insert(&document, end++, bridge.lines[i].text);
    sdn_document_start_before(&document, move->uplink, move->bridge);
    *ret_text = sdn_document_write(&document);
    return ATL_OK;
}
