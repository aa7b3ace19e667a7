/* Verifies assertions and permissions against the cached user.cfg and node keys. */
#include "tree/authorizer.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/preview/v1/preview.msg.h"
#include "atoll/store/v1/identity.pb-c.h"
#include "io/loop.h"
#include "pure/access/assertion.h"
#include "pure/access/only_choice.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/preview.h"

constexpr int NODES_MAX = 64;
constexpr int KEYS_PER_NODE = 4;
constexpr int VERIFIED_SLOTS = 4096;
constexpr int SUBJECT_SLOTS = 1024;
constexpr int HASH_SIZE = 32;

#define KEY_FOLDER ".state/key/"

struct node_keys {
    char node[64];
    uint8_t keys[KEYS_PER_NODE][ATL_KEY_SIZE];
    size_t count;
};

/* An assertion that was verified: direct-mapped by its hash, so bounded and without a search. */
struct verified {
    uint8_t hash[HASH_SIZE];
    int64_t expires; /* 0: empty */
    char user[ATL_USERID_MAX + 1];
    char token[40];
    bool has_stamp;
    uint64_t stamp;
    uint64_t session;
};

/* A user (and token) with resolved groups and rules. Discarded when user.cfg changes. */
struct cached_subject {
    struct atl_subject *subject; /* NULL: empty; lives in the authorizer's arena */
    int64_t fresh_until;         /* the expiry is rechecked every second */
};

struct atl_authorizer {
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache;
    struct atl_arena arena; /* holds acl and the subjects */
    struct atl_acl *acl;
    size_t acl_bytes; /* its part of the arena */
    struct atl_seats seats;
    bool has_outdated_seats;
    struct node_keys nodes[NODES_MAX];
    size_t node_count;
    struct atl_buf logouts;
    struct verified *verified;
    struct cached_subject *subject_cache;
    struct atl_revision revision;
    bool (*frozen)(void *user); /* NULL: use the tree cache, if there is one */
    void *frozen_user;
    int64_t time; /* 0: the machine's clock */
};

static int64_t wall_clock(const struct atl_authorizer *authorizer)
{
    return authorizer->time != 0 ? authorizer->time : atl_clock_wall_seconds();
}

/* --- updates --- */

/* The subjects keep nothing about seats, so they stay valid. */
static void lend_seats(struct atl_authorizer *authorizer)
{
    authorizer->acl->seats = authorizer->seats.items;
    authorizer->acl->seat_count = authorizer->seats.count;
}

static void load_users(struct atl_authorizer *authorizer, const char *bytes, size_t size)
{
    atl_arena_done(&authorizer->arena);
    memset(authorizer->subject_cache, 0, SUBJECT_SLOTS * sizeof authorizer->subject_cache[0]);
    authorizer->acl = atl_acl_parse(bytes, size, &authorizer->arena, NULL);
    authorizer->acl_bytes = authorizer->arena.used_bytes;
    lend_seats(authorizer);
}

static void remove_node_keys(struct atl_authorizer *authorizer, const char *node)
{
    for (size_t i = 0; i < authorizer->node_count; i++)
        if (strcmp(authorizer->nodes[i].node, node) == 0) {
            authorizer->nodes[i] = authorizer->nodes[--authorizer->node_count];
            break;
        }
}

static void load_node_keys(struct atl_authorizer *authorizer, const char *node, const char *bytes,
                           size_t size)
{
    /* Assertions that were verified with a removed key must not stay cached. */
    memset(authorizer->verified, 0, VERIFIED_SLOTS * sizeof authorizer->verified[0]);
    remove_node_keys(authorizer, node);
    if (bytes == NULL || authorizer->node_count == NODES_MAX)
        return;
    Atoll__Store__V1__NodeKeys *keys =
        atoll__store__v1__node_keys__unpack(NULL, size, (const uint8_t *)bytes);
    if (keys == NULL)
        return;
    struct node_keys *entry = &authorizer->nodes[authorizer->node_count];
    *entry = (struct node_keys){.count = 0};
    bool fits = atl_copy(entry->node, sizeof entry->node, node);
    for (size_t i = 0; i < keys->n_ed25519 && entry->count < KEYS_PER_NODE; i++)
        if (keys->ed25519[i].len == ATL_KEY_SIZE)
            memcpy(entry->keys[entry->count++], keys->ed25519[i].data, ATL_KEY_SIZE);
    if (fits && entry->count > 0)
        authorizer->node_count++;
    atoll__store__v1__node_keys__free_unpacked(keys, NULL);
}

