/* Get, List, Txn, NextId: the tree as services on the bus see it. */
#include <stdio.h>
#include <string.h>

#include "atoll/cluster/v1/check.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "bus/handlers.h"
#include "config.h"
#include "core/tree/claims.h"
#include "core/tree/dangling.h"
#include "core/tree/encoding.h"
#include "core/tree/guest_identities.h"
#include "core/tree/ha_guard.h"
#include "core/tree/options.h"
#include "core/tree/removed.h"
#include "identity/identity.h"
#include "identity/pool_guard.h"
#include "methods/rpc_files.h"
#include "mount/mount.h"
#include "pure/access/site_proof.h"
#include "pure/base/arena.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/firewall_path.h"
#include "pure/storage/replica_record.h"
#include "tree/file_edit.h"
#include "tree/retry.h"
#include "workers/workers.h"

constexpr int PAGE_BYTES_MAX = 4 << 20;
constexpr int PAGE_FILES_MAX = 4096;
constexpr int PREFIXES_MAX = 32;

/* --- reading
 * ------------------------------------------------------------------------------------------------ */

static Atoll__Store__V1__File *new_file(struct atl_arena *arena, const struct config_file *file,
                                        uint64_t epoch, bool content)
{
    auto message = pb_store_file_new(arena);
    message->path = file->path;
    message->revision = config_new_revision(arena, epoch, file->number);
    if (content) /* borrowed: the reply is packed before the tree can change */
        pb_store_file_set_content(message, file->bytes, file->size);
    return message;
}

void config_answer_file(struct config_service *config, struct atl_request *request, const char *path)
{
    const struct config_tree *tree = config_store_tree(config->store);
    const struct config_file *file = config_tree_get(tree, path);
    if (file == NULL) {
        config_refuse(request, ATL_E_ABSENT, "path", "'%s' does not exist", path);
        return;
    }
    struct config_store_health health;
    config_store_health(config->store, &health);
    auto reply = pb_store_get_reply();
    reply.file = new_file(atl_request_arena(request), file, tree->epoch, true);
    reply.has_age_ms = health.age_ms != 0;
    reply.age_ms = health.age_ms;
    (void)atl_request_reply(request, &reply.base);
}

struct get_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const char *path;
};

static void on_confirmed(enum atl_code code, const struct atl_error *error, void *user)
{
    const struct get_op *get_op = user;
    (void)error; /* its text is specific to etcd */
    if (code == ATL_OK) {
        config_answer_file(get_op->config, get_op->request, get_op->path);
        return;
    }
    struct atl_error refusal = {.code = code,
                                .reason = code == ATL_E_UNAVAILABLE ? ATL_REASON_NO_QUORUM : ATL_REASON_NONE};
    (void)atl_fail_from(&refusal, &refusal,
                        "the cluster has no quorum: this node cannot confirm that its data is current");
    atl_request_fail(get_op->request, &refusal, NULL);
}

static enum atl_code handle_get(struct config_service *config, struct atl_request *request,
                                const Atoll__Store__V1__GetRequest *get, struct atl_error *err)
{
    if (!config_may_read(atl_request_principal(request)->service, get->path))
        return atl_fail(err, ATL_E_DENIED, "path", "%s may not read '%s'",
                        atl_request_principal(request)->service, get->path);
    if (!get->has_linearizable || !get->linearizable) {
        config_answer_file(config, request, get->path);
        return ATL_OK;
    }
    struct get_op *get_op = atl_arena_new(atl_request_arena(request), struct get_op);
    *get_op = (struct get_op){.config = config, .request = request, .path = get->path};
    config_store_confirm(config->store, on_confirmed, get_op);
    return ATL_OK;
}

static bool matches_prefixes(const char *path, char *const *prefixes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (config_path_below(path, prefixes[i]))
            return true;
    return count == 0;
}

