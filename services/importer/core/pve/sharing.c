/* Keeps an import from giving the users of one cluster rights on the guests and volumes of the other. */
#include <stdlib.h>

#include "core/pve/planner.h"
#include "pure/access/retired.h"
#include "pure/base/text.h"

struct sides {
    struct importer_import *import;
    const struct atl_acl *ours;
    const struct atl_acl *theirs;
};

static int compare_rules(const void *one, const void *other)
{
    return atl_rule_compare(one, other);
}

bool importer_has_rule(const struct atl_acl *acl, const struct atl_rule *rule)
{
    return acl->rule_count > 0 &&
           bsearch(rule, acl->rules, acl->rule_count, sizeof *rule, compare_rules) != NULL;
}

static void report_sharing(const struct sides *sides, const char *kind, const char *id, const char *text)
{
    if (sides->import->in.request->share)
        importer_note(sides->import, IMPORTER_WARNING, 0, "%s '%s' %s", kind, id, text);
    else
        importer_note(sides->import, IMPORTER_ERROR, 0,
                      "%s '%s' %s; allow that with share=1, or skip the part accounts", kind, id, text);
}

/* The source of a move has no permissions in its user.cfg. */
static bool is_only_in(const struct sides *sides, const struct atl_acl *acl, const struct atl_rule *rule)
{
    const struct importer_import *import = sides->import;
    if (acl == sides->theirs)
        return !importer_has_rule(sides->ours, rule);
    return !importer_has_rule(sides->theirs, rule) &&
           !atl_list_has(&import->in.source->pool_rules,
                         atl_arena_format(import->arena, "%s %s %s", rule->path, rule->subject, rule->role));
}

/* True if only the side `acl` has a certain rule on the path or, without a path, for the subject. */
static bool has_own_rule(const struct sides *sides, const struct atl_acl *acl, const char *path,
                         const char *subject)
{
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        if ((path != NULL ? strcmp(rule->path, path) : strcmp(rule->subject, subject)) == 0 &&
            strcmp(rule->role, "NoAccess") != 0 && is_only_in(sides, acl, rule))
            return true;
    }
    return false;
}

/* --- pools --- */

static bool is_in_pool(const char *id, const char *top)
{
    const char *rest = atl_text_after(id, top);
    return rest != NULL && (rest[0] == '\0' || rest[0] == '/');
}

/* True if the pool of this cluster has a member that the source's pool of that name lacks. */
static bool has_own_members(const struct sides *sides, const struct atl_pool *ours)
{
    const struct atl_pool *theirs = atl_acl_pool(sides->theirs, ours->id);
    struct atl_list storages = {0};
    for (size_t i = 0; i < ours->guests.count; i++)
        if (theirs == NULL || !atl_list_has(&theirs->guests, ours->guests.items[i]) ||
            !importer_has_guest(sides->import, ours->guests.items[i]))
            return true;

    for (size_t i = 0; theirs != NULL && i < theirs->storages.count; i++)
        atl_list_add(&storages, importer_storage_id(sides->import, theirs->storages.items[i]),
                     sides->import->arena);

    for (size_t i = 0; i < ours->storages.count; i++)
        if (!atl_list_has(&storages, ours->storages.items[i]))
            return true;
    return false;
}

/* True if the import brings the guest, and it has no pool here yet. */
static bool may_join_pool(const struct sides *sides, const char *vmid)
{
    const struct importer_guest *guest = atl_map_get(&sides->import->guests, vmid);
    return guest != NULL && (guest->fate == IMPORTER_GUEST_NEW || guest->fate == IMPORTER_GUEST_HERE) &&
           atl_acl_pool_of(sides->ours, false, vmid) == NULL;
}

static bool brings_members(const struct sides *sides, const struct atl_pool *theirs)
{
    const struct atl_pool *ours = atl_acl_pool(sides->ours, theirs->id);
    for (size_t i = 0; i < theirs->guests.count; i++)
        if (may_join_pool(sides, theirs->guests.items[i]))
            return true;
    for (size_t i = 0; i < theirs->storages.count; i++)
        if (ours == NULL ||
            !atl_list_has(&ours->storages, importer_storage_id(sides->import, theirs->storages.items[i])))
            return true;
    return false;
}

