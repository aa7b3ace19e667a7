/* Finds the policy for tags, and the tags that exist; see tags.h. */
#include "guest/tags.h"

#include <fnmatch.h>
#include <string.h>

#include "core/ct/helper_spec.h"
#include "core/guest/claims.h"
#include "guest/firewall.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/config/firewall_file.h"
#include "pure/formats/stored_format.h"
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
    const char *pool; /* of the guest, or NULL */
    bool is_pool_trusted;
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
    const char *tags = atl_guest_file_value(text, strlen(text), "", "tags", &scratch);
    if (tags == NULL)
        return;
    const char *name = strrchr(path, '/') + 1;
    const char *guest = atl_arena_format(search->arena, "/vms/%.*s", (int)strcspn(name, "."), name);
    if (atl_subject_may(&search->subject, guest, atl_priv_from_text("VM.Audit"), 0))
        atl_buf_printf(&search->tags, "%s;", tags);
}

/* Only the rules of a guest can be the caller's own. */
static void add_trusted_tags(const char *path, const struct atl_file *file, void *user)
{
    struct tag_search *search = user;
    const enum atl_fw_scope scope = atl_fw_scope_of(path);
    if (scope == ATL_FW_SCOPES)
        return;
    const bool names_pool = search->pool != NULL && compute_rules_name_pool(file->bytes, search->pool);
    if (!names_pool && strstr(file->bytes, "+tag/") == NULL)
        return;
    const char *name = strrchr(path, '/') + 1;
    const char *guest = atl_arena_format(search->arena, "/vms/%.*s", (int)strcspn(name, "."), name);
    if (scope == ATL_FW_GUEST &&
        atl_subject_may(&search->subject, guest, atl_priv_from_text("VM.Config.Network"), 0))
        return;
    compute_tags_of_rules(file->bytes, &search->tags);
    search->is_pool_trusted |= names_pool;
}

static const char *take_tags(struct tag_search *search)
{
    const char *tags = atl_arena_strdup(search->arena, search->tags.length > 0 ? search->tags.data : "");
    atl_buf_done(&search->tags);
    return tags;
}

bool compute_tags_describe(const struct compute_agent *compute, struct atl_request *request,
                           struct compute_difference *difference)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct tag_search search = {.arena = arena};
    difference->tag_policy = read_policy(atl_tree_cache_get(compute->tree_cache, "datacenter.cfg"), arena);
    if (compute_may_modify_host(compute, request) ||
        atl_authorizer_subject(compute->authorizer, atl_request_principal(request), &search.subject, NULL) !=
            ATL_OK)
        return true;
    if (!atl_tree_cache_ready(compute->all_guests)) {
        difference->tag_policy.access = ATL_TAGS_NONE;
        return false;
    }

    if (compute_stored_format(compute) >= ATL_STORED_FORMAT_SEPARATION) {
        const struct atl_pool *pool =
            atl_acl_pool_of(search.subject.acl, false, atl_arena_format(arena, "%" PRIu32, difference->vmid));
        search.pool = pool != NULL ? pool->id : difference->new_pool;
        atl_tree_cache_each(compute->tree_cache, "firewall/", add_trusted_tags, &search);
        atl_tree_cache_each(compute->tree_cache, "sdn/firewall/", add_trusted_tags, &search);
        atl_tree_cache_each(compute->all_guests, "nodes/", add_trusted_tags, &search);
        difference->trusted_tags = take_tags(&search);
        difference->trusted_pool = search.is_pool_trusted ? search.pool : NULL;
    }
    if (difference->tag_policy.access != ATL_TAGS_EXISTING)
        return true;
    /* Only the agent's main cache is sure to have the changes that the caller has seen. */
    atl_tree_cache_each(compute->tree_cache, "nodes/", add_guest_tags, &search);
    search.skipped = atl_arena_format(arena, "nodes/%s/", compute->options.node);
    atl_tree_cache_each(compute->all_guests, "nodes/", add_guest_tags, &search);
    difference->existing_tags = take_tags(&search);
    return true;
}