static void load_logouts(struct atl_authorizer *authorizer, const char *bytes, size_t size)
{
    atl_buf_done(&authorizer->logouts);
    if (bytes != NULL)
        atl_buf_add(&authorizer->logouts, bytes, size);
}

void atl_authorizer_update(struct atl_authorizer *authorizer, const char *path, const char *bytes,
                           size_t size)
{
    if (strcmp(path, "user.cfg") == 0)
        load_users(authorizer, bytes ?: "", bytes != NULL ? size : 0);
    else if (atl_text_begins(path, KEY_FOLDER))
        load_node_keys(authorizer, path + strlen(KEY_FOLDER), bytes, size);
    else if (strcmp(path, ATL_LOGOUTS_FILE) == 0)
        load_logouts(authorizer, bytes, size);
    else if (!authorizer->has_outdated_seats)
        authorizer->has_outdated_seats = atl_seats_depend_on(&authorizer->seats, path, bytes, size);
}

bool atl_authorizer_derive_seats(struct atl_authorizer *authorizer, atl_seat_files_fn *list_files, void *user)
{
    if (!authorizer->has_outdated_seats)
        return false;
    const uint64_t before = authorizer->seats.hash;
    authorizer->has_outdated_seats = false;
    atl_seats_read(&authorizer->seats, list_files, user);
    lend_seats(authorizer);
    return authorizer->seats.hash != before;
}

void atl_authorizer_set_revision(struct atl_authorizer *authorizer, struct atl_revision revision)
{
    if (atl_revision_equal(authorizer->revision, revision))
        return;
    authorizer->revision = revision;
    if (authorizer->bus != NULL)
        atl_bus_retry_waiting(authorizer->bus);
}

void atl_authorizer_on_frozen(struct atl_authorizer *authorizer, bool (*frozen)(void *user), void *user)
{
    authorizer->frozen = frozen;
    authorizer->frozen_user = user;
}

void atl_authorizer_set_time(struct atl_authorizer *authorizer, int64_t now)
{
    authorizer->time = now;
}

static void on_file(const char *path, const struct atl_file *file, void *user)
{
    atl_authorizer_update(user, path, file != NULL ? file->bytes : NULL, file != NULL ? file->size : 0);
}

static void on_seat_file(const char *path, const struct atl_file *file, void *seats)
{
    atl_seats_add(seats, path, file->bytes, file->size);
}

static void list_cached_files(struct atl_seats *seats, const char *prefix, void *tree_cache)
{
    atl_tree_cache_each(tree_cache, prefix, on_seat_file, seats);
}

static void on_batch(void *user)
{
    struct atl_authorizer *authorizer = user;
    (void)atl_authorizer_derive_seats(authorizer, list_cached_files, authorizer->tree_cache);
    atl_authorizer_set_revision(authorizer, atl_tree_cache_revision(authorizer->tree_cache));
}

struct atl_authorizer *atl_authorizer_new(struct atl_bus *bus, struct atl_tree_cache *tree_cache)
{
    struct atl_authorizer *authorizer = atl_new0(struct atl_authorizer);
    authorizer->bus = bus;
    authorizer->tree_cache = tree_cache;
    authorizer->verified = atl_alloc0(VERIFIED_SLOTS * sizeof authorizer->verified[0]);
    authorizer->subject_cache = atl_alloc0(SUBJECT_SLOTS * sizeof authorizer->subject_cache[0]);
    load_users(authorizer, "", 0);
    if (tree_cache != NULL) {
        atl_tree_cache_each(tree_cache, "", on_file, authorizer);
        (void)atl_authorizer_derive_seats(authorizer, list_cached_files, tree_cache);
        atl_tree_cache_on_change(tree_cache, "", on_file, authorizer);
        atl_tree_cache_on_batch(tree_cache, on_batch, authorizer);
        authorizer->revision = atl_tree_cache_revision(tree_cache);
    }
    struct atl_guard guard = atl_authorizer_guard(authorizer);
    if (bus != NULL)
        atl_bus_set_guard(bus, &guard);
    return authorizer;
}

void atl_authorizer_free(struct atl_authorizer **pointer)
{
    struct atl_authorizer *authorizer = *pointer;
    *pointer = NULL;
    if (authorizer == NULL)
        return;
    atl_arena_done(&authorizer->arena);
    atl_seats_done(&authorizer->seats);
    atl_buf_done(&authorizer->logouts);
    free(authorizer->verified);
    free(authorizer->subject_cache);
    free(authorizer);
}

