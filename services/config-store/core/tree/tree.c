/* The tree in memory. */
#include "core/tree/tree.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/codec/guest_identity.h"

/* --- files
 * -------------------------------------------------------------------------------------------------- */

static struct config_file *file_new(const char *path, const void *bytes, size_t size, uint64_t number)
{
    struct config_file *file = atl_new0(struct config_file);
    file->path = atl_strdup(path);
    file->bytes = atl_alloc0(size + 1);
    if (size > 0)
        memcpy(file->bytes, bytes, size);
    file->size = size;
    file->number = number;
    return file;
}

static void file_free(struct config_file *file)
{
    if (file == NULL)
        return;
    free(file->path);
    free(file->bytes);
    free(file);
}

static uint64_t file_cost(const struct config_file *file)
{
    return strlen(file->path) + file->size;
}

void config_tree_init(struct config_tree *tree, uint64_t epoch)
{
    *tree = (struct config_tree){.epoch = epoch, .bytes_max = CONFIG_TREE_BYTES_MAX};
}

void config_tree_done(struct config_tree *tree)
{
    for (size_t i = 0; i < tree->count; i++)
        file_free(tree->files[i]);
    free(tree->files);
    free(tree->guests);
    *tree = (struct config_tree){0};
}

size_t config_tree_seek(const struct config_tree *tree, const char *path)
{
    return ATL_SEEK(at, tree->count, strcmp(tree->files[at]->path, path) < 0);
}

static struct config_file *find_file(const struct config_tree *tree, const char *path)
{
    size_t at = config_tree_seek(tree, path);
    return at < tree->count && strcmp(tree->files[at]->path, path) == 0 ? tree->files[at] : NULL;
}

const struct config_file *config_tree_get(const struct config_tree *tree, const char *path)
{
    return find_file(tree, path);
}

/* --- guest ids
 * ---------------------------------------------------------------------------------------------- */

static size_t guest_seek(const struct config_tree *tree, uint32_t vmid)
{
    return ATL_SEEK(at, tree->guest_count, tree->guests[at].vmid < vmid);
}

const struct config_file *config_tree_guest(const struct config_tree *tree, uint32_t vmid)
{
    size_t at = guest_seek(tree, vmid);
    return at < tree->guest_count && tree->guests[at].vmid == vmid ? tree->guests[at].file : NULL;
}

static void index_guest(struct config_tree *tree, uint32_t vmid, const struct config_file *file)
{
    size_t at = guest_seek(tree, vmid);
    if (at == tree->guest_count || tree->guests[at].vmid != vmid) {
        if (tree->guest_count == tree->guest_capacity) {
            tree->guest_capacity = tree->guest_capacity == 0 ? 64 : tree->guest_capacity * 2;
            tree->guests = atl_realloc(tree->guests, tree->guest_capacity * sizeof tree->guests[0]);
        }
        memmove(&tree->guests[at + 1], &tree->guests[at], (tree->guest_count - at) * sizeof tree->guests[0]);
        tree->guest_count++;
    }
    tree->guests[at] = (struct config_guest){.vmid = vmid, .file = file};
}

static void unindex_guest(struct config_tree *tree, uint32_t vmid)
{
    size_t at = guest_seek(tree, vmid);
    atl_assert(at < tree->guest_count);
    atl_assert(tree->guests[at].vmid == vmid);
    memmove(&tree->guests[at], &tree->guests[at + 1], (tree->guest_count - at - 1) * sizeof tree->guests[0]);
    tree->guest_count--;
}

uint32_t config_tree_next_id(const struct config_tree *tree, uint32_t low, uint32_t high)
{
    uint32_t candidate = low;
    for (size_t at = guest_seek(tree, low); at < tree->guest_count && tree->guests[at].vmid == candidate;
         at++)
        candidate++;
    return candidate <= high ? candidate : 0;
}

static const char *guest_type_to_text(enum config_guest_type type)
{
    return type == CONFIG_QEMU ? "VM" : "CT";
}

/* API clients match these texts. */
static enum atl_code id_in_use(const struct config_guest_path *candidate, const struct config_file *holder,
                               struct atl_error *err)
{
    struct config_guest_path existing = config_guest_path(holder->path);
    if (candidate->type == CONFIG_QEMU)
        return atl_fail(err, ATL_E_EXISTS, "vmid",
                        "unable to create VM %u - %s %u already exists on node '%s'", candidate->vmid,
                        guest_type_to_text(existing.type), existing.vmid, existing.node);
    return atl_fail(err, ATL_E_EXISTS, "vmid", "%s %u already exists on node '%s'",
                    guest_type_to_text(existing.type), existing.vmid, existing.node);
}