static enum atl_code handle_list(struct config_service *config, struct atl_request *request,
                                 const Atoll__Store__V1__ListRequest *list, struct atl_error *err)
{
    const char *service = atl_request_principal(request)->service;
    if (list->n_prefix > PREFIXES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "prefix", "at most %d prefixes", PREFIXES_MAX);
    const struct config_tree *tree = config_store_tree(config->store);
    struct atl_arena *arena = atl_request_arena(request);
    struct config_store_health health;
    auto reply = pb_store_list_reply();
    config_store_health(config->store, &health);
    reply.has_age_ms = health.age_ms != 0;
    reply.age_ms = health.age_ms;
    reply.revision = config_new_revision(arena, tree->epoch, tree->number);
    reply.file = atl_arena_array(arena, Atoll__Store__V1__File *, PAGE_FILES_MAX);
    bool content = !(list->has_names_only && list->names_only);
    size_t bytes = 0;
    size_t at = list->after != NULL ? config_tree_seek(tree, list->after) : 0;
    for (; at < tree->count && reply.n_file < PAGE_FILES_MAX && bytes < PAGE_BYTES_MAX; at++) {
        const struct config_file *file = tree->files[at];
        if ((list->after != NULL && strcmp(file->path, list->after) == 0) ||
            !matches_prefixes(file->path, list->prefix, list->n_prefix) ||
            !config_may_read(service, file->path))
            continue;
        reply.file[reply.n_file++] =
            new_file(arena, file, tree->epoch, content && config_lists_content(request, file->path));
        bytes += content ? file->size : 0;
    }
    pb_store_list_reply_set_more(&reply, at < tree->count);
    return atl_request_reply(request, &reply.base);
}

/* --- writing
 * ------------------------------------------------------------------------------------------------ */

static enum atl_code parse_compare(const char *service, const Atoll__Store__V1__Compare *message,
                                   struct config_compare *compare, struct atl_error *err)
{
    *compare = (struct config_compare){.path = message->path};
    if (!config_may_read(service, message->path)) /* a compare also reveals information */
        return atl_fail(err, ATL_E_DENIED, "path", "%s may not read '%s'", service, message->path);
    int kinds = (message->revision != NULL) + (message->has_absent && message->absent) +
                (message->has_exists && message->exists);
    if (kinds != 1)
        return atl_fail(err, ATL_E_INVALID, "compare", "give exactly one of revision, absent, exists");
    if (message->revision != NULL) {
        compare->kind = CONFIG_AT_REVISION;
        compare->epoch = message->revision->epoch;
        compare->number = message->revision->number;
    } else {
        compare->kind = message->has_absent && message->absent ? CONFIG_ABSENT : CONFIG_EXISTS;
    }
    return ATL_OK;
}

static enum atl_code parse_operation(const char *service, const Atoll__Store__V1__Operation *message,
                                     struct config_op *op, struct atl_error *err)
{
    *op = (struct config_op){.path = message->path,
                             .to = message->to,
                             .bytes = message->content.data,
                             .size = message->content.len};
    if (strcmp(message->kind, "put") == 0)
        op->kind = CONFIG_PUT;
    else if (strcmp(message->kind, "delete") == 0)
        op->kind = CONFIG_DELETE;
    else if (strcmp(message->kind, "rename") == 0)
        op->kind = CONFIG_RENAME;
    else
        return atl_fail(err, ATL_E_INVALID, "kind", "unknown operation '%s': expected put, delete or rename",
                        message->kind);
    if (op->kind == CONFIG_RENAME && op->to == NULL)
        return atl_fail(err, ATL_E_INVALID, "to", "a rename needs the new path");
    if (op->kind != CONFIG_PUT)
        op->size = 0;
    if (!config_may_write(service, op->path) ||
        (op->kind == CONFIG_RENAME && !config_may_write(service, op->to)))
        return atl_fail(err, ATL_E_DENIED, "path", "%s may not write '%s'", service, op->path);
    return ATL_OK;
}

