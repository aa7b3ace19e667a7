/* Reads the reports of `zfs list`, `zpool list` and the LUNs of LIO, and judges a pool. */
#include "core/zfs.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "core/iscsi.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-"

enum {
    NAME,
    TYPE,
    VOLSIZE,
    REFQUOTA,
    REFERENCED,
    USED,
    AVAILABLE,
    CREATION,
    ORIGIN,
    MOUNTED,
    CLONES,
    MOUNTPOINT,
    COLUMNS
};
constexpr int POOL_BYTES_MAX = 128;
constexpr int WARN_PERCENT = 80;

bool worker_zfs_pool_ok(const char *pool)
{
    const size_t length = strlen(pool);
    return isalpha((unsigned char)pool[0]) && length <= POOL_BYTES_MAX &&
           strspn(pool, NAME_BYTES "/") == length && pool[length - 1] != '/' && strstr(pool, "//") == NULL &&
           strstr(pool, "/.") == NULL;
}

/* A property that does not apply is "-". */
static uint64_t read_number(const char *text)
{
    return isdigit((unsigned char)text[0]) ? strtoull(text, NULL, 10) : 0;
}

static bool read_dataset(char *line, struct worker_dataset *ret_dataset)
{
    char *columns[COLUMNS];
    for (size_t i = 0; i < COLUMNS; i++) {
        if (line == NULL)
            return false;
        columns[i] = i + 1 < COLUMNS ? strsep(&line, "\t") : line;
    }
    const bool is_folder = strcmp(columns[TYPE], "filesystem") == 0;
    char *snapshot = columns[NAME];
    char *name = strsep(&snapshot, "@");
    *ret_dataset = (struct worker_dataset){
        .name = name,
        .snapshot = snapshot,
        .origin = strchr(columns[ORIGIN], '@') != NULL ? strsep(&columns[ORIGIN], "@") : NULL,
        .mountpoint = columns[MOUNTPOINT][0] == '/' ? columns[MOUNTPOINT] : NULL,
        .size_bytes = read_number(columns[is_folder ? REFQUOTA : VOLSIZE]),
        .data_bytes = read_number(columns[REFERENCED]),
        .used_bytes = read_number(columns[USED]),
        .avail_bytes = read_number(columns[AVAILABLE]),
        .ctime = (int64_t)(read_number(columns[CREATION]) & INT64_MAX),
        .is_folder = is_folder,
        .is_mounted = strcmp(columns[MOUNTED], "yes") == 0,
        .has_clones = strchr(columns[CLONES], '/') != NULL};
    return name[0] != '\0';
}

struct worker_datasets worker_zfs_read(char *text, struct atl_arena *arena)
{
    struct worker_datasets datasets = {0};
    size_t capacity = 0;
    while (text != NULL) {
        struct worker_dataset dataset;
        if (!read_dataset(strsep(&text, "\n"), &dataset))
            continue;
        ATL_APPEND(arena, datasets.items, datasets.count, &capacity, dataset);
    }
    return datasets;
}

const struct worker_dataset *worker_zfs_find(const struct worker_datasets *datasets, const char *name,
                                             const char *snapshot)
{
    for (size_t i = 0; i < datasets->count; i++) {
        const struct worker_dataset *dataset = &datasets->items[i];
        if (strcmp(dataset->name, name) == 0 && (dataset->snapshot == NULL) == (snapshot == NULL) &&
            (snapshot == NULL || strcmp(dataset->snapshot, snapshot) == 0))
            return dataset;
    }
    return NULL;
}

bool worker_zfs_is_guest_folder(const char *name)
{
    static const char *const prefixes[] = {"subvol-", "basevol-", "new-subvol-", "new-basevol-", "bin-1-"};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        if (atl_text_begins(name, prefixes[i]))
            return true;
    return false;
}

char *worker_zfs_child(const char *pool, char *name)
{
    const size_t length = strlen(pool);
    if (name == NULL || strncmp(name, pool, length) != 0 || name[length] != '/')
        return NULL;
    return strchr(name + length + 1, '/') == NULL ? name + length + 1 : NULL;
}

