/* Lists and removes the backups of a storage through its driver. */
#include <string.h>
#include <time.h>

#include "atoll/storage/v1/job.msg.h"
#include "backup/listing.h"
#include "pure/base/array.h"
#include "pure/guest/former_guest.h"
#include "pure/storage/archive_name.h"
#include "pure/storage/backup_jobs.h"
#include "pure/storage/storage_types.h"
#include "tree/bin.h"

constexpr int PROTECTED_DEFAULT = 5;

struct guest_search {
    struct storage_job *job;
    uint32_t vmid;
    struct storage_present_guests found;
};

static void add_present_guest(const char *path, const struct atl_file *file, void *user)
{
    struct guest_search *search = user;
    struct atl_arena *arena = &search->job->arena;
    bool is_container = false;
    const uint32_t vmid = storage_guest_of_path(path, &is_container);
    if (vmid == 0 || (search->vmid != 0 && vmid != search->vmid))
        return;

    const struct atl_file *record =
        atl_tree_cache_get(search->job->agent->tree_cache, atl_retired_path(vmid, arena));
    auto guest = pb_storage_present_guest_new(arena);
    guest->vmid = vmid;
    guest->time = record != NULL ? atl_retired_read(record->bytes, arena).time : 0;
    guest->identity = atl_guest_identity_read(file->bytes, file->size, vmid, arena);
    storage_present_guests_add(&search->found, guest, arena);
}

/* vmid 0: the guest is in the bin. */
static void add_deleted(struct guest_search *search, const struct atl_former_guest *former, uint32_t vmid)
{
    struct atl_arena *arena = &search->job->arena;
    if (former->identity == NULL)
        return;
    auto guest = pb_storage_deleted_guest_new(arena);
    guest->identity = atl_arena_strdup(arena, former->identity);
    guest->time = former->time;
    pb_storage_deleted_guest_set_is_in_bin(guest, vmid == 0);
    pb_storage_deleted_guest_set_vmid(guest, vmid);
    pb_storage_deleted_guest_set_since(guest, former->since);
    storage_deleted_guests_add(&search->found, guest, arena);
}

static void add_former_guests(const char *path, const struct atl_file *file, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct guest_search *search = user;
    const uint32_t vmid = atl_retired_vmid(path);
    if (vmid == 0 || (search->vmid != 0 && vmid != search->vmid))
        return;
    const struct atl_retired record = atl_retired_read(file->bytes, &scratch);
    for (size_t i = 0; i < record.guests.count; i++) {
        const struct atl_former_guest former = atl_former_guest_read(record.guests.items[i], &scratch);
        add_deleted(search, &former, vmid);
    }
}

static void add_binned_guests(struct guest_search *search)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct atl_bin bin = atl_bin_from_cache(search->job->agent->tree_cache, &scratch);
    for (size_t i = 0; i < bin.count; i++) {
        const Atoll__Bin__V1__Record *record = bin.items[i].record;
        if (!atl_bin_is_guest(record) || record->config.len == 0)
            continue;
        const char *identity = atl_guest_identity_read(record->config.data, record->config.len, 0, &scratch);
        add_deleted(search, &(struct atl_former_guest){.identity = identity, .time = record->time}, 0);
    }
}

struct storage_present_guests storage_find_present_guests(struct storage_job *job, uint32_t vmid)
{
    struct guest_search search = {.job = job, .vmid = vmid};
    atl_tree_cache_each(job->agent->tree_cache, "nodes/", add_present_guest, &search);
    atl_tree_cache_each(job->agent->tree_cache, ATL_RETIRED_FOLDER, add_former_guests, &search);
    add_binned_guests(&search);
    return search.found;
}

static bool add_backup(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct storage_backups *backups = user;
    struct storage_backup backup = {.kind = storage_backup_kind(volume),
                                    .vmid = volume->vmid,
                                    .time = info->ctime,
                                    .size_bytes = info->size_bytes,
                                    .is_damaged = strcmp(info->verified, "failed") == 0};
    if ((backups->vmid != 0 && backups->vmid != backup.vmid) ||
        (backups->kind != NULL && strcmp(backups->kind, backup.kind) != 0))
        return true;
    backup.identity = info->identity[0] != '\0' ? atl_arena_strdup(backups->arena, info->identity) : NULL;
    const struct storage_backup_origin origin = storage_backup_origin_of(&backups->guests, &backup);
    if (backups->only_former && !origin.is_former)
        return true;
    if (!backups->only_former) /* a time is too weak a proof to remove all backups of a guest */
        backup.identity = origin.identity;

    struct tm local;
    struct atl_archive_name name;
    time_t when = (time_t)info->ctime;
    backup.volid = storage_volume_to_text(volume, backups->arena);
    if (atl_list_has(&backups->hidden, backup.volid))
        return true;
    backup.local_time = info->ctime + (localtime_r(&when, &local) != NULL ? local.tm_gmtoff : 0);
    if (info->protected || (!backups->only_former && origin.is_of_other))
        backup.mark = STORAGE_PROTECTED;
    else if (!storage_volume_is_store_backup(volume) &&
             !(atl_archive_name_parse(volume->file, &name) && name.standard))
        backup.mark = STORAGE_RENAMED;
    ATL_PUSH(backups->arena, backups, backup);
    return true;
}