/* Returns whether operation `at` deletes a guest that the transaction does not create again. */
static bool deletes_guest(const struct config_txn *txn, size_t at)
{
    struct config_guest_path deleted = config_guest_path(txn->ops[at].path);
    if (txn->ops[at].kind != CONFIG_DELETE || deleted.type == CONFIG_NO_GUEST)
        return false;
    for (size_t i = at + 1; i < txn->op_count; i++) {
        const struct config_op *op = &txn->ops[i];
        struct config_guest_path created = config_guest_path(op->kind == CONFIG_RENAME ? op->to : op->path);
        if (op->kind != CONFIG_DELETE && created.type != CONFIG_NO_GUEST && created.vmid == deleted.vmid)
            return false;
    }
    return true;
}

/* Returns the last operation on the path, or NULL. */
static const struct config_op *find_last_op(const struct config_txn *txn, const char *path)
{
    for (size_t i = txn->op_count; i > 0; i--)
        if (strcmp(txn->ops[i - 1].path, path) == 0)
            return &txn->ops[i - 1];
    return NULL;
}

/*
 * Sets frees_id[i] if operation i ends the claims on a guest id: its pool, permissions and firewall rules.
 *
 * A file that leaves /etc/pve often returns, so its id only gets a mark. The claims then end when another
 * service creates a guest with that id. A transaction that deletes the mark has ended them itself.
 */
static void find_freed_ids(const struct config_tree *tree, bool is_mount, struct config_txn *txn,
                           struct config_op *ops, struct atl_arena *arena, bool *frees_id)
{
    for (size_t i = 0, count = txn->op_count; i < count; i++) {
        const struct config_guest_path guest = config_guest_path(ops[i].path);
        if (guest.type == CONFIG_NO_GUEST)
            continue;
        const char *mark = atl_arena_format(arena, CONFIG_UNLINKED_FOLDER "%" PRIu32, guest.vmid);
        bool is_deleted = deletes_guest(txn, i);
        bool returns = ops[i].kind == CONFIG_PUT && config_tree_get(tree, mark) != NULL &&
                       find_last_op(txn, mark) == NULL;
        if (returns)
            ops[txn->op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = mark};
        if (is_deleted && is_mount)
            ops[txn->op_count++] = (struct config_op){.kind = CONFIG_PUT, .path = mark};
        frees_id[i] = !is_mount && (is_deleted || (returns && config_tree_guest(tree, guest.vmid) == NULL));
    }
}

static enum atl_code join_pool(struct atl_acl *acl, const Atoll__Store__V1__Operation *put,
                               struct atl_arena *arena, struct atl_error *err)
{
    char id[16];
    struct config_guest_path created = config_guest_path(put->path);
    struct atl_pool *pool = atl_acl_pool(acl, put->pool);
    if (strcmp(put->kind, "put") != 0 || created.type == CONFIG_NO_GUEST)
        return atl_fail(err, ATL_E_INVALID, "pool", "only a guest's new file can join a pool");
    if (pool == NULL)
        return atl_fail(err, ATL_E_ABSENT, "pool", ATL_CODED("no-such-pool", "pool '%s' does not exist"),
                        put->pool);
    (void)snprintf(id, sizeof id, "%u", created.vmid);
    if (!atl_list_has(&pool->guests, id))
        atl_list_add(&pool->guests, id, arena);
    return ATL_OK;
}

static bool joins_pool(const Atoll__Store__V1__Operation *operation)
{
    return operation->pool != NULL && operation->pool[0] != '\0';
}

static enum atl_code add_guest_rule(struct atl_acl *acl, const Atoll__Store__V1__Operation *put,
                                    struct atl_error *err)
{
    const struct config_guest_path created = config_guest_path(put->path);
    const bool is_group = put->rule_subject[0] == '@';
    const char *subject = is_group ? put->rule_subject + 1 : put->rule_subject;
    if (strcmp(put->kind, "put") != 0 || created.type == CONFIG_NO_GUEST)
        return atl_fail(err, ATL_E_INVALID, "rule_subject", "only a guest's new file can get a rule");
    const bool has_subject =
        is_group ? atl_acl_group(acl, subject) != NULL : atl_acl_user(acl, subject) != NULL;
    if (!has_subject || put->rule_role == NULL || atl_acl_role_privs(acl, put->rule_role) == 0)
        return atl_fail(err, ATL_E_STATE, "rule_subject",
                        "the subject or the role of the guest's rule is gone");

