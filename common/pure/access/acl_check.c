/* Evaluates permissions on access paths. */
#include <stdlib.h>
#include <string.h>

#include "pure/access/acl.h"
#include "pure/access/acl_site.h"
#include "pure/access/owner.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

constexpr int PERM_DEPTH_MAX = 8;

/* --- the index: paths with rules, and the pools of guests and storages --- */

struct slot {
    const char *key; /* NULL: empty */
    uint32_t value;  /* node index, or pool index */
};

struct node { /* the rules of one path */
    uint32_t first;
    uint32_t count;
};

struct atl_acl_index {
    struct slot *paths;
    struct slot *guests;   /* guest id -> pool */
    struct slot *storages; /* storage id -> pool */
    size_t path_mask;
    size_t guest_mask;
    size_t storage_mask;
    struct node *nodes;
    size_t node_count;
    uint64_t path_lengths; /* one bit for each length, modulo 64, that a path with rules has */
    bool has_guests;
    atl_privs seat_privs;
    atl_privs *rule_privs;  /* privileges of each rule's role */
    bool *rule_none;        /* the rule's role is NoAccess */
    bool *rule_administers; /* it is Administrator */
};

static uint32_t hash_text(const char *text, size_t length)
{
    uint32_t hash = atl_fnv32(ATL_FNV32_INIT, text, length);
    return hash ^ (hash >> 15);
}

static struct slot *table_new(struct atl_arena *arena, size_t count, size_t *ret_mask)
{
    size_t size = 8;
    while (size < count * 2)
        size *= 2;
    *ret_mask = size - 1;
    return atl_arena_array(arena, struct slot, size);
}

static struct slot *table_slot(struct slot *table, size_t mask, const char *key, size_t length)
{
    for (size_t at = hash_text(key, length) & mask;; at = (at + 1) & mask) {
        struct slot *slot = &table[at];
        if (slot->key == NULL || (strncmp(slot->key, key, length) == 0 && slot->key[length] == '\0'))
            return slot;
    }
}

static void table_insert(struct slot *table, size_t mask, const char *key, uint32_t value)
{
    struct slot *slot = table_slot(table, mask, key, strlen(key));
    if (slot->key == NULL)
        *slot = (struct slot){.key = key, .value = value};
}

atl_privs atl_acl_rule_privs(const struct atl_acl *acl, const struct atl_rule *rule)
{
    const bool is_implied = rule->kind == ATL_SUBJECT_TOKEN && strcmp(rule->role, "Administrator") == 0;
    return atl_acl_role_privs(acl, rule->role) & ~(is_implied ? atl_priv_destroy() : 0);
}

static void index_rules(struct atl_acl *acl, struct atl_acl_index *index)
{
    index->rule_privs = atl_arena_array(acl->arena, atl_privs, acl->rule_count + 1);
    index->rule_none = atl_arena_array(acl->arena, bool, acl->rule_count + 1);
    index->rule_administers = atl_arena_array(acl->arena, bool, acl->rule_count + 1);
    index->nodes = atl_arena_array(acl->arena, struct node, acl->rule_count + 1);
    index->paths = table_new(acl->arena, acl->rule_count, &index->path_mask);
    atl_privs *role_privs = atl_arena_array(acl->arena, atl_privs, acl->role_count + 1);
    for (size_t i = 0; i < acl->role_count; i++)
        role_privs[i] = atl_acl_role_privs(acl, acl->roles[i].id);
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        const struct atl_builtin_role *builtin = atl_builtin_role(rule->role);
        const struct atl_role *own = atl_acl_role(acl, rule->role);
        if (builtin != NULL) {
            index->rule_none[i] = builtin->no_access;
            index->rule_administers[i] = strcmp(builtin->name, "Administrator") == 0;
            index->rule_privs[i] = atl_acl_rule_privs(acl, rule);
        } else if (own != NULL) {
            index->rule_privs[i] = role_privs[own - acl->roles];
        }
        if (i == 0 || strcmp(rule->path, acl->rules[i - 1].path) != 0) {
            table_insert(index->paths, index->path_mask, rule->path, (uint32_t)index->node_count);
            index->path_lengths |= (uint64_t)1 << strlen(rule->path) % 64;
            index->nodes[index->node_count++].first = (uint32_t)i;
        }
        index->nodes[index->node_count - 1].count++;
    }
}

