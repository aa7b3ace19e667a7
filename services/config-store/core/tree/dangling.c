/* Looks up the object of each reference; see dangling.h. */
#include "core/tree/dangling.h"

#include <string.h>

#include "atoll/cluster/v1/check.msg.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/config/references.h"

constexpr int PAGE_FILES = 200;
constexpr int PAGE_ENTRIES_MAX = 1000;

struct search {
    const struct config_tree *tree;
    const Atoll__Cluster__V1__ListDanglingRequest *request;
    struct atl_arena *arena;
    struct atl_map names[ATL_OBJECT_NONE];
    uint64_t loaded_kinds;
    Atoll__Cluster__V1__ListDanglingReply *reply;
    size_t capacity;
};

static void add_objects(struct search *search, const struct atl_linked_file *file)
{
    for (size_t i = 0; file != NULL && i < file->objects.count; i++) {
        struct atl_object *object = &file->objects.items[i];
        atl_map_put(&search->names[object->kind], object->name, object, search->arena);
    }
}

static void load_below(struct search *search, const struct atl_file_kind *format, const char *prefix)
{
    const struct config_tree *tree = search->tree;
    for (size_t at = config_tree_seek(tree, prefix);
         at < tree->count && atl_text_begins(tree->files[at]->path, prefix); at++) {
        const struct config_file *file = tree->files[at];
        if (atl_link_format_of(file->path) == format)
            add_objects(search, atl_linked_file_read(file->path, file->bytes, file->size, search->arena));
    }
}

/* Reads the files that define a kind. Of the firewall, only the cluster's file has objects for others. */
static void load_kind(struct search *search, enum atl_object_kind kind)
{
    const uint64_t bit = UINT64_C(1) << kind;
    for (const struct atl_file_kind *format = atl_file_kinds; format->path != NULL; format++) {
        if ((atl_link_format_defines(format) & bit & ~search->loaded_kinds) == 0)
            continue;
        const char *path = atl_arena_strndup(search->arena, format->path, strcspn(format->path, "*"));
        load_below(search, format, atl_text_ends(format->path, ".fw") ? "firewall/cluster.fw" : path);
        if (atl_text_begins(path, "sdn/"))
            load_below(search, format, ATL_APPLIED_SDN);
    }
    search->loaded_kinds |= bit;
}

static bool is_node(const struct search *search, const char *name)
{
    return ATL_FIND_POINTER(search->request->node, search->request->n_node, node, name) != NULL;
}

/* A file of the whole cluster needs the bridge on any node. A node that has not answered may have it. */
static bool may_have_link(const struct search *search, const struct atl_linked_file *file, const char *name)
{
    for (size_t i = 0; i < search->request->n_node; i++) {
        const Atoll__Cluster__V1__NodeLinks *node = search->request->node[i];
        if ((file->node == NULL || strcmp(file->node, node->node) == 0) &&
            (node->n_link == 0 || ATL_TEXTS_HAVE(node->link, node->n_link, name)))
            return true;
    }
    return file->node != NULL && !is_node(search, file->node);
}

static bool exists(struct search *search, const struct atl_linked_file *file, const struct atl_reference *to)
{
    const enum atl_object_kind kind = to->mark->kind;
    uint64_t vmid = 0;
    if (kind == ATL_OBJECT_NODE)
        return is_node(search, to->name);
    if (kind == ATL_OBJECT_GUEST)
        return atl_uint_from_text(to->name, &vmid) && vmid <= UINT32_MAX &&
               config_tree_guest(search->tree, (uint32_t)vmid) != NULL;
    if (atl_object_is_builtin(kind, to->name) ||
        (kind == ATL_OBJECT_BRIDGE && may_have_link(search, file, to->name)))
        return true;

    if (atl_map_get(&search->names[kind], to->name) == NULL)
        load_kind(search, kind);
    return atl_map_get(&search->names[kind], to->name) != NULL;
}

static void check_file(struct search *search, const struct atl_linked_file *file)
{
    struct atl_arena *arena = search->arena;
    add_objects(search, file);
    for (size_t i = 0; i < file->uses.count && search->reply->n_entry < PAGE_ENTRIES_MAX; i++) {
        const struct atl_use *use = &file->uses.items[i];
        if (use->to.mark->is_unchecked || exists(search, file, &use->to))
            continue;

        auto entry = pb_cluster_dangling_reference_new(arena);
        pb_cluster_dangling_reference_set_file(entry, file->path);
        pb_cluster_dangling_reference_set_user(entry, use->by->title);
        entry->key = atl_arena_format(arena, "%s%s", use->to.setting, use->by->place ?: "");
        pb_cluster_dangling_reference_set_kind(entry, atl_object_noun(use->to.mark->kind));
        pb_cluster_dangling_reference_set_name(entry, use->to.name);
        pb_cluster_list_dangling_reply_add_entry(search->reply, arena, &search->capacity, entry);
    }
}

Atoll__Cluster__V1__ListDanglingReply *config_list_dangling(
    const struct config_tree *tree, const Atoll__Cluster__V1__ListDanglingRequest *request,
    struct atl_arena *arena)
{
    struct search search = {
        .tree = tree, .request = request, .arena = arena, .reply = pb_cluster_list_dangling_reply_new(arena)};
    size_t at = config_tree_seek(tree, request->from ?: "");
    for (size_t read = 0; at < tree->count && read < PAGE_FILES; at++) {
        const struct config_file *stored = tree->files[at];
        const struct atl_linked_file *file =
            atl_linked_file_read(stored->path, stored->bytes, stored->size, arena);
        if (file == NULL)
            continue;
        check_file(&search, file);
        read++;
    }
    if (at < tree->count)
        search.reply->next = atl_arena_strdup(arena, tree->files[at]->path);
    return search.reply;
}