    atl_acl_add_rule(acl,
                     &(const struct atl_rule){.path = atl_arena_format(acl->arena, "/vms/%u", created.vmid),
                                              .subject = subject,
                                              .role = put->rule_role,
                                              .kind = is_group ? ATL_SUBJECT_GROUP : ATL_SUBJECT_USER,
                                              .propagate = true});
    return ATL_OK;
}

/* Adds a new guest to its pool, and gives it its rule. */
static enum atl_code place_new_guest(struct atl_acl *acl, const Atoll__Store__V1__Operation *put,
                                     struct atl_arena *arena, struct atl_error *err)
{
    if (joins_pool(put))
        ATL_TRY(join_pool(acl, put, arena, err));
    return put->rule_subject != NULL ? add_guest_rule(acl, put, err) : ATL_OK;
}

/* Returns "SITE/ID" if the operation ends the rules on that guest of a site, otherwise NULL. */
static const char *find_ended_site_guest(const Atoll__Store__V1__Operation *operation)
{
    return strcmp(operation->kind, "delete") == 0 ? atl_text_after(operation->path, ATL_SITE_GUESTS_FOLDER)
                                                  : NULL;
}

/*
 * Updates user.cfg in the same transaction. A new guest joins its pool. A deleted guest leaves its pool and
 * loses its rules, so that the next guest with this id does not inherit them. `ops` has space for one more.
 */
static enum atl_code update_guest_acl(struct config_service *config, const bool *frees_id,
                                      const Atoll__Store__V1__TxnRequest *message, struct config_txn *txn,
                                      struct config_op *ops, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_acl *acl = NULL;
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_USERS, &size);
    const struct config_op *own = find_last_op(txn, CONFIG_USERS);
    if (own != NULL) { /* the added put replaces it */
        size = own->size;
        text = size > 0 ? (const char *)own->bytes : "";
    }
    for (size_t i = 0; i < message->n_operation; i++) {
        const Atoll__Store__V1__Operation *operation = message->operation[i];
        const char *site_guest = find_ended_site_guest(operation);
        if (!frees_id[i] && !joins_pool(operation) && operation->rule_subject == NULL && site_guest == NULL)
            continue;
        if (acl == NULL)
            acl = atl_acl_parse(text, size, arena, NULL);
        if (frees_id[i])
            config_forget_guest(acl, config_guest_path(txn->ops[i].path).vmid);
        if (site_guest != NULL)
            config_forget_site_guest(acl, site_guest);
        ATL_TRY(place_new_guest(acl, operation, arena, err));
    }
    if (acl == NULL)
        return ATL_OK;
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    atl_acl_write(acl, &out);
    if (out.length == size && memcmp(out.data, text, size) == 0)
        return ATL_OK;
    if (txn->op_count == CONFIG_TXN_OPS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "operation",
                        "a transaction that adds or removes guests may have at most %d operations",
                        CONFIG_TXN_OPS_MAX - 1);
    ops[txn->op_count++] = (struct config_op){.kind = CONFIG_PUT,
                                              .path = CONFIG_USERS,
                                              .bytes = atl_arena_copy(arena, out.data, out.length),
                                              .size = out.length};
    return ATL_OK;
}

static bool writes_file(const Atoll__Store__V1__TxnRequest *message, const char *path)
{
    return ATL_FIND_POINTER(message->operation, message->n_operation, path, path) != NULL;
}

/* Returns the record of the guest's replicas if the guest's new file changes it, otherwise NULL. */
static const Atoll__Replication__V1__Record *follow_guest(const struct config_service *config,
                                                          const struct config_op *put, uint32_t vmid,
                                                          struct atl_arena *arena)
{
    size_t size = 0;
    const char *bytes = config_text_ahead(config, atl_replica_path(vmid, arena), &size);
    Atoll__Replication__V1__Record *record = size > 0 ? atl_replica_read(bytes, size, arena) : NULL;
    if (record == NULL)
        return NULL;
    const struct config_file *file = config_tree_guest(config_store_ahead(config->store), vmid);
    if (file != NULL && config_guest_claims_other_identity(file, put)) /* its volumes may keep their ids */
        return atl_replica_follow_file(record, "", 0, true) ? record : NULL;

