/*
 * Access control: the content of user.cfg, and the evaluation of permissions.
 *
 * user.cfg holds users, API tokens, groups, pools, roles and access rules, one per line, with fields
 * separated by colons. These functions only parse, change and format its text; they do no I/O.
 */
#ifndef ATL_PURE_ACL_H
#define ATL_PURE_ACL_H

#include "pure/access/roles.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/contract.h"

struct atl_warnings;

constexpr int ATL_USERID_MAX = 64;
constexpr int ATL_ACL_PATH_MAX = 256;

struct atl_list { /* sorted, unique texts in an arena */
    const char **items;
    size_t count;
    size_t capacity;
};

struct atl_user {
    const char *id; /* "admin@pve" */
    bool enabled;
    int64_t expire; /* wall clock, seconds; 0: never */
    const char *firstname;
    const char *lastname;
    const char *email;
    const char *comment;
    const char *keys;
    uint64_t stamp; /* random; replaced with the password, which ends all sessions; 0 in imported files */
};

struct atl_token {
    const char *id; /* "admin@pve!ci" */
    int64_t expire; /* 0: as the user */
    bool separate;  /* "privsep": has the intersection of its own and its user's privileges */
    const char *comment;
    uint64_t stamp; /* as for a user; replaced with the secret */
};

struct atl_group {
    const char *id;
    struct atl_list members;
    const char *comment;
};

struct atl_pool {
    const char *id; /* "dev" or "dev/ci" */
    const char *comment;
    struct atl_list guests; /* ids as text */
    struct atl_list storages;
};

struct atl_role {
    const char *id;
    struct atl_list privs;
};

enum atl_subject_kind { ATL_SUBJECT_USER, ATL_SUBJECT_GROUP, ATL_SUBJECT_TOKEN };

struct atl_rule { /* one role for one subject on one path */
    const char *path;
    const char *subject; /* without the @ of groups */
    const char *role;
    enum atl_subject_kind kind;
    bool propagate;
};

/* The right of a user on a desktop. pure/access/seats.h derives it, so user.cfg does not have it. */
struct atl_seat {
    const char *user;
    const char *path;  /* "/vms/100" */
    const char *group; /* the user must be in it */
};

struct atl_acl_index;

/* All arrays are sorted by id (rules: path, kind, subject, role). Everything lives in the arena. */
struct atl_acl {
    struct atl_arena *arena;
    struct atl_user *users;
    struct atl_token *tokens;
    struct atl_group *groups;
    struct atl_pool *pools;
    struct atl_role *roles; /* without the built-in ones */
    struct atl_rule *rules;
    const char **unknown; /* comments and faulty lines, kept and written back */
    size_t user_count, token_count, group_count, pool_count, role_count, rule_count, unknown_count;
    size_t user_capacity, token_capacity, group_capacity, pool_capacity, role_capacity, rule_capacity,
        unknown_capacity;
    struct atl_acl_index *index;  /* built by atl_acl_build_index(), NULL while being changed */
    const struct atl_seat *seats; /* sorted by user; borrowed from the authorizer, and absent after a parse */
    size_t seat_count;
};

/* --- text
 * --------------------------------------------------------------------------------------------------- */

/*
 * Parses user.cfg and builds its index. An invalid line is kept in `unknown` and reported in warnings (may be
 * NULL). An invalid value is replaced by the value that grants least.
 */
struct atl_acl *atl_acl_parse(const char *text, size_t size, struct atl_arena *arena,
                              struct atl_warnings *warnings);

/* Collects only the warnings. */
void atl_acl_check_text(const char *text, size_t size, struct atl_warnings *warnings);

/* Writes the file in canonical order. Parsing the result gives the same data. */
void atl_acl_write(const struct atl_acl *acl, struct atl_buf *out);

/* --- lookup and change
 * -------------------------------------------------------------------------------------- */

struct atl_user *atl_acl_user(const struct atl_acl *acl, const char *id);
struct atl_token *atl_acl_token(const struct atl_acl *acl, const char *id);
struct atl_group *atl_acl_group(const struct atl_acl *acl, const char *id);
struct atl_pool *atl_acl_pool(const struct atl_acl *acl, const char *id);
struct atl_role *atl_acl_role(const struct atl_acl *acl, const char *id);

/*
 * Each function finds or creates an entry. New entries are empty, and new users are enabled. This invalidates
 * earlier pointers and the index: call atl_acl_build_index() before the next check.
 */
struct atl_user *atl_acl_add_user(struct atl_acl *acl, const char *id);
struct atl_token *atl_acl_add_token(struct atl_acl *acl, const char *id);
struct atl_group *atl_acl_add_group(struct atl_acl *acl, const char *id);
struct atl_pool *atl_acl_add_pool(struct atl_acl *acl, const char *id);
struct atl_role *atl_acl_add_role(struct atl_acl *acl, const char *id);

/* Each function also removes the references to the entry, such as a user's tokens, memberships and rules. */
void atl_acl_remove_user(struct atl_acl *acl, const char *id);
void atl_acl_remove_token(struct atl_acl *acl, const char *id);
void atl_acl_remove_group(struct atl_acl *acl, const char *id);
void atl_acl_remove_pool(struct atl_acl *acl, const char *id);
void atl_acl_remove_role(struct atl_acl *acl, const char *id);
/* Removes a guest from its pool, and the rules on its path. */
void atl_acl_remove_guest(struct atl_acl *acl, uint32_t vmid);

