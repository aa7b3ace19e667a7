/* Finds the objects that a section names, and the sections that name an object. */
#include <string.h>

#include "core/zones/check.h"

enum { USERS_NAMED = 10 };

static const struct {
    enum sdn_config_file from;
    const char *setting;
    enum sdn_config_file to;
} plain_references[] = {
    {SDN_ZONES, "controller", SDN_CONTROLLERS},
    {SDN_ZONES, "fabric", SDN_FABRICS},
    {SDN_VNETS, "zone", SDN_ZONES},
    {SDN_SUBNETS, "vnet", SDN_VNETS},
    {SDN_CONTROLLERS, "fabric", SDN_FABRICS},
    {SDN_CONTROLLERS, "route-map-in", SDN_ROUTE_RULES},
    {SDN_CONTROLLERS, "route-map-out", SDN_ROUTE_RULES},
    {SDN_FABRICS, "route_filter", SDN_PREFIX_LISTS},
    {SDN_ROUTE_RULES, "call", SDN_ROUTE_RULES},
};

struct references {
    struct atl_arena *arena;
    struct sdn_reference *items;
    size_t count;
    size_t capacity;
};

static void add_reference(struct references *list, const char *setting, enum sdn_config_file file,
                          const char *name)
{
    list->items = atl_arena_grow(list->arena, list->items, list->count, &list->capacity, sizeof *list->items);
    list->items[list->count] = (struct sdn_reference){.setting = setting, .file = file, .name = name};
    list->count += name != NULL;
}

static void add_of_fabric(struct references *list, const Atoll__Sdn__V1__Fabric *fabric)
{
    if (sdn_fabric_is_member(fabric))
        add_reference(list, "fabric_id", SDN_FABRICS,
                      atl_arena_strndup(list->arena, fabric->id, strcspn(fabric->id, "_")));
    for (size_t i = 0; i < fabric->settings->n_redistribute; i++)
        add_reference(list, "redistribute", SDN_ROUTE_RULES, fabric->settings->redistribute[i]->route_map);
}

static void add_of_rule(struct references *list, const Atoll__Sdn__V1__RouteRule *rule)
{
    for (size_t i = 0; i < rule->settings->n_match; i++) {
        const Atoll__Sdn__V1__RouteMatch *match = rule->settings->match[i];
        const struct sdn_route_word *word = match->key != NULL ? sdn_route_word(true, match->key) : NULL;
        if (word != NULL && word->value == SDN_PREFIX_LIST)
            add_reference(list, "match", SDN_PREFIX_LISTS, match->value);
    }
}

const struct sdn_reference *sdn_section_references(enum sdn_config_file file,
                                                   const struct atl_section *section, struct atl_arena *arena)
{
    struct references list = {.arena = arena};
    for (size_t i = 0; i < ATL_COUNT(plain_references); i++) {
        const char *setting = plain_references[i].setting;
        if (plain_references[i].from == file)
            add_reference(&list, setting, plain_references[i].to,
                          atl_message_text(sdn_file_kinds[file].table, section->message, setting, arena));
    }
    if (file == SDN_FABRICS)
        add_of_fabric(&list, (const void *)section->message);
    if (file == SDN_ROUTE_RULES)
        add_of_rule(&list, (const void *)section->message);
    add_reference(&list, NULL, file, NULL);
    return list.items;
}

bool sdn_reference_holds(const struct sdn_config *config, const struct sdn_reference *reference)
{
    return reference->file == SDN_ROUTE_RULES
               ? sdn_config_has_route_map(config, reference->name)
               : sdn_config_find(config, reference->file, reference->name) != NULL;
}

static bool names_object(const struct sdn_reference *references, enum sdn_config_file file, const char *name)
{
    for (; references->name != NULL; references++)
        if (references->file == file && strcmp(references->name, name) == 0)
            return true;
    return false;
}

static void add_user(struct atl_buf *users, enum sdn_config_file file, const char *name)
{
    const char *node = file == SDN_FABRICS ? strchr(name, '_') : NULL;
    atl_buf_printf(users, "%s%s %s", users->length > 0 ? ", " : "",
                   node != NULL ? "node" : sdn_file_kinds[file].noun, node != NULL ? node + 1 : name);
}

const char *sdn_config_users(const struct sdn_config *config, enum sdn_config_file file, const char *name,
                             struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    size_t count = 0;
    for (enum sdn_config_file other = 0; other < SDN_CONFIG_FILES; other++) {
        for (size_t i = 0; i < config->files[other].count; i++) {
            const struct atl_section *section = &config->files[other].items[i];
            if (!names_object(sdn_section_references(other, section, arena), file, name) ||
                ++count > USERS_NAMED)
                continue;
            add_user(&users, other, section->name);
        }
    }
    if (count > USERS_NAMED)
        atl_buf_printf(&users, " and %zu more", count - USERS_NAMED);
    return count > 0 ? atl_arena_strdup(arena, users.data) : NULL;
}
