/* Compares the published ports and the aliases of a guest with the node and the other guests; see reach.h. */
#include "guest/reach.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "core/guest/reach.h"
#include "io/listeners.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"

struct reach_walk {
    struct atl_arena *arena;
    uint32_t vmid;
    struct compute_reach before;
    struct compute_reach after;
    struct atl_published_list added;
    const char *skipped;              /* a prefix of paths, or NULL */
    const struct atl_published *port; /* that another guest has, or NULL */
    const char *name;                 /* likewise */
};

static void compare_reach(const char *path, const struct atl_file *file, void *user)
{
    struct reach_walk *walk = user;
    const uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0 || vmid == walk->vmid || (walk->skipped != NULL && atl_text_begins(path, walk->skipped)))
        return;
    /* Most changes bring only a name, which no more than an alias can take. */
    if (walk->added.count + walk->after.aliases.count == 0 && strstr(file->bytes, "aliases") == NULL)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct compute_reach other = compute_reach_of_text(atl_tree_cache_plain(file), &scratch);
    walk->port = walk->port ?: compute_reach_shared_port(&walk->added, &other);
    walk->name = walk->name ?: compute_reach_shared_name(&walk->before, &walk->after, &other);
}

/* Returns false if the guests of the other nodes are not known yet. */
static bool walk_reaches(const struct compute_agent *compute, struct reach_walk *walk)
{
    atl_tree_cache_each(compute->tree_cache, "nodes/", compare_reach, walk);
    walk->skipped = atl_arena_format(walk->arena, "nodes/%s/", compute->options.node);
    if (!atl_tree_cache_ready(compute->all_guests))
        return false;
    atl_tree_cache_each(compute->all_guests, "nodes/", compare_reach, walk);
    return true;
}

static enum atl_code check_port_rights(const struct compute_agent *compute, struct atl_request *request,
                                       const struct reach_walk *walk, const char *new_pool,
                                       struct atl_error *err)
{
    const char *path = atl_arena_format(walk->arena, "/nodes/%s", compute->options.node);
    if (atl_authorizer_require(compute->authorizer, atl_request_principal(request), path,
                               (const char *const[]){"Sys.Modify", NULL}, NULL) == ATL_OK)
        return ATL_OK;
    const struct atl_pool *home = atl_acl_pool_of(atl_authorizer_acl(compute->authorizer), false,
                                                  atl_arena_format(walk->arena, "%" PRIu32, walk->vmid));
    const char *pool = new_pool != NULL && new_pool[0] != '\0' ? new_pool : home != NULL ? home->id : NULL;
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, COMPUTE_POOL_LIMITS);
    const char *limits = file != NULL ? file->bytes : NULL;
    for (size_t i = 0; i < walk->added.count; i++)
        if (!compute_reach_pool_has(limits, pool, &walk->added.items[i].span))
            return atl_fail(err, ATL_E_DENIED, "publish",
                            ATL_CODED("denied-publish", "Permission check failed (%s, Sys.Modify): %s is not "
                                                        "among the ports of the guest's pool"),
                            path, atl_published_to_text(&walk->added.items[i], walk->arena));
    return ATL_OK;
}

/* The messages do not name the other guest, because the caller may not see it. */
enum atl_code compute_check_reach(const struct compute_agent *compute, struct atl_request *request,
                                  const struct compute_difference *difference, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const bool is_vm = difference->kind == &compute_vm_kind;
    struct reach_walk walk = {.arena = arena,
                              .vmid = difference->vmid,
                              .before = compute_reach_of_config(is_vm, difference->before, arena),
                              .after = compute_reach_of_config(is_vm, difference->after, arena)};
    struct atl_port_spans listeners = {0};
    walk.added = compute_reach_new_ports(&walk.before, &walk.after, arena);
    if (walk.added.count > 0) {
        ATL_TRY(check_port_rights(compute, request, &walk, difference->new_pool, err));
        ATL_TRY(atl_listeners_list(arena, &listeners, err));
    }
    ATL_TRY(compute_reach_check_ports(&walk.after, &walk.added, &listeners, err));
    if (walk.added.count + walk.after.bridges.count == 0)
        return ATL_OK;
    if (!walk_reaches(compute, &walk) && walk.added.count + walk.after.aliases.count > 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the node is still reading the guests of the cluster; try again");
    if (walk.port != NULL)
        return atl_fail(err, ATL_E_INVALID, "publish",
                        ATL_CODED("port-of-other",
                                  "%s: another guest of the cluster publishes this port; choose another"),
                        atl_published_to_text(walk.port, arena));
    if (walk.name == NULL)
        return ATL_OK;
    const char *name_field = is_vm ? "name" : "hostname";
    return atl_fail(
        err, ATL_E_INVALID, atl_list_has(&walk.after.aliases, walk.name) ? "aliases" : name_field,
        ATL_CODED("name-of-other", "another guest in the same network has the name '%s'; choose another"),
        walk.name);
}

void compute_leave_reach_to_original(const struct compute_agent *compute, struct atl_request *request,
                                     uint32_t vmid, ProtobufCMessage *restored, const ProtobufCMessage *given)
{
    struct atl_arena *arena = atl_request_arena(request);
    const bool is_vm = restored->descriptor == atl_msg_qemu_v1_Config.descriptor;
    const struct atl_message *table = is_vm ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config;
    struct reach_walk walk = {.arena = arena,
                              .vmid = vmid,
                              .before = {.label = ""},
                              .after = compute_reach_of_config(is_vm, restored, arena)};
    walk.added = walk.after.published;
    (void)walk_reaches(compute, &walk); /* the check of the settings reports it */
    const char *const taken[] = {walk.port != NULL ? "publish" : NULL, walk.name != NULL ? "aliases" : NULL};
    for (size_t i = 0; i < ATL_COUNT(taken); i++) {
        if (taken[i] == NULL || (given != NULL && atl_message_text(table, given, taken[i], arena) != NULL))
            continue;
        (void)atl_message_clear(table, restored, taken[i]);
        atl_request_warn(
            request,
            ATL_CODED("left-to-original", "%s is left out, because another guest has one of its entries"),
            taken[i]);
    }
}