static void index_pools(struct atl_acl *acl, struct atl_acl_index *index)
{
    size_t guests = 0;
    size_t storages = 0;
    for (size_t i = 0; i < acl->pool_count; i++) {
        guests += acl->pools[i].guests.count;
        storages += acl->pools[i].storages.count;
    }
    index->has_guests = guests > 0;
    index->guests = table_new(acl->arena, guests, &index->guest_mask);
    index->storages = table_new(acl->arena, storages, &index->storage_mask);
    for (size_t i = 0; i < acl->pool_count; i++) {
        const struct atl_pool *pool = &acl->pools[i];
        for (size_t k = 0; k < pool->guests.count; k++)
            table_insert(index->guests, index->guest_mask, pool->guests.items[k], (uint32_t)i);
        for (size_t k = 0; k < pool->storages.count; k++)
            table_insert(index->storages, index->storage_mask, pool->storages.items[k], (uint32_t)i);
    }
}

void atl_acl_build_index(struct atl_acl *acl)
{
    struct atl_acl_index *index = atl_arena_new(acl->arena, struct atl_acl_index);
    index_rules(acl, index);
    index_pools(acl, index);
    index->seat_privs = atl_builtin_role(ATL_DESKTOP_ROLE)->privs;
    acl->index = index;
}

const struct atl_pool *atl_acl_pool_of(const struct atl_acl *acl, bool storage, const char *id)
{
    atl_assert(acl->index != NULL);
    const struct atl_acl_index *index = acl->index;
    if (!storage && !index->has_guests)
        return NULL;
    const struct slot *slot = storage ? table_slot(index->storages, index->storage_mask, id, strlen(id))
                                      : table_slot(index->guests, index->guest_mask, id, strlen(id));
    return slot->key == NULL ? NULL : &acl->pools[slot->value];
}

const struct atl_seat *atl_acl_seats_of(const struct atl_acl *acl, const char *user, size_t *ret_count)
{
    const size_t first = ATL_SEEK(at, acl->seat_count, strcmp(acl->seats[at].user, user) < 0);
    size_t end = first;
    while (end < acl->seat_count && strcmp(acl->seats[end].user, user) == 0)
        end++;
    *ret_count = end - first;
    return end > first ? &acl->seats[first] : NULL;
}

/* --- the subject
 * -------------------------------------------------------------------------------------------- */

struct outcome { /* result of one path's rules for one subject */
    struct atl_granted granted;
    bool hit;         /* a rule matches the subject */
    bool none;        /* NoAccess is among them */
    bool administers; /* Administrator is among them */
    size_t length;    /* of the path with these rules; only evaluate_path() sets it */
};

struct atl_subject_memo { /* two per path: for the user, for the token */
    struct outcome exact;
    struct outcome below;
    bool known;
};

void atl_subject_assume(struct atl_subject *subject, const struct atl_acl *acl, const char *id,
                        struct atl_arena *arena)
{
    atl_assert(acl->index != NULL);
    const char *user = atl_arena_strndup(arena, id, strcspn(id, "!"));
    *subject = (struct atl_subject){.acl = acl, .user = user, .root = strcmp(user, "root@pam") == 0};
    if (strchr(id, '!') != NULL) {
        const struct atl_token *token = atl_acl_token(acl, id);
        subject->token = atl_arena_strdup(arena, id);
        subject->separate = token == NULL || token->separate;
    }
    uint32_t *groups = atl_arena_array(arena, uint32_t, acl->group_count + 1);
    for (size_t i = 0; i < acl->group_count; i++)
        if (atl_list_has(&acl->groups[i].members, user))
            groups[subject->group_count++] = (uint32_t)i;
    subject->groups = groups;
    subject->memo = atl_arena_array(arena, struct atl_subject_memo, 2 * acl->index->node_count + 1);
}

