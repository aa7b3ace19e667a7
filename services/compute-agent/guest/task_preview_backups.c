/* Looks for the volumes of a guest in its backups, for a preview; see preview.h. */
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/config.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/bin/text.h"
#include "core/ct/backup.h"
#include "core/ct/slots.h"
#include "core/vm/backup.h"
#include "guest/preview.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

constexpr int OPENED_BACKUPS_MAX = 4;
constexpr atl_ns SEARCH_TIME = 15 * ATL_SECOND; /* the preview must answer also while a backup server hangs */

struct backup_search {
    struct compute_guest_task *guest;
    atl_ns ends_at;
    const Atoll__Storage__V1__ContentRow **items;
    size_t count;
    size_t capacity;
};

/* Returns NULL after it has named `place` as unread. */
static const void *call_for_backups(const struct backup_search *search, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const char *place)
{
    const struct compute_guest_task *guest = search->guest;
    const atl_ns left = search->ends_at - atl_clock_monotonic();
    const ProtobufCMessage *output = NULL;
    if (left > 0 &&
        atl_task_call(guest->task, rpc, input, left / 2 + 1, guest->arena, &output, NULL) == ATL_OK)
        return output;
    atl_preview_add(atl_task_preview(guest->task), ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = "unread-backups", .vmid = guest->vmid, .name = place});
    return NULL;
}

static void list_backups_on(struct backup_search *search, char *storage)
{
    const struct compute_guest_task *guest = search->guest;
    auto request = pb_storage_list_content_request();
    request.storage = storage;
    pb_storage_list_content_request_set_node(&request, guest->node);
    pb_storage_list_content_request_set_content(&request, "backup");
    pb_storage_list_content_request_set_vmid(&request, guest->vmid);
    const Atoll__Storage__V1__ListContentReply *rows =
        call_for_backups(search, &atl_rpc_storage_v1_Storage_ListContent, &request.base, storage);
    for (size_t i = 0; rows != NULL && i < rows->n_entry; i++) {
        const Atoll__Storage__V1__ContentRow *row = rows->entry[i];
        const bool is_damaged = row->verification != NULL && atl_text_is(row->verification->state, "failed");
        if (!row->former && !is_damaged && row->ctime > 0 &&
            atl_text_is(row->subtype, guest->kind == &compute_vm_kind ? "qemu" : "lxc"))
            ATL_PUSH(guest->arena, search, row);
    }
}

static int compare_backup_ages(const void *a, const void *b)
{
    const Atoll__Storage__V1__ContentRow *const *left = a;
    const Atoll__Storage__V1__ContentRow *const *right = b;
    return ((*left)->ctime < (*right)->ctime) - ((*left)->ctime > (*right)->ctime);
}

static void list_own_backups(struct backup_search *search)
{
    auto request = pb_storage_list_on_node_request();
    pb_storage_list_on_node_request_set_node(&request, search->guest->node);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    pb_storage_list_on_node_request_set_content(&request, "backup");
    const Atoll__Storage__V1__ListOnNodeReply *storages =
        call_for_backups(search, &atl_rpc_storage_v1_Storage_ListOnNode, &request.base, search->guest->node);
    for (size_t i = 0; storages != NULL && i < storages->n_entry; i++)
        list_backups_on(search, storages->entry[i]->storage);
    if (search->count > 0)
        qsort((void *)search->items, search->count, sizeof(void *), compare_backup_ages);
}

/*
 * A restore or a move gives a volume another name, so the setting counts too. That does not hold if the saved
 * volume was detached in favour of this one.
 */
static bool is_saved_as(const struct compute_guest_task *guest, const char *volid, const char *setting,
                        const char *saved)
{
    const char *present = compute_bin_setting_of(guest->file.bytes, volid, guest->arena);
    if (atl_text_is(present, setting))
        return atl_volid_same(saved, volid) ||
               !atl_text_begins(compute_bin_setting_of(guest->file.bytes, saved, guest->arena) ?: "",
                                "unused");
    return atl_volid_same(saved, volid);
}

static bool vm_backup_has(const struct compute_guest_task *guest, const char *config, const char *volid)
{
    struct compute_file file;
    if (compute_file_read(config, strlen(config), guest->arena, &file, NULL) != ATL_OK)
        return false;
    for (const struct compute_disk *disk = compute_disks(file.main->config, guest->arena); disk->name != NULL;
         disk++)
        if (compute_backup_includes(disk) && is_saved_as(guest, volid, disk->name, disk->volid))
            return true;
    return false;
}

static bool ct_backup_has(const struct compute_guest_task *guest, const char *config, const char *volid)
{
    struct compute_ct_doc doc;
    if (compute_ct_doc_read(config, strlen(config), guest->arena, &doc, NULL) != ATL_OK)
        return false;
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(doc.now->config, guest->arena);
         slot->name != NULL; slot++) {
        const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(doc.now->config, slot->name);
        if ((mp == NULL || mp->backup) && is_saved_as(guest, volid, slot->name, *slot->volume))
            return true;
    }
    return false;
}

/* Returns NULL if the backup cannot be read. */
static const char *read_saved_config(const struct backup_search *search, char *volid)
{
    auto request = pb_backup_extract_config_request();
    pb_backup_extract_config_request_set_node(&request, search->guest->node);
    request.volume = volid;
    const Atoll__Backup__V1__ExtractConfigReply *reply =
        call_for_backups(search, &atl_rpc_backup_v1_BackupConfigs_ExtractConfig, &request.base,
                         atl_arena_strndup(search->guest->arena, volid, strcspn(volid, ":")));
    return reply != NULL ? reply->value : NULL;
}

struct compute_saved_guest compute_preview_search_backups(struct compute_guest_task *guest,
                                                          const char *const *volumes, size_t count)
{
    struct backup_search search = {.guest = guest, .ends_at = atl_clock_monotonic() + SEARCH_TIME};
    struct compute_saved_guest saved = {.times = atl_arena_array(guest->arena, int64_t, count + 1)};
    size_t found = 0;
    list_own_backups(&search);
    for (size_t i = 0; i < search.count && i < OPENED_BACKUPS_MAX && (saved.time == 0 || found < count);
         i++) {
        const char *config = read_saved_config(&search, search.items[i]->volid);
        if (config == NULL)
            continue;
        saved.time = saved.time ?: search.items[i]->ctime;
        for (size_t k = 0; k < count; k++) {
            if (saved.times[k] != 0 ||
                !(guest->kind == &compute_vm_kind ? vm_backup_has : ct_backup_has)(guest, config, volumes[k]))
                continue;
            saved.times[k] = search.items[i]->ctime;
            found++;
        }
    }
    return saved;
}
