/* Plans the one call of an ordinary method that undoes a change. Pure. */
#ifndef CONFIG_CORE_CHANGES_UNDO_H
#define CONFIG_CORE_CHANGES_UNDO_H

#include "core/changes/visibility.h"
#include "pure/codec.h"

/* Everything lives in the arena. */
struct config_undo {
    const Atoll__Changes__V1__Stored *stored;
    struct atl_arena *arena;

    const struct atl_rpc *rpc;
    const char *node; /* that answers; NULL: any */
    struct {
        struct atl_param *items;
        size_t count;
        size_t capacity;
    } params;
    struct atl_list volumes; /* the guest's own disks that the call attaches */
};

/* Checks the kind of the change. Errors: ATL_E_STATE, with the reason. */
ATL_MUST_CHECK enum atl_code config_undo_check_kind(const Atoll__Changes__V1__Entry *entry,
                                                    struct atl_error *err);
/*
 * Fills in the call, for the files as the tree has them. The call carries their digest.
 * Errors: ATL_E_STATE, with the reason.
 */
ATL_MUST_CHECK enum atl_code config_undo_plan(struct config_undo *undo, const struct config_tree *tree,
                                              struct atl_error *err);
/* Checks a later entry of the same object against the plan. Errors: ATL_E_STATE, with the reason. */
ATL_MUST_CHECK enum atl_code config_undo_check_later(const struct config_undo *undo,
                                                     const Atoll__Changes__V1__Stored *later,
                                                     struct atl_error *err);

/* For undo_guest.c and undo_rule.c. */
void config_undo_add(struct config_undo *undo, const char *name, const char *value);
ATL_MUST_CHECK enum atl_code config_undo_plan_guest(struct config_undo *undo, const struct config_tree *tree,
                                                    struct atl_error *err);
ATL_MUST_CHECK enum atl_code config_undo_plan_rule(struct config_undo *undo, const struct config_tree *tree,
                                                   struct atl_error *err);
enum atl_code config_undo_fail_for_disk(const char *volume, struct atl_error *err);

#endif