enum atl_code atl_subject_init(struct atl_subject *subject, const struct atl_acl *acl, const char *user,
                               const char *token, int64_t now, struct atl_arena *arena, struct atl_error *err)
{
    const char *id = token != NULL ? atl_arena_format(arena, "%s!%s", user, token) : user;
    const struct atl_user *entry = atl_acl_user(acl, user);
    if (strcmp(user, "root@pam") != 0) {
        if (entry == NULL)
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, ATL_CODED("user-absent", "no such user ('%s')"),
                            user);
        if (!entry->enabled || (entry->expire != 0 && entry->expire <= now))
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                            ATL_CODED("user-disabled", "user '%s' is disabled or has expired"), user);
    }
    if (token != NULL) {
        const struct atl_token *found = atl_acl_token(acl, id);
        if (found == NULL || (found->expire != 0 && found->expire <= now))
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "no such token ('%s'), or it has expired", id);
    }
    atl_subject_assume(subject, acl, id, arena);
    return ATL_OK;
}

static void add_rule(struct outcome *outcome, const struct atl_acl_index *index, size_t rule, bool propagate)
{
    outcome->hit = true;
    outcome->none = outcome->none || index->rule_none[rule];
    outcome->administers = outcome->administers || index->rule_administers[rule];
    outcome->granted.privs |= index->rule_privs[rule];
    if (propagate)
        outcome->granted.propagate |= index->rule_privs[rule];
}

static bool in_groups(const struct atl_subject *subject, const char *group)
{
    for (size_t i = 0; i < subject->group_count; i++)
        if (strcmp(subject->acl->groups[subject->groups[i]].id, group) == 0)
            return true;
    return false;
}

/* Evaluates one path's rules for one kind of subject, both for the path and for the paths below it. */
static void check_kind(const struct atl_subject *subject, const struct node *node, enum atl_subject_kind kind,
                       struct atl_subject_memo *memo)
{
    const struct atl_acl *acl = subject->acl;
    struct outcome exact = {0};
    struct outcome below = {0};
    for (size_t i = node->first; i < (size_t)node->first + node->count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        if (rule->kind != kind)
            continue;
        const char *self = kind == ATL_SUBJECT_TOKEN ? subject->token : subject->user;
        bool mine =
            kind == ATL_SUBJECT_GROUP ? in_groups(subject, rule->subject) : strcmp(rule->subject, self) == 0;
        if (!mine)
            continue;
        add_rule(&exact, acl->index, i, rule->propagate);
        if (rule->propagate)
            add_rule(&below, acl->index, i, true);
    }
    if (!memo->exact.hit)
        memo->exact = exact;
    if (!memo->below.hit)
        memo->below = below;
}

static const struct atl_subject_memo *evaluate_node(struct atl_subject *subject, uint32_t node, bool token)
{
    struct atl_subject_memo *memo = &subject->memo[2 * node + (token ? 1 : 0)];
    if (memo->known)
        return memo;
    memo->known = true;
    const struct node *rules = &subject->acl->index->nodes[node];
    if (token) {
        check_kind(subject, rules, ATL_SUBJECT_TOKEN, memo);
    } else {
        check_kind(subject, rules, ATL_SUBJECT_USER, memo); /* user rules win over group rules */
        check_kind(subject, rules, ATL_SUBJECT_GROUP, memo);
    }
    return memo;
}

static bool has_seat(const struct atl_subject *subject, const char *path)
{
    size_t count = 0;
    const struct atl_seat *seats = atl_acl_seats_of(subject->acl, subject->user, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(seats[i].path, path) == 0 && in_groups(subject, seats[i].group))
            return true;
    return false;
}