const struct atl_acl *atl_authorizer_acl(const struct atl_authorizer *authorizer)
{
    return authorizer->acl;
}

bool atl_authorizer_is_logged_out(const struct atl_authorizer *authorizer, uint64_t session)
{
    return session != 0 && atl_logouts_has(authorizer->logouts.data, authorizer->logouts.length, session);
}

/* --- identity --- */

static struct verified *slot_of(const struct atl_authorizer *authorizer, const uint8_t hash[HASH_SIZE])
{
    uint32_t index;
    memcpy(&index, hash, sizeof index);
    return &authorizer->verified[index % VERIFIED_SLOTS];
}

static enum atl_code verify_with_keys(const struct atl_authorizer *authorizer,
                                      const struct atl_assertion *claims, const uint8_t *bytes, size_t size,
                                      struct atl_error *err)
{
    for (size_t i = 0; i < authorizer->node_count; i++) {
        const struct node_keys *node = &authorizer->nodes[i];
        if (strcmp(node->node, claims->node) != 0)
            continue;
        enum atl_code code = ATL_E_UNAUTHENTICATED;
        for (size_t k = 0; k < node->count && code != ATL_OK; k++)
            code = atl_assertion_verify(bytes, size, node->keys[k], wall_clock(authorizer), err);
        return code;
    }
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the user's assertion is signed by an unknown node");
}

/* Gateways keep assertions for minutes. A new password or secret ends them at once, and so does disabling
 * root. */
static enum atl_code check_stamp(const struct atl_authorizer *authorizer, const struct verified *claims,
                                 struct atl_error *err)
{
    char id[sizeof claims->user + sizeof claims->token];
    char *end = stpcpy(id, claims->user);
    if (claims->token[0] != '\0')
        (void)stpcpy(stpcpy(end, "!"), claims->token);
    const struct atl_user *user = atl_acl_user(authorizer->acl, claims->user);
    if (user != NULL && user->expire != 0 && user->expire <= wall_clock(authorizer))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "user '%s' has expired", claims->user);
    if (atl_acl_stamp(authorizer->acl, id) != claims->stamp || (user != NULL && !user->enabled))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "'%s' is disabled, removed or has new credentials",
                        id);
    return ATL_OK;
}

/* Sets the principal's user and token, from the cache or by verifying the assertion. */
static enum atl_code identify_user(struct atl_authorizer *authorizer, const uint8_t *bytes, size_t size,
                                   struct atl_arena *arena, struct atl_principal *principal,
                                   struct atl_error *err)
{
    uint8_t hash[HASH_SIZE];
    (void)SHA256(bytes, size, hash); /* returns its third argument */
    struct verified *slot = slot_of(authorizer, hash);
    if (slot->expires <= wall_clock(authorizer) || memcmp(slot->hash, hash, sizeof hash) != 0) {
        struct atl_assertion claims;
        ATL_TRY(atl_assertion_read(bytes, size, arena, &claims, err));
        if (!atl_revision_reached(authorizer->revision, (struct atl_revision){claims.epoch, claims.number}))
            return atl_fail(err, ATL_E_CONFLICT, NULL,
                            "the copy of the tree is older than the user's assertion");
        ATL_TRY(verify_with_keys(authorizer, &claims, bytes, size, err));
        struct verified fresh = {.expires = claims.expires,
                                 .has_stamp = claims.has_stamp,
                                 .stamp = claims.stamp,
                                 .session = claims.session};
        memcpy(fresh.hash, hash, sizeof hash);
        if (!atl_copy(fresh.user, sizeof fresh.user, claims.user) ||
            !atl_copy(fresh.token, sizeof fresh.token, claims.token ?: ""))
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                            "the user's assertion holds a name that is too long");
        *slot = fresh;
    }
    principal->user = atl_arena_strdup(arena, slot->user);
    principal->token = slot->token[0] != '\0' ? atl_arena_strdup(arena, slot->token) : NULL;
    principal->session = slot->session;
    if (atl_authorizer_is_logged_out(authorizer, slot->session))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the session has ended with a logout");
    return slot->has_stamp ? check_stamp(authorizer, slot, err) : ATL_OK;
}

static struct cached_subject *subject_slot(const struct atl_authorizer *authorizer, const char *user,
                                           const char *token)
{
    uint32_t hash = 5381;
    for (const char *c = user; *c != '\0'; c++)
        hash = hash * 33 + (unsigned char)*c;
    hash = hash * 33 + '!';
    for (const char *c = token ?: ""; *c != '\0'; c++)
        hash = hash * 33 + (unsigned char)*c;
    return &authorizer->subject_cache[hash % SUBJECT_SLOTS];
}

