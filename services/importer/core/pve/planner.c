/* Runs the parts of a plan in order, and gives them the source, the tree and what the nodes offer. */
#include "core/pve/planner.h"

#include <fnmatch.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/storage/storage_map.h"

const char *importer_part_of(const char *path)
{
    static const char *const parts[][2] = {
        {"*.fw", "firewall"},
        {"nodes/*/qemu-server/*", "guests"},
        {"nodes/*/lxc/*", "guests"},
        {"storage.cfg", "storages"},
        {"priv/storage/*", "storages"},
        {"priv/ceph/*", "storages"},
        {"priv/zfs/*", "storages"},
        {"user.cfg", "accounts"},
        {"domains.cfg", "accounts"},
        {"pools.cfg", "accounts"},
        {"pool-names.cfg", "accounts"},
        {"priv/shadow.cfg", "accounts"},
        {"priv/token.cfg", "accounts"},
        {"priv/tfa*", "accounts"},
        {"priv/realm/*", "accounts"},
        {"priv/ldap/*", "accounts"},
        {"sdn/*", "sdn"},
        {"priv/sdn/*", "sdn"},
        {"priv/ipam.db", "sdn"},
        {"ha/*", "ha"},
        {"priv/ha/*", "ha"},
        {"jobs.cfg", "jobs"},
        {"vzdump.cron", "jobs"},
        {"replication.cfg", "jobs"},
    };
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        if (fnmatch(parts[i][0], path, 0) == 0)
            return parts[i][1];
    return "settings";
}

bool importer_skips(const struct importer_import *import, const char *part)
{
    return ATL_TEXTS_HAVE(import->in.request->skip, import->in.request->n_skip, part);
}

/* --- the source --- */

const struct importer_source_file *importer_take(struct importer_import *import, const char *path)
{
    struct importer_source_file *file = atl_map_get(&import->in.source->files, path);
    if (file == NULL || file->is_taken || file->bytes == NULL ||
        importer_skips(import, importer_part_of(path)))
        return NULL;
    file->is_taken = true;
    importer_focus(import, path);
    return file;
}

const struct importer_source_file *importer_take_next(struct importer_import *import, const char *pattern,
                                                      size_t *at)
{
    const struct atl_map *files = &import->in.source->files;
    const struct importer_source_file *file = NULL;
    for (; file == NULL && *at < files->count; ++*at)
        if (fnmatch(pattern, files->items[*at].key, FNM_PATHNAME) == 0)
            file = importer_take(import, files->items[*at].key);
    return file;
}

/*
 * Keeps only the last line of a repeated key: the source uses the last one, but Atoll would use the first.
 * Returns the text with empty lines in place of the earlier ones, or NULL if no key is repeated.
 */
static char *drop_repeated_keys(struct importer_import *import, const struct config_doc *doc)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_map seen = {0};
    bool has_repeats = false;
    for (uint32_t number = doc->original_count; number > 0; number--) {
        char *line = atl_text_trim(atl_arena_strdup(&scratch, doc->original[number]));
        char *key = NULL;
        char *value = NULL;
        if (line[0] == '[')
            seen = (struct atl_map){0};
        if (line[0] < 'a' || line[0] > 'z' || atl_text_pair(line, &key, &value) != ':' ||
            strchr(key, '.') != NULL)
            continue;
        if (atl_map_get(&seen, key) == NULL) {
            atl_map_put(&seen, key, key, &scratch);
            continue;
        }
        importer_note(import, IMPORTER_CHANGE, number, "'%s' is left out, because a later line sets it again",
                      key);
        doc->original[number][0] = '\0';
        has_repeats = true;
    }

    for (uint32_t number = 1; has_repeats && number <= doc->original_count; number++)
        atl_buf_printf(&text, "%s\n", doc->original[number]);
    return has_repeats ? atl_arena_strdup(import->arena, text.data) : NULL;
}

struct config_doc *importer_read(struct importer_import *import, const struct importer_source_file *file)
{
    if (file == NULL)
        return NULL;

    struct atl_warnings warnings = importer_warnings(import);
    struct config_doc *doc = config_doc_read(file->path, file->bytes, file->size, import->arena);
    if (doc->is_unreadable) {
        importer_note(import, IMPORTER_ERROR, 0, "the file is not UTF-8 text, or is too large");
        return NULL;
    }

