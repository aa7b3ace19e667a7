/* Moves backups and files into the bin, and back; see bin_files.h. */
#include "drivers/bin_files.h"

#include <errno.h>
#include <stdio.h>

#include "atoll/bin/v1/record.msg.h"
#include "atoll/bus/v1/service.atl.h"
#include "drivers/bin.h"
#include "drivers/bin_volume.h"
#include "drivers/dir.h"
#include "tree/txn_author.h"

constexpr int BACKUPS_PER_ENTRY_MAX = 1000;

enum atl_bin_fate storage_bin_judge_files(const struct storage_bin_deletion *deletion, uint64_t bytes)
{
    const enum atl_bin_fate fate = atl_bin_judge_guest(
        &(const struct atl_bin_deletion){.days = deletion->days, .is_for_good = deletion->is_for_good});
    struct storage_usage usage = {};
    if (fate != ATL_BIN_IS_KEPT || deletion->driver->is_backup_server ||
        deletion->driver->read_usage(deletion->storage, &usage, NULL) != ATL_OK)
        return fate;

    auto facts = pb_bin_volume_facts();
    const uint64_t in_bin = storage_bin_bytes(deletion->storage);
    facts.can_rename = true;
    facts.used_bytes = bytes;
    facts.storage_total_bytes = storage_bin_capacity(deletion->storage, &usage);
    facts.storage_used_bytes = usage.used_bytes > in_bin ? usage.used_bytes - in_bin : 0;
    return atl_bin_judge_volume(&facts);
}

void storage_bin_describe_fate(const struct storage_bin_deletion *deletion, enum atl_bin_fate fate,
                               struct atl_preview_item *item)
{
    item->cause = atl_bin_fate_to_cause(fate);
    if (fate != ATL_BIN_IS_KEPT)
        return;
    item->source = "bin";
    item->until = atl_bin_expiry(atl_clock_wall_seconds(), deletion->days);
}

/* Writes the record, and waits until the agent of this node has it, so that the user's next list agrees. */
static enum atl_code write_entry(const struct storage_bin_deletion *deletion, struct atl_bin_entry *entry,
                                 struct atl_error *err)
{
    ATL_CLEANUP(storage_bin_close_bus) struct storage_bin_bus own = {};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_bin_put(&txn, entry);
    ATL_TRY(storage_bin_open_bus(&own, err));
    const struct atl_txn_author author = {.task = deletion->task, .action = deletion->action};
    ATL_TRY(atl_txn_send_wait_as(own.bus, author, &txn, 0, &entry->revision, err));

    const Atoll__Bus__V1__PingRequest ping = ATOLL__BUS__V1__PING_REQUEST__INIT;
    const struct atl_call_options options = {.service = "storage-agent", .min_revision = entry->revision};
    const ProtobufCMessage *output = NULL;
    (void)atl_bus_call_wait(own.bus, &atl_rpc_bus_v1_Health_Ping, &ping.base, &options, &txn.arena, &output,
                            NULL); /* a restarted agent reads all records */
    return ATL_OK;
}

static struct atl_bin_entry begin_entry(const struct storage_bin_deletion *deletion, const char *type,
                                        uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_bin_origin origin = {.type = type,
                                          .vmid = vmid,
                                          .node = storage_process_node(),
                                          .task = deletion->task,
                                          .days = deletion->days};
    Atoll__Bin__V1__Record *record = atl_bin_new_record(origin, arena);
    record->has_gives_way = record->gives_way = deletion->gives_way;
    return (struct atl_bin_entry){.record = record};
}

/* The removal of a backup on a server frees nothing at once, so it counts as empty. */
static void add_kept(const struct storage_bin_deletion *deletion, Atoll__Bin__V1__Record *record,
                     const char *volid, const char *kept, uint64_t bytes, struct atl_arena *arena)
{
    auto volume = pb_bin_volume_new(arena);
    pb_bin_volume_set_volid(volume, volid);
    pb_bin_volume_set_kept(volume, kept);
    pb_bin_volume_set_used_bytes(volume, deletion->driver->is_backup_server ? 0 : bytes);
    pb_bin_volume_set_is_shared(volume, deletion->storage->shared);
    pb_bin_record_add_volume(record, arena, NULL, volume);
    record->name = record->volume[0]->volid;
}

/* --- backups --- */

uint64_t storage_bin_marked_bytes(const struct storage_backup *backups, size_t count)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += backups[i].mark == STORAGE_REMOVE ? backups[i].size_bytes : 0;
    return bytes;
}