    const char *old = config_text_ahead(config, put->path, &size);
    const char *text = put->size > 0 ? (const char *)put->bytes : "";
    bool has_other_disks = size > 0 && strcmp(atl_replica_disk_list(old, size, vmid, arena),
                                              atl_replica_disk_list(text, put->size, vmid, arena)) != 0;
    return atl_replica_follow_file(record, text, put->size, has_other_disks) ? record : NULL;
}

/* A failover must never take the replica of a deleted volume for a new one, so both files change together. */
static enum atl_code update_replicas(const struct config_service *config,
                                     const Atoll__Store__V1__TxnRequest *message, struct config_txn *txn,
                                     struct config_op *ops, struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < message->n_operation; i++) {
        const struct config_guest_path guest = config_guest_path(ops[i].path);
        if (ops[i].kind != CONFIG_PUT || guest.type == CONFIG_NO_GUEST)
            continue;
        struct config_op put = {.kind = CONFIG_PUT, .path = atl_replica_path(guest.vmid, arena)};
        const Atoll__Replication__V1__Record *record = follow_guest(config, &ops[i], guest.vmid, arena);
        if (record == NULL || writes_file(message, put.path))
            continue;
        if (txn->op_count == CONFIG_TXN_OPS_MAX)
            return atl_fail(err, ATL_E_LIMIT, "operation",
                            "the transaction changes the disks of too many replicated guests");
        put.bytes = atl_replica_pack(record, arena, &put.size);
        ops[txn->op_count++] = put;
    }
    return ATL_OK;
}

/* The next guest with this id must not inherit the firewall rules of a deleted one. */
static enum atl_code remove_firewalls(const struct config_service *config, const bool *frees_id,
                                      const Atoll__Store__V1__TxnRequest *message, struct config_txn *txn,
                                      struct config_op *ops, struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < message->n_operation; i++) {
        size_t size = 0;
        if (!frees_id[i])
            continue;
        const char *path = atl_firewall_path(config_guest_path(ops[i].path).vmid, arena);
        (void)config_text_ahead(config, path, &size);
        if (size == 0 || writes_file(message, path))
            continue;
        if (txn->op_count == CONFIG_TXN_OPS_MAX)
            return atl_fail(err, ATL_E_LIMIT, "operation",
                            "the transaction removes too many guests with firewall rules");
        ops[txn->op_count++] = (struct config_op){.kind = CONFIG_DELETE, .path = path};
    }
    return ATL_OK;
}

/* Removes what refers to the objects that go, or refuses. */
static enum atl_code follow_removals(const struct config_service *config, struct config_removal *removal,
                                     const bool *frees_id, size_t count, struct atl_error *err)
{
    removal->tree = config_store_ahead(config->store);
    for (size_t i = 0; i < count; i++) {
        if (!frees_id[i])
            continue;
        const uint32_t vmid = config_guest_path(removal->ops[i].path).vmid;
        ATL_PUSH(removal->arena, &removal->gone,
                 (struct atl_object){ATL_OBJECT_GUEST, atl_arena_format(removal->arena, "%" PRIu32, vmid),
                                     NULL, NULL});
    }
    return config_removal_complete(removal, err);
}

/* Guests under high availability change only while their node holds its lock. */
static enum atl_code guard_guests(const struct config_service *config, struct config_txn *txn,
                                  struct atl_arena *arena, struct atl_error *err)
{
    struct config_ha_guarded guarded;
    ATL_TRY(config_ha_guard(config_store_ahead(config->store), txn, arena, &guarded, err));
    txn->compares = guarded.compares;
    txn->compare_count = guarded.count;
    return ATL_OK;
}

