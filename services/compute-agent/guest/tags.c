/* Finds the policy for tags, and the tags that exist; see tags.h. */
#include "guest/tags.h"

#include <fnmatch.h>
#include <string.h>

#include "core/ct/helper_spec.h"
#include "pure/text.h"
#include "tree/cache_text.h"

static struct atl_tag_policy read_policy(const struct atl_file *file, struct atl_arena *arena)
{
    return file != NULL ? atl_tag_policy_read(file->bytes, file->size, arena) : (struct atl_tag_policy){0};
}

struct tag_search {
    struct atl_subject subject;
    struct atl_arena *arena;
    const char *skipped; /* a prefix of paths, or NULL */
    struct atl_buf tags;
};

static void add_guest_tags(const char *path, const struct atl_file *file, void *user)
{
    struct tag_search *search = user;
    if ((fnmatch("nodes/*/qemu-server/*.conf", path, FNM_PATHNAME) != 0 &&
         fnmatch("nodes/*/lxc/*.conf", path, FNM_PATHNAME) != 0) ||
        (search->skipped != NULL && atl_text_begins(path, search->skipped)))
        return;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const char *text = atl_tree_cache_plain(file);
    const char *sections = strstr(text, "\n[");
    const char *present =
        sections != NULL ? atl_arena_strndup(&scratch, text, (size_t)(sections - text)) : text;
    const char *tags = text[0] != '[' ? compute_ct_option(present, "tags", &scratch) : NULL;
    if (tags == NULL)
        return;
    const char *name = strrchr(path, '/') + 1;
    const char *guest = atl_arena_format(search->arena, "/vms/%.*s", (int)strcspn(name, "."), name);
    if (atl_subject_may(&search->subject, guest, atl_priv_from_text("VM.Audit"), 0))
        atl_buf_printf(&search->tags, "%s;", tags);
}

bool compute_tags_describe(const struct compute_agent *compute, struct atl_request *request,
                           struct compute_difference *difference)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct tag_search search = {.arena = arena};
    difference->tag_policy = read_policy(atl_tree_cache_get(compute->tree_cache, "datacenter.cfg"), arena);
    if (difference->tag_policy.access != ATL_TAGS_EXISTING || compute_may_modify_host(compute, request) ||
        atl_authorizer_subject(compute->authorizer, atl_request_principal(request), &search.subject, NULL) !=
            ATL_OK)
        return true;
    /* Only the agent's main cache is sure to have the changes that the caller has seen. */
    atl_tree_cache_each(compute->tree_cache, "nodes/", add_guest_tags, &search);
    search.skipped = atl_arena_format(arena, "nodes/%s/", compute->options.node);
    const bool is_complete = atl_tree_cache_ready(compute->all_guests);
    if (is_complete)
        atl_tree_cache_each(compute->all_guests, "nodes/", add_guest_tags, &search);
    difference->existing_tags = atl_arena_strdup(arena, search.tags.length > 0 ? search.tags.data : "");
    atl_buf_done(&search.tags);
    return is_complete;
}