    const char *text = config_doc_has_keys(doc) ? drop_repeated_keys(import, doc) : NULL;
    if (text == NULL) {
        config_doc_check(doc, file->bytes, file->size, &warnings);
        return doc;
    }

    doc = config_doc_read(file->path, text, strlen(text), import->arena);
    config_doc_check(doc, text, strlen(text), &warnings);
    return doc;
}

struct config_doc *importer_peek(const struct importer_import *import, const char *path)
{
    const struct importer_source_file *file = atl_map_get(&import->in.source->files, path);
    const bool exists = file != NULL && file->bytes != NULL;
    return config_doc_read(path, exists ? file->bytes : "", exists ? file->size : 0, import->arena);
}

char *importer_text(struct importer_import *import, const struct importer_source_file *file)
{
    char *text = file != NULL && file->size <= CONFIG_DOC_BYTES_MAX
                     ? atl_text_decode(file->bytes, file->size, import->arena, NULL)
                     : NULL;
    if (file != NULL && text == NULL)
        importer_note(import, IMPORTER_ERROR, 0, "the file is not text, or is too large");
    return text ?: atl_arena_strdup(import->arena, "");
}

/* --- the tree --- */

bool importer_has(const struct importer_import *import, const char *path, const void *bytes, size_t size)
{
    const struct config_file *file = config_tree_get(import->in.tree, path);
    if (file == NULL || bytes == NULL)
        return file == NULL && bytes == NULL;
    return file->size == size && memcmp(file->bytes, bytes, size) == 0;
}

void importer_put(struct importer_import *import, const char *path, const void *bytes, size_t size)
{
    const struct config_op op = {
        .kind = bytes != NULL ? CONFIG_PUT : CONFIG_DELETE, .path = path, .bytes = bytes, .size = size};
    struct atl_error error = {0};
    if (!importer_has(import, path, bytes, size) &&
        config_tree_apply(import->in.tree, &(const struct config_txn){.ops = &op, .op_count = 1},
                          import->in.changes, &error) != ATL_OK)
        importer_note(import, IMPORTER_ERROR, 0, "%s", error.text);
}

void importer_put_text(struct importer_import *import, const char *path, const char *text)
{
    importer_put(import, path, text, text != NULL ? strlen(text) : 0);
}

void importer_put_doc(struct importer_import *import, const struct config_doc *doc)
{
    if (doc->is_changed && doc->is_unreadable)
        importer_note(import, IMPORTER_ERROR, 0, "%s of this cluster is not text; repair it first",
                      doc->path);
    else if (doc->is_changed)
        importer_put_text(import, doc->path, config_doc_write(doc));
}

/* --- the nodes --- */

const char *importer_node(struct importer_import *import, const char *old)
{
    const char *node = atl_map_get(&import->nodes, old);
    if (node != NULL)
        return node;
    node = atl_storage_map(import->in.request->node_map, old, import->arena);
    char *copy =
        atl_arena_strdup(import->arena, atl_list_has(&import->in.nodes, node) ? node : import->in.node);
    atl_map_put(&import->nodes, atl_arena_strdup(import->arena, old), copy, import->arena);
    return copy;
}

static void report_nodes(struct importer_import *import)
{
    const struct atl_list pairs = atl_list_from_text(import->in.request->node_map, import->arena);
    importer_focus(import, NULL);
    for (size_t i = 0; i < pairs.count; i++) {
        char *node = atl_arena_strdup(import->arena, pairs.items[i]);
        const char *old = strsep(&node, ":");
        if (node != NULL && !atl_list_has(&import->in.nodes, node))
            importer_note(import, IMPORTER_ERROR, 0, "node-map: this cluster has no node '%s'", node);
        if (atl_map_get(&import->nodes, old) == NULL)
            importer_note(import, IMPORTER_WARNING, 0,
                          "node-map: nothing that is imported names the node '%s'", old);
    }

    for (size_t i = 0; i < import->nodes.count; i++) {
        const struct atl_map_item *pair = &import->nodes.items[i];
        if (strcmp(pair->key, pair->value) != 0)
            importer_note(import, IMPORTER_CHANGE, 0, "node '%s' becomes '%s'", pair->key,
                          (const char *)pair->value);
    }
}

