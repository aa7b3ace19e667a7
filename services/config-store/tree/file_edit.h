/*
 * Edits user.cfg, its secrets or another file: reads, changes and writes back in one transaction.
 * tree/retry.h repeats the edit after a conflict.
 */
#ifndef CONFIG_TREE_FILE_EDIT_H
#define CONFIG_TREE_FILE_EDIT_H

#include "config.h"
#include "pure/config/references.h"
#include "tree/retry.h"

constexpr int CONFIG_EDIT_FILES = 32;

/* Clients match this text between "create user failed: " and the cause. */
#define CONFIG_USERS_LOCKED "error during cfs-locked 'file-user_cfg' operation: "

struct config_edit;
/*
 * Changes edit->acl and related files, based on the current tree. It either calls config_edit_commit() or
 * config_edit_finish() and returns true, or refuses the request and returns false. It is called again if
 * another node changes the files first.
 */
typedef bool config_edit_fn(struct config_edit *edit, const void *params);

/* Everything lives in the request's arena. */
struct config_edit {
    struct config_service *config;
    struct atl_request *request;
    struct atl_acl *acl;          /* the working copy */
    struct atl_object_list named; /* its objects before the edit, which other files can name */
    struct atl_list notes;        /* for the user, after the commit */
    struct config_op ops[CONFIG_EDIT_FILES];
    size_t op_count;
    config_edit_fn *fn;
    const void *params;
    config_store_done_fn *done;
    void *user;
    const ProtobufCMessage *reply; /* of config_edit_reply() */
    struct config_retry retry;
    bool urgent;            /* a new password or secret, which the size limit must not prevent */
    bool follows_directory; /* a user who has left loses access, even as the last administrator */
};

/* Calls fn when it is this change's turn. params must live as long as the request. */
void config_edit_run(struct config_service *config, struct atl_request *request, config_edit_fn *fn,
                     const void *params);
/* Initialises an edit without queueing or retries. The caller submits edit->ops itself. */
void config_edit_begin(struct config_edit *edit, struct config_service *config, struct atl_request *request);
/* Answers with the error and returns false. */
bool config_edit_refuse(struct config_edit *edit, const struct atl_error *error);
/* Returns the caller's permissions under this acl, which must be indexed. */
struct atl_subject config_edit_caller(const struct config_edit *edit, const struct atl_acl *acl);
/* Call it before edit->acl changes; see config_rights_check_account(). False: the request was refused. */
bool config_edit_may_manage(struct config_edit *edit, const char *user);
/* The same for a new secret of a token, or for new settings of a realm; see
 * config_rights_check_login_by_token(). */
bool config_edit_may_set_login(struct config_edit *edit, const char *login);
/*
 * Call it after edit->acl has changed; see config_rights_check_change(). path is the top of what the change
 * can affect. False: the request was refused.
 */
bool config_edit_may_grant(struct config_edit *edit, const char *path);
/* Writes edit->acl, answers with nothing and returns true. */
bool config_edit_finish_users(struct config_edit *edit);
/* Adds the write of edit->acl to the transaction. */
void config_edit_users(struct config_edit *edit);
/* Sets a password hash. user includes the realm; hash NULL deletes the line. */
void config_edit_password(struct config_edit *edit, const char *user, const char *hash);
/* Sets a token's hash. id: "user@realm!name"; stored_hash NULL deletes the line. */
void config_edit_token(struct config_edit *edit, const char *id, const char *stored_hash);
/* Deletes the hashes of all tokens of the user. */
void config_edit_remove_tokens(struct config_edit *edit, const char *user);
/* Adds the write of any file. Wipes and frees text. */
void config_edit_file(struct config_edit *edit, const char *path, struct atl_buf *text);
/* Adds the removal of a file, if it exists. */
void config_edit_delete(struct config_edit *edit, const char *path);
/* Commits, unless that locks out the last administrator. Calls fn once, with the result of the last attempt.
 */
void config_edit_commit(struct config_edit *edit, config_store_done_fn *fn, void *user);
/* Commits, and answers the request with `Nothing` or the error. A preview gets what the edit would remove. */
void config_edit_finish(struct config_edit *edit);
/* Commits, and answers with the error or the reply, which must live as long as the request. */
void config_edit_reply(struct config_edit *edit, const ProtobufCMessage *reply);

#endif
