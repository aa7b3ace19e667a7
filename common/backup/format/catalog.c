/* Writes a catalog: one table for each folder, from the leaves up. */
#include "backup/format/catalog.h"

#include <stdlib.h>
#include <string.h>

#include "backup/format/pxar_records.h"
#include "pure/base/buf.h"

struct item {
    char *name;
    char type;
    uint64_t number; /* the size of a file; the start of a folder's table */
    uint64_t mtime_s;
};

struct atl_catalog {
    struct atl_pxar_sink sink;
    const char *archive;
    struct atl_buf out;
    uint64_t written;
    struct item *items; /* of all open folders */
    size_t count;
    size_t capacity;
    size_t firsts[ATL_PXAR_DEPTH_MAX + 1]; /* the first item of each open folder */
    size_t depth;
};

static void put_varint(struct atl_buf *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        atl_buf_char(out, (char)(0x80 | (value & 0x7f)));
    atl_buf_char(out, (char)value);
}

/* Writes the table of the innermost folder and returns its start. */
static uint64_t close_folder(struct atl_catalog *catalog)
{
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    const size_t first = catalog->firsts[--catalog->depth];
    const uint64_t start = catalog->written + catalog->out.length;
    put_varint(&table, catalog->count - first);
    for (size_t i = first; i < catalog->count; i++) {
        const struct item *item = &catalog->items[i];
        atl_buf_char(&table, item->type);
        put_varint(&table, strlen(item->name));
        atl_buf_text(&table, item->name);
        if (item->type == 'd')
            put_varint(&table, start - item->number);
        if (item->type == 'f') {
            put_varint(&table, item->number);
            put_varint(&table, item->mtime_s);
        }
        free(item->name);
    }
    put_varint(&catalog->out, table.length);
    atl_buf_add(&catalog->out, table.data, table.length);
    catalog->count = first;
    if (first > 0)
        catalog->items[first - 1].number = start;
    return start;
}

static enum atl_code flush_tables(struct atl_catalog *catalog, struct atl_error *err)
{
    enum atl_code code = catalog->sink.write(catalog->sink.user, catalog->out.data, catalog->out.length, err);
    catalog->written += catalog->out.length;
    atl_buf_reset(&catalog->out);
    return code;
}

enum atl_code atl_catalog_add(struct atl_catalog *catalog, const struct atl_pxar_entry *entry,
                              struct atl_error *err)
{
    static const char types[] = "hpc?d?b?f?l?s"; /* by kind */
    const size_t depth = atl_pxar_path_depth(entry->path);
    atl_assert(depth < catalog->depth && depth < ATL_PXAR_DEPTH_MAX);
    while (catalog->depth > depth + 1)
        (void)close_folder(catalog);
    if (catalog->count == catalog->capacity) {
        catalog->capacity = catalog->capacity * 2 + 64;
        catalog->items = atl_realloc(catalog->items, catalog->capacity * sizeof *catalog->items);
    }
    catalog->items[catalog->count++] =
        (struct item){.name = atl_strdup(depth > 0 ? atl_pxar_path_name(entry->path) : catalog->archive),
                      .type = types[entry->kind],
                      .number = entry->size,
                      .mtime_s = entry->mtime_s > 0 ? (uint64_t)entry->mtime_s : 0};
    if (entry->kind == ATL_PXAR_FOLDER)
        catalog->firsts[catalog->depth++] = catalog->count;
    return catalog->out.length > 0 ? flush_tables(catalog, err) : ATL_OK;
}

enum atl_code atl_catalog_finish(struct atl_catalog *catalog, struct atl_error *err)
{
    uint8_t root[8] = {0};
    while (catalog->depth > 0)
        pxar_set(root, close_folder(catalog), sizeof root);
    atl_buf_add(&catalog->out, root, sizeof root);
    return flush_tables(catalog, err);
}

struct atl_catalog *atl_catalog_new(const struct atl_pxar_sink *sink, const char *archive)
{
    static const uint8_t magic[] = {0x91, 0xfd, 0x60, 0xf9, 0xc4, 0x67, 0x58, 0xd5};
    struct atl_catalog *catalog = atl_new0(struct atl_catalog);
    catalog->sink = *sink;
    catalog->archive = archive;
    catalog->depth = 1;
    atl_buf_add(&catalog->out, magic, sizeof magic);
    return catalog;
}

void atl_catalog_free(struct atl_catalog **catalog)
{
    ATL_FREE_AT_EXIT struct atl_catalog *old = ATL_STEAL(*catalog);
    if (old == NULL)
        return;
    for (size_t i = 0; i < old->count; i++)
        free(old->items[i].name);
    free(old->items);
    atl_buf_done(&old->out);
}