static bool same_subject(const struct atl_subject *subject, const char *user, const char *token)
{
    if (strcmp(subject->user, user) != 0 || (subject->token == NULL) != (token == NULL))
        return false;
    return token == NULL || strcmp(strchr(subject->token, '!') + 1, token) == 0;
}

/* The subject with its groups and memo, shared by all requests of one user until user.cfg changes. */
static enum atl_code find_subject(struct atl_authorizer *authorizer, const char *user, const char *token,
                                  struct atl_subject **ret_subject, struct atl_error *err)
{
    struct cached_subject *slot = subject_slot(authorizer, user, token);
    int64_t now = wall_clock(authorizer);
    if (slot->subject != NULL && slot->fresh_until > now && slot->fresh_until <= now + 1 &&
        same_subject(slot->subject, user, token)) {
        *ret_subject = slot->subject;
        return ATL_OK;
    }
    /* Subjects that lose their slot stay in the arena until user.cfg changes: do not let that grow for ever.
     */
    constexpr int ARENA_BYTES_MAX = 64 << 20;
    if (authorizer->arena.used_bytes - authorizer->acl_bytes > ARENA_BYTES_MAX) {
        struct atl_buf text ATL_BUF_AT_EXIT = {0};
        atl_acl_write(authorizer->acl, &text);
        load_users(authorizer, text.data ?: "", text.length);
    }
    struct atl_subject fresh;
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    bool reuse = slot->subject != NULL && same_subject(slot->subject, user, token);
    ATL_TRY(atl_subject_init(&fresh, authorizer->acl, user, token, now, reuse ? &scratch : &authorizer->arena,
                             err));
    if (!reuse) {
        slot->subject = atl_arena_new(&authorizer->arena, struct atl_subject);
        *slot->subject = fresh;
    }
    slot->fresh_until = now + 1;
    *ret_subject = slot->subject;
    return ATL_OK;
}

/* --- the guard
 * ---------------------------------------------------------------------------------------------- */

static bool is_listed(const char *const *names, const char *name)
{
    for (; names != NULL && *names != NULL; names++)
        if (strcmp(*names, name) == 0)
            return true;
    return false;
}

/* Services discard only their own temporary guests, also when they act for a user. So only clients are
 * checked. */
static enum atl_code check_for_good(const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                    const char *caller, struct atl_subject *subject, struct atl_arena *arena,
                                    struct atl_error *err)
{
    static const char *const objects[][2] = {
        {"storage", "/storage"}, {"store", "/datastore"}, {"vmid", "/vms"}};
    if (rpc->verb == ATL_GET || (strcmp(caller, "api-gateway") != 0 && strcmp(caller, "cli") != 0) ||
        !atl_text_is(atl_message_text(rpc->input, input, "for-good", arena), "1"))
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(objects); i++) {
        const char *name = atl_message_text(rpc->input, input, objects[i][0], arena);
        if (name != NULL)
            return atl_subject_need_destroy(subject, atl_arena_format(arena, "%s/%s", objects[i][1], name),
                                            "for-good", err);
    }
    return atl_subject_need_destroy(subject, "/", "for-good", err);
}

