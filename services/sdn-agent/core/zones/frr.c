/* The frame of FRR's configuration, with prefix lists and route maps; see frr.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/zones/check.h"
#include "core/zones/frr_writer.h"
#include "pure/access/acl.h"

constexpr int LINE_BYTES = 512;

void sdn_frr_line(struct sdn_frr_writer *writer, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    atl_buf_printf(&writer->out, "%s\n", line);
}

bool sdn_routing_is_needed(const Atoll__Sdn__V1__Routing *routing)
{
    return routing->n_controller > 0 || routing->n_fabric > 0;
}

/* Goes through the text form, which gives each section the shape that the other functions rely on. */
static enum atl_code add_file(struct sdn_frr_writer *writer, enum sdn_config_file file, const void *array,
                              size_t count, struct atl_error *err)
{
    const struct atl_message *table = sdn_file_kinds[file].table;
    ProtobufCMessage *const *messages = array;
    struct atl_section *sections = atl_arena_array(writer->arena, struct atl_section, count + 1);
    for (size_t i = 0; i < count; i++) {
        if (!atl_message_given(table, messages[i], "id") || !atl_message_given(table, messages[i], "type"))
            return atl_fail(err, ATL_E_INVALID, NULL, "a %s has no id or type", sdn_file_kinds[file].noun);
        sections[i] = (struct atl_section){.name = "", .message = messages[i]};
    }
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_sections_encode(table, "type", "id", sections, count, &text);
    sdn_config_read(&writer->config, file, text.data, text.length, writer->arena);
    return ATL_OK;
}

static enum atl_code read_request(struct sdn_frr_writer *writer, struct atl_error *err)
{
    const Atoll__Sdn__V1__Routing *routing = writer->routing;
    const struct {
        const void *array;
        size_t count;
    } files[SDN_CONFIG_FILES] = {{routing->zone, routing->n_zone},
                                 {routing->vnet, routing->n_vnet},
                                 {routing->subnet, routing->n_subnet},
                                 {routing->controller, routing->n_controller},
                                 {routing->fabric, routing->n_fabric},
                                 {routing->prefix_list, routing->n_prefix_list},
                                 {routing->route_rule, routing->n_route_rule}};
    for (enum sdn_config_file file = 0; file < SDN_CONFIG_FILES; file++)
        ATL_TRY(add_file(writer, file, files[file].array, files[file].count, err));
    for (size_t i = 0; i < routing->n_sessions; i++)
        if (sdn_config_controller(&writer->config, routing->sessions[i]->controller) == NULL)
            return atl_fail(err, ATL_E_INVALID, "sessions", "the controller of a session is missing");
    return sdn_config_check(&writer->config, false, err);
}

static void write_prefix_list(struct sdn_frr_writer *writer, const Atoll__Sdn__V1__PrefixList *list)
{
    for (size_t i = 0; i < list->settings->n_entries; i++) {
        const Atoll__Sdn__V1__PrefixRule *rule = list->settings->entries[i];
        const struct atl_cidr given = atl_cidr_of(rule->prefix);
        const struct atl_cidr prefix = atl_cidr_first(&given, 0);
        sdn_frr_line(writer, "%s prefix-list %s seq %" PRIu32 " %s %s%s%s",
                     prefix.family == ATL_IPV4 ? "ip" : "ipv6", list->id, rule->seq, rule->action,
                     atl_cidr_to_text(&prefix, writer->arena),
                     rule->has_ge ? atl_arena_format(writer->arena, " ge %" PRIu32, rule->ge) : "",
                     rule->has_le ? atl_arena_format(writer->arena, " le %" PRIu32, rule->le) : "");
    }
}

static void write_route_word(struct sdn_frr_writer *writer, bool is_match, const char *key, const char *value)
{
    sdn_frr_line(writer, " %s %s%s%s", is_match ? "match" : "set", sdn_route_word(is_match, key)->command,
                 value != NULL ? " " : "", value ?: "");
}

static void write_route_rule(struct sdn_frr_writer *writer, const Atoll__Sdn__V1__RouteRule *rule)
{
    const Atoll__Sdn__V1__RouteRuleSettings *settings = rule->settings;
    const Atoll__Sdn__V1__RouteExit *next = settings->exit_action;
    const char *order = strrchr(rule->id, '_');
    sdn_frr_line(writer, "route-map %.*s %s %s", (int)(order - rule->id), rule->id, settings->action,
                 order + 1);
    for (size_t i = 0; i < settings->n_match; i++)
        write_route_word(writer, true, settings->match[i]->key, settings->match[i]->value);
    for (size_t i = 0; i < settings->n_set; i++)
        write_route_word(writer, false, settings->set[i]->key, settings->set[i]->value);
    if (settings->call != NULL)
        sdn_frr_line(writer, " call %s", settings->call);
    if (next != NULL && next->has_value && strcmp(next->key, "on-match-next") != 0)
        sdn_frr_line(writer, " on-match goto %" PRIu32, next->value);
    else if (next != NULL)
        sdn_frr_line(writer, " on-match next");
    sdn_frr_line(writer, "exit");
}