static enum atl_code build_txn(struct config_service *config, const struct atl_principal *caller,
                               const Atoll__Store__V1__TxnRequest *message, struct atl_arena *arena,
                               struct config_txn *txn, struct atl_list *ret_notes, struct atl_error *err)
{
    const char *service = caller->service;
    if (message->n_compare > CONFIG_TXN_COMPARES_MAX || message->n_operation > CONFIG_TXN_OPS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "operation",
                        "a transaction may have at most %d compares and %d operations",
                        CONFIG_TXN_COMPARES_MAX, CONFIG_TXN_OPS_MAX);
    struct config_compare *compares = atl_arena_array(arena, struct config_compare, message->n_compare + 1);
    struct config_op *ops =
        atl_arena_array(arena, struct config_op, 4 * message->n_operation + CONFIG_TXN_OPS_MAX);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < message->n_compare && code == ATL_OK; i++)
        code = parse_compare(service, message->compare[i], &compares[i], err);
    for (size_t i = 0; i < message->n_operation && code == ATL_OK; i++)
        code = parse_operation(service, message->operation[i], &ops[i], err);
    *txn = (struct config_txn){.compares = compares,
                               .compare_count = message->n_compare,
                               .ops = ops,
                               .op_count = message->n_operation};
    if (code == ATL_OK && strcmp(service, "compute-agent") == 0)
        code = guard_guests(config, txn, arena, err);
    if (code == ATL_OK && strcmp(service, "compute-agent") == 0)
        code = config_pool_guard_txn(config, message, txn, ops, arena, err);
    bool is_mount = strcmp(service, "config-fs") == 0;
    const bool is_by_editor = is_mount || strcmp(service, "cli") == 0;
    if (code == ATL_OK && is_by_editor)
        code = config_txn_check_encoding(config_store_ahead(config->store), txn, err);
    if (code == ATL_OK && is_mount)
        code = config_mount_guard_txn(config, txn, arena, err);
    if (code != ATL_OK)
        return code;
    bool *frees_id = atl_arena_array(arena, bool, txn->op_count + 1);
    find_freed_ids(config_store_ahead(config->store), is_mount, txn, ops, arena, frees_id);
    ATL_TRY(update_guest_acl(config, frees_id, message, txn, ops, arena, err));
    ATL_TRY(remove_firewalls(config, frees_id, message, txn, ops, arena, err));
    ATL_TRY(update_replicas(config, message, txn, ops, arena, err));

    /* config-store's own tasks undo an import in several steps. */
    struct config_removal removal = {.arena = arena,
                                     .ops = ops,
                                     .op_count = txn->op_count,
                                     .is_by_editor = is_by_editor,
                                     .keeps_references =
                                         message->keeps_references ||
                                         (strcmp(service, "config-store") == 0 && caller->task != NULL)};
    ATL_TRY(follow_removals(config, &removal, frees_id, message->n_operation, err));
    txn->op_count = removal.op_count;
    *ret_notes = removal.notes;
    return ATL_OK;
}

struct write_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__TxnRequest *input;
    struct config_retry retry;
    struct atl_list notes;
};

/* Only the changes that config-store has added are retried. The caller handles its own conflicts. */
static bool is_added_conflict(const struct config_store_result *result, void *user)
{
    const struct write_op *write_op = user;
    if (result->code != ATL_E_CONFLICT || result->changed == NULL)
        return false;
    for (size_t i = 0; i < write_op->input->n_compare; i++)
        if (strcmp(result->changed, CONFIG_USERS) != 0 &&
            strcmp(write_op->input->compare[i]->path, result->changed) == 0)
            return false;
    bool is_record = atl_text_begins(result->changed, ATL_REPLICA_RECORDS);
    return (is_record || atl_link_format_of(result->changed) != NULL ||
            strcmp(result->changed, CONFIG_POOL_GROWTH) == 0) &&
           !writes_file(write_op->input, result->changed);
}