/* NOLINTNEXTLINE(readability-function-size): the callback's signature is fixed */
static enum atl_code authorize_request(void *self, const struct atl_rpc *rpc, ProtobufCMessage *input,
                                       const uint8_t *assertion, size_t assertion_size,
                                       struct atl_arena *arena, struct atl_principal *principal,
                                       struct atl_error *err)
{
    struct atl_authorizer *authorizer = self;
    if (assertion_size == 0) {
        if (is_listed(rpc->callers, principal->service))
            return ATL_OK;
        return atl_perm_check(rpc->perm, rpc->input, input, NULL, arena, err);
    }
    ATL_TRY(identify_user(authorizer, assertion, assertion_size, arena, principal, err));
    struct atl_subject *subject = NULL;
    ATL_TRY(find_subject(authorizer, principal->user, principal->token, &subject, err));
    if (principal->token != NULL && (rpc->flags & ATL_R_NO_TOKEN) != 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (API tokens may not call this)");
    if (rpc->perm == NULL && is_listed(rpc->callers, principal->service))
        return ATL_OK; /* an internal method that a listed service calls for a user */
    ATL_TRY(atl_perm_check_with_pool(rpc, input, subject, arena, err));
    return check_for_good(rpc, input, principal->service, subject, arena, err);
}

static struct atl_revision get_revision(void *self)
{
    const struct atl_authorizer *authorizer = self;
    return authorizer->revision;
}

static bool is_frozen(void *self)
{
    const struct atl_authorizer *authorizer = self;
    if (authorizer->frozen != NULL)
        return authorizer->frozen(authorizer->frozen_user);
    return authorizer->tree_cache != NULL && atl_tree_cache_frozen(authorizer->tree_cache);
}

static void catch_up(void *self)
{
    const struct atl_authorizer *authorizer = self;
    if (authorizer->tree_cache != NULL)
        atl_tree_cache_catch_up(authorizer->tree_cache);
}

static const char *find_guest_identity(const struct atl_authorizer *authorizer, uint32_t vmid,
                                       struct atl_arena *arena)
{
    for (size_t i = 0; authorizer->tree_cache != NULL && i < 2 * authorizer->node_count; i++) {
        const struct atl_file *file = atl_tree_cache_get(
            authorizer->tree_cache,
            atl_arena_format(arena, "nodes/%s/%s/%" PRIu32 ".conf", authorizer->nodes[i / 2].node,
                             i % 2 == 0 ? "qemu-server" : "lxc", vmid));
        if (file != NULL)
            return atl_guest_identity_read(file->bytes, file->size, vmid, arena);
    }
    return NULL;
}

/* The name and the time of a backup already tell it from any other. */
static void identify_items(const struct atl_authorizer *authorizer, Atoll__Preview__V1__Item **items,
                           size_t count, struct atl_arena *arena)
{
    const Atoll__Preview__V1__Item *known = NULL;
    for (size_t i = 0; i < count; i++) {
        Atoll__Preview__V1__Item *item = items[i];
        if (item->identity != NULL || strcmp(item->code, "backup") == 0)
            continue;
        if (strcmp(item->code, "user") == 0) {
            item->identity =
                atl_arena_format(arena, "%016" PRIx64, atl_acl_stamp(authorizer->acl, item->name));
        } else if (item->vmid != 0) {
            const bool is_known = known != NULL && known->vmid == item->vmid;
            pb_preview_item_set_identity(item, is_known ? known->identity
                                                        : find_guest_identity(authorizer, item->vmid, arena));
            known = item;
        }
    }
}

static void identify_preview(void *self, ProtobufCMessage *message, struct atl_arena *arena)
{
    Atoll__Preview__V1__Preview *preview = (void *)message;
    identify_items(self, preview->lost, preview->n_lost, arena);
    identify_items(self, preview->recoverable, preview->n_recoverable, arena);
    identify_items(self, preview->changes, preview->n_changes, arena);
    atl_preview_seal(preview, arena);
}

struct atl_guard atl_authorizer_guard(struct atl_authorizer *authorizer)
{
    return (struct atl_guard){.self = authorizer,
                              .admit = authorize_request,
                              .revision = get_revision,
                              .frozen = is_frozen,
                              .catch_up = catch_up,
                              .identify = identify_preview};
}

enum atl_code atl_authorizer_subject(struct atl_authorizer *authorizer, const struct atl_principal *principal,
                                     struct atl_subject *ret_subject, struct atl_error *err)
{
    if (principal->user == NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "No ticket");
    struct atl_subject *subject = NULL;
    ATL_TRY(find_subject(authorizer, principal->user, principal->token, &subject, err));
    *ret_subject = *subject;
    return ATL_OK;
}

enum atl_code atl_authorizer_require_destroy(struct atl_authorizer *authorizer,
                                             const struct atl_principal *principal, const char *path,
                                             const char *what, struct atl_error *err)
{
    if (principal->user == NULL)
        return ATL_OK;
    struct atl_subject *subject = NULL;
    ATL_TRY(find_subject(authorizer, principal->user, principal->token, &subject, err));
    return atl_subject_need_destroy(subject, path, what, err);
}

enum atl_code atl_authorizer_require(struct atl_authorizer *authorizer, const struct atl_principal *principal,
                                     const char *path, const char *const *any, struct atl_error *err)
{
    if (principal->user == NULL)
        return ATL_OK;
    struct atl_subject *subject = NULL;
    ATL_TRY(find_subject(authorizer, principal->user, principal->token, &subject, err));
    return atl_subject_need(subject, path, any, err);
}