static enum atl_code hide_backups(const struct storage_bin_deletion *deletion, struct atl_bin_entry *entry,
                                  struct atl_error *err)
{
    struct storage_volume first;
    ATL_TRY(storage_volume_parse(entry->record->volume[0]->volid, NULL, &first, err));
    if (deletion->driver->check_removal != NULL)
        ATL_TRY(deletion->driver->check_removal(deletion->storage, &first, err));
    return write_entry(deletion, entry, err);
}

enum atl_code storage_bin_keep_backups(const struct storage_bin_deletion *deletion,
                                       const struct storage_backup *backups, size_t count,
                                       struct atl_arena *arena, struct atl_list *ids, struct atl_error *err)
{
    for (size_t at = 0; at < count;) {
        struct atl_bin_entry entry = begin_entry(deletion, "backup", backups[at].vmid, arena);
        for (; at < count && backups[at].vmid == entry.record->vmid &&
               entry.record->n_volume < BACKUPS_PER_ENTRY_MAX;
             at++)
            if (backups[at].mark == STORAGE_REMOVE)
                add_kept(deletion, entry.record, backups[at].volid, backups[at].volid, backups[at].size_bytes,
                         arena);
        if (entry.record->n_volume == 0)
            continue;
        ATL_TRY(hide_backups(deletion, &entry, err));
        atl_list_add(ids, entry.record->id, arena);
    }
    return ATL_OK;
}

/* --- files --- */

static enum atl_code rename_file(const struct storage_definition *storage, const struct storage_volume *from,
                                 const struct storage_volume *to, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    struct stat status;
    ATL_TRY(dir_open_parent(storage, from, false, &folder, err));
    if (files_stat(folder, to->file, &status) == 0)
        return atl_fail(err, ATL_E_EXISTS, NULL, "'%s' exists; with replace=1, that file goes into the bin",
                        to->name);
    if (files_renameat(folder, from->file, folder, to->file) == 0)
        return ATL_OK;
    return errno == ENOENT ? atl_fail(err, ATL_E_ABSENT, NULL, "'%s' does not exist", from->name)
                           : files_fail(err, "cannot rename", from->name);
}

static enum atl_code drop_entry(const struct storage_bin_deletion *deletion, struct atl_bin_entry *entry,
                                struct atl_error *err)
{
    entry->record->n_volume = 0;
    atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
    return write_entry(deletion, entry, err);
}

/* The record comes first, so that no interruption leaves a file that nothing names. */
enum atl_code storage_bin_keep_file(const struct storage_bin_deletion *deletion,
                                    const struct storage_volume *volume, uint64_t bytes,
                                    struct atl_arena *arena, const char **ret_id, struct atl_error *err)
{
    struct atl_bin_entry entry = begin_entry(deletion, "file", 0, arena);
    struct storage_volume kept;
    add_kept(deletion, entry.record, storage_volume_to_text(volume, arena),
             atl_arena_format(arena, STORAGE_BIN_FILE_PREFIX "%s", entry.record->id), bytes, arena);
    ATL_TRY(storage_bin_volume_of(entry.record->volume[0], &kept, err));
    ATL_TRY(write_entry(deletion, &entry, err));
    const enum atl_code code = rename_file(deletion->storage, volume, &kept, err);
    if (code != ATL_OK && code != ATL_E_DEADLINE)
        (void)drop_entry(deletion, &entry, NULL); /* otherwise it expires */
    *ret_id = entry.record->id;
    return code;
}

enum atl_code storage_bin_release_files(const struct storage_bin_deletion *deletion,
                                        struct atl_bin_entry *entry, struct atl_error *err)
{
    const Atoll__Bin__V1__Volume *recorded = entry->record->volume[0];
    struct storage_volume volume;
    struct storage_volume kept;
    struct storage_info info;
    ATL_TRY(storage_volume_parse(recorded->volid, NULL, &volume, err));
    ATL_TRY(storage_bin_volume_of(recorded, &kept, err));
    if (volume.content == STORAGE_BACKUP)
        return drop_entry(deletion, entry, err);

    /* After an interruption, only the file's own name exists. */
    const enum atl_code code = storage_driver_dir.inspect(deletion->storage, &kept, &info, err);
    ATL_TRY(code == ATL_OK         ? rename_file(deletion->storage, &kept, &volume, err)
            : code == ATL_E_ABSENT ? storage_driver_dir.inspect(deletion->storage, &volume, &info, err)
                                   : code);
    return drop_entry(deletion, entry, err);
}