/* Adds the role of a desktop's user to the other roles. Only NoAccess on the guest itself cancels it. */
static void add_seat(struct outcome *result, const struct atl_subject *subject, const char *path, bool token)
{
    if (subject->acl->seat_count == 0 || token || !atl_text_begins(path, "/vms/") || !has_seat(subject, path))
        return;
    if (result->none && result->length == strlen(path))
        return;
    const atl_privs privs = subject->acl->index->seat_privs;
    if (result->none)
        *result = (struct outcome){.hit = true};
    result->granted.privs |= privs;
    result->granted.propagate |= privs;
}

/* Walks from "/" down to the path; the deepest rules win. From "/", only Administrator reaches the sites. */
static struct outcome evaluate_path(struct atl_subject *subject, const char *path, bool token)
{
    struct outcome result = {0};
    const struct atl_acl_index *index = subject->acl->index;
    size_t whole = strlen(path);
    size_t length = 1;
    for (;;) {
        const struct slot *slot = (index->path_lengths >> length % 64 & 1) != 0
                                      ? table_slot(index->paths, index->path_mask, path, length)
                                      : NULL;
        if (slot != NULL && slot->key != NULL) {
            const struct atl_subject_memo *memo = evaluate_node(subject, slot->value, token);
            const struct outcome *here = length == whole ? &memo->exact : &memo->below;
            if (here->hit && (length > 1 || here->administers || !atl_text_begins(path, "/sites"))) {
                result = *here;
                result.length = length;
            }
        }
        if (length >= whole)
            break;
        length = (size_t)(strchrnul(path + (length == 1 ? 1 : length + 1), '/') - path);
    }
    add_seat(&result, subject, path, token);
    if (result.none)
        result.granted = (struct atl_granted){0};
    return result;
}

static const struct atl_pool *pool_of_path(const struct atl_acl *acl, const char *path)
{
    bool storage = atl_text_begins(path, "/storage/");
    if (!storage && !atl_text_begins(path, "/vms/"))
        return NULL;
    const char *id = path + (storage ? 9 : 5);
    return strchr(id, '/') != NULL ? NULL : atl_acl_pool_of(acl, storage, id);
}

/* A storage may be in several pools. */
static const struct atl_pool *next_pool(const struct atl_acl *acl, const struct atl_pool *pool,
                                        const char *path)
{
    if (!atl_text_begins(path, "/storage/"))
        return NULL;
    while (++pool < acl->pools + acl->pool_count)
        if (atl_list_has(&pool->storages, path + 9))
            return pool;
    return NULL;
}

/*
 * Adds the roles of a pool to those on its member, from which they do not propagate. NoAccess on the pool
 * cancels them all. NoAccess on a path above both does not count here, because deeper rules on the member
 * replace it.
 */
static void add_pool(struct outcome *own, const char *path, const struct outcome *from_pool,
                     const char *pool_path)
{
    own->granted.privs |= from_pool->granted.privs;
    if (from_pool->none && strncmp(path, pool_path, from_pool->length) != 0)
        *own = (struct outcome){.none = true};
}

static struct atl_granted granted_to(struct atl_subject *subject, const char *path, bool token)
{
    struct outcome own = evaluate_path(subject, path, token);
    const struct atl_pool *pool = pool_of_path(subject->acl, path);
    for (; pool != NULL && !own.none; pool = next_pool(subject->acl, pool, path)) {
        char pool_path[ATL_ACL_PATH_MAX];
        (void)atl_copy(pool_path, sizeof pool_path, "/pool/");
        (void)atl_copy(pool_path + 6, sizeof pool_path - 6, pool->id);
        const struct outcome from_pool = evaluate_path(subject, pool_path, token);
        add_pool(&own, path, &from_pool, pool_path);
    }
    return own.granted;
}

