/* Applies the permissions of an object to its entries. */
#include "core/changes/visibility.h"

#include <string.h>

#include "core/changes/kinds.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

const struct config_file *config_changes_guest_file(const struct config_tree *tree, const char *object)
{
    const char *id = atl_text_after(object, "guest/");
    uint64_t vmid = 0;
    return id != NULL && atl_uint_from_text(id, &vmid) && vmid <= CONFIG_VMID_MAX
               ? config_tree_guest(tree, (uint32_t)vmid)
               : NULL;
}

bool config_viewer_sees_deleted(struct config_viewer *viewer)
{
    return atl_subject_may(viewer->subject, "/", 0, atl_priv_from_text("Sys.Syslog"));
}

static const char *find_vnet_path(struct config_viewer *viewer, const char *vnet)
{
    const struct config_file *file = config_tree_get(viewer->tree, "sdn/vnets.cfg");
    if (viewer->vnets == NULL && file != NULL)
        viewer->vnets = atl_linked_file_read(file->path, file->bytes, file->size, viewer->arena);
    for (size_t i = 0; viewer->vnets != NULL && i < viewer->vnets->objects.count; i++) {
        const struct atl_object *object = &viewer->vnets->objects.items[i];
        if (object->kind == ATL_OBJECT_VNET && atl_text_is(object->name, vnet))
            return object->acl_path;
    }
    return NULL;
}

/* The names of replication jobs, fabric members and route map entries begin with that of their owner. */
static size_t owner_length(const char *kind, const char *name)
{
    if (strcmp(kind, "replication") == 0)
        return strcspn(name, "-");
    if (strcmp(kind, "fabric") == 0 || strcmp(kind, "route-map") == 0)
        return (size_t)((strrchr(name, '_') ?: name + strlen(name)) - name);
    return strlen(name);
}

static const char *acl_path_of(struct config_viewer *viewer, const struct config_change_kind *kind,
                               const Atoll__Changes__V1__Stored *stored, struct atl_arena *arena)
{
    const char *name = strchr(stored->entry->object, '/') + 1;
    if (strcmp(kind->name, "vnet") == 0 || stored->vnet != NULL)
        return find_vnet_path(viewer, stored->vnet ?: name) ?: kind->acl_path;
    if (strcmp(kind->name, "node") == 0 && stored->entry->part != NULL) /* its firewall */
        return atl_arena_format(arena, "/nodes/%s", name);
    if (strcmp(kind->acl_path, "/") == 0 || !atl_text_ends(kind->acl_path, "/"))
        return kind->acl_path;
    return atl_arena_format(arena, "%s%.*s", kind->acl_path, (int)owner_length(kind->name, name), name);
}

/* Users read their own account and tokens, and the managers of a group read its members. */
static bool may_read_account(struct atl_subject *subject, const char *name, atl_privs any,
                             struct atl_arena *arena)
{
    const char *user = atl_arena_strndup(arena, name, strcspn(name, "!"));
    if (!subject->separate && strcmp(subject->user, user) == 0)
        return true;
    for (size_t i = 0; i < subject->acl->group_count; i++) {
        const struct atl_group *group = &subject->acl->groups[i];
        if (atl_list_has(&group->members, user) &&
            atl_subject_may(subject, atl_arena_format(arena, "/access/groups/%s", group->id), any, 0))
            return true;
    }
    return false;
}

static enum atl_code check_readable(struct config_viewer *viewer, const Atoll__Changes__V1__Stored *stored,
                                    struct atl_error *err)
{
    constexpr int PRIVILEGES_MAX = 3;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *object = stored->entry->object;
    const struct config_change_kind kind = config_change_kind_of(object);
    const char *names[PRIVILEGES_MAX + 1] = {0};
    atl_privs any = 0;
    if (kind.name == NULL || strchr(object, '/') == NULL)
        return atl_fail(err, ATL_E_INVALID, "object",
                        "'%s' is no known kind of object; write guest/100, "
                        "node/NAME, storage/NAME or an object from the list of all changes",
                        object);

    char *rest = atl_arena_strdup(&arena, kind.privileges);
    for (size_t i = 0; i < PRIVILEGES_MAX && (names[i] = atl_text_item(&rest, "")) != NULL; i++)
        any |= atl_priv_from_text(names[i]);
    if (strcmp(kind.name, "bin") == 0 &&
        atl_text_is(stored->entry->user, viewer->subject->token ?: viewer->subject->user))
        return ATL_OK;
    const char *account = atl_text_after(object, "user/") ?: atl_text_after(object, "token/");
    if (account != NULL && may_read_account(viewer->subject, account, any, &arena))
        return ATL_OK;
    return atl_subject_need(viewer->subject, acl_path_of(viewer, &kind, stored, &arena), names, err);
}

enum atl_code config_viewer_check_object(struct config_viewer *viewer, const char *object,
                                         struct atl_error *err)
{
    Atoll__Changes__V1__Entry entry = ATOLL__CHANGES__V1__ENTRY__INIT;
    Atoll__Changes__V1__Stored stored = ATOLL__CHANGES__V1__STORED__INIT;
    stored.entry = &entry;
    entry.object = atl_arena_strdup(viewer->arena, object);
    entry.part = atl_arena_strdup(viewer->arena, CONFIG_PART_RULES);
    if (atl_text_begins(object, "subnet/")) /* only its entries name its vnet */
        return ATL_OK;
    const enum atl_code code = check_readable(viewer, &stored, err);
    return code == ATL_E_DENIED && config_viewer_sees_deleted(viewer) ? ATL_OK : code;
}

/* Finds an object that vanished without an entry. */
static bool has_vanished(const struct config_tree *tree, const char *object)
{
    const char *home = config_change_kind_of(object).home;
    if (atl_text_begins(object, "guest/"))
        return config_changes_guest_file(tree, object) == NULL;
    return home != NULL && config_tree_get(tree, home) == NULL;
}

enum config_visibility config_viewer_judge(struct config_viewer *viewer,
                                           const struct config_found_change *found)
{
    const char *object = found->stored->entry->object;
    if (found->is_former || has_vanished(viewer->tree, object))
        return config_viewer_sees_deleted(viewer) ? CONFIG_CHANGE_OF_DELETED : CONFIG_CHANGE_HIDDEN;
    if (check_readable(viewer, found->stored, NULL) != ATL_OK)
        return CONFIG_CHANGE_HIDDEN;

    /* In a gap, another object may have taken the name. */
    return config_gaps_follow(viewer->gaps, object, found->id.revision) && !config_viewer_sees_deleted(viewer)
               ? CONFIG_CHANGE_HIDDEN
               : CONFIG_CHANGE_VISIBLE;
}
