/* Ends the wait of imported objects: a confirmation activates them, and a cancellation removes them. */
#include "core/import/document.h"
#include "core/pve/import.h"
#include "pure/guest/import_lock.h"

struct release_op {
    struct config_tree *tree;
    struct config_batch *changes;
    struct config_holds holds;
    bool removes;
    enum atl_code code;
    struct atl_error *err;
};

/* Deletes the file if `text` is NULL. */
static void put_file(struct release_op *op, const char *path, const char *text)
{
    const struct config_op change = {.kind = text != NULL ? CONFIG_PUT : CONFIG_DELETE,
                                     .path = path,
                                     .bytes = (const uint8_t *)text,
                                     .size = text != NULL ? strlen(text) : 0};
    if (op->code == ATL_OK)
        op->code = config_tree_apply(op->tree, &(const struct config_txn){.ops = &change, .op_count = 1},
                                     op->changes, op->err);
}

static void release_guests(struct release_op *op)
{
    for (size_t i = op->tree->guest_count; i > 0; i--) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct config_doc *doc = config_doc_load(op->tree, op->tree->guests[i - 1].file->path, &arena);
        struct config_entry *settings = doc->entries[0];
        if (!atl_text_is(config_entry_get(settings, "lock"), ATL_IMPORT_LOCK))
            continue;
        config_entry_set(settings, "lock",
                         config_entry_get(settings, "vmstate") != NULL ? "suspended" : NULL);
        put_file(op, doc->path, op->removes ? NULL : config_doc_write(doc));
    }
}

static bool is_used(const struct release_op *op, const char *storage)
{
    const char *word = atl_arena_format(op->holds.arena, "%s:", storage);
    for (size_t i = 0; i < op->tree->guest_count; i++) {
        const char *text = (const char *)op->tree->guests[i].file->bytes;
        for (const char *at = text; (at = strstr(at, word)) != NULL; at++)
            if (at > text && strchr(" =", at[-1]) != NULL)
                return true;
    }
    return false;
}

/*
 * Removes the protection of the imported storages, or on a cancellation the storages that the import added. A
 * storage that moved guests use stays protected after a cancellation, because the source still runs.
 */
static void release_storages(struct release_op *op, struct config_holds *remaining)
{
    struct config_doc *doc = config_doc_load(op->tree, "storage.cfg", op->holds.arena);
    for (size_t i = 0; i < doc->count; i++) {
        struct config_entry *entry = doc->entries[i];
        const char *location = NULL;
        if (config_entry_get(entry, "imported") == NULL)
            continue;
        (void)config_holds_find(&op->holds, doc->path, entry->id, &location);
        if (op->removes && is_used(op, entry->id)) {
            config_holds_add(remaining, doc->path, entry->id, location);
            continue;
        }
        config_entry_set(entry, "imported", NULL);
        if (op->removes && location != NULL)
            doc->entries[i] = NULL;
        doc->is_changed = true;
    }
    if (doc->is_changed)
        put_file(op, doc->path, config_doc_write(doc));
}

/*
 * Activates or removes the waiting entries of a file. One that the user has switched on since the import
 * stays as it is.
 */
static void release_entries(struct release_op *op, const char *path)
{
    const struct config_switch *toggle = config_switch_of(path);
    struct config_doc *doc = config_doc_load(op->tree, path, op->holds.arena);
    for (size_t i = 0; i < doc->count; i++) {
        const char *value = NULL;
        if (!config_holds_find(&op->holds, path, doc->entries[i]->id, &value) ||
            !atl_text_is(config_entry_get(doc->entries[i], toggle->key), toggle->off))
            continue;
        config_entry_set(doc->entries[i], toggle->key, value);
        if (op->removes)
            doc->entries[i] = NULL;
        doc->is_changed = true;
    }
    if (doc->is_changed)
        put_file(op, path, config_doc_write(doc));
}

static void remove_rules(struct release_op *op)
{
    struct config_doc *doc = config_doc_load(op->tree, "ha/rules.cfg", op->holds.arena);
    for (size_t i = 0; i < doc->count; i++) {
        const struct atl_list resources =
            atl_list_from_text(config_entry_get(doc->entries[i], "resources"), doc->arena);
        bool waits = resources.count > 0;
        for (size_t k = 0; k < resources.count && waits; k++)
            waits = config_holds_find(&op->holds, "ha/resources.cfg",
                                      resources.items[k] + strcspn(resources.items[k], "0123456789"), NULL);
        if (waits)
            doc->entries[i] = NULL;
        doc->is_changed = doc->is_changed || waits;
    }
    if (doc->is_changed)
        put_file(op, doc->path, config_doc_write(doc));
}

static enum atl_code end_wait(struct release_op op)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_holds remaining = {.arena = &arena};
    op.holds = config_holds_read(op.tree, &arena);
    if (op.removes)
        remove_rules(&op);
    release_guests(&op);
    release_entries(&op, "ha/resources.cfg");
    release_entries(&op, "jobs.cfg");
    release_entries(&op, "replication.cfg");
    release_storages(&op, &remaining);
    if (config_tree_get(op.tree, CONFIG_HOLDS_PATH) != NULL)
        put_file(&op, CONFIG_HOLDS_PATH, remaining.values.count > 0 ? config_holds_write(&remaining) : NULL);
    return op.code;
}

enum atl_code importer_release(struct config_tree *tree, struct config_batch *changes, struct atl_error *err)
{
    return end_wait((struct release_op){.tree = tree, .changes = changes, .err = err});
}

enum atl_code importer_cancel(struct config_tree *tree, struct config_batch *changes, struct atl_error *err)
{
    return end_wait((struct release_op){.tree = tree, .changes = changes, .removes = true, .err = err});
}
