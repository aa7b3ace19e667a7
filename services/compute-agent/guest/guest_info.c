/* A cache of the guest settings that lists and the status view show. */
#include "guest/guest_info.h"

#include "core/guest/guest.h"
#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"

struct compute_guest_info_table {
    compute_guest_info_fn *read;
    compute_guest_change_fn *on_change;
    void *user;
    struct compute_guest_info **rows; /* sorted by id */
    size_t count;
    size_t capacity;
};

static size_t find_position(const struct compute_guest_info_table *table, uint32_t vmid)
{
    return ATL_SEEK(at, table->count, table->rows[at]->vmid < vmid);
}

static void row_free(struct compute_guest_info *row)
{
    if (row == NULL)
        return;
    free(row->name);
    free(row->display_name);
    free(row->tags);
    free(row->lock);
    free(row);
}

static void remove_row(struct compute_guest_info_table *table, uint32_t vmid)
{
    size_t at = find_position(table, vmid);
    if (at == table->count || table->rows[at]->vmid != vmid)
        return;
    row_free(table->rows[at]);
    table->count--;
    memmove(&table->rows[at], &table->rows[at + 1], (table->count - at) * sizeof table->rows[0]);
}

static void insert_row(struct compute_guest_info_table *table, struct compute_guest_info *row)
{
    size_t at = find_position(table, row->vmid);
    if (at < table->count && table->rows[at]->vmid == row->vmid) {
        row_free(table->rows[at]);
        table->rows[at] = row;
        return;
    }
    if (table->count == table->capacity) {
        table->capacity = table->capacity * 2 + 16;
        table->rows = atl_realloc(table->rows, table->capacity * sizeof table->rows[0]);
    }
    memmove(&table->rows[at + 1], &table->rows[at], (table->count - at) * sizeof table->rows[0]);
    table->rows[at] = row;
    table->count++;
}

static void on_file_changed(const char *path, const struct atl_file *file, void *user)
{
    struct compute_guest_info_table *table = user;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0)
        return;
    struct compute_guest_info *row = atl_new0(struct compute_guest_info);
    row->vmid = vmid;
    const bool is_new = compute_guest_info_find(table, vmid) == NULL;
    if (file != NULL && table->read(file, row) == ATL_OK) {
        insert_row(table, row);
    } else {
        row_free(row);
        remove_row(table, vmid);
    }
    if (table->on_change != NULL)
        table->on_change(vmid, is_new, table->user);
}

struct compute_guest_info_table *compute_guest_info_open(struct atl_tree_cache *tree_cache,
                                                         const char *prefix, compute_guest_info_fn *read)
{
    struct compute_guest_info_table *table = atl_new0(struct compute_guest_info_table);
    table->read = read;
    atl_tree_cache_each(tree_cache, prefix, on_file_changed, table);
    atl_tree_cache_on_change(tree_cache, prefix, on_file_changed, table);
    return table;
}

void compute_guest_info_on_change(struct compute_guest_info_table *table, compute_guest_change_fn *fn,
                                  void *user)
{
    table->on_change = fn;
    table->user = user;
}

void compute_guest_info_close(struct compute_guest_info_table **table_pointer)
{
    struct compute_guest_info_table *table = *table_pointer;
    *table_pointer = NULL;
    if (table == NULL)
        return;
    for (size_t i = 0; i < table->count; i++)
        row_free(table->rows[i]);
    free(table->rows);
    free(table);
}

size_t compute_guest_info_count(const struct compute_guest_info_table *table)
{
    return table->count;
}

const struct compute_guest_info *compute_guest_info_at(const struct compute_guest_info_table *table,
                                                       size_t index)
{
    atl_assert(index < table->count);
    return table->rows[index];
}

const struct compute_guest_info *compute_guest_info_find(const struct compute_guest_info_table *table,
                                                         uint32_t vmid)
{
    size_t at = find_position(table, vmid);
    return at < table->count && table->rows[at]->vmid == vmid ? table->rows[at] : NULL;
}
