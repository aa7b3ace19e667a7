/* Plans the one call of an ordinary method that undoes a change. Pure. */
#ifndef CONFIG_CORE_CHANGES_UNDO_H
#define CONFIG_CORE_CHANGES_UNDO_H

#include "core/changes/visibility.h"
#include "pure/codec/codec.h"

/* Everything lives in the arena. */
struct config_undo {
    const Atoll__Changes__V1__Stored *stored;
    struct atl_arena *arena;
    struct atl_list awaited; /* volumes that return from the bin first, perhaps under other names */

    const struct atl_rpc *rpc;
    const char *node; /* that answers; NULL: any */
    struct {
        struct atl_param *items;
        size_t count;
        size_t capacity;
    } params;
    struct atl_list volumes;   /* the guest's own disks that the call attaches */
    uint32_t reattaching_vmid; /* the guest that gets a detached disk back, or 0 */
    struct atl_list named; /* other objects that the call names; new ones must not have taken their names */
};

/* Returns the REST method with this verb and route, or NULL. */
const struct atl_rpc *config_undo_method_at(enum atl_verb verb, const char *route);
/* Checks what the entry alone tells. Errors: ATL_E_STATE, with the reason. */
enum atl_code config_undo_check_kind(const Atoll__Changes__V1__Stored *stored, struct atl_error *err);
/*
 * Fills in the call, for the files as the tree has them. The call carries their digest, if its method takes
 * one. Errors: ATL_E_STATE, with the reason.
 */
enum atl_code config_undo_plan(struct config_undo *undo, const struct config_tree *tree,
                               struct atl_error *err);
/* Checks another entry of the same commit. A permission that went with its pool or user cannot return alone.
 */
enum atl_code config_undo_check_sibling(const struct config_undo *undo,
                                        const Atoll__Changes__V1__Entry *sibling, struct atl_error *err);
/* Checks a later entry of any object against the plan. Errors: ATL_E_STATE, with the reason. */
enum atl_code config_undo_check_later(const struct config_undo *undo, const Atoll__Changes__V1__Stored *later,
                                      struct atl_error *err);

/* Adds the caller's addresses, because the firewall refuses a change that cuts off the caller. guard may be
 * NULL. */
void config_undo_add_guard(struct config_undo *undo, const Atoll__Firewall__V1__Guard *guard);
/* Makes the request. Errors: ATL_E_STATE the method does not take these values. */
enum atl_code config_undo_decode(const struct config_undo *undo, ProtobufCMessage **ret_input,
                                 struct atl_error *err);

/* For the other files undo_*.c and plan*.c. */
enum atl_code config_undo_check_task(const char *task, struct atl_error *err);
enum atl_code config_undo_check_secrets(const Atoll__Changes__V1__Entry *entry, struct atl_error *err);
void config_undo_add(struct config_undo *undo, const char *name, const char *value);
enum atl_code config_undo_plan_guest(struct config_undo *undo, const struct config_tree *tree,
                                     struct atl_error *err);
enum atl_code config_undo_plan_rule(struct config_undo *undo, const struct config_tree *tree,
                                    struct atl_error *err);
enum atl_code config_undo_plan_options(struct config_undo *undo, const struct config_tree *tree,
                                       struct atl_error *err);
enum atl_code config_undo_plan_object(struct config_undo *undo, const struct config_tree *tree,
                                      struct atl_error *err);
/* Adds the old values as parameters of undo->rpc, and names the new settings in `delete`. */
enum atl_code config_undo_add_former_settings(struct config_undo *undo, struct atl_error *err);
bool config_undo_fits_one_grant(const Atoll__Changes__V1__Entry *entry);
void config_undo_plan_permission(struct config_undo *undo);
enum atl_code config_undo_fail_for_key(const char *key, struct atl_error *err);

#endif
