/*
 * Decides whether the configuration of a stranded guest may be moved or deleted without its node. A guest is
 * stranded when its node was removed, or when its disks are on another node. Pure.
 */
#ifndef CONFIG_CORE_CLUSTER_STRANDED_H
#define CONFIG_CORE_CLUSTER_STRANDED_H

#include "core/tree/tree.h"
#include "core/view/status.h"

struct config_stranded {
    const struct config_tree *tree;
    const struct config_status *status;
    const char *const *members; /* names of the cluster's nodes, online or not; ends with NULL */
    uint32_t vmid;
    bool node_is_off; /* the administrator confirms it */
};

/* Errors: ATL_E_ABSENT, ATL_E_INVALID "target", ATL_E_STATE if the guest may be running. */
enum atl_code config_stranded_move(const struct config_stranded *guest, const char *target,
                                   struct atl_arena *arena, struct config_op *ret_op, struct atl_error *err);

/* A template never runs, so it may leave a silent node. Errors: ATL_E_STATE it is none, or its node answers.
 */
enum atl_code config_stranded_check_template(const struct config_stranded *guest, struct atl_arena *arena,
                                             struct atl_error *err);

/* Errors: ATL_E_ABSENT, ATL_E_STATE if its node is a member, the guest is an HA resource, or it is protected
 * and force is false. */
enum atl_code config_stranded_forget(const struct config_stranded *guest, bool force, struct atl_arena *arena,
                                     struct config_op *ret_op, struct atl_error *err);

/* Checks that the guest's file may leave its folder in /etc/pve. Errors: ATL_E_STATE. */
enum atl_code config_stranded_release(const struct config_stranded *guest, struct atl_arena *arena,
                                      struct atl_error *err);

#endif
