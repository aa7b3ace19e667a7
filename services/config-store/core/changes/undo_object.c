/* Plans the call that creates, changes or removes an object. pure/config/file_kinds.c names its route. */
#include <string.h>

#include "core/changes/sheets.h"
#include "core/changes/undo.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

/* --- settings as parameters --- */

/* The file gives the items of an array a line each. */
static void add_value(struct config_undo *undo, const struct atl_field *field, const char *key,
                      const char *value)
{
    char *rest = atl_arena_strdup(undo->arena, value);
    const char *separators = (field->flags & ATL_F_REPEATED) != 0 ? "\n" : "";
    for (const char *item; (item = strsep(&rest, separators)) != NULL;)
        config_undo_add(undo, key, item);
}

/* The services write these into a replication job. With remove_job, the restored job would go again. */
static bool is_job_state(const Atoll__Changes__V1__Entry *entry, const char *key)
{
    return atl_text_begins(entry->object, "replication/") &&
           (strcmp(key, "source") == 0 || strcmp(key, "remove_job") == 0);
}

enum atl_code config_undo_add_former_settings(struct config_undo *undo, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const bool creates = undo->rpc->verb == ATL_POST;
    struct atl_list removed = {0};
    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        const char *before = entry->difference[i]->before;
        const struct atl_field *field = atl_message_field(undo->rpc->input, key);
        if (creates && (is_job_state(entry, key) || (field == NULL && strcmp(key, "type") == 0)))
            continue;
        if (field == NULL)
            return config_undo_fail_for_key(key, err);
        if (before == NULL)
            atl_list_add(&removed, key, undo->arena);
        else if (entry->part != NULL) /* an option of the firewall, perhaps with a comment */
            config_undo_add(undo, key,
                            atl_text_trim(atl_arena_strndup(undo->arena, before, strcspn(before, "#"))));
        else
            add_value(undo, field, key, before);
    }
    if (removed.count > 0)
        config_undo_add(undo, "delete", atl_list_to_text(&removed, undo->arena));
    return ATL_OK;
}

/* --- the method --- */

/* file may be NULL. The entry of a deleted object has its type. */
static const char *type_of_object(const struct config_undo *undo, const struct config_file *file)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    if (file == NULL || strcmp(entry->action, "delete") == 0) {
        const Atoll__Changes__V1__Difference *type =
            ATL_FIND_POINTER(entry->difference, entry->n_difference, key, "type");
        return type != NULL ? type->before : NULL;
    }

    struct config_sheets sheets = {.arena = undo->arena};
    const struct config_changed_file whole = {file->path,
                                              {[CONFIG_AFTER] = {(const char *)file->bytes, file->size}}};
    (void)config_read_sections(&sheets, &whole);
    const struct config_value *type =
        atl_map_get(&config_sheet_of(&sheets, entry->object, NULL)->values, "type");
    return type != NULL ? type->lines[CONFIG_AFTER].items[0] : NULL;
}

static const char *route_of_object(const struct config_undo *undo, const char *routes,
                                   const struct config_file *file)
{
    if (routes[0] == '/')
        return routes;
    const char *prefix = atl_arena_format(undo->arena, "%s=", type_of_object(undo, file) ?: "");
    char *rest = atl_arena_strdup(undo->arena, routes);
    for (const char *item; (item = strsep(&rest, " ")) != NULL;)
        if (atl_text_begins(item, prefix))
            return item + strlen(prefix);
    return NULL;
}

const struct atl_rpc *config_undo_method_at(enum atl_verb verb, const char *route)
{
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (const struct atl_rpc *rpc = (*service)->rpcs; rpc < (*service)->rpcs + (*service)->count; rpc++)
            if (rpc->verb == verb && atl_text_is(rpc->path, route))
                return rpc;
    return NULL;
}

static const struct atl_rpc *reversing_method(const char *action, const char *route, struct atl_arena *arena)
{
    if (strcmp(action, "delete") != 0)
        return config_undo_method_at(strcmp(action, "create") == 0 ? ATL_DELETE : ATL_PUT, route);
    return config_undo_method_at(ATL_POST, route)
               ?: config_undo_method_at(
                      ATL_POST, atl_arena_strndup(arena, route, (size_t)(strrchr(route, '/') - route)));
}

enum atl_code config_undo_plan_object(struct config_undo *undo, const struct config_tree *tree,
                                      struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const struct config_change_kind kind = config_change_kind_of(entry->object);
    const struct config_file *file = kind.home != NULL ? config_tree_get(tree, kind.home) : NULL;
    const char *route = route_of_object(undo, kind.routes, file);
    undo->rpc = route != NULL ? reversing_method(entry->action, route, undo->arena) : NULL;
    if (undo->rpc == NULL)
        return config_undo_fail_for_key("type", err);

    const char *id = strchr(route, '{');
    if (id != NULL)
        config_undo_add(undo, atl_arena_strndup(undo->arena, id + 1, strcspn(id + 1, "}")),
                        strchr(entry->object, '/') + 1);
    const struct atl_field *type = atl_message_field(undo->rpc->input, "type");
    if (undo->rpc->verb == ATL_PUT && type != NULL && (type->flags & ATL_F_REQUIRED) != 0)
        config_undo_add(undo, "type", type_of_object(undo, file) ?: "");
    if (atl_text_begins(route, "/nodes/"))
        undo->node = strchr(entry->object, '/') + 1;
    if (undo->rpc->verb == ATL_PUT && file != NULL && atl_message_field(undo->rpc->input, "digest") != NULL) {
        char digest[ATL_DIGEST_SIZE];
        atl_digest((const char *)file->bytes, file->size, digest);
        config_undo_add(undo, "digest", digest);
    }
    return undo->rpc->verb == ATL_DELETE ? ATL_OK : config_undo_add_former_settings(undo, err);
}
