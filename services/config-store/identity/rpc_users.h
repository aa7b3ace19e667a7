/* Handlers of logins, users, tokens, groups and roles. Their table is in rpc_access.c. */
#ifndef CONFIG_IDENTITY_RPC_USERS_H
#define CONFIG_IDENTITY_RPC_USERS_H

#include "atoll/access/v1/access.atl.h"
#include "atoll/pool/v1/pool.pb-c.h"
#include "config.h"
#include "tree/file_edit.h"

void config_handle_list_users(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ListUsersRequest *params);
enum atl_code config_handle_create_user(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__CreateUserRequest *params,
                                        struct atl_error *err);
enum atl_code config_handle_get_user(struct config_service *config, struct atl_request *request,
                                     const Atoll__Access__V1__GetUserRequest *params, struct atl_error *err);
void config_handle_update_user(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__UpdateUserRequest *in);
enum atl_code config_handle_delete_user(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__DeleteUserRequest *params,
                                        struct atl_error *err);
enum atl_code config_handle_list_tokens(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__ListTokensRequest *params,
                                        struct atl_error *err);
void config_handle_get_token(struct config_service *config, struct atl_request *request,
                             const Atoll__Access__V1__GetTokenRequest *params);
void config_handle_create_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__CreateTokenRequest *in);
void config_handle_update_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__UpdateTokenRequest *in);
void config_handle_delete_token(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__DeleteTokenRequest *in);
enum atl_code config_handle_change_password(struct config_service *config, struct atl_request *request,
                                            const Atoll__Access__V1__ChangePasswordRequest *params,
                                            struct atl_error *err);
void config_handle_login(struct config_service *config, struct atl_request *request,
                         const Atoll__Access__V1__LoginRequest *params);
enum atl_code config_handle_logout(struct config_service *config, struct atl_request *request,
                                   const Atoll__Access__V1__LogoutRequest *in, struct atl_error *err);
void config_handle_list_groups(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__ListGroupsRequest *in);
void config_handle_create_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__CreateGroupRequest *in);
void config_handle_get_group(struct config_service *config, struct atl_request *request,
                             const Atoll__Access__V1__GetGroupRequest *params);
void config_handle_update_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__UpdateGroupRequest *in);
void config_handle_delete_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__DeleteGroupRequest *in);
void config_handle_list_roles(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ListRolesRequest *in);
void config_handle_create_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__CreateRoleRequest *in);
void config_handle_get_role(struct config_service *config, struct atl_request *request,
                            const Atoll__Access__V1__GetRoleRequest *params);
void config_handle_update_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__UpdateRoleRequest *in);
void config_handle_delete_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__DeleteRoleRequest *in);

/* The creation of a user. It must live as long as the request. */
struct config_new_user {
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Access__V1__CreateUserRequest *input;
    config_edit_fn *edit; /* gets this struct, and calls config_edit_add_user() */
    const char *hash;     /* of the password; NULL: none */
};
/* Checks the name and the realm, hashes the password, and runs the edit. Errors: ATL_E_INVALID. */
enum atl_code config_new_user_begin(struct config_new_user *new_user, struct atl_error *err);
/* These add to edit->acl and to the related files, but do not commit. False: the request was refused. */
bool config_edit_add_user(struct config_edit *edit, const struct config_new_user *new_user);
bool config_edit_add_pool(struct config_edit *edit, const Atoll__Pool__V1__CreatePoolRequest *params);

void config_serve_tenants(struct config_service *config);

/* Returns for each user of the subject's acl whether the subject may see it. */
bool *config_visible_users(struct atl_subject *subject, struct atl_arena *arena);

/* Adds the warnings about user.cfg to the answer, if the caller may audit the file. */
void config_report_users(struct config_service *config, struct atl_request *request,
                         struct atl_subject *caller);

#endif
