/* Keeps a guest from taking the address or the MAC address of a guest that the caller may not change. */
#include "core/guest/claims.h"

#include "compute.h"

struct claim_walk {
    const struct compute_agent *compute;
    struct atl_request *request;
    uint32_t vmid;
    struct compute_claims claims;
    bool *is_held;  /* by the present reservation */
    bool *is_taken; /* by any */
};

static bool may_change_network(const struct claim_walk *walk, uint32_t vmid)
{
    static const char *const privileges[] = {"VM.Config.Network", NULL};
    return atl_authorizer_require(walk->compute->authorizer, atl_request_principal(walk->request),
                                  atl_arena_format(atl_request_arena(walk->request), "/vms/%" PRIu32, vmid),
                                  privileges, NULL) == ATL_OK;
}

static void compare_reservation(const char *path, const struct atl_file *file, void *user)
{
    const struct claim_walk *walk = user;
    const uint32_t holder = compute_claims_match(&walk->claims, path, file->bytes, walk->is_held);
    if (holder == 0 || holder == walk->vmid)
        return;
    for (size_t i = 0; i < walk->claims.count; i++)
        if (walk->is_held[i] &&
            (walk->claims.items[i].kind == COMPUTE_CLAIM_NAME || !may_change_network(walk, holder)))
            walk->is_taken[i] = true;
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
    walk.is_held = atl_arena_array(arena, bool, walk.claims.count);
    walk.is_taken = atl_arena_array(arena, bool, walk.claims.count);
    atl_tree_cache_each(compute->tree_cache, COMPUTE_RESERVATIONS, compare_reservation, &walk);
    for (size_t i = 0; i < walk.claims.count; i++) {
        const struct compute_claim *claim = &walk.claims.items[i];
        if (!walk.is_taken[i])
            continue;
        if (claim->kind != COMPUTE_CLAIM_NAME)
            return atl_fail(
                err, ATL_E_DENIED, claim->field,
                ATL_CODED(
                    "address-of-other",
                    "another guest has %s on vnet '%s'; sharing it needs VM.Config.Network on that guest"),
                claim->value, claim->bridge);
        atl_request_warn(request,
                         ATL_CODED("dns-name-used",
                                   "%s: another guest on vnet '%s' has the name '%s', and keeps it in DNS"),
                         claim->field, claim->bridge, claim->value);
    }
    return ATL_OK;
}
