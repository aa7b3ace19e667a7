/* The identities in a transaction; see guest_identities.h. */
#include "core/tree/guest_identities.h"

#include <string.h>

#include "core/tree/author.h"
#include "core/tree/ops.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"

struct identity_search {
    const struct config_tree *tree;
    const struct config_op *earlier; /* the operations before the write */
    size_t earlier_count;
    uint32_t vmid;
};

/* Keeps the bytes if an added line suits their line ends. Returns NULL if they are not text. */
static const char *text_for_identity(const uint8_t *bytes, size_t size, struct atl_arena *arena)
{
    if (size > 0 && memchr(bytes, '\0', size) == NULL && memchr(bytes, '\n', size) != NULL)
        return atl_arena_strndup(arena, (const char *)bytes, size);
    return atl_text_decode(bytes, size, arena, NULL);
}

/* A program creates an empty file before it copies the text of a guest that returns. */
static bool has_room_for_identity(size_t size)
{
    return size > 0 && size + ATL_GUEST_IDENTITY_LINE_MAX <= CONFIG_FILE_BYTES_MAX;
}

bool config_guest_lacks_identity(const struct config_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t vmid = config_guest_path(file->path).vmid;
    return vmid != 0 && has_room_for_identity(file->size) &&
           atl_guest_identity_read(file->bytes, file->size, vmid, &arena) == NULL &&
           atl_text_decode(file->bytes, file->size, &arena, NULL) != NULL;
}

static bool is_never_taken(const char *, void *)
{
    return false;
}

bool config_guest_claims_other_identity(const struct config_file *file, const struct config_op *put)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t vmid = config_guest_path(file->path).vmid;
    const struct atl_guest_identity_change change = {
        .text = text_for_identity(put->bytes, put->size, &arena) ?: "",
        .vmid = vmid,
        .present = atl_guest_identity_read(file->bytes, file->size, vmid, &arena),
        .is_taken = is_never_taken};
    return atl_guest_identity_compare(change.present, atl_guest_identity_choose(&change, &arena)) ==
           ATL_GUEST_OTHER;
}

static bool is_deleted_earlier(const struct identity_search *search, const char *path)
{
    for (size_t i = 0; i < search->earlier_count; i++)
        if (search->earlier[i].kind == CONFIG_DELETE && strcmp(search->earlier[i].path, path) == 0)
            return true;
    return false;
}

static bool has_identity(const void *bytes, size_t size, uint32_t vmid, const char *identity)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return atl_guest_file_may_name(bytes, size, identity) &&
           atl_text_is(atl_guest_identity_read(bytes, size, vmid, &arena), identity);
}

static bool is_identity_taken(const char *identity, void *user)
{
    const struct identity_search *search = user;
    for (size_t i = 0; i < search->tree->guest_count; i++) {
        const struct config_guest *guest = &search->tree->guests[i];
        if (guest->vmid != search->vmid &&
            has_identity(guest->file->bytes, guest->file->size, guest->vmid, identity) &&
            !is_deleted_earlier(search, guest->file->path))
            return true;
    }
    for (const struct config_op *op = search->earlier; op < search->earlier + search->earlier_count; op++) {
        const uint32_t vmid = op->kind == CONFIG_PUT ? config_guest_path(op->path).vmid : 0;
        if (vmid != 0 && vmid != search->vmid && has_identity(op->bytes, op->size, vmid, identity))
            return true;
    }
    return false;
}

static void set_identity(struct config_op *put, struct identity_search *search, bool is_by_editor,
                         const struct config_identity_source *source)
{
    struct atl_arena *arena = source->arena;
    const struct config_file *old = config_tree_guest(source->tree, search->vmid);
    const char *present =
        old != NULL ? atl_guest_identity_read(old->bytes, old->size, search->vmid, arena) : NULL;
    const struct atl_guest_identity_change change = {.text = text_for_identity(put->bytes, put->size, arena),
                                                     .vmid = search->vmid,
                                                     .present = present,
                                                     .is_by_editor = is_by_editor,
                                                     .is_taken = is_identity_taken,
                                                     .user = search};
    if (change.text == NULL || (present == NULL && !has_room_for_identity(put->size)))
        return;

    const char *identity = atl_guest_identity_choose(&change, arena);
    if (atl_text_is(identity, ATL_GUEST_IDENTITY_NEW)) {
        uint8_t random[ATL_GUEST_IDENTITY_BYTES];
        source->fill_random(random, sizeof random);
        identity = atl_guest_identity_from_bytes(random, arena);
    }
    const char *text = atl_guest_identity_write(change.text, identity, search->vmid, arena);
    put->bytes = (const uint8_t *)text;
    put->size = strlen(text);
}

/* Returns the stored file that the operation turns into a guest with another id, or NULL. */
static const struct config_file *find_renumbered(const struct config_tree *tree, const struct config_txn *txn,
                                                 const struct config_op *op)
{
    const uint32_t vmid = op->kind == CONFIG_RENAME && op->to != NULL ? config_guest_path(op->to).vmid : 0;
    if (vmid == 0 || vmid == config_guest_path(op->path).vmid)
        return NULL;
    for (const struct config_op *earlier = txn->ops; earlier < op; earlier++)
        if (strcmp(earlier->path, op->path) == 0)
            return NULL;
    return config_tree_get(tree, op->path);
}

/* Writes each file again that a rename gives another id, because its identity holds only for the old id. */
static struct config_txn rewrite_renumbered(const struct config_txn *txn,
                                            const struct config_identity_source *source)
{
    struct config_txn result = *txn;
    struct config_ops all = {.arena = source->arena};
    size_t copied = 0;
    struct config_compare *compares = NULL;
    for (size_t i = 0; i < txn->op_count; i++) {
        const struct config_file *file = find_renumbered(source->tree, txn, &txn->ops[i]);
        if (file == NULL)
            continue;
        if (compares == NULL) {
            result.compares = compares =
                atl_arena_array(source->arena, struct config_compare, txn->compare_count + txn->op_count);
            for (size_t at = 0; at < txn->compare_count; at++)
                compares[at] = txn->compares[at];
        }
        compares[result.compare_count++] = config_tree_unchanged(source->tree, txn->ops[i].path);
        for (; copied <= i; copied++)
            ATL_PUSH(source->arena, &all, txn->ops[copied]);
        config_ops_put(&all, txn->ops[i].to, file->bytes, file->size);
    }
    if (compares == NULL)
        return result;
    for (; copied < txn->op_count; copied++)
        ATL_PUSH(source->arena, &all, txn->ops[copied]);
    result.ops = all.items;
    result.op_count = all.count;
    return result;
}

struct config_txn config_txn_with_identities(const struct config_txn *txn,
                                             const struct config_identity_source *source)
{
    const char *service = txn->author != NULL ? txn->author->service : NULL;
    const bool is_by_editor = atl_text_is(service, "cli") || atl_text_is(service, "config-fs");
    struct config_txn result = rewrite_renumbered(txn, source);
    struct config_op *ops = NULL;
    for (size_t i = 0; i < result.op_count; i++) {
        const struct config_guest_path guest = config_guest_path(result.ops[i].path);
        if (result.ops[i].kind != CONFIG_PUT || guest.type == CONFIG_NO_GUEST)
            continue;
        if (ops == NULL)
            result.ops = ops = atl_arena_copy(source->arena, result.ops, result.op_count * sizeof *ops);
        struct identity_search search = {source->tree, ops, i, guest.vmid};
        set_identity(&ops[i], &search, is_by_editor, source);
    }
    return result;
}