/* A peer is down after three lost packets. */
static void write_bfd_profiles(struct sdn_frr_writer *writer)
{
    sdn_frr_line(writer, "bfd");
    sdn_frr_line(writer,
                 " profile " SDN_BFD_PROFILE "\n  transmit-interval 150\n  receive-interval 150\n exit");
    sdn_frr_line(writer, " profile " SDN_BFD_PROFILE
                         "_far\n  transmit-interval 1000\n  receive-interval 1000\n exit");
    sdn_frr_line(writer, "exit");
}

enum atl_code sdn_frr_text(const Atoll__Sdn__V1__Routing *routing, struct atl_arena *arena,
                           const char **ret_text, struct atl_error *err)
{
    struct sdn_frr_writer writer = {.routing = routing, .arena = arena};
    ATL_TRY(read_request(&writer, err));
    sdn_frr_line(&writer, "frr defaults datacenter\n" SDN_FRR_MARK);
    sdn_frr_line(&writer, "hostname %s\nlog syslog informational\nservice integrated-vtysh-config",
                 routing->node);
    for (size_t i = 0; i < writer.config.files[SDN_PREFIX_LISTS].count; i++)
        write_prefix_list(&writer, sdn_config_at(&writer.config, SDN_PREFIX_LISTS, i));
    for (size_t i = 0; i < writer.config.files[SDN_ROUTE_RULES].count; i++)
        write_route_rule(&writer, sdn_config_at(&writer.config, SDN_ROUTE_RULES, i));
    const bool underlay_has_bfd = sdn_frr_write_underlay(&writer);
    if (sdn_frr_write_bgp(&writer) || underlay_has_bfd)
        write_bfd_profiles(&writer);
    *ret_text = atl_arena_strdup(arena, writer.out.data);
    atl_buf_done(&writer.out);
    return ATL_OK;
}

bool sdn_frr_may_replace(const char *text)
{
    static const char harmless[] = "frr hostname log service line end exit no ip ipv6";
    if (strstr(text, SDN_FRR_MARK) != NULL)
        return true;
    for (const char *line = text; *line != '\0'; line += strcspn(line, "\n"), line += *line == '\n') {
        char word[16] = "";
        const char *start = line + strspn(line, " \t\r");
        const size_t length = strcspn(start, " \t\r\n");
        if (length == 0 || *start == '!' || *start == '#')
            continue;
        memcpy(word, start, length < sizeof word ? length : 0);
        const bool is_setting_of_ip = sdn_list_has("no ip ipv6", word);
        if (!sdn_list_has(harmless, word) ||
            (is_setting_of_ip &&
             memmem(start, strcspn(start, "\n"), " forwarding", strlen(" forwarding")) == NULL))
            return false;
    }
    return true;
}

/* Returns "LINK LINE" for each line that turns a protocol on for a link. */
static struct atl_list list_routed_links(const char *config, struct atl_arena *arena)
{
    struct atl_list lines = {0};
    const char *link = NULL;
    char *rest = atl_arena_strdup(arena, config);
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *name = atl_text_after(line, "interface ");
        if (line[0] != ' ')
            link = name != NULL ? atl_arena_strndup(arena, name, strcspn(name, " ")) : NULL;
        else if (link != NULL &&
                 (atl_text_begins(line, " ip router ") || atl_text_begins(line, " ipv6 router ")))
            atl_list_add(&lines, atl_arena_format(arena, "%s%s", link, line), arena);
    }
    return lines;
}

const char *sdn_frr_find_unrouted_link(const char *wanted, const char *running,
                                       bool (*exists)(const char *link), struct atl_arena *arena)
{
    const struct atl_list needed = list_routed_links(wanted, arena);
    const struct atl_list present = list_routed_links(running, arena);
    for (size_t i = 0; i < needed.count; i++) {
        const char *link = atl_arena_strndup(arena, needed.items[i], strcspn(needed.items[i], " "));
        if (!atl_list_has(&present, needed.items[i]) && exists(link))
            return link;
    }
    return NULL;
}

const char *sdn_frr_daemons(const char *daemons, const char *config, struct atl_arena *arena)
{
    static const struct {
        const char *name;
        const char *sign;
    } known[] = {{"bgpd", "\nrouter bgp"},     {"bfdd", "\nbfd\n"},
                 {"ospfd", "\nrouter ospf\n"}, {"ospf6d", "\nrouter ospf6"},
                 {"isisd", "\nrouter isis"},   {"fabricd", "\nrouter openfabric"}};
    const char *text = atl_arena_format(arena, "\n%s", daemons);
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        const char *key = atl_arena_format(arena, "\n%s=", known[i].name);
        const char *line = strstr(text, key);
        if (strstr(config, known[i].sign) == NULL)
            continue;
        text = line != NULL ? atl_arena_format(arena, "%.*s%syes%s", (int)(line - text), text, key,
                                               strchrnul(line + 1, '\n'))
                            : atl_arena_format(arena, "%s%syes\n", text, key);
    }
    return text + 1;
}