struct atl_granted atl_subject_granted(struct atl_subject *subject, const char *path)
{
    const struct atl_granted all = {.privs = atl_privs_all(), .propagate = atl_privs_all()};
    if (path[0] != '/')
        return (struct atl_granted){0};
    struct atl_granted granted = subject->root ? all : granted_to(subject, path, false);
    if (subject->token != NULL && (subject->separate || (granted.privs & atl_priv_destroy()) != 0)) {
        const atl_privs shared = subject->separate ? 0 : ~atl_priv_destroy();
        const struct atl_granted own = granted_to(subject, path, true);
        granted.privs &= own.privs | shared;
        granted.propagate &= own.propagate | shared;
    }
    return granted;
}

static atl_privs granted_with_pool(struct atl_subject *subject, const char *path, const char *pool_path,
                                   bool token)
{
    struct outcome own = evaluate_path(subject, path, token);
    if (own.none || pool_path == NULL)
        return own.granted.privs;
    const struct outcome from_pool = evaluate_path(subject, pool_path, token);
    add_pool(&own, path, &from_pool, pool_path);
    return own.granted.privs;
}

atl_privs atl_subject_granted_at_site(struct atl_subject *subject, const char *path, const char *pool_path)
{
    const atl_privs privs =
        subject->root ? atl_privs_all() : granted_with_pool(subject, path, pool_path, false);
    const atl_privs shared = subject->separate ? 0 : ~atl_priv_destroy();
    return subject->token != NULL ? privs & (granted_with_pool(subject, path, pool_path, true) | shared)
                                  : privs;
}

bool atl_subject_administers(struct atl_subject *subject, const char *path)
{
    return (atl_subject_granted(subject, path).propagate | atl_privs_own()) == atl_privs_all();
}

enum atl_code atl_subject_require_site(struct atl_subject *subject, const char *site, struct atl_error *err)
{
    const struct atl_acl *acl = subject->acl;
    ATL_FREE_AT_EXIT char *top = atl_format("/sites/%s", site);
    ATL_FREE_AT_EXIT char *below = atl_format("%s/", top);
    if (atl_subject_granted(subject, top).privs != 0)
        return ATL_OK;

    size_t i = ATL_SEEK(at, acl->rule_count, strcmp(acl->rules[at].path, below) < 0);
    for (; i < acl->rule_count && atl_text_begins(acl->rules[i].path, below); i++)
        if (atl_subject_granted(subject, acl->rules[i].path).privs != 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL, ATL_CODED("denied", "Permission check failed (%s, %s)"), top,
                    "Administrator");
}

bool atl_subject_may(struct atl_subject *subject, const char *path, atl_privs any, atl_privs all)
{
    atl_privs granted = atl_subject_granted(subject, path).privs;
    return (granted & all) == all && (any == 0 || (granted & any) != 0);
}

static void join_names(char *text, size_t size, const char *const *names, const char *between)
{
    text[0] = '\0';
    for (size_t i = 0; names[i] != NULL; i++) {
        size_t used = strlen(text);
        if (i > 0)
            (void)atl_copy(text + used, size - used, between);
        used = strlen(text);
        (void)atl_copy(text + used, size - used, names[i]);
    }
}

static atl_privs names_to_privs(const char *const *names)
{
    atl_privs privs = 0;
    for (size_t i = 0; names != NULL && names[i] != NULL; i++)
        privs |= atl_priv_from_text(names[i]);
    return privs;
}

static enum atl_code fail_denied(struct atl_error *err, const char *path, const char *const *names,
                                 const char *between)
{
    char text[256];
    join_names(text, sizeof text, names, between);
    return atl_fail(err, ATL_E_DENIED, NULL, ATL_CODED("denied", "Permission check failed (%s, %s)"), path,
                    text);
}

enum atl_code atl_subject_need(struct atl_subject *subject, const char *path, const char *const *any,
                               struct atl_error *err)
{
    /* Unknown privilege names give an empty set, so the check fails. */
    if ((atl_subject_granted(subject, path).privs & names_to_privs(any)) != 0)
        return ATL_OK;
    return fail_denied(err, path, any, "|");
}

enum atl_code atl_subject_need_destroy(struct atl_subject *subject, const char *path, const char *what,
                                       struct atl_error *err)
{
    if (atl_subject_may(subject, path, atl_priv_destroy(), 0))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        ATL_CODED("denied-destroy", "Permission check failed (%s, Data.Destroy): %s destroys data for good"),
        path, what);
}