const struct atl_list *importer_pve_fact(struct importer_import *import, struct importer_fact_query query)
{
    static const char *const words[] = {"CPU models",    "machine types", "bridges",
                                        "backup stores", "storages for ", "volumes on "};
    struct fact {
        struct atl_list names;
        bool is_known;
    };
    const char *key =
        atl_arena_format(import->arena, "%s%s of node '%s'", words[query.fact], query.of ?: "", query.node);
    struct fact *fact = atl_map_get(&import->facts, key);
    if (fact != NULL)
        return fact->is_known ? &fact->names : NULL;

    struct atl_error error = {0};
    fact = atl_arena_new(import->arena, struct fact);
    atl_map_put(&import->facts, key, fact, import->arena);
    fact->is_known = import->in.list(import->in.user, &query, &fact->names, &error) == ATL_OK;
    if (!fact->is_known) {
        importer_note(import, query.fact == IMPORTER_VOLUMES ? IMPORTER_WARNING : IMPORTER_ERROR, 0,
                      "cannot list the %s: %s", key, error.text);
        return NULL;
    }

    for (size_t i = 0; query.fact == IMPORTER_VOLUMES && i < fact->names.count; i++)
        fact->names.items[i] = importer_volume_key(fact->names.items[i], import->arena);
    atl_list_sort(&fact->names);
    return &fact->names;
}

/* --- the plan --- */

/*
 * Refuses a source with too many lines. A limit on its size is not enough, because a parsed line takes far
 * more memory than its bytes.
 */
static bool check_line_count(struct importer_import *import)
{
    constexpr int LINES_MAX = 5000000;
    const struct atl_map *files = &import->in.source->files;
    size_t count = 0;
    for (size_t i = 0; i < files->count; i++) {
        const struct importer_source_file *file = files->items[i].value;
        for (size_t at = 0; file->bytes != NULL && at < file->size && count <= LINES_MAX; at++)
            count += file->bytes[at] == '\n' || (file->bytes[at] == '\r' && file->bytes[at + 1] != '\n');
        if (count <= LINES_MAX)
            continue;
        importer_focus(import, file->path);
        importer_note(import, IMPORTER_ERROR, 0, "with this file, the source has more than %d lines",
                      LINES_MAX);
        return false;
    }
    return true;
}

/*
 * Writes the list of waiting objects as the first change. Then an interruption cannot leave an inactive
 * object that the list lacks.
 */
static void put_holds_first(struct importer_import *import)
{
    struct config_batch *batch = import->in.changes;
    const size_t count = batch->count;
    if (count > 0 && import->holds.values.count > 0)
        importer_put_text(import, CONFIG_HOLDS_PATH, config_holds_write(&import->holds));
    if (batch->count == count)
        return;
    const struct config_change record = batch->changes[count];
    memmove(batch->changes + 1, batch->changes, count * sizeof record);
    batch->changes[0] = record;
}

struct importer_import *importer_plan(const struct importer_input *input, struct atl_arena *arena)
{
    struct importer_import *import = atl_arena_new(arena, struct importer_import);
    *import = (struct importer_import){.in = *input,
                                       .arena = arena,
                                       .is_remote = input->request->token != NULL,
                                       .holds = config_holds_read(input->tree, arena)};
    importer_focus(import, NULL);
    if (!check_line_count(import))
        return import;

    importer_name_storages(import);
    importer_find_guests(import);
    importer_end_claims(import);
    importer_settings(import);
    importer_sdn(import);
    importer_firewall(import);
    for (size_t i = 0; i < import->guests.count; i++)
        importer_adapt_guest(import, import->guests.items[i].value);
    importer_exempt_guests(import);
    if (import->is_remote) {
        importer_accounts(import);
        importer_plan_moves(import);
        importer_storages(import);
    } else {
        importer_storages(import);
        importer_guests(import);
        importer_accounts(import);
        importer_ha(import);
        importer_jobs(import);
    }

    importer_other_files(import);
    report_nodes(import);
    put_holds_first(import);
    return import;
}
