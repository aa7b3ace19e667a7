/* Reads and changes pool-names.cfg; see pool_names.h. */
#include "core/tree/pool_names.h"

#include "atoll/pool/v1/pool.msg.h"

struct atl_objects config_pool_names_parse(const char *text, size_t size, struct atl_arena *arena,
                                           struct atl_warnings *warnings)
{
    static const struct atl_collection collection = {
        .path = CONFIG_POOL_NAMES, .table = &atl_msg_pool_v1_PoolName, .noun = "pool", .id_field = "poolid"};
    struct atl_objects names = {.collection = &collection, .arena = arena, .warnings = warnings};
    (void)atl_objects_read(&names, text, size, NULL);
    return names;
}

struct atl_objects config_pool_names_read(const struct config_tree *tree, struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, CONFIG_POOL_NAMES);
    return config_pool_names_parse(file != NULL ? (const char *)file->bytes : "",
                                   file != NULL ? file->size : 0, arena, NULL);
}

char *config_pool_name(const struct atl_objects *names, const char *pool)
{
    const Atoll__Pool__V1__PoolName *found = atl_objects_get(names, pool);
    return found != NULL ? found->display_name : NULL;
}

bool config_pool_name_set(struct atl_objects *names, const char *pool, const char *name)
{
    const struct atl_section *old = atl_objects_find(names, pool);
    if (old != NULL)
        atl_objects_remove(names, old);
    if (name[0] == '\0')
        return old != NULL;
    pb_pool_pool_name_copy_display_name((void *)atl_objects_add(names, "pool", pool)->message, names->arena,
                                        name);
    return true;
}