/* Returns the tokens of a user, which follow each other in acl->tokens. */
const struct atl_token *atl_acl_tokens_of(const struct atl_acl *acl, const char *user, size_t *ret_count);
/* Returns the seats of a user, also those whose group lacks the user. */
const struct atl_seat *atl_acl_seats_of(const struct atl_acl *acl, const char *user, size_t *ret_count);
/* Returns the stamp of a user or token id, or 0 if there is no such entry. */
uint64_t atl_acl_stamp(const struct atl_acl *acl, const char *id);
/* Returns the privileges of a built-in or custom role, or 0 if there is no such role. */
atl_privs atl_acl_role_privs(const struct atl_acl *acl, const char *id);
/* Compares two rules as acl->rules is sorted; `propagate` does not count. */
int atl_rule_compare(const struct atl_rule *a, const struct atl_rule *b);

/* Adds or changes one rule; the texts are copied. */
void atl_acl_add_rule(struct atl_acl *acl, const struct atl_rule *rule);
/* Removes one rule. Returns false if it does not exist. */
bool atl_acl_remove_rule(struct atl_acl *acl, const struct atl_rule *rule);

bool atl_list_has(const struct atl_list *list, const char *text);
void atl_list_add(struct atl_list *list, const char *text, struct atl_arena *arena);
void atl_list_remove(struct atl_list *list, const char *text);
/* Builds a long list: append the borrowed texts in any order, then sort once. */
void atl_list_append(struct atl_list *list, const char *text, struct atl_arena *arena);
void atl_list_sort(struct atl_list *list);
/* Splits a copy of text at commas, semicolons and blanks. text may be NULL. */
struct atl_list atl_list_from_text(const char *text, struct atl_arena *arena);
/* Joins the items with commas. */
char *atl_list_to_text(const struct atl_list *list, struct atl_arena *arena);

/* Returns the pool of a guest (id as text) or a storage, or NULL. Needs the index. */
const struct atl_pool *atl_acl_pool_of(const struct atl_acl *acl, bool storage, const char *id);

/* Makes the index that checks need. Cost: once per change of the file, O(n log n). */
void atl_acl_build_index(struct atl_acl *acl);

/* --- names
 * -------------------------------------------------------------------------------------------------- */

/* "user@realm": at most 64 bytes, no blank, no control byte and none of : / , ; ! % */
bool atl_userid_valid(const char *id);
/* "user@realm!token" */
bool atl_tokenid_valid(const char *id);
/* Returns the canonical access path ("//vms/100/" -> "/vms/100"), or NULL if it is not valid in rules. */
const char *atl_acl_path(const char *path, struct atl_arena *arena);

/* --- evaluation
 * --------------------------------------------------------------------------------------------- */

/* A user or token, prepared for many checks. Tied to one thread and one indexed acl. */
struct atl_subject {
    const struct atl_acl *acl;
    const char *user;
    const char *token;      /* full id "admin@pve!ci", or NULL */
    bool root;              /* root@pam has all privileges; its separate tokens do not */
    bool separate;          /* the token's privileges are intersected with the user's */
    const uint32_t *groups; /* indexes into acl->groups, ascending */
    size_t group_count;
    struct atl_subject_memo *memo; /* cached results for the paths that have rules */
};

/*
 * Checks that the user and the token exist, are enabled and have not expired at `now` (wall clock, seconds).
 * `token` is the part after the '!', or NULL. Texts and memo live in the arena.
 * Errors: ATL_E_UNAUTHENTICATED.
 */
enum atl_code atl_subject_init(struct atl_subject *subject, const struct atl_acl *acl, const char *user,
                               const char *token, int64_t now, struct atl_arena *arena,
                               struct atl_error *err);

/* Prepares a user or token id without checking that it exists, is enabled or has not expired. */
void atl_subject_assume(struct atl_subject *subject, const struct atl_acl *acl, const char *id,
                        struct atl_arena *arena);

struct atl_granted {
    atl_privs privs;     /* on the path itself */
    atl_privs propagate; /* the subset that also applies below the path */
};

/*
 * Returns the subject's privileges on a path. The deepest path with rules for the subject wins. On that path,
 * the user's rules win over group rules, and NoAccess removes all privileges. Members of a pool also get the
 * privileges on /pool/ID. A seat adds the role of a desktop's user. A path that is not in the form of
 * atl_acl_path() only inherits. Costs one hash lookup per path component, and one binary search in the seats.
 */
struct atl_granted atl_subject_granted(struct atl_subject *subject, const char *path);

/* True if the subject has every privilege in `all` and, unless `any` is 0, one in `any`. */
bool atl_subject_may(struct atl_subject *subject, const char *path, atl_privs any, atl_privs all);

/*
 * Requires one of the named privileges (NULL-terminated). The error is "Permission check failed (PATH,
 * PRIV)".
 */
enum atl_code atl_subject_need(struct atl_subject *subject, const char *path, const char *const *any,
                               struct atl_error *err);

/* Requires Data.Destroy. `what` names the parameter or the operation that needs it. Errors: ATL_E_DENIED. */
enum atl_code atl_subject_need_destroy(struct atl_subject *subject, const char *path, const char *what,
                                       struct atl_error *err);

/* Returns the privileges that the rule grants to its subject. */
atl_privs atl_acl_rule_privs(const struct atl_acl *acl, const struct atl_rule *rule);

/*
 * Evaluates a method's permission against its parameters. If subject is NULL (not logged in), only `world`
 * passes.
 * Errors: ATL_E_UNAUTHENTICATED a login is required; ATL_E_DENIED, with the text that clients expect.
 */
enum atl_code atl_perm_check(const struct atl_perm *perm, const struct atl_message *table,
                             const ProtobufCMessage *input, struct atl_subject *subject,
                             struct atl_arena *arena, struct atl_error *err);

#endif
