/* The preview of a removal from the tree; see foreseen.h. */
#include "core/tree/foreseen.h"

#include "pure/base/array.h"
#include "pure/base/text.h"

struct atl_guest_owners config_tree_read_owners(const struct config_tree *tree, struct atl_arena *arena)
{
    static const char *const prefixes[] = {ATL_GUEST_OWNER_PREFIXES};
    struct atl_guest_owners owners = {.arena = arena};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        for (size_t at = config_tree_seek(tree, prefixes[i]);
             at < tree->count && atl_text_begins(tree->files[at]->path, prefixes[i]); at++)
            atl_guest_owners_add(&owners, tree->files[at]->path, tree->files[at]->bytes,
                                 tree->files[at]->size);
    return owners;
}

/* A pool deletes the fresh desktop of a user who is gone. */
static void add_lost_desktops(const struct config_removal *removal, const struct atl_map *users,
                              struct atl_preview *preview)
{
    const struct atl_guest_owners owners = config_tree_read_owners(removal->tree, removal->arena);
    for (size_t i = 0; i < removal->tree->guest_count; i++) {
        const struct config_file *file = removal->tree->guests[i].file;
        const uint32_t vmid = config_guest_path(file->path).vmid;
        const struct atl_guest_owner owner = atl_guest_owners_find(&owners, vmid, file->bytes, file->size);
        if (owner.ends_with_stop && owner.user != NULL && atl_map_get(users, owner.user) != NULL)
            atl_preview_add_removed(
                preview, (struct atl_preview_item){.code = "desktop", .vmid = vmid, .name = owner.user});
    }
}

Atoll__Preview__V1__Preview *config_removal_preview(const struct config_removal *removal)
{
    struct atl_preview preview = {.arena = removal->arena};
    struct atl_map users = {0};
    for (size_t i = 0; i < removal->gone.count; i++) {
        struct atl_object *object = &removal->gone.items[i];
        if (object->kind == ATL_OBJECT_GROUP)
            atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "group", object->name);
        if (object->kind != ATL_OBJECT_USER)
            continue;
        atl_map_put(&users, object->name, object, removal->arena);
        atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "user", object->name);
    }
    add_lost_desktops(removal, &users, &preview);
    for (size_t i = 0; i < removal->op_count; i++) {
        const struct config_guest_path guest = config_guest_path(removal->ops[i].path);
        if (removal->ops[i].kind == CONFIG_DELETE && guest.type != CONFIG_NO_GUEST)
            atl_preview_add_removed(&preview, (struct atl_preview_item){.code = "guest", .vmid = guest.vmid});
    }
    return atl_preview_answer(&preview);
}