/* --- a method's permission
 * ---------------------------------------------------------------------------------- */

struct check {
    const struct atl_message *table;
    const ProtobufCMessage *input;
    struct atl_subject *subject;
    struct atl_arena *arena;
    struct atl_error *err;
};

enum verdict { HOLDS, FAILS, DOES_NOT_APPLY };

/* Returns the value of {name}. {userid.realm} is the part of userid after the @. */
static const char *parameter_value(const struct check *check, const char *name, size_t length)
{
    char *copy = atl_arena_strndup(check->arena, name, length);
    char *part = strchr(copy, '.');
    if (part != NULL)
        *part++ = '\0';
    const char *value = atl_message_text(check->table, check->input, copy, check->arena);
    if (value == NULL || part == NULL)
        return value;
    const char *at = strcmp(part, "realm") == 0 ? strrchr(value, '@') : NULL;
    return at == NULL ? NULL : at + 1;
}

/* Substitutes the parameters and returns the canonical path, or NULL if a parameter is missing or invalid. */
static const char *fill_path(const struct check *check, const char *template)
{
    struct atl_buf text = {0};
    const char *path = NULL;
    for (const char *at = template; *at != '\0';) {
        size_t plain = strcspn(at, "{");
        atl_buf_add(&text, at, plain);
        at += plain;
        if (*at == '\0')
            break;
        size_t length = strcspn(at + 1, "}");
        const char *value = parameter_value(check, at + 1, length);
        if (value == NULL || value[0] == '\0') {
            atl_buf_done(&text);
            return NULL;
        }
        atl_buf_text(&text, value);
        at += 1 + length + (at[1 + length] == '}' ? 1 : 0);
    }
    if (text.length > 0)
        path = atl_acl_path(text.data, check->arena);
    atl_buf_done(&text);
    return path;
}

/* Deleting a setting needs the same privilege as setting it. */
static bool perm_applies(const struct check *check, const struct atl_perm *perm)
{
    if (perm->when == NULL)
        return true;
    for (size_t i = 0; perm->when[i] != NULL; i++)
        if (atl_message_given(check->table, check->input, perm->when[i]) ||
            atl_message_lists(check->table, check->input, perm->when[i]))
            return true;
    return false;
}

static bool may_on_group(const struct check *check, const struct atl_perm *perm, const char *group)
{
    const char *path = atl_arena_format(check->arena, "/access/groups/%s", group);
    return atl_subject_need(check->subject, path, perm->any, NULL) == ATL_OK;
}

/*
 * {userid.group} stands for any group of that user. For a new user it is the first group in the parameter
 * `groups`; the service checks the others. The privilege on /access/groups itself covers all users.
 */
static enum verdict check_user_group(const struct check *check, const struct atl_perm *perm)
{
    if (atl_subject_need(check->subject, "/access/groups", perm->any, check->err) == ATL_OK)
        return HOLDS;
    const struct atl_acl *acl = check->subject->acl;
    const char *user = atl_message_text(check->table, check->input, "userid", check->arena);
    if (user == NULL || atl_acl_user(acl, user) == NULL) {
        const char *list = atl_message_text(check->table, check->input, "groups", check->arena);
        size_t length = list != NULL ? strcspn(list, ",; ") : 0;
        return length > 0 && may_on_group(check, perm, atl_arena_strndup(check->arena, list, length)) ? HOLDS
                                                                                                      : FAILS;
    }
    for (size_t i = 0; i < acl->group_count; i++)
        if (atl_list_has(&acl->groups[i].members, user) && may_on_group(check, perm, acl->groups[i].id))
            return HOLDS;
    return FAILS;
}

