/* Rules that keep account administrators from gaining or granting privileges that they do not hold. */
#ifndef CONFIG_CORE_IDENTITY_RIGHTS_H
#define CONFIG_CORE_IDENTITY_RIGHTS_H

#include "pure/access/acl.h"

/*
 * Returns whether a user is disabled or has expired. Unlike atl_subject_init(), it makes no exception for
 * root@pam.
 */
bool config_rights_locked_out(const struct atl_acl *acl, const char *user, int64_t now);

/* Returns whether the caller may grant every role: this needs Permissions.Modify on the path and below it. */
bool config_rights_grants_all(struct atl_subject *caller, const char *path);

/* Checks that the caller may change rules on the path at all. Errors: ATL_E_DENIED. */
enum atl_code config_rights_check_path(struct atl_subject *caller, const char *path, struct atl_error *err);

/* Checks that the caller may grant or revoke the rule's role. Errors: ATL_E_DENIED. */
enum atl_code config_rights_check_rule(struct atl_subject *caller, const struct atl_rule *rule,
                                       struct atl_error *err);

/*
 * Checks that the user, enabled or not, has no privilege on any path that the caller lacks there. Only
 * root@pam passes for root@pam. Errors: ATL_E_DENIED, naming a path and a privilege.
 */
enum atl_code config_rights_check_account(struct atl_subject *caller, const char *user,
                                          struct atl_error *err);

/*
 * Compares the caller's acl with a changed, indexed one: rules, roles and group members. Where the caller
 * lacks Permissions.Modify, no subject may lose that privilege or gain one that the caller lacks. This also
 * covers the removal of a restricting rule.
 * Errors: ATL_E_DENIED, also if the change affects too many users to check.
 */
enum atl_code config_rights_check_change(struct atl_subject *caller, const struct atl_acl *after,
                                         struct atl_error *err);

/* Checks that a change by an API token gives nobody Data.Destroy. Both acls are indexed. Errors:
 * ATL_E_DENIED. */
enum atl_code config_rights_check_change_by_token(const struct atl_acl *before, const struct atl_acl *after,
                                                  struct atl_error *err);
/*
 * Checks that an API token may decide who can log in: with a new secret of the token `login`, or with new
 * settings of the realm `login`. It may not if such a login has Data.Destroy. Errors: ATL_E_DENIED.
 */
enum atl_code config_rights_check_login_by_token(const struct atl_acl *acl, const char *login,
                                                 struct atl_error *err);

/* Checks that the caller gains nothing on a guest or storage by adding it to a pool. Both are given as paths.
 * Errors: ATL_E_DENIED. */
enum atl_code config_rights_check_member(struct atl_subject *caller, const char *pool, const char *member,
                                         struct atl_error *err);

/*
 * Checks a token that the caller creates or changes. A token must not escape its own limits through a token
 * of the same user. own is the calling token before the change. Errors: ATL_E_DENIED.
 */
enum atl_code config_rights_check_token(const struct atl_token *own, const struct atl_token *token,
                                        struct atl_error *err);

#endif