/* --- changing
 * ----------------------------------------------------------------------------------------------- */

/* Stores `file` at path, or deletes the path if file is NULL. Returns the previous file. */
static struct config_file *replace_file(struct config_tree *tree, const char *path, struct config_file *file)
{
    size_t at = config_tree_seek(tree, path);
    bool existing = at < tree->count && strcmp(tree->files[at]->path, path) == 0;
    struct config_file *old = existing ? tree->files[at] : NULL;
    struct config_guest_path guest = config_guest_path(path);
    if (old != NULL)
        tree->bytes -= file_cost(old);
    if (file == NULL) {
        atl_assert(existing);
        memmove(&tree->files[at], &tree->files[at + 1], (tree->count - at - 1) * sizeof tree->files[0]);
        tree->count--;
        if (guest.type != CONFIG_NO_GUEST)
            unindex_guest(tree, guest.vmid);
        return old;
    }
    tree->bytes += file_cost(file);
    if (guest.type != CONFIG_NO_GUEST)
        index_guest(tree, guest.vmid, file);
    if (existing) {
        tree->files[at] = file;
        return old;
    }
    if (tree->count == tree->capacity) {
        tree->capacity = tree->capacity == 0 ? 256 : tree->capacity * 2;
        tree->files = atl_realloc(tree->files, tree->capacity * sizeof tree->files[0]);
    }
    memmove(&tree->files[at + 1], &tree->files[at], (tree->count - at) * sizeof tree->files[0]);
    tree->files[at] = file;
    tree->count++;
    return NULL;
}

static void record_change(struct config_batch *batch, struct config_file *old, struct config_file *new,
                          uint64_t number)
{
    if (batch->count == batch->capacity) {
        batch->capacity = batch->capacity == 0 ? 64 : batch->capacity * 2;
        batch->changes = atl_realloc(batch->changes, batch->capacity * sizeof batch->changes[0]);
    }
    batch->changes[batch->count++] = (struct config_change){.old = old, .new = new, .number = number};
}

/* A path cannot be both a file and a folder, because a file system could not represent that. */
static enum atl_code check_folders(const struct config_tree *tree, const char *path, struct atl_error *err)
{
    char folder[CONFIG_PATH_MAX + 2];
    size_t length = strlen(path);
    memcpy(folder, path, length);
    memcpy(folder + length, "/", 2);
    size_t below = config_tree_seek(tree, folder);
    if (below < tree->count && strncmp(tree->files[below]->path, folder, length + 1) == 0)
        return atl_fail(err, ATL_E_EXISTS, "path", "'%s' is a folder", path);
    for (size_t i = length; i > 0; i--) {
        if (folder[i] != '/' || i == length)
            continue;
        folder[i] = '\0';
        if (find_file(tree, folder) != NULL)
            return atl_fail(err, ATL_E_EXISTS, "path", "'%s' is a file, not a folder", folder);
    }
    return ATL_OK;
}

/* Checks that a file may be written at path. */
static enum atl_code check_new(const struct config_tree *tree, const char *path, struct atl_error *err)
{
    ATL_TRY(config_path_check(path, err));
    struct config_guest_path guest = config_guest_path(path);
    const struct config_file *holder =
        guest.type != CONFIG_NO_GUEST ? config_tree_guest(tree, guest.vmid) : NULL;
    if (holder != NULL && strcmp(holder->path, path) != 0)
        return id_in_use(&guest, holder, err);
    if (find_file(tree, path) != NULL)
        return ATL_OK;
    if (tree->count >= CONFIG_FILES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "path", "the tree has reached its limit of %d files",
                        CONFIG_FILES_MAX);
    return check_folders(tree, path, err);
}

/* A file with a limit of its own does not count against the usual limit of a transaction. */
static size_t file_bytes_max(const char *path)
{
    static const struct {
        const char *path;
        size_t bytes;
    } large[] = {{"user.cfg", CONFIG_ACCOUNT_BYTES_MAX},
                 {"priv/shadow.cfg", CONFIG_ACCOUNT_BYTES_MAX},
                 {"priv/token.cfg", CONFIG_ACCOUNT_BYTES_MAX},
                 {"firewall/cluster.fw", CONFIG_FIREWALL_BYTES_MAX}};
    for (size_t i = 0; i < ATL_COUNT(large); i++)
        if (strcmp(path, large[i].path) == 0)
            return large[i].bytes;
    return CONFIG_FILE_BYTES_MAX;
}

