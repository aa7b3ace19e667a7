/* Adds the entries of the source to a file of this cluster. An entry that is already active here stays. */
#include "core/pve/planner.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/guest/mount_paths.h"

#define OURS_STAYS "differs from the one in this cluster, which stays"

/*
 * Renames the nodes in a list. An item may have a priority after a colon. If several nodes become one, the
 * first item counts.
 */
static const char *map_nodes(struct importer_import *import, const char *list)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_list seen = {0};
    bool is_changed = false;
    char *rest = atl_arena_strdup(import->arena, list);
    for (char *item; (item = atl_text_item(&rest, ",;")) != NULL;) {
        const char *old = strsep(&item, ":");
        const char *node = importer_node(import, old);
        is_changed = is_changed || strcmp(old, node) != 0;
        if (!atl_list_has(&seen, node))
            atl_buf_printf(&out, "%s%s%s%s", out.length > 0 ? "," : "", node, item != NULL ? ":" : "",
                           item ?: "");
        atl_list_add(&seen, node, import->arena);
    }
    return is_changed ? atl_arena_strdup(import->arena, out.data) : list;
}

static const char *map_value(struct importer_import *import, const char *path,
                             const struct config_doc_line *line)
{
    if (config_words_have("node nodes exitnodes exitnodes-primary", line->key) ||
        (strcmp(path, "replication.cfg") == 0 && config_words_have("source target", line->key)))
        return map_nodes(import, line->value);
    if (config_words_have("storage target-storage", line->key))
        return importer_storage_id(import, line->value);
    if (config_words_have("base script", line->key))
        return importer_volid(import, line->value);

    const char *node =
        strcmp(line->key, "map") == 0 ? config_property_get(line->value, "node", import->arena) : NULL;
    if (node != NULL)
        return config_property_replace(line->value, "node", importer_node(import, node), import->arena);

    const char *storage = strcmp(line->key, "fleecing") == 0
                              ? config_property_get(line->value, "storage", import->arena)
                              : NULL;
    if (storage != NULL)
        return config_property_replace(line->value, "storage", importer_storage_id(import, storage),
                                       import->arena);
    return line->value;
}

static void convert_maxfiles(struct importer_import *import, struct config_entry *entry)
{
    const char *text = config_entry_get(entry, "maxfiles");
    uint64_t count = 0;
    if (text == NULL)
        return;
    if (!atl_uint_from_text(text, &count)) {
        importer_note(import, IMPORTER_WARNING, config_entry_number(entry, "maxfiles"),
                      "'maxfiles': expected a number; the line is ignored");
        return;
    }

    if (config_entry_get(entry, "prune-backups") == NULL)
        config_entry_set(entry, "prune-backups",
                         count == 0 ? "keep-all=1"
                                    : atl_arena_format(import->arena, "keep-last=%" PRIu64, count));
    config_entry_set(entry, "maxfiles", NULL);
    importer_note(import, IMPORTER_CHANGE, config_entry_number(entry, "maxfiles"),
                  "'maxfiles' is replaced by prune-backups %s", config_entry_get(entry, "prune-backups"));
}

void importer_map_names(struct importer_import *import, struct config_entry *entry)
{
    convert_maxfiles(import, entry);
    for (size_t i = 0; i < entry->count; i++)
        config_entry_change(entry, &entry->lines[i], map_value(import, entry->doc->path, &entry->lines[i]));
}

static const char *name_entry(const struct importer_import *import, const struct config_entry *entry)
{
    return atl_arena_format(import->arena, "%s%s'%s'", entry->type, entry->type[0] != '\0' ? " " : "",
                            entry->id);
}

bool importer_merge_entry(struct importer_import *import, struct config_doc *ours, struct config_entry *entry)
{
    const struct config_switch *toggle = entry->type[0] != '\0' ? config_switch_of(ours->path) : NULL;
    struct config_entry *old = config_doc_find(ours, entry->id);
    struct config_entry *released = old != NULL ? config_entry_copy(old) : NULL;
    const char *value = NULL;
    const bool waits = old != NULL && toggle != NULL &&
                       atl_text_is(config_entry_get(old, toggle->key), toggle->off) &&
                       config_holds_find(&import->holds, ours->path, entry->id, &value);
    if (waits)
        config_entry_set(released, toggle->key, value);
    if (old != NULL && (config_entry_same(released, entry) || config_entry_same(old, entry))) {
        importer_note(import, IMPORTER_KEEP, entry->number, "%s", name_entry(import, entry));
        return false;
    }
    if (old != NULL && !waits) {
        importer_note(import, IMPORTER_WARNING, entry->number, "%s " OURS_STAYS, name_entry(import, entry));
        return false;
    }

    if (toggle != NULL) {
        config_holds_add(&import->holds, ours->path, entry->id, config_entry_get(entry, toggle->key));
        config_entry_set(entry, toggle->key, toggle->off);
    }

    importer_note(import, IMPORTER_ADD, entry->number, "%s%s", name_entry(import, entry),
                  waits ? ", updated" : "");
    if (waits)
        *old = *entry;
    else
        config_doc_add(ours, entry);
    ours->is_changed = true;
    return true;
}

