/* Searches and changes lists of variables; see env.h. */
#include "core/ct/env.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/nul_list.h"

static const char *skip_variable(const char *at)
{
    const size_t length = atl_nul_list_entry_length(at);
    return at[length] != '\0' ? at + length + 2 : NULL;
}

char *compute_ct_env_next(const char **at, struct atl_arena *arena)
{
    if (*at == NULL || **at == '\0')
        return NULL;
    char *entry = atl_arena_strndup(arena, *at, atl_nul_list_entry_length(*at));
    *at = skip_variable(*at);
    return entry;
}

/* Returns the last entry with the name, because that one counts. */
static const char *find_variable(const char *env, const char *name)
{
    const size_t length = strcspn(name, "=");
    const char *found = NULL;
    for (; env != NULL; env = skip_variable(env))
        if (strncmp(env, name, length) == 0 && env[length] == '=')
            found = env;
    return found;
}

bool compute_ct_env_has(const char *env, const char *name)
{
    return find_variable(env, name) != NULL;
}

static void append_variable(struct atl_buf *list, const char *entry)
{
    if (list->length > 0)
        atl_buf_text(list, "\\0");
    atl_buf_add(list, entry, atl_nul_list_entry_length(entry));
}

char *compute_ct_env_merge(const char *env, const char *changes, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf merged = {0};
    const char *const lists[] = {env, changes};
    for (size_t i = 0; i < ATL_COUNT(lists); i++)
        for (const char *at = lists[i]; at != NULL && *at != '\0'; at = skip_variable(at))
            if (!compute_ct_env_has(merged.data, at))
                append_variable(&merged, find_variable(changes, at) ?: find_variable(env, at) ?: at);
    return atl_arena_copy_text(arena, merged.data);
}

char *compute_ct_env_remove(const char *env, const char *names, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf kept = {0};
    const char *list = atl_arena_format(arena, ",%s,", names);
    for (const char *at = env; at != NULL && *at != '\0'; at = skip_variable(at))
        if (strstr(list, atl_arena_format(arena, ",%.*s,", (int)strcspn(at, "="), at)) == NULL)
            append_variable(&kept, at);
    return atl_arena_copy_text(arena, kept.data);
}