static void check_pool(const struct sides *sides, const char *id)
{
    const struct atl_acl *ours = sides->ours;
    const struct atl_acl *theirs = sides->theirs;
    const char *path = atl_arena_format(sides->import->arena, "/pool/%s", id);
    bool has_members = false;
    bool gets_members = false;
    if (atl_acl_pool(ours, id) == NULL)
        return;

    for (size_t i = 0; i < ours->pool_count && !has_members; i++)
        has_members = is_in_pool(ours->pools[i].id, id) && has_own_members(sides, &ours->pools[i]);
    for (size_t i = 0; i < theirs->pool_count && !gets_members; i++)
        gets_members = is_in_pool(theirs->pools[i].id, id) && brings_members(sides, &theirs->pools[i]);
    if (has_members && has_own_rule(sides, theirs, path, NULL))
        report_sharing(
            sides, "pool", id,
            "exists here with other members, so the source's permissions on it also apply to them");
    if (gets_members && has_own_rule(sides, ours, path, NULL))
        report_sharing(sides, "pool", id,
                       "has other permissions here, which also apply to the imported members");
}

/* --- groups --- */

static bool has_other_item(const struct atl_list *list, const struct atl_list *known)
{
    for (size_t i = 0; i < list->count; i++)
        if (!atl_list_has(known, list->items[i]) && strcmp(list->items[i], "root@pam") != 0)
            return true;
    return false;
}

static void check_group(const struct sides *sides, const struct atl_group *theirs)
{
    const struct atl_group *ours = atl_acl_group(sides->ours, theirs->id);
    if (ours == NULL)
        return;
    if (has_other_item(&theirs->members, &ours->members) && has_own_rule(sides, sides->ours, NULL, ours->id))
        report_sharing(sides, "group", ours->id,
                       "has other permissions here, which the source's members also get");
    if (has_other_item(&ours->members, &theirs->members) &&
        has_own_rule(sides, sides->theirs, NULL, ours->id))
        report_sharing(sides, "group", ours->id,
                       "has other members here, who also get the source's permissions");
}

/* --- ids --- */

/* A record without a guest or an owner stands for volumes that a search has found: those of the source. */
static void check_id(const struct sides *sides, const struct importer_guest *guest)
{
    struct atl_arena *arena = sides->import->arena;
    const struct config_file *file =
        config_tree_get(sides->import->in.tree, atl_retired_path(guest->old.vmid, arena));
    if (file == NULL || (guest->fate != IMPORTER_GUEST_NEW && guest->fate != IMPORTER_GUEST_HERE))
        return;
    const struct atl_retired retired = atl_retired_read((const char *)file->bytes, arena);
    const bool gets_users =
        (may_join_pool(sides, guest->vmid) && atl_acl_pool_of(sides->theirs, false, guest->vmid) != NULL) ||
        has_own_rule(sides, sides->theirs, atl_arena_format(arena, "/vms/%s", guest->vmid), NULL);
    if (gets_users && retired.storages.count > 0 && retired.guests.count + retired.owners.count > 0)
        report_sharing(
            sides, "id", guest->vmid,
            atl_arena_format(arena,
                             "belonged to a deleted guest, so the users of %s can read the volumes "
                             "that it may have left on %s",
                             guest->label, atl_list_to_text(&retired.storages, arena)));
}

void importer_check_sharing(struct importer_import *import, const struct atl_acl *ours,
                            const struct atl_acl *theirs)
{
    const struct sides sides = {import, ours, theirs};
    importer_focus(import, "user.cfg");
    for (size_t i = 0; i < theirs->pool_count; i++)
        check_pool(&sides, theirs->pools[i].id);
    for (size_t i = 0; i < theirs->group_count; i++)
        check_group(&sides, &theirs->groups[i]);
    for (size_t i = 0; i < import->guests.count; i++)
        check_id(&sides, import->guests.items[i].value);
}
