/* Compares what a guest's new settings claim with what other guests have. Pure. */
#ifndef COMPUTE_CORE_GUEST_CLAIMS_H
#define COMPUTE_CORE_GUEST_CLAIMS_H

#include "core/guest/needs.h"

#define COMPUTE_RESERVATIONS    "sdn/addresses/"
#define COMPUTE_RUNNING_SUBNETS "sdn/running/subnets.cfg"

enum compute_claim_kind { COMPUTE_CLAIM_MAC, COMPUTE_CLAIM_ADDRESS, COMPUTE_CLAIM_NAME };

struct compute_claim {
    enum compute_claim_kind kind;
    const char *field; /* the setting */
    const char *bridge;
    const char *value; /* as the IPAM spells it, except for the case */
};

struct compute_claims {
    struct compute_claim *items;
    size_t count;
    size_t capacity;
};

/* Lists the claims that the guest did not have before. */
struct compute_claims compute_new_claims(const struct compute_difference *difference,
                                         struct atl_arena *arena);

/*
 * Reads a file below COMPUTE_RESERVATIONS. Returns the id of its guest, or 0, and sets is_held[i] for each
 * claim that the reservation has.
 */
uint32_t compute_claims_match(const struct compute_claims *claims, const char *path, const char *text,
                              bool *is_held);

/* Sets is_held[i] for each MAC address that a guest has on the same bridge. `plain` is the file of that
 * guest. */
void compute_claims_match_guest(const struct compute_claims *claims, const char *plain, bool *is_held);

/* Appends "TAG;" for each +tag/TAG in a file of the firewall. */
void compute_tags_of_rules(const char *text, struct atl_buf *tags);

/* True if a file of the firewall names +pool/POOL. */
bool compute_rules_name_pool(const char *text, const char *pool);

/*
 * Refuses a new static address of a guest with a trusted tag or pool, because the rule of another user would
 * then apply to that address. The subnets of a vnet are bound enough. `subnets` is the plain text of
 * COMPUTE_RUNNING_SUBNETS, or NULL. Errors: ATL_E_DENIED.
 */
enum atl_code compute_claims_check_sets(const struct compute_claims *claims,
                                        const struct compute_difference *difference, const char *subnets,
                                        struct atl_arena *arena, struct atl_error *err);

#endif
