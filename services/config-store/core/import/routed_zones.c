/* Writes the rule that routes between existing zones; see routed_zones.h. */
#include "core/import/routed_zones.h"

#include <string.h>

#include "core/tree/ops.h"
#include "pure/access/acl.h"
#include "pure/config/firewall_file.h"
#include "pure/formats/ip.h"

/* Returns no networks unless a simple zone had a route to another zone. An id is ZONE-NETWORK-BITS. */
static struct atl_list list_routed_networks(const struct config_doc *zones, const struct config_doc *subnets)
{
    struct atl_arena *arena = subnets->arena;
    struct atl_list networks = {0};
    struct atl_list names = {0};
    bool has_simple = false;
    for (size_t i = 0; i < subnets->count; i++) {
        char *rest = atl_arena_strdup(arena, subnets->entries[i]->id ?: "");
        const struct config_entry *zone = config_doc_find(zones, strsep(&rest, "-"));
        char *bits = rest != NULL ? strchr(rest, '-') : NULL;
        struct atl_ip_range range;
        if (zone == NULL || bits == NULL || !config_words_have("simple evpn", zone->type) ||
            config_entry_get(subnets->entries[i], "gateway") == NULL)
            continue;
        *bits = '/';
        if (!atl_ip_range_from_text(rest, &range))
            continue;
        atl_list_add(&networks, rest, arena);
        atl_list_add(&names, zone->id, arena);
        has_simple |= strcmp(zone->type, "simple") == 0;
    }
    return has_simple && names.count > 1 ? networks : (struct atl_list){0};
}

static void add_routing_rule(struct atl_fw_file *file, const char *set, struct atl_arena *arena)
{
    struct atl_fw_section *rules = atl_fw_section_add(file, ATL_FW_RULES, NULL, arena);
    const struct atl_fw_entry entry = {.name = atl_fw_new_id(rules, 1, arena),
                                       .rule = atl_arena_array(arena, const char *, ATL_FW_KEYS),
                                       .comment = "These zones reach each other"};
    entry.rule[ATL_FW_TYPE] = "forward";
    entry.rule[ATL_FW_ACTION] = "ACCEPT";
    entry.rule[ATL_FW_SOURCE] = entry.rule[ATL_FW_DEST] = atl_arena_format(arena, "+dc/%s", set);
    (void)atl_fw_entry_insert(rules, rules->count, &entry, arena);
}

const char *config_keep_zones_routed(const struct config_tree *tree, const struct config_doc *zones,
                                     const struct config_doc *subnets, const char *set)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_arena *arena = subnets->arena;
    const char *old = config_tree_text(tree, ATL_FW_CLUSTER_PATH);
    struct atl_fw_file *file = atl_fw_file_read(ATL_FW_CLUSTER_PATH, old, strlen(old), arena);
    struct atl_list missing = list_routed_networks(zones, subnets);
    struct atl_fw_section *section = atl_fw_section_find(file, ATL_FW_SET, set);
    for (size_t i = 0; section != NULL && i < section->count; i++)
        atl_list_remove(&missing, section->entries[i].value);
    /* With this policy, rules already name all that the nodes route. */
    const bool has_rules =
        atl_fw_is_on(file, "enable") && atl_text_is(atl_fw_option(file, "policy_forward"), "DROP");
    if (missing.count == 0 || has_rules || file->is_unreadable)
        return NULL;

    if (section == NULL)
        add_routing_rule(file, set, arena);
    section = atl_fw_section_add(file, ATL_FW_SET, set, arena);
    for (size_t i = 0; i < missing.count; i++)
        (void)atl_fw_entry_insert(section, section->count,
                                  &(const struct atl_fw_entry){.value = missing.items[i]}, arena);
    atl_fw_file_write(file, &text);
    return atl_arena_strdup(arena, text.data);
}
