/* Compares the objects before and after a transaction; see removed.h. */
#include "core/tree/removed.h"

#include <string.h>

#include "atoll/sdn/v1/address.atl.h"
#include "atoll/sdn/v1/config.atl.h"
#include "pure/codec.h"

static const struct kind {
    const char *file;
    const char *acl_folder; /* NULL: a vnet, which lies below its zone */
    const struct atl_message *table;
} kinds[] = {{"zones.cfg", "zones", &atl_msg_sdn_v1_Zone},
             {"vnets.cfg", NULL, &atl_msg_sdn_v1_Vnet},
             {"controllers.cfg", "controllers", &atl_msg_sdn_v1_Controller},
             {"fabrics.cfg", "fabrics", &atl_msg_sdn_v1_Fabric},
             {"prefix-lists.cfg", "prefix-lists", &atl_msg_sdn_v1_PrefixList},
             {"ipams.cfg", "ipams", &atl_msg_sdn_v1_Ipam},
             {"dns.cfg", "dns", &atl_msg_sdn_v1_NameServer}};

static const char *const folders[] = {"sdn/", "sdn/running/"};

struct text {
    const char *bytes;
    size_t size;
};

/* Returns false if the text is faulty. */
static bool add_objects(const struct kind *kind, struct text text, struct config_sdn_removed *objects,
                        struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(kind->table, "type", "id", text.bytes, text.size, arena, &sections, &count,
                            NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < count; i++) {
        const char *name = sections[i].name;
        if (kind->acl_folder != NULL) {
            atl_list_append(&objects->acl_paths,
                            atl_arena_format(arena, "/sdn/%s/%s", kind->acl_folder, name), arena);
            continue;
        }
        const Atoll__Sdn__V1__Vnet *vnet = (const void *)sections[i].message;
        if (vnet->zone == NULL)
            return false;
        atl_list_append(&objects->acl_paths, atl_arena_format(arena, "/sdn/zones/%s/%s", vnet->zone, name),
                        arena);
        atl_list_append(&objects->files, atl_arena_format(arena, "sdn/firewall/%s.fw", name), arena);
    }
    return true;
}

static void add_missing(struct atl_list *before, struct atl_list *after, struct atl_list *missing,
                        struct atl_arena *arena)
{
    atl_list_sort(before);
    atl_list_sort(after);
    for (size_t i = 0; i < before->count; i++)
        if (!atl_list_has(after, before->items[i]) && !atl_list_has(missing, before->items[i]))
            atl_list_add(missing, before->items[i], arena);
}

static void compare_kind(const struct config_sdn_reader *reader, const struct kind *kind,
                         struct config_sdn_removed *removed, struct atl_arena *arena)
{
    struct text texts[ATL_COUNT(folders)][2];
    struct config_sdn_removed objects[2] = {0};
    bool changes = false;
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        const char *path = atl_arena_format(arena, "%s%s", folders[i], kind->file);
        for (int is_after = 0; is_after < 2; is_after++)
            texts[i][is_after].bytes = reader->read(reader->user, path, is_after, &texts[i][is_after].size);
        changes |= texts[i][0].size != texts[i][1].size ||
                   memcmp(texts[i][0].bytes, texts[i][1].bytes, texts[i][0].size) != 0;
    }
    if (!changes)
        return;
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        (void)add_objects(kind, texts[i][0], &objects[0], arena);
        if (!add_objects(kind, texts[i][1], &objects[1], arena))
            return;
    }
    add_missing(&objects[0].acl_paths, &objects[1].acl_paths, &removed->acl_paths, arena);
    add_missing(&objects[0].files, &objects[1].files, &removed->files, arena);
}

struct config_sdn_removed config_sdn_find_removed(const struct config_sdn_reader *reader,
                                                  struct atl_arena *arena)
{
    struct config_sdn_removed removed = {0};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        compare_kind(reader, &kinds[i], &removed, arena);
    return removed;
}

static bool is_below_any(const char *path, const struct atl_list *paths)
{
    for (size_t i = 0; i < paths->count; i++) {
        const size_t length = strlen(paths->items[i]);
        if (strncmp(path, paths->items[i], length) == 0 && (path[length] == '\0' || path[length] == '/'))
            return true;
    }
    return false;
}

bool config_forget_paths(struct atl_acl *acl, const struct atl_list *paths)
{
    const size_t count = acl->rule_count;
    for (size_t i = count; i > 0; i--)
        if (is_below_any(acl->rules[i - 1].path, paths))
            (void)atl_acl_remove_rule(acl, &acl->rules[i - 1]); /* the rule exists */
    return acl->rule_count < count;
}