static enum verdict check_path(const struct check *check, const struct atl_perm *perm)
{
    if (strcmp(perm->path, "/access/groups/{userid.group}") == 0)
        return check_user_group(check, perm);
    const char *path = fill_path(check, perm->path);
    if (path == NULL) {
        (void)atl_fail(check->err, ATL_E_DENIED, NULL,
                       "Permission check failed (missing or invalid parameter in %s)", perm->path);
        return FAILS;
    }
    atl_privs granted = atl_subject_granted(check->subject, path).privs;
    if (perm->any != NULL && (granted & names_to_privs(perm->any)) == 0) {
        (void)fail_denied(check->err, path, perm->any, "|");
        return FAILS;
    }
    for (size_t i = 0; perm->all != NULL && perm->all[i] != NULL; i++) {
        atl_privs one = atl_priv_from_text(perm->all[i]);
        if (one == 0 || (granted & one) == 0) {
            (void)fail_denied(check->err, path, (const char *const[]){perm->all[i], NULL}, "");
            return FAILS;
        }
    }
    return perm->any != NULL || perm->all != NULL ? HOLDS : FAILS;
}

static enum verdict check_self(const struct check *check, const char *name)
{
    const char *value = atl_message_text(check->table, check->input, name, check->arena);
    /* A token with separate privileges must not act as its user. */
    if (value != NULL && !check->subject->separate && strcmp(value, check->subject->user) == 0)
        return HOLDS;
    (void)atl_fail(
        check->err, ATL_E_DENIED, NULL,
        ATL_CODED("denied-other-user", "Permission check failed (allowed only for your own user)"));
    return FAILS;
}

static enum verdict check_perm(const struct check *check, const struct atl_perm *perm, int depth);

static enum verdict check_or(const struct check *check, const struct atl_perm *const *parts, int depth)
{
    enum verdict verdict = DOES_NOT_APPLY;
    struct atl_error last = {0};
    for (size_t i = 0; parts[i] != NULL; i++) {
        enum verdict one = check_perm(check, parts[i], depth);
        if (one == HOLDS)
            return HOLDS;
        if (one == FAILS) {
            verdict = FAILS;
            last = *check->err; /* report the last alternative, which applies to other users */
        }
    }
    if (verdict == FAILS)
        *check->err = last;
    return verdict;
}

static enum verdict check_perm(const struct check *check, const struct atl_perm *perm, int depth)
{
    if (depth > PERM_DEPTH_MAX) {
        (void)atl_fail(check->err, ATL_E_DENIED, NULL, "Permission check failed (nested too deep)");
        return FAILS;
    }
    if (!perm_applies(check, perm))
        return DOES_NOT_APPLY;
    bool has_condition = perm->user || perm->world || perm->code;
    if (perm->self != NULL) {
        has_condition = true;
        if (check_self(check, perm->self) == FAILS)
            return FAILS;
    }
    if (perm->path != NULL) {
        has_condition = true;
        if (check_path(check, perm) == FAILS)
            return FAILS;
    }
    if (perm->or_ != NULL) {
        has_condition = true;
        if (check_or(check, perm->or_, depth + 1) == FAILS)
            return FAILS;
    }
    for (size_t i = 0; perm->and_ != NULL && perm->and_[i] != NULL; i++) {
        has_condition = true;
        if (check_perm(check, perm->and_[i], depth + 1) == FAILS)
            return FAILS;
    }
    if (!has_condition)
        (void)atl_fail(check->err, ATL_E_DENIED, NULL, "Permission check failed (no user is allowed)");
    return has_condition ? HOLDS : FAILS;
}

enum atl_code atl_perm_check(const struct atl_perm *perm, const struct atl_message *table,
                             const ProtobufCMessage *input, struct atl_subject *subject,
                             struct atl_arena *arena, struct atl_error *err)
{
    if (perm == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (users may not call this)");
    if (perm->world)
        return ATL_OK;
    if (subject == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "No ticket");
    struct atl_error local = {0};
    const struct check check = {table, input, subject, arena, &local};
    if (check_perm(&check, perm, 0) != FAILS)
        return ATL_OK;
    if (err != NULL)
        *err = local;
    return local.code;
}
