/* Keeps a guest from taking the address or the MAC address of a guest that the caller may not change. */
#include "core/guest/claims.h"

#include "compute.h"
#include "guest/firewall.h"
#include "pure/base/text.h"
#include "pure/formats/stored_format.h"
#include "tree/cache_text.h"

struct claim_walk {
    const struct compute_agent *compute;
    struct atl_request *request;
    uint32_t vmid;
    struct compute_claims claims;
    const char *skipped; /* a prefix of paths, or NULL */
    bool *is_held;       /* by the present reservation or guest */
    bool *is_taken;      /* by any */
};

static bool may_change_network(const struct claim_walk *walk, uint32_t vmid)
{
    static const char *const privileges[] = {"VM.Config.Network", NULL};
    return atl_authorizer_require(walk->compute->authorizer, atl_request_principal(walk->request),
                                  atl_arena_format(atl_request_arena(walk->request), "/vms/%" PRIu32, vmid),
                                  privileges, NULL) == ATL_OK;
}

static void note_holder(const struct claim_walk *walk, uint32_t holder)
{
    if (holder == 0 || holder == walk->vmid)
        return;
    for (size_t i = 0; i < walk->claims.count; i++)
        if (walk->is_held[i] &&
            (walk->claims.items[i].kind == COMPUTE_CLAIM_NAME || !may_change_network(walk, holder)))
            walk->is_taken[i] = true;
}

static void compare_reservation(const char *path, const struct atl_file *file, void *user)
{
    const struct claim_walk *walk = user;
    note_holder(walk, compute_claims_match(&walk->claims, path, file->bytes, walk->is_held));
}

static void compare_guest(const char *path, const struct atl_file *file, void *user)
{
    const struct claim_walk *walk = user;
    const uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0 || (walk->skipped != NULL && atl_text_begins(path, walk->skipped)))
        return;
    compute_claims_match_guest(&walk->claims, atl_tree_cache_plain(file), walk->is_held);
    note_holder(walk, vmid);
}

/* Only the agent's main cache is sure to have the changes that the caller has seen. */
static enum atl_code compare_guests(struct claim_walk *walk, struct atl_error *err)
{
    const struct compute_agent *compute = walk->compute;
    if (compute_stored_format(compute) < ATL_STORED_FORMAT_SEPARATION)
        return ATL_OK;
    atl_tree_cache_each(compute->tree_cache, "nodes/", compare_guest, walk);
    walk->skipped = atl_arena_format(atl_request_arena(walk->request), "nodes/%s/", compute->options.node);
    if (atl_tree_cache_ready(compute->all_guests))
        atl_tree_cache_each(compute->all_guests, "nodes/", compare_guest, walk);
    else if (!compute_may_modify_host(compute, walk->request))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the node is still reading the guests of the cluster; try again");
    return ATL_OK;
}

/* The messages do not name the other guest, because the caller may not see it. */
enum atl_code compute_check_claims(const struct compute_agent *compute, struct atl_request *request,
                                   const struct compute_difference *difference, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct claim_walk walk = {.compute = compute,
                              .request = request,
                              .vmid = difference->vmid,
                              .claims = compute_new_claims(difference, arena)};
    if (walk.claims.count == 0)
        return ATL_OK;
    const char *subnets =
        atl_tree_cache_plain(atl_tree_cache_get(compute->tree_cache, COMPUTE_RUNNING_SUBNETS));
    ATL_TRY(compute_claims_check_sets(&walk.claims, difference, subnets, arena, err));
    walk.is_held = atl_arena_array(arena, bool, walk.claims.count);
    walk.is_taken = atl_arena_array(arena, bool, walk.claims.count);
    atl_tree_cache_each(compute->tree_cache, COMPUTE_RESERVATIONS, compare_reservation, &walk);
    ATL_TRY(compare_guests(&walk, err));
    for (size_t i = 0; i < walk.claims.count; i++) {
        const struct compute_claim *claim = &walk.claims.items[i];
        if (!walk.is_taken[i])
            continue;
        if (claim->kind != COMPUTE_CLAIM_NAME)
            return atl_fail(
                err, ATL_E_DENIED, claim->field,
                ATL_CODED("address-of-other",
                          "another guest has %s on '%s'; sharing it needs VM.Config.Network on that guest"),
                claim->value, claim->bridge);
        atl_request_warn(request,
                         ATL_CODED("dns-name-used",
                                   "%s: another guest on vnet '%s' has the name '%s', and keeps it in DNS"),
                         claim->field, claim->bridge, claim->value);
    }
    return ATL_OK;
}