static void answer_txn(const struct config_store_result *result, void *user)
{
    struct write_op *write_op = user;
    if (result->code != ATL_OK) {
        atl_request_fail(write_op->request, &result->error, NULL);
        return;
    }
    auto reply = pb_store_txn_reply();
    reply.revision =
        config_new_revision(atl_request_arena(write_op->request),
                            config_store_revision(write_op->config->store).epoch, result->number);
    pb_store_txn_reply_set_repeated_request(&reply, result->repeated);
    for (size_t i = 0; i < write_op->notes.count; i++)
        atl_request_warn(write_op->request, "%s", write_op->notes.items[i]);
    (void)atl_request_reply(write_op->request, &reply.base);
}

static bool attempt_txn(void *user)
{
    struct write_op *write_op = user;
    struct atl_request *request = write_op->request;
    struct config_change_queue *queue = config_store_change_queue(write_op->config->store);
    struct config_txn txn = {.op_count = 0};
    struct atl_error error;
    enum atl_code code = build_txn(write_op->config, atl_request_principal(request), write_op->input,
                                   atl_request_arena(request), &txn, &write_op->notes, &error);
    if (code == ATL_OK)
        code = config_workers_guard_txn(write_op->config, request, &txn, &error);
    if (code == ATL_OK && atl_request_remaining(request) <= 0)
        code = atl_fail(&error, ATL_E_DEADLINE, NULL, "too many changes were queued before this one");
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return false;
    }
    if (write_op->input->dry_run) {
        const struct config_store_result result = {.number =
                                                       config_store_tree(write_op->config->store)->number};
        config_retry_finish(&write_op->retry, &result);
        return true;
    }
    bool has_additions = txn.op_count > write_op->input->n_operation;
    if (has_additions && queue != NULL && !write_op->retry.was_queued)
        config_retry_enqueue(&write_op->retry);
    else
        config_retry_submit(&write_op->retry, &txn);
    return true;
}

void config_run_txn(struct config_service *config, struct atl_request *request,
                    const Atoll__Store__V1__TxnRequest *txn)
{
    struct write_op *write_op = atl_arena_new(atl_request_arena(request), struct write_op);
    *write_op = (struct write_op){.config = config, .request = request, .input = txn};
    write_op->retry = (struct config_retry){.store = config->store,
                                            .request = request,
                                            .attempt = attempt_txn,
                                            .done = answer_txn,
                                            .is_lost_race = is_added_conflict,
                                            .user = write_op};
    config_retry_run(&write_op->retry);
}

static void handle_txn(struct config_service *config, struct atl_request *request,
                       const Atoll__Store__V1__TxnRequest *in)
{
    if (strcmp(atl_request_principal(request)->service, "cli") == 0)
        config_warn_about_txn(config, request, in);
    config_run_txn(config, request, in);
}

static enum atl_code handle_next_id(struct config_service *config, struct atl_request *request,
                                    const Atoll__Store__V1__NextIdRequest *params, struct atl_error *err)
{
    auto reply = pb_store_next_id_reply();
    ATL_TRY(config_next_id(config_store_tree(config->store), params->has_vmid ? params->vmid : 0, &reply.vmid,
                           err));
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(store_v1_Store, struct config_service, .Get_try = handle_get, .List_try = handle_list,
             .Txn = handle_txn, .Watch_try = config_handle_watch, .Lock_try = config_handle_lock,
             .RenewLock = config_handle_renew_lock, .Unlock = config_handle_unlock,
             .NextId_try = handle_next_id, .Show = config_handle_show, .Edit = config_handle_edit,
             .Put_try = config_handle_put);

static void handle_list_dangling(struct config_service *config, struct atl_request *request,
                                 const Atoll__Cluster__V1__ListDanglingRequest *in)
{
    (void)atl_request_reply(
        request,
        &config_list_dangling(config_store_tree(config->store), in, atl_request_arena(request))->base);
}

ATL_HANDLERS(cluster_v1_ReferenceCheck, struct config_service, .ListDangling = handle_list_dangling);

void config_serve_store(struct config_service *config)
{
    ATL_SERVE(config->bus, cluster_v1_ReferenceCheck, config);
    ATL_SERVE(config->bus, store_v1_Store, config);
}
