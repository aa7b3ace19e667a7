/* Collects the files of a source. */
#include "core/pve/source.h"

#include "core/import/document.h"
#include "pure/access/acl.h"

const char *importer_source_plain_path(const char *path)
{
    while (path[0] == '/' || atl_text_after(path, "./") != NULL)
        path++;
    return path;
}

enum atl_code importer_source_add(struct importer_source *source, const char *path, const void *bytes,
                                  size_t size, struct atl_error *err)
{
    source->bytes += size + strlen(path) + sizeof(struct importer_source_file);
    if (source->bytes > CONFIG_SOURCE_BYTES_MAX || source->files.count == IMPORTER_SOURCE_FILES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "source", "the source has more than %d MiB or %d files",
                        CONFIG_SOURCE_BYTES_MAX >> 20, IMPORTER_SOURCE_FILES_MAX);

    struct importer_source_file *file = atl_arena_new(source->arena, struct importer_source_file);
    file->path = atl_arena_strdup(source->arena, importer_source_plain_path(path));
    file->size = size;
    if (bytes != NULL)
        file->bytes = memcpy(atl_arena_alloc(source->arena, size + 1), bytes, size);
    atl_map_put(&source->files, file->path, file, source->arena);
    return ATL_OK;
}

/* Returns the path that a guest's file outside nodes/ would have on the node, or NULL for other files. */
static const char *path_on_node(const char *path, const char *node, struct atl_arena *arena)
{
    const char *rest = atl_text_after(path, "local/") ?: path;
    if (!atl_text_begins(rest, "lxc/") && !atl_text_begins(rest, "qemu-server/"))
        return NULL;
    const char *moved = atl_arena_format(arena, "nodes/%s/%s", node, rest);
    return config_guest_path(moved).type != CONFIG_NO_GUEST ? moved : NULL;
}

struct atl_list importer_source_give_guests(struct importer_source *source, const char *node)
{
    const struct atl_map all = source->files;
    struct atl_map known = {0};
    struct atl_list given = {0};
    for (size_t i = 0; i < all.count; i++)
        if (config_guest_path(all.items[i].key).type != CONFIG_NO_GUEST)
            atl_map_put(&known, atl_path_name(all.items[i].key), all.items[i].value, source->arena);

    source->files = (struct atl_map){0};
    for (size_t i = 0; i < all.count; i++) {
        struct importer_source_file *file = all.items[i].value;
        const char *moved = file->bytes != NULL ? path_on_node(file->path, node, source->arena) : NULL;
        if (moved != NULL && atl_map_get(&known, atl_path_name(moved)) == NULL) {
            file->path = moved;
            atl_map_put(&known, atl_path_name(moved), file, source->arena);
            atl_list_append(&given, moved, source->arena);
        }
        atl_map_put(&source->files, file->path, file, source->arena);
    }
    return given;
}

/* Returns the folder that would be /etc/pve if the path ends in one of its well-known files, or NULL. */
static const char *top_of(const char *path, struct atl_arena *arena)
{
    for (const char *at = path; *at != '\0'; at += *at == '/') {
        if (config_words_have("storage.cfg user.cfg datacenter.cfg pve-root-ca.pem", at) ||
            config_guest_path(at).type != CONFIG_NO_GUEST || path_on_node(at, "any", arena) != NULL)
            return atl_arena_strndup(arena, path, (size_t)(at - path));
        at += strcspn(at, "/");
    }
    return NULL;
}

static enum atl_code choose_top(const struct importer_source *source, const char **ret_top,
                                struct atl_error *err)
{
    struct atl_list tops = {0};
    for (size_t i = 0; i < source->files.count; i++) {
        const char *top = top_of(source->files.items[i].key, source->arena);
        if (top != NULL && !atl_text_ends(top, "proxmox-backup/")) /* it has a user.cfg too */
            atl_list_append(&tops, top, source->arena);
    }

    atl_list_sort(&tops);
    if (tops.count == 0)
        return atl_fail(
            err, ATL_E_ABSENT, "source",
            "the source is not a copy of /etc/pve: it has no storage.cfg, user.cfg or file of a guest");

    *ret_top = tops.items[0];
    if (atl_text_after(tops.items[tops.count - 1], tops.items[0]) == NULL)
        return atl_fail(err, ATL_E_INVALID, "source",
                        "the source has several copies of /etc/pve, in '%s' and '%s'; give one of them",
                        tops.items[0], tops.items[tops.count - 1]);
    return ATL_OK;
}

enum atl_code importer_source_find_top(struct importer_source *source, struct atl_error *err)
{
    const char *top = "";
    ATL_TRY(choose_top(source, &top, err));
    const struct atl_map all = source->files;
    struct atl_list paths = {0};
    for (size_t i = 0; i < all.count; i++)
        if (atl_text_after(all.items[i].key, top) != NULL)
            atl_list_append(&paths, all.items[i].key, source->arena);

    atl_list_sort(&paths);
    source->outside_count += all.count - paths.count;
    source->files = (struct atl_map){0};
    for (size_t i = 0; i < paths.count; i++) {
        struct importer_source_file *file = atl_map_get(&all, paths.items[i]);
        file->path += strlen(top);
        atl_map_put(&source->files, file->path, file, source->arena);
    }
    return ATL_OK;
}