Atoll__Storage__V1__WorkerStatus *worker_zfs_judge(const struct worker_datasets *datasets,
                                                   const struct worker_dataset *pool, const char *health,
                                                   struct atl_arena *arena)
{
    auto status = pb_storage_worker_status_new(arena);
    const uint64_t total = pool->used_bytes + pool->avail_bytes;
    const size_t length = strcspn(health, "\t\n");
    const uint64_t percent = health[length] == '\t' ? read_number(health + length + 1) : 0;
    double promised = 0;
    pb_storage_worker_status_set_total_bytes(status, total);
    pb_storage_worker_status_set_used_bytes(status, pool->used_bytes);
    pb_storage_worker_status_set_avail_bytes(status, pool->avail_bytes);
    status->warnings = atl_arena_array(arena, char *, 3);
    for (size_t i = 0; i < datasets->count; i++)
        promised += worker_zfs_child(pool->name, datasets->items[i].name) != NULL
                        ? (double)datasets->items[i].size_bytes
                        : 0;
    if (!atl_text_begins(health, "ONLINE\t"))
        status->warnings[status->n_warnings++] =
            atl_arena_format(arena, "the pool is %.*s; see zpool status", (int)(length & 31), health);
    if (percent > WARN_PERCENT)
        status->warnings[status->n_warnings++] =
            atl_arena_format(arena, "the pool is %" PRIu64 " %% full", percent);
    if (total > 0 && promised > (double)total)
        status->warnings[status->n_warnings++] =
            atl_arena_format(arena, "the pool is overcommitted: its volumes can grow to %.0f %% of its size",
                             100 * promised / (double)total);
    return status;
}

uint64_t worker_zfs_read_guid(const char *health)
{
    const char *tab = strrchr(health, '\t');
    return tab != NULL ? read_number(tab + 1) : 0;
}

/* Without an ACL, the group admits any initiator and shows its own numbers. */
static int find_mapped(const char *text, unsigned int number, struct atl_arena *arena)
{
    const char *acl = strstr(text, "\nacl\n");
    if (acl == NULL)
        return (int)number;
    const char *start = atl_arena_format(arena, "\nmap lun_%u lun_", number);
    const char *line = strstr(acl, start);
    if (line == NULL || !isdigit((unsigned char)line[strlen(start)]))
        return WORKER_LIO_UNMAPPED;
    const uint64_t mapped = read_number(line + strlen(start));
    return mapped < WORKER_LUNS_MAX ? (int)mapped : WORKER_LIO_UNMAPPED;
}

bool worker_lio_find(const char *text, const char *device, struct atl_arena *arena,
                     struct worker_lio_lun *ret_lun)
{
    const size_t length = strlen(device);
    for (const char *found = text; length > 0 && (found = strstr(found, device)) != NULL; found += length) {
        const char *line = found;
        while (line > text && line[-1] != '\n')
            line--;
        if (!atl_text_begins(line, "lun_") || (found[length] != '\n' && found[length] != '\0'))
            continue;
        const size_t digits = strspn(line + 4, "0123456789");
        if (digits == 0 || line[4 + digits] != ' ' || read_number(line + 4) >= WORKER_LUNS_MAX)
            continue;
        const char *backstore = line + 5 + digits;
        const size_t size = strspn(backstore, NAME_BYTES "+");
        if (size == 0 || backstore[size] != ' ')
            continue;
        const char *serial = backstore + size + 1;
        const size_t serial_size = strcspn(serial, " \n");
        if (serial[serial_size] != ' ' || serial + serial_size + 1 != found)
            continue;
        const unsigned int number = (unsigned int)read_number(line + 4);
        *ret_lun = (struct worker_lio_lun){.number = number,
                                           .mapped = find_mapped(text, number, arena),
                                           .backstore = atl_arena_strndup(arena, backstore, size),
                                           .serial = atl_arena_strndup(arena, serial, serial_size)};
        return true;
    }
    return false;
}
