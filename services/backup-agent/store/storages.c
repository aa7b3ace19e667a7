/* Finds the storages that use a store of this node, and the jobs that write to them. */
#include <string.h>
#include <strings.h>

#include "atoll/storage/v1/storage.atl.h"
#include "core/jobs/file.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/storage/backup_jobs.h"
#include "store/stores.h"

struct atl_list backup_stores_find_storages(const struct backup_stores *stores, const char *store,
                                            bool only_without_key, struct atl_arena *arena)
{
    const struct atl_message *table = &atl_msg_storage_v1_Entry;
    const struct atl_file *file = atl_tree_cache_get(stores->agent->tree_cache, "storage.cfg");
    const char *own = backup_listener_describe(stores, arena)->fingerprint;
    struct atl_list names = {0};
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file == NULL || own == NULL ||
        atl_sections_decode(table, "type", "storage", file->bytes, file->size, arena, &sections, &count,
                            NULL) != ATL_OK)
        return names;
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *entry = sections[i].message;
        if (entry != NULL && atl_text_is(atl_message_text(table, entry, "datastore", arena), store) &&
            strcasecmp(atl_message_text(table, entry, "fingerprint", arena) ?: "", own) == 0 &&
            !(only_without_key && atl_message_given(table, entry, "encryption-key")))
            atl_list_add(&names, sections[i].name, arena);
    }
    return names;
}

enum atl_code backup_stores_check_unused(const struct backup_stores *stores, const char *store,
                                         bool is_forced, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_tree_cache *cache = stores->agent->tree_cache;
    const struct atl_list storages = backup_stores_find_storages(stores, store, false, &arena);
    const struct atl_file *jobs = atl_tree_cache_get(cache, BACKUP_JOBS_FILE);
    for (size_t i = 0; jobs != NULL && i < storages.count; i++) {
        const char *job = atl_backup_job_find(jobs->bytes, jobs->size, storages.items[i], &arena);
        if (job != NULL)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "job '%s' needs backup store '%s', through storage '%s'; change or delete the job first", job,
                store, storages.items[i]);
    }
    if (storages.count > 0 && !is_forced)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("store-has-storages",
                      "these storages use backup store '%s': %s; delete them first, or give force=1"),
            store, atl_list_to_text(&storages, &arena));
    return ATL_OK;
}
