/* Plans the call that grants or revokes roles on one path. */
#include <string.h>

#include "atoll/access/v1/access.atl.h"
#include "core/changes/sheets.h"
#include "core/changes/undo.h"
#include "pure/base/text.h"

struct grant_names {
    struct atl_list users;
    struct atl_list groups;
    struct atl_list tokens;
    struct atl_list roles;
};

/* The key of a difference is "SUBJECT ROLE". */
static struct grant_names names_in(const Atoll__Changes__V1__Entry *entry, struct atl_arena *arena)
{
    struct grant_names names = {0};
    for (size_t i = 0; i < entry->n_difference; i++) {
        char *role = atl_arena_strdup(arena, entry->difference[i]->key);
        const char *subject = strsep(&role, " ");
        if (subject[0] == '@')
            atl_list_add(&names.groups, subject + 1, arena);
        else
            atl_list_add(strchr(subject, '!') != NULL ? &names.tokens : &names.users, subject, arena);
        atl_list_add(&names.roles, role ?: "", arena);
    }
    return names;
}

/* One call treats each pair of its subjects and roles alike. */
bool config_undo_fits_one_grant(const Atoll__Changes__V1__Entry *entry)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct grant_names names = names_in(entry, &arena);
    for (size_t i = 0; i < entry->n_difference; i++)
        if (!atl_text_is(entry->difference[i]->before, entry->difference[0]->before))
            return false;
    return entry->n_difference > 0 &&
           entry->n_difference ==
               (names.users.count + names.groups.count + names.tokens.count) * names.roles.count;
}

static void add_names(struct config_undo *undo, const char *kind, const struct atl_list *names, bool grants)
{
    if (names->count > 0)
        config_undo_add(undo, atl_arena_format(undo->arena, "%ss", kind),
                        atl_list_to_text(names, undo->arena));
    for (size_t i = 0; grants && i < names->count; i++)
        atl_list_add(&undo->named, atl_arena_format(undo->arena, "%s/%s", kind, names->items[i]),
                     undo->arena);
}

void config_undo_plan_permission(struct config_undo *undo)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const struct grant_names names = names_in(entry, undo->arena);
    const char *path = strchr(entry->object, '/') ?: "";
    const char *vmid = atl_text_after(path, "/vms/");
    const char *before = entry->difference[0]->before;
    undo->rpc = &atl_rpc_access_v1_Access_UpdateAcl;
    config_undo_add(undo, "path", path);
    add_names(undo, "user", &names.users, before != NULL);
    add_names(undo, "group", &names.groups, before != NULL);
    add_names(undo, "token", &names.tokens, before != NULL);
    add_names(undo, "role", &names.roles, before != NULL);
    if (before == NULL) {
        config_undo_add(undo, "delete", "1");
        return;
    }

    config_undo_add(undo, "propagate", strstr(before, CONFIG_NOT_PROPAGATED) != NULL ? "0" : "1");
    if (vmid != NULL)
        atl_list_add(&undo->named, atl_arena_format(undo->arena, "guest/%s", vmid), undo->arena);
}
