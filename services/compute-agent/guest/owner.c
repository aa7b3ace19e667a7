/* The owners of this node's guests; see owner.h. */
#include "guest/owner.h"

#include "pure/base/text.h"

static void add_owner_file(const char *path, const struct atl_file *file, void *owners)
{
    atl_guest_owners_add(owners, path, file->bytes, file->size);
}

struct atl_guest_owners compute_guest_read_owners(const struct compute_agent *compute,
                                                  struct atl_arena *arena)
{
    static const char *const prefixes[] = {ATL_GUEST_OWNER_PREFIXES};
    struct atl_guest_owners owners = {.arena = arena};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        atl_tree_cache_each(compute->tree_cache, prefixes[i], add_owner_file, &owners);
    return owners;
}

struct atl_guest_owner compute_guest_find_owner(const struct compute_agent *compute,
                                                const struct atl_guest_owners *owners,
                                                const struct compute_guest_kind *kind, uint32_t vmid)
{
    const bool may_have_owner = owners->members.count + owners->plans.count > 0;
    const struct atl_file *file = may_have_owner ? compute_guest_file(compute, kind, vmid) : NULL;
    return file != NULL ? atl_guest_owners_find(owners, vmid, file->bytes, file->size)
                        : (struct atl_guest_owner){0};
}

enum atl_code compute_guest_check_owner(const struct compute_agent *compute,
                                        const struct compute_guest_kind *kind, uint32_t vmid,
                                        struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_guest_owners owners = compute_guest_read_owners(compute, &arena);
    const struct atl_guest_owner owner = compute_guest_find_owner(compute, &owners, kind, vmid);
    if (!owner.is_essential)
        return ATL_OK;
    if (owner.user != NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("guest-is-personal-desktop",
                      "guest %" PRIu32
                      " is the personal desktop of %s in pool '%s'; delete it there, or give ignore-owner=1"),
            vmid, owner.user, atl_path_name(owner.name));
    return atl_fail(
        err, ATL_E_STATE, NULL,
        ATL_CODED("guest-is-control-node",
                  "guest %" PRIu32
                  " is a control node of Kubernetes cluster '%s'; remove it there, or give ignore-owner=1"),
        vmid, atl_path_name(owner.name));
}
