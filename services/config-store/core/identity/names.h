/* Names of new users, groups, roles, pools and access paths. Stored names are not checked, so they can be
 * removed. */
#ifndef CONFIG_CORE_IDENTITY_NAMES_H
#define CONFIG_CORE_IDENTITY_NAMES_H

#include "pure/base/error.h"

/* Returns whether a part between slashes is "." or "..". */
bool config_name_has_dots(const char *name);

/* For groups, roles and pools. Errors: ATL_E_INVALID, naming the field. */
enum atl_code config_name_check(const char *field, const char *name, struct atl_error *err);

/* Does not check that the realm exists. Errors: ATL_E_INVALID, naming "userid". */
enum atl_code config_name_check_user(const char *id, struct atl_error *err);

#endif
