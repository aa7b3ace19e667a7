/* Plans the calls of ordinary methods that take one action back (decision 0064). Pure. */
#ifndef CONFIG_CORE_CHANGES_PLAN_H
#define CONFIG_CORE_CHANGES_PLAN_H

#include "core/changes/history.h"
#include "core/changes/undo.h"
#include "core/view/status.h"
#include "pure/codec/preview.h"

/* The order of the steps. An object exists before others name it, and goes when none does. */
enum config_rank {
    CONFIG_RANK_BIN,
    CONFIG_RANK_OWNERS, /* realms, roles, zones and storages */
    CONFIG_RANK_CREATIONS,
    CONFIG_RANK_DEPENDENTS, /* jobs and rules */
    CONFIG_RANK_WITHDRAWALS,
    CONFIG_RANK_CHANGES,
    CONFIG_RANK_PERMISSIONS,
    CONFIG_RANK_DELETIONS,
    CONFIG_RANK_LAST,
    CONFIG_RANKS,
};

struct config_step {
    struct config_undo call;      /* `rpc` is NULL if a preview can only name the step */
    struct atl_preview_item item; /* says what it does */
    const char *detail;           /* tells it from other steps with that code and name; may be NULL */
    enum config_rank rank;
    bool ends_plan, needs_bin, is_optional; /* see Step in changes.proto */
};

struct config_reversal {
    /* The caller sets these. Everything is borrowed. */
    const struct config_history *history;
    const Atoll__Changes__V1__Action *action;
    const char *caller; /* a user or a token */
    const struct config_tree *tree;
    const struct config_gaps *gaps;
    const struct config_status *status;
    const struct atl_acl *acl;
    struct atl_arena *arena;

    struct {
        struct config_step **items; /* in their order */
        size_t count;
        size_t capacity;
    } steps;
    struct atl_list gone;    /* what does not return */
    struct atl_list awaited; /* the volumes that its steps bring back from the bin */
    struct config_effects effects;
};

/* No steps: nothing is left to take back. Errors: ATL_E_STATE, with the reason. */
enum atl_code config_reversal_make(struct config_reversal *plan, struct atl_error *err);

/* --- for the other files plan_*.c --- */

/* Adds a step for the effect, and returns it. rpc may be NULL. */
struct config_step *config_reversal_add(struct config_reversal *plan, const struct config_effect *effect,
                                        const struct atl_rpc *rpc, const char *code, enum config_rank rank);
/* Adds the step that the planners of undo.h make of this entry. */
enum atl_code config_reversal_add_entry(struct config_reversal *plan, const struct config_effect *effect,
                                        const Atoll__Changes__V1__Stored *stored, struct atl_error *err);
/* Returns a copy of the effect's entry with these differences. */
Atoll__Changes__V1__Stored *config_reversal_narrow(const struct config_reversal *plan,
                                                   const struct config_effect *effect,
                                                   Atoll__Changes__V1__Difference **differences,
                                                   size_t count);
/* Refuses a call that would overwrite a later change. */
enum atl_code config_reversal_check_later(const struct config_reversal *plan,
                                          const struct config_effect *effect, const struct config_undo *call,
                                          struct atl_error *err);
/* True if the entry is a change by a person who is neither the caller nor the user of the action. */
bool config_reversal_is_of_other(const struct config_reversal *plan,
                                 const struct config_history_entry *entry);
enum atl_code config_reversal_fail_for_later(const Atoll__Changes__V1__Entry *later, struct atl_error *err);

/* plan_guests.c. Plans the guests that the action has created, deleted or replaced. These steps cover all
 * else. */
enum atl_code config_reversal_whole_guests(struct config_reversal *plan, bool *ret_has_any,
                                           struct atl_error *err);
/* True if the action has put this guest, such as "guest/100", or a state of it into the bin. */
bool config_reversal_is_in_bin(const struct config_reversal *plan, const char *object);
/* Plans the return of an entry of the bin that has a volume, backups or a file. */
enum atl_code config_reversal_bin_entry(struct config_reversal *plan, const struct config_effect *effect,
                                        struct atl_error *err);
/* Plans the return of the backups that jobs have pruned since the action. storage: NULL for all. */
void config_reversal_pruned(struct config_reversal *plan, const struct config_effect *effect,
                            const char *storage);
enum atl_code config_reversal_guest_settings(struct config_reversal *plan, const struct config_effect *effect,
                                             struct atl_error *err);

/* plan_firewall.c. Plans an alias, an IP set or a security group, but no rules. */
bool config_reversal_is_firewall_object(const Atoll__Changes__V1__Entry *entry);
enum atl_code config_reversal_firewall_object(struct config_reversal *plan,
                                              const struct config_effect *effect, struct atl_error *err);

/* plan_accounts.c. Plans a user, token, group, role, pool or permission. */
bool config_reversal_is_account(const char *object);
enum atl_code config_reversal_account(struct config_reversal *plan, const struct config_effect *effect,
                                      struct atl_error *err);

#endif