static enum atl_code put_file(struct config_tree *tree, const struct config_op *op,
                              struct config_batch *batch, struct atl_error *err)
{
    if (op->size > file_bytes_max(op->path))
        return atl_fail(err, ATL_E_LIMIT, "content", "'%s' would have %zu bytes; a file may have %zu MiB",
                        op->path, op->size, file_bytes_max(op->path) >> 20);
    ATL_TRY(check_new(tree, op->path, err));
    const struct config_file *old = find_file(tree, op->path);
    uint64_t before = old != NULL ? file_cost(old) : 0;
    if (tree->bytes - before + strlen(op->path) + op->size > tree->bytes_max)
        return atl_fail(err, ATL_E_LIMIT, "content", "the tree has reached its limit of %" PRIu64 " MiB",
                        tree->bytes_max >> 20);
    struct config_file *file = file_new(op->path, op->bytes, op->size, tree->number + 1);
    record_change(batch, replace_file(tree, op->path, file), file, tree->number + 1);
    return ATL_OK;
}

static enum atl_code delete_file(struct config_tree *tree, const struct config_op *op,
                                 struct config_batch *batch, struct atl_error *err)
{
    if (find_file(tree, op->path) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "path", "'%s' does not exist", op->path);
    record_change(batch, replace_file(tree, op->path, NULL), NULL, tree->number + 1);
    return ATL_OK;
}

static enum atl_code rename_file(struct config_tree *tree, const struct config_op *op,
                                 struct config_batch *batch, struct atl_error *err)
{
    struct config_file *old = find_file(tree, op->path);
    if (old == NULL)
        return atl_fail(err, ATL_E_ABSENT, "path", "'%s' does not exist", op->path);
    if (op->to == NULL)
        return atl_fail(err, ATL_E_INVALID, "to", "a rename needs the new path");
    if (find_file(tree, op->to) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "to", "'%s' already exists", op->to);
    record_change(batch, replace_file(tree, op->path, NULL), NULL, tree->number + 1);
    ATL_TRY(check_new(tree, op->to, err)); /* after the delete, so that a guest can move */
    struct config_file *file = file_new(op->to, old->bytes, old->size, tree->number + 1);
    record_change(batch, replace_file(tree, op->to, file), file, tree->number + 1);
    return ATL_OK;
}

static enum atl_code check_compare(const struct config_tree *tree, const struct config_compare *compare,
                                   struct atl_error *err)
{
    const struct config_file *file = find_file(tree, compare->path);
    struct config_guest_path guest = config_guest_path(compare->path);
    switch (compare->kind) {
    case CONFIG_ABSENT: {
        const struct config_file *holder =
            guest.type != CONFIG_NO_GUEST ? config_tree_guest(tree, guest.vmid) : file;
        if (holder == NULL)
            return ATL_OK;
        if (guest.type != CONFIG_NO_GUEST)
            return id_in_use(&guest, holder, err);
        return atl_fail(err, ATL_E_CONFLICT, "path", "'%s' already exists", compare->path);
    }
    case CONFIG_EXISTS:
        return file != NULL ? ATL_OK
                            : atl_fail(err, ATL_E_CONFLICT, "path", "'%s' does not exist", compare->path);
    case CONFIG_AT_REVISION:
        if (file != NULL && compare->epoch == tree->epoch && compare->number == file->number)
            return ATL_OK;
        return atl_fail(err, ATL_E_CONFLICT, "path", "'%s' was %s by another request - try again",
                        compare->path, file == NULL ? "removed" : "changed");
    }
    return atl_fail(err, ATL_E_INVALID, "compare", "unknown kind of compare");
}

/*
 * Returns the bytes that an operation writes. Every backend rewrites a renamed file. The identity of a guest
 * does not count, because the caller does not send it.
 */
static size_t op_bytes(const struct config_tree *tree, const struct config_op *op)
{
    const struct config_file *renamed = op->kind == CONFIG_RENAME ? find_file(tree, op->path) : NULL;
    const size_t size = renamed != NULL ? renamed->size : op->size;
    const bool may_have_identity =
        size > ATL_GUEST_IDENTITY_LINE_MAX && config_guest_path(op->path).type != CONFIG_NO_GUEST;
    return may_have_identity ? size - ATL_GUEST_IDENTITY_LINE_MAX : size;
}

