/* Finds the objects that a section names, and the sections that name an object. */
#include <string.h>

#include "core/zones/check.h"
#include "pure/config/marks.h"

constexpr int USERS_NAMED = 10;

static const enum atl_object_kind kinds[SDN_CONFIG_FILES] = {
    [SDN_ZONES] = ATL_OBJECT_ZONE,
    [SDN_VNETS] = ATL_OBJECT_VNET,
    [SDN_SUBNETS] = ATL_OBJECT_NONE,
    [SDN_CONTROLLERS] = ATL_OBJECT_CONTROLLER,
    [SDN_FABRICS] = ATL_OBJECT_FABRIC,
    [SDN_PREFIX_LISTS] = ATL_OBJECT_PREFIX_LIST,
    [SDN_ROUTE_RULES] = ATL_OBJECT_ROUTE_MAP,
};

const struct sdn_reference *sdn_section_references(enum sdn_config_file file,
                                                   const struct atl_section *section, struct atl_arena *arena)
{
    const struct atl_references found =
        atl_references_find(sdn_file_kinds[file].table, section->message, arena);
    struct sdn_reference *list = atl_arena_array(arena, struct sdn_reference, found.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < found.count; i++) {
        const struct atl_reference *to = &found.items[i];
        /* The id of a fabric's node holds the parameter fabric_id. */
        const char *setting = strcmp(to->setting, "id") == 0 ? "fabric_id" : to->setting;
        for (enum sdn_config_file other = 0; other < SDN_CONFIG_FILES; other++)
            if (kinds[other] == to->mark->kind)
                list[count++] = (struct sdn_reference){.setting = setting, .file = other, .name = to->name};
    }
    return list;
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
