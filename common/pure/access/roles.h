/* Privileges and the built-in roles, as the administration manual lists them. */
#ifndef ATL_PURE_ROLES_H
#define ATL_PURE_ROLES_H

#include "pure/base/base.h"

typedef uint64_t atl_privs; /* a set of privileges, one bit each */

constexpr int ATL_PRIV_MAX = 64;

/* The names, sorted; the index is the bit. */
extern const char *const atl_priv_names[];
extern const size_t atl_priv_count;

/* The bit of a privilege, or 0 when there is none of that name. */
atl_privs atl_priv_from_text(const char *name);
/* Returns the set of all privileges. */
atl_privs atl_privs_all(void);

/*
 * The privilege to skip or empty the bin. An API token has it only through a rule that names the token, with
 * another role than Administrator.
 */
#define ATL_DATA_DESTROY "Data.Destroy"
atl_privs atl_priv_destroy(void);
/* The privileges that Proxmox VE lacks. A role that is copied from the list of Administrator has none. */
atl_privs atl_privs_own(void);

struct atl_builtin_role {
    const char *name;
    atl_privs privs;
    bool no_access; /* cancels all other roles on the same path */
};

/* The built-in role of that name, or NULL. */
const struct atl_builtin_role *atl_builtin_role(const char *name);
/* Returns the built-in role at an index, sorted by name, or NULL after the last. */
const struct atl_builtin_role *atl_builtin_role_at(size_t index);

#endif
