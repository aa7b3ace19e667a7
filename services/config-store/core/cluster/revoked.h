/* Keeps the credentials that were revoked after a backup out of the restored tree. Pure. */
#ifndef CONFIG_CORE_CLUSTER_REVOKED_H
#define CONFIG_CORE_CLUSTER_REVOKED_H

#include "core/tree/ops.h"
#include "pure/access/acl.h"

/* Returns whether the file holds users, or something that they log in with. */
bool config_holds_credentials(const char *path);

struct config_revoked {
    struct atl_list users;  /* they were deleted or disabled, and come back disabled */
    struct atl_list tokens; /* they were deleted, and do not come back */
};

/*
 * Adds the changes after which nothing in `restored` logs in unless it also does in `now`. Each user and
 * token gets its present password, secret and second factors, and the earlier of its two expiry dates. The
 * lists live in the arena of `ops`.
 */
struct config_revoked config_keep_revocations(const struct config_tree *restored,
                                              const struct config_tree *now, struct config_ops *ops);

#endif