static enum atl_code check_limits(const struct config_tree *tree, const struct config_txn *txn,
                                  struct atl_error *err)
{
    if (txn->op_count > CONFIG_TXN_OPS_MAX || txn->compare_count > CONFIG_TXN_COMPARES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "operation", "a transaction may change %d files at most",
                        CONFIG_TXN_OPS_MAX);
    size_t bytes = 0;
    size_t large = 0;
    for (size_t i = 0; i < txn->op_count; i++) {
        const struct config_op *op = &txn->ops[i];
        if (op->kind == CONFIG_PUT && file_bytes_max(op->path) > CONFIG_FILE_BYTES_MAX)
            large += op->size;
        else
            bytes += op_bytes(tree, op);
    }
    if (large > 0 && large + bytes > CONFIG_ACCOUNT_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "content",
                        "a transaction with user.cfg or another large file may hold 7.5 MiB at most, this "
                        "one has %zu bytes",
                        large + bytes);
    if (bytes > CONFIG_TXN_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "content",
                        "a transaction may hold 1 MiB at most, this one has %zu bytes", bytes);
    return ATL_OK;
}

static void undo_to(struct config_batch *batch, struct config_tree *tree, size_t mark)
{
    while (batch->count > mark) {
        struct config_change *change = &batch->changes[--batch->count];
        const char *path = change->new != NULL ? change->new->path : change->old->path;
        (void)replace_file(tree, path, change->old); /* returns change->new, which is freed below */
        file_free(change->new);
    }
}

static enum atl_code apply_op(struct config_tree *tree, const struct config_op *op,
                              struct config_batch *batch, struct atl_error *err)
{
    switch (op->kind) {
    case CONFIG_PUT:
        return put_file(tree, op, batch, err);
    case CONFIG_DELETE:
        return delete_file(tree, op, batch, err);
    case CONFIG_RENAME:
        return rename_file(tree, op, batch, err);
    }
    return atl_fail(err, ATL_E_INVALID, "kind", "unknown kind of operation");
}

enum atl_code config_tree_apply(struct config_tree *tree, const struct config_txn *txn,
                                struct config_batch *batch, struct atl_error *err)
{
    enum atl_code code = check_limits(tree, txn, err);
    for (size_t i = 0; i < txn->compare_count && code == ATL_OK; i++)
        code = check_compare(tree, &txn->compares[i], err);
    size_t mark = batch->count;
    for (size_t i = 0; i < txn->op_count && code == ATL_OK; i++)
        code = apply_op(tree, &txn->ops[i], batch, err);
    if (code != ATL_OK) {
        undo_to(batch, tree, mark);
        return code;
    }
    if (txn->op_count > 0)
        tree->number++;
    return ATL_OK;
}

enum atl_code config_tree_load(struct config_tree *tree, const char *path, const void *bytes, size_t size,
                               uint64_t number, struct atl_error *err)
{
    if (size > file_bytes_max(path) || tree->bytes + size > tree->bytes_max)
        return atl_fail(err, ATL_E_LIMIT, "content", "'%s' is too large for the tree", path);
    if (find_file(tree, path) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "path", "duplicate path '%s'", path);
    ATL_TRY(check_new(tree, path, err));
    (void)replace_file(tree, path, file_new(path, bytes, size, number)); /* there was no previous file */
    return ATL_OK;
}

void config_tree_replay(struct config_tree *tree, const struct config_replayed *replayed,
                        struct config_batch *batch)
{
    if (replayed->bytes != NULL) {
        struct config_file *file =
            file_new(replayed->path, replayed->bytes, replayed->size, replayed->number);
        record_change(batch, replace_file(tree, replayed->path, file), file, replayed->at);
        return;
    }
    struct config_file *old = find_file(tree, replayed->path);
    if (old == NULL)
        return;
    struct config_guest_path guest = config_guest_path(replayed->path);
    const struct config_file *holder =
        guest.type != CONFIG_NO_GUEST ? config_tree_guest(tree, guest.vmid) : NULL;
    record_change(batch, replace_file(tree, replayed->path, NULL), NULL, replayed->at);
    if (holder != NULL && holder != old)
        index_guest(tree, guest.vmid, holder); /* the guest has already moved to another path */
}

void config_batch_commit(struct config_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        file_free(batch->changes[i].old);
    batch->count = 0;
}

void config_batch_undo(struct config_batch *batch, struct config_tree *tree, uint64_t number)
{
    undo_to(batch, tree, 0);
    tree->number = number;
}

void config_batch_done(struct config_batch *batch)
{
    atl_assert(batch->count == 0);
    free(batch->changes);
    *batch = (struct config_batch){0};
}
