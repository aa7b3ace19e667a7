/* Permissions on other sites. /sites/b/vms/100 stands for /vms/100 at the site b. */
#ifndef ATL_PURE_ACL_SITE_H
#define ATL_PURE_ACL_SITE_H

#include "pure/access/acl.h" /* IWYU pragma: export */

/* Like atl_subject_granted(), for an object whose pool user.cfg does not know. pool_path may be NULL. */
atl_privs atl_subject_granted_at_site(struct atl_subject *subject, const char *path, const char *pool_path);

/* True if the subject has all privileges on the path and below it, as the role Administrator gives them. */
bool atl_subject_administers(struct atl_subject *subject, const char *path);

/*
 * Passes if the subject has any right on the site or on a part of it. The site need not exist, and only such
 * a subject may learn whether it does. Errors: ATL_E_DENIED.
 */
enum atl_code atl_subject_require_site(struct atl_subject *subject, const char *site, struct atl_error *err);

#endif