enum atl_code storage_backups_list(struct storage_backups *backups, const char *retention,
                                   struct atl_error *err)
{
    struct atl_retention rules;
    ATL_TRY(atl_retention_parse(retention, &rules, err));
    ATL_TRY(backups->driver->activate(backups->storage, err));
    ATL_TRY(backups->driver->list(backups->storage, STORAGE_BACKUP, backups->vmid, add_backup, backups, err));
    if (backups->only_former)
        storage_prune_spare_living(&backups->guests, backups->items, backups->count);
    storage_prune_mark(&rules, backups->items, backups->count);
    for (size_t i = 0; i < backups->count && backups->keeps_none; i++)
        if (backups->items[i].mark == STORAGE_KEEP)
            backups->items[i].mark = STORAGE_REMOVE;
    return ATL_OK;
}

enum atl_code storage_backups_remove(const struct storage_backups *backups,
                                     const struct storage_backup *backup, struct atl_error *err)
{
    struct storage_volume volume;
    bool existed = false;
    if (storage_check_may_delete(backups->storage, err) != ATL_OK)
        return err->code = ATL_E_CONFLICT; /* a backup then only warns */
    ATL_TRY(storage_volume_parse(backup->volid, NULL, &volume, err));
    return backups->driver->remove(backups->storage, &volume, &existed, err);
}

enum atl_code storage_check_protected_limit(struct storage_job *job, bool is_limited)
{
    const Atoll__Storage__V1__Config *settings = storage_settings(job->storage);
    int64_t limit = is_limited ? PROTECTED_DEFAULT : -1;
    if (settings->has_max_protected_backups)
        limit = settings->max_protected_backups;
    if (limit < 0 || job->volume.vmid == 0)
        return ATL_OK;
    struct storage_backups backups = {
        .storage = job->storage, .driver = job->driver, .vmid = job->volume.vmid, .arena = &job->arena};
    enum atl_code code = storage_backups_list(&backups, NULL, &job->err);
    const char *volid = storage_volume_to_text(&job->volume, &job->arena);
    int64_t count = 0;
    for (size_t i = 0; i < backups.count; i++) {
        if (backups.items[i].mark == STORAGE_PROTECTED && strcmp(backups.items[i].volid, volid) == 0)
            return code;
        count += backups.items[i].mark == STORAGE_PROTECTED;
    }
    if (code != ATL_OK || count < limit)
        return code;
    return atl_fail(&job->err, ATL_E_LIMIT, "protected",
                    "guest %" PRIu32 " already has %" PRId64
                    " protected backups on storage '%s'; max-protected-backups is %" PRId64,
                    job->volume.vmid, count, job->storage->id, limit);
}

enum atl_code storage_check_backup_jobs(struct storage_job *job, const struct storage_definition *storage,
                                        const Atoll__Storage__V1__UpdateRequest *update)
{
    const struct atl_file *jobs = atl_tree_cache_get(job->agent->tree_cache, "jobs.cfg");
    const struct atl_list deleted = atl_list_from_text(update->delete_, &job->arena);
    const char *content = update->config != NULL ? update->config->content : NULL;
    if (content == NULL && atl_list_has(&deleted, "content"))
        content = atl_storage_type_of(storage->type_name)->default_contents;
    const struct atl_list contents = atl_list_from_text(content, &job->arena);
    if (content == NULL || jobs == NULL || atl_list_has(&contents, "backup") ||
        !storage_supports_content(storage, STORAGE_BACKUP))
        return ATL_OK;
    const char *name = atl_backup_job_find(jobs->bytes, jobs->size, storage->id, &job->arena);
    return name == NULL
               ? ATL_OK
               : atl_fail(&job->err, ATL_E_INVALID, "content",
                          "job '%s' needs the content backup on storage '%s'; change or delete the job first",
                          name, storage->id);
}