static bool has_settings(const struct config_entry *entry)
{
    for (size_t i = 0; i < entry->count; i++)
        if (entry->lines[i].key[0] != '\0')
            return true;
    return false;
}

void importer_merge_doc(struct importer_import *import, struct config_doc *ours,
                        const struct config_doc *theirs, importer_adapt_fn *adapt)
{
    for (size_t i = 0; theirs != NULL && i < theirs->count; i++) {
        struct config_entry *entry = theirs->entries[i];
        if (entry->header == NULL) {
            importer_note(import, has_settings(entry) ? IMPORTER_WARNING : IMPORTER_SKIP, 1,
                          "the lines before the first entry are left out");
            continue;
        }
        const struct config_entry *old = config_doc_find(ours, entry->id);
        const char *fault =
            config_doc_find(theirs, entry->id) != entry ? "an earlier entry has its name" : NULL;
        const bool is_here = old != NULL && config_entry_same(old, entry);
        if (!is_here)
            importer_map_names(import, entry);
        if (fault == NULL && adapt != NULL && !is_here)
            fault = adapt(import, entry);
        if (fault != NULL)
            importer_note(import, IMPORTER_WARNING, entry->number, "%s is left out: %s",
                          name_entry(import, entry), fault);
        else
            (void)importer_merge_entry(import, ours, entry);
    }
}

bool importer_merge(struct importer_import *import, const char *path, importer_adapt_fn *adapt)
{
    struct config_doc *ours = config_doc_load(import->in.tree, path, import->arena);
    importer_merge_doc(import, ours, importer_read(import, importer_take(import, path)), adapt);
    importer_put_doc(import, ours);
    return ours->is_changed;
}

bool importer_merge_keys(struct importer_import *import, struct config_entry *ours,
                         const struct config_entry *theirs)
{
    const struct config_entry *before = config_entry_copy(ours);
    struct atl_map known = {0};
    for (size_t i = before->count; i > 0; i--) {
        struct config_doc_line *line = &before->lines[i - 1];
        atl_map_put(&known, line->key[0] != '\0' ? line->key : line->text, line, import->arena);
    }

    for (size_t i = 0; i < theirs->count; i++) {
        const struct config_doc_line *line = &theirs->lines[i];
        const struct config_doc_line *old =
            atl_map_get(&known, line->key[0] != '\0' ? line->key : line->text);
        if (old == NULL)
            config_entry_add(ours, line->text);
        if (line->key[0] == '\0')
            continue;
        const uint32_t number = config_entry_number(theirs, line->key);
        if (old == NULL || strcmp(old->value, line->value) == 0)
            importer_note(import, old == NULL ? IMPORTER_ADD : IMPORTER_KEEP, number, "'%s'", line->key);
        else
            importer_note(import, IMPORTER_WARNING, number, "'%s' " OURS_STAYS, line->key);
    }
    return ours->count > before->count;
}

void importer_copy(struct importer_import *import, const struct importer_source_file *file, const char *path)
{
    struct atl_error error = {0};
    if (importer_has(import, path, file->bytes, file->size)) {
        importer_note(import, IMPORTER_KEEP, 0, "the file");
    } else if (config_tree_get(import->in.tree, path) != NULL) {
        importer_note(import, IMPORTER_WARNING, 0, "the file differs from %s of this cluster, which stays",
                      path);
    } else if (config_path_check(path, &error) != ATL_OK) {
        importer_note(import, IMPORTER_WARNING, 0, "the file is left out: %s", error.text);
    } else {
        const char *shown = atl_mount_path_from_stored(path, import->arena);
        const bool moves = strcmp(shown, file->path) != 0;
        importer_put(import, path, file->bytes, file->size);
        importer_note(import, IMPORTER_ADD, 0, "the file%s%s", moves ? ", as " : "", moves ? shown : "");
    }
}
