/* Compares the objects before and after a transaction, and removes the permissions on those that are gone. */
#include "core/tree/removed.h"

#include <string.h>

#include "atoll/sdn/v1/config.pb-c.h"
#include "pure/array.h"
#include "pure/codec.h"
#include "pure/files.h"
#include "pure/lines.h"
#include "pure/text.h"

#define STORAGES "/storage/"

/* The files with objects that have permissions. */
static const struct kind {
    const char *path;
    const char *service;
    const char *acl_folder; /* NULL: a vnet, which lies below its zone */
} kinds[] = {{"domains.cfg", "config-store", "/access/realm/"},
             {"storage.cfg", "storage-agent", STORAGES},
             {"mapping/pci.cfg", "compute-agent", "/mapping/pci/"},
             {"mapping/usb.cfg", "compute-agent", "/mapping/usb/"},
             {"mapping/directory.cfg", "compute-agent", "/mapping/dir/"},
             {"virtual-guest/cpu-models.conf", "compute-agent", "/mapping/cpu/"},
             {"sdn/zones.cfg", "sdn-agent", "/sdn/zones/"},
             {"sdn/vnets.cfg", "sdn-agent", NULL},
             {"sdn/controllers.cfg", "sdn-agent", "/sdn/controllers/"},
             {"sdn/fabrics.cfg", "sdn-agent", "/sdn/fabrics/"},
             {"sdn/prefix-lists.cfg", "sdn-agent", "/sdn/prefix-lists/"},
             {"sdn/ipams.cfg", "sdn-agent", "/sdn/ipams/"},
             {"sdn/dns.cfg", "sdn-agent", "/sdn/dns/"}};

struct text {
    const char *bytes;
    size_t size;
};

static void add_object(const char *acl_folder, const char *id, struct config_removed *objects,
                       struct atl_arena *arena)
{
    atl_list_append(&objects->acl_paths, atl_arena_format(arena, "%s%s", acl_folder, id), arena);
}

/* Adds the mappings or CPU models of a file. Each begins with a line that is not indented, and ends in its
 * id. */
static void add_mappings(const struct kind *kind, struct text text, struct config_removed *objects,
                         struct atl_arena *arena)
{
    char *rest = atl_arena_strndup(arena, text.bytes, text.size);
    for (char *line = NULL; (line = strsep(&rest, "\n")) != NULL;) {
        char *colon = strchr(line, ':');
        if (strchr(" \t\r#", line[0]) != NULL) /* also finds the NUL of an empty line */
            continue;
        const char *id = atl_text_trim(colon != NULL ? colon + 1 : line);
        if (id[0] != '\0')
            add_object(kind->acl_folder, id, objects, arena);
    }
}

/* Adds the objects of a file. Returns false if the text is faulty. */
static bool add_objects(const struct kind *kind, struct text text, struct config_removed *objects,
                        struct atl_arena *arena)
{
    const char *id_field = NULL;
    const struct atl_message *table = atl_file_table(kind->path, &id_field);
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (table == NULL)
        add_mappings(kind, text, objects, arena);
    else if (atl_sections_decode(table, "type", id_field, text.bytes, text.size, arena, &sections, &count,
                                 NULL) != ATL_OK)
        return false;

    for (size_t i = 0; i < count; i++) {
        const char *name = sections[i].name;
        if (kind->acl_folder != NULL) {
            add_object(kind->acl_folder, name, objects, arena);
            continue;
        }
        const Atoll__Sdn__V1__Vnet *vnet = (const void *)sections[i].message;
        if (vnet->zone == NULL)
            return false;
        add_object(atl_arena_format(arena, "/sdn/zones/%s/", vnet->zone), name, objects, arena);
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

static bool differs(struct text one, struct text other)
{
    return one.size != other.size ||
           (one.bytes != other.bytes && memcmp(one.bytes, other.bytes, one.size) != 0);
}

static void compare_kind(const struct config_txn_reader *reader, const struct kind *kind,
                         struct config_removed *removed, struct atl_arena *arena)
{
    const char *sdn_name = atl_text_after(kind->path, "sdn/");
    const char *const paths[] = {
        kind->path, sdn_name != NULL ? atl_arena_format(arena, "sdn/running/%s", sdn_name) : NULL};
    const size_t count = sdn_name != NULL ? 2 : 1;
    struct text before[ATL_COUNT(paths)];
    struct text after[ATL_COUNT(paths)];
    bool changes = false;
    for (size_t i = 0; i < count; i++) {
        before[i].bytes = reader->read(reader->user, paths[i], false, &before[i].size);
        after[i].bytes = reader->read(reader->user, paths[i], true, &after[i].size);
        changes |= differs(before[i], after[i]);
    }
    if (!changes)
        return;

    struct config_removed old = {0};
    struct config_removed new = {0};
    for (size_t i = 0; i < count; i++) {
        (void)add_objects(kind, before[i], &old, arena);
        if (!add_objects(kind, after[i], &new, arena))
            return;
    }
    add_missing(&old.acl_paths, &new.acl_paths, &removed->acl_paths, arena);
    add_missing(&old.files, &new.files, &removed->files, arena);
}

struct config_removed config_find_removed(const struct config_txn_reader *reader, const char *service,
                                          struct atl_arena *arena)
{
    struct config_removed removed = {0};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        if (strcmp(kinds[i].service, service) == 0)
            compare_kind(reader, &kinds[i], &removed, arena);
    return removed;
}

struct config_removed config_removed_object(const char *path, const char *id, struct atl_arena *arena)
{
    const struct kind *kind = ATL_FIND(kinds, ATL_COUNT(kinds), path, path);
    struct config_removed removed = {0};
    if (kind != NULL)
        add_object(kind->acl_folder, id, &removed, arena);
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

static bool leave_pools(struct atl_acl *acl, const char *storage)
{
    bool was_member = false;
    for (size_t i = 0; i < acl->pool_count; i++) {
        was_member |= atl_list_has(&acl->pools[i].storages, storage);
        atl_list_remove(&acl->pools[i].storages, storage);
    }
    return was_member;
}

bool config_forget_removed(struct atl_acl *acl, const struct config_removed *removed)
{
    const size_t count = acl->rule_count;
    for (size_t i = count; i > 0; i--)
        if (is_below_any(acl->rules[i - 1].path, &removed->acl_paths))
            (void)atl_acl_remove_rule(acl, &acl->rules[i - 1]); /* the rule exists */

    bool has_changed = acl->rule_count < count;
    for (size_t i = 0; i < removed->acl_paths.count; i++) {
        const char *storage = atl_text_after(removed->acl_paths.items[i], STORAGES);
        if (storage != NULL)
            has_changed |= leave_pools(acl, storage);
    }
    return has_changed;
}
