/* The patterns of exclude-path and of .pxarexclude files. */
#include <fnmatch.h>
#include <string.h>

#include "ct/lxc-files/files.h"
#include "pure/base/text.h"

struct compute_ct_exclude {
    const struct compute_ct_exclude *next;
    const char *glob;
    size_t skip; /* the length of the folder's part in a path */
    bool includes;
    bool is_anchored;
    bool folders_only;
};

const struct compute_ct_exclude *compute_ct_exclude_add(const struct compute_ct_exclude *list,
                                                        const char *folder, const char *pattern,
                                                        struct atl_arena *arena)
{
    struct compute_ct_exclude *exclude = atl_arena_new(arena, struct compute_ct_exclude);
    exclude->next = list;
    exclude->skip = folder[0] != '\0' ? strlen(folder) + 1 : 0;
    exclude->includes = pattern[0] == '!';
    pattern += exclude->includes ? 1 : 0;
    exclude->is_anchored = pattern[0] == '/';
    pattern += strspn(pattern, "/");
    if (atl_text_begins(pattern, "**/")) {
        exclude->is_anchored = false;
        pattern += 3;
    }
    const size_t length = strlen(pattern);
    exclude->folders_only = length > 0 && pattern[length - 1] == '/';
    exclude->glob = atl_arena_strndup(arena, pattern, length - (exclude->folders_only ? 1 : 0));
    return exclude;
}

static bool matches(const struct compute_ct_exclude *exclude, const char *path)
{
    const int flags = strstr(exclude->glob, "**") != NULL ? 0 : FNM_PATHNAME;
    for (const char *at = path + exclude->skip;; at++) {
        if (fnmatch(exclude->glob, at, flags) == 0)
            return true;
        at = strchr(at, '/');
        if (at == NULL || exclude->is_anchored)
            return false;
    }
}

bool compute_ct_is_excluded(const struct compute_ct_exclude *list, const char *path, bool is_folder,
                            size_t *ret_position)
{
    for (size_t position = 0; list != NULL; list = list->next, position++) {
        if ((list->folders_only && !is_folder) || !matches(list, path))
            continue;
        if (ret_position != NULL)
            *ret_position = position;
        return !list->includes;
    }
    return false;
}
