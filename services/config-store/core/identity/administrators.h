/* Keeps a change of the accounts from locking out the last administrator. Pure. */
#ifndef CONFIG_CORE_IDENTITY_ADMINISTRATORS_H
#define CONFIG_CORE_IDENTITY_ADMINISTRATORS_H

#include "pure/access/acl.h"

/* An administrator is a user who can log in and has Permissions.Modify on / and below. */
enum config_administrators {
    CONFIG_ADMINISTRATORS_NONE,
    CONFIG_ADMINISTRATORS_EXPIRING, /* each one has a date of expiry */
    CONFIG_ADMINISTRATORS_LASTING,
};

struct config_login_facts {
    const char *caller; /* this user has just proved a login */
    const char *shadow; /* the text of priv/shadow.cfg */
    int64_t now;
};

/*
 * Returns which administrators an indexed acl has. root@pam counts only as the caller, because config-store
 * cannot see whether root has a password.
 */
enum config_administrators config_administrators_of(const struct atl_acl *acl,
                                                    const struct config_login_facts *facts);

/* Errors: ATL_E_STATE the change removes the last administrator, or the last one who never expires. */
enum atl_code config_administrators_check(enum config_administrators before, enum config_administrators after,
                                          struct atl_error *err);

#endif
