/* Decides which ids are retired; see remains.h. */
#include "core/remains.h"

#include <string.h>

#include "pure/formats/lines.h"

/* Clients allocate a volume before they create its guest. Such a volume needs no record at first. */
constexpr int FORGOTTEN_AFTER_S = 24 * 3600;

void storage_job_ids(const char *text, struct atl_list *ids, struct atl_arena *arena)
{
    struct atl_lines lines;
    if (text == NULL || atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(line, &key, &value);
        (void)atl_text_lower(key);
        if (strcmp(key, "local") == 0) /* "local: 100-0" */
            value[strcspn(value, "-")] = '\0';
        else if (strcmp(key, "vmid") != 0 && strcmp(key, "exclude") != 0)
            continue;
        for (const char *id = atl_text_item(&value, ",;"); id != NULL; id = atl_text_item(&value, ",;"))
            atl_list_append(ids, id, arena);
    }
    atl_list_sort(ids);
}

static bool names_disabled_storage(const struct storage_remains *remains, const struct atl_retired *present)
{
    for (size_t i = 0; i < present->storages.count; i++)
        if (atl_list_has(&remains->disabled, present->storages.items[i]))
            return true;
    return false;
}

static bool is_needed(const struct storage_remains *remains, const struct atl_retired *present, int64_t now)
{
    if (present == NULL) /* the guest was deleted by hand or in another cluster */
        return !remains->has_guest &&
               (remains->has_backups || (remains->is_thorough && remains->storages.count > 0) ||
                (remains->newest_volume != 0 && remains->newest_volume < now - FORGOTTEN_AFTER_S));
    if (!remains->is_complete || names_disabled_storage(remains, present))
        return true;
    /* The record now only protects the backups of former guests from pruning, and names them. */
    if (remains->has_guest)
        return remains->has_backups && (remains->oldest_backup <= present->time || present->guests.count > 1);
    return remains->storages.count > 0 || remains->has_job;
}

const struct atl_retired *storage_remains_record(const struct storage_remains *remains,
                                                 const struct atl_retired *present, int64_t now,
                                                 struct atl_arena *arena)
{
    if (!is_needed(remains, present, now))
        return NULL;
    if (remains->has_guest)
        return present;
    struct atl_retired *record = atl_arena_new(arena, struct atl_retired);
    if (present != NULL) {
        record->time = present->time;
        record->owners = present->owners;
        record->guests = present->guests;
    }
    if (remains->has_backups && remains->newest_backup > record->time)
        record->time = remains->newest_backup;
    for (size_t i = 0; present != NULL && i < present->storages.count; i++)
        if (!remains->is_complete || atl_list_has(&remains->disabled, present->storages.items[i]))
            atl_list_add(&record->storages, present->storages.items[i], arena);
    for (size_t i = 0; i < remains->storages.count; i++)
        atl_list_add(&record->storages, remains->storages.items[i], arena);
    return record;
}
