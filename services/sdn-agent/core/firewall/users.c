/* Finds and rewrites the references to an alias, a set or a group; see edit.h. */
#include <string.h>
#include <strings.h>

#include "core/firewall/edit.h"

struct search {
    const struct sdn_fw_renaming *renaming;
    struct atl_arena *arena;
    const char *scoped; /* "dc/NAME" or "+dc/NAME" */
    const char *bare;   /* NULL: that name means the guest's own object */
    const char *replacement;
};

/* Returns true if the list has the reference. */
static bool rewrite_list(const struct search *search, const char **list)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char *rest = atl_arena_copy_text(search->arena, *list);
    bool is_user = false;
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        const bool matches = strcasecmp(item, search->scoped) == 0 ||
                             (search->bare != NULL && strcasecmp(item, search->bare) == 0);
        atl_buf_printf(&text, "%s%s", matches && search->replacement != NULL ? search->replacement : item,
                       rest != NULL ? "," : "");
        is_user |= matches;
    }
    if (is_user)
        *list = atl_arena_strdup(search->arena, text.data);
    return is_user;
}

static bool rewrite_entry(const struct search *search, enum sdn_fw_part part, struct sdn_fw_entry *entry)
{
    if (entry->rule == NULL)
        return part == SDN_FW_SET && search->renaming->part == SDN_FW_ALIASES &&
               rewrite_list(search, &entry->value);
    if (entry->fault.text != NULL)
        return false;
    if (search->renaming->part == SDN_FW_GROUP)
        return strcmp(entry->rule[SDN_FW_TYPE], "group") == 0 &&
               rewrite_list(search, &entry->rule[SDN_FW_ACTION]);
    const bool is_source = rewrite_list(search, &entry->rule[SDN_FW_SOURCE]);
    return rewrite_list(search, &entry->rule[SDN_FW_DEST]) || is_source;
}

static bool is_hidden(const struct sdn_fw_file *file, const struct sdn_fw_renaming *renaming)
{
    if (file->scope != SDN_FW_GUEST || renaming->scope == SDN_FW_GUEST)
        return false;
    return renaming->part == SDN_FW_ALIASES
               ? sdn_fw_entry_find(sdn_fw_section_find(file, SDN_FW_ALIASES, NULL), renaming->old_name) !=
                     NULL
               : sdn_fw_section_find(file, renaming->part, renaming->old_name) != NULL;
}

uint32_t sdn_fw_rename_users(struct sdn_fw_file *file, const struct sdn_fw_renaming *renaming,
                             struct atl_arena *arena)
{
    const char *sign = renaming->part == SDN_FW_SET ? "+" : "";
    const char *scope = renaming->scope == SDN_FW_GUEST ? "guest/" : "dc/";
    scope = renaming->part == SDN_FW_GROUP ? "" : scope;
    const struct search search = {
        .renaming = renaming,
        .arena = arena,
        .scoped = atl_arena_format(arena, "%s%s%s", sign, scope, renaming->old_name),
        .bare = is_hidden(file, renaming) ? NULL : atl_arena_format(arena, "%s%s", sign, renaming->old_name),
        .replacement = renaming->new_name != NULL
                           ? atl_arena_format(arena, "%s%s%s", sign, scope, renaming->new_name)
                           : NULL};
    uint32_t first = 0;
    for (size_t i = 0; i < file->count; i++) {
        for (size_t k = 0; k < file->sections[i]->count; k++) {
            struct sdn_fw_entry *entry = &file->sections[i]->entries[k];
            if (!rewrite_entry(&search, file->sections[i]->part, entry))
                continue;
            entry->raw = NULL;
            first = first != 0 ? first : entry->line;
        }
    }
    return first;
}
