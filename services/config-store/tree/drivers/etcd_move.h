/*
 * Moves a tree into etcd: loads it under a new prefix, reads it back, and makes it current by writing one
 * key. The previous tree is untouched until that last step, so an interrupted move can always start over.
 */
#ifndef CONFIG_TREE_DRIVERS_ETCD_MOVE_H
#define CONFIG_TREE_DRIVERS_ETCD_MOVE_H

#include "tree/drivers/shared.h"

enum config_move_step {
    CONFIG_MOVE_CLEANED, /* leftovers of earlier attempts are deleted */
    CONFIG_MOVE_LOADING, /* after each batch */
    CONFIG_MOVE_LOADED,
    CONFIG_MOVE_VERIFIED,
    CONFIG_MOVE_SWITCHED,
    CONFIG_MOVE_STEPS,
};

struct config_move_options {
    const struct config_shared_options *to;
    const struct config_backend_driver *driver; /* the source, which is only read */
    void *backend;
    bool replace;   /* replace an existing tree (restore) instead of failing */
    atl_ns timeout; /* for the whole move; 0: ten minutes */
    /* Called after each step. Returning false aborts the move there, as a crash would. May be NULL. */
    bool (*step)(enum config_move_step step, void *user);
    void *user;
};

/*
 * Blocks and runs the loop of options->to. Without `replace`, repeating a completed move succeeds. ret_epoch:
 * the epoch of the tree in etcd.
 *
 * Errors: ATL_E_EXISTS etcd holds another tree; ATL_E_CONFLICT a concurrent move; ATL_E_IO the verification
 * failed; ATL_E_UNAVAILABLE etcd; ATL_E_CANCELLED step() returned false; any error of the source.
 */
enum atl_code config_etcd_move(const struct config_move_options *options, uint64_t *ret_epoch,
                               struct atl_error *err);

#endif
