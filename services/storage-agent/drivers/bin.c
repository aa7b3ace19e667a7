/* Removes entries of the bin; see bin.h. */
#include "drivers/bin.h"

#include "drivers/bin_volume.h"
#include "drivers/dir_templates.h"
#include "io/log.h"
#include "io/random.h"
#include "io/wait.h"
#include "tree/bin.h"

constexpr int CONFLICTS_MAX = 10;

struct bin_session {
    const struct storage_definition *storage;
    struct atl_bin_place place;
    struct atl_arena arena;
    struct storage_bin_bus own;
    struct storage_bin_volume_lock lock;
    struct atl_bin bin;
    uint64_t freed_bytes;
};

enum atl_code storage_bin_open_bus(struct storage_bin_bus *own, struct atl_error *err)
{
    own->loop = atl_loop_new();
    const struct atl_bus_options options = {.loop = own->loop,
                                            .service = "storage-agent",
                                            .node = storage_process_node(),
                                            .run_dir = storage_process_run_dir(),
                                            .client_only = true};
    return atl_bus_open(&options, &own->bus, err);
}

void storage_bin_close_bus(struct storage_bin_bus *own)
{
    if (own->bus != NULL)
        atl_bus_close(&own->bus);
    if (own->loop != NULL)
        atl_loop_free(ATL_STEAL(own->loop));
}

static void close_session(struct bin_session *session)
{
    storage_bin_volume_unlock(&session->lock);
    storage_bin_close_bus(&session->own);
    atl_arena_done(&session->arena);
}
#define SESSION_AT_EXIT ATL_CLEANUP(close_session)

static enum atl_code open_session(struct bin_session *session, const struct storage_definition *storage,
                                  bool locks, struct atl_error *err)
{
    session->storage = storage;
    session->place = (struct atl_bin_place){storage->id, storage_process_node()};
    ATL_TRY(storage_bin_open_bus(&session->own, err));
    if (locks)
        ATL_TRY(storage_bin_volume_lock(storage->id, &session->lock, err));
    return atl_bin_list_wait(session->own.bus, &session->arena, &session->bin, err);
}

/* The jobs of other storages change the record at the same time. */
static enum atl_code forget_volume(struct bin_session *session, struct atl_bin_entry *entry, const char *kept,
                                   struct atl_error *err)
{
    for (int conflicts = 0;; conflicts++) {
        for (size_t i = entry->record->n_volume; i > 0; i--)
            if (strcmp(entry->record->volume[i - 1]->kept, kept) == 0)
                atl_bin_drop_volume(entry->record, i - 1);
        enum atl_code code = atl_bin_write_wait(session->own.bus, entry, err);
        if (code != ATL_E_CONFLICT || conflicts == CONFLICTS_MAX)
            return code;
        code = atl_bin_get_wait(session->own.bus, entry->record->id, &session->arena, entry, err);
        if (code != ATL_OK)
            return code == ATL_E_ABSENT ? ATL_OK : code;
    }
}

static enum atl_code remove_volumes(struct bin_session *session, struct atl_bin_entry *entry,
                                    struct atl_error *err)
{
    const struct storage_driver *driver = NULL;
    ATL_TRY(storage_driver_require(session->storage, &driver, err));
    ATL_TRY(storage_check_may_delete(session->storage, err));
    for (size_t i = 0; i < entry->record->n_volume;) {
        const Atoll__Bin__V1__Volume *recorded = entry->record->volume[i++];
        struct storage_volume volume;
        bool existed = false;
        if (!atl_bin_volume_is_at(entry->record, recorded, session->place))
            continue;
        ATL_TRY(storage_bin_volume_of(recorded, &volume, err));
        /* A backup that somebody has protected on its server stays, and the lists show it again. */
        const enum atl_code code = driver->remove(session->storage, &volume, &existed, err);
        struct storage_info info = {};
        if (code != ATL_OK &&
            (volume.content != STORAGE_BACKUP ||
             driver->inspect(session->storage, &volume, &info, NULL) != ATL_OK || !info.protected))
            return code;
        session->freed_bytes += recorded->used_bytes;
        ATL_TRY(forget_volume(session, entry, recorded->kept, err));
        i = 0;
    }
    return ATL_OK;
}

/* After a failure, the session leaves the entry alone. */
static enum atl_code remove_early(struct bin_session *session, struct atl_bin_entry *entry,
                                  const char *reason, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    if (atl_bin_state_of(entry->record) == ATL_BIN_KEPT) {
        atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
        code = atl_bin_write_wait(session->own.bus, entry, err);
        if (code == ATL_OK)
            atl_log(ATL_WARNING, "bin-removed-early", "entry %s leaves the bin early: storage '%s' %s",
                    entry->record->id, session->storage->id, reason);
    }
    if (code == ATL_OK)
        code = remove_volumes(session, entry, err);
    if (code != ATL_OK)
        atl_bin_set_state(entry->record, ATL_BIN_UNKNOWN);
    return code;
}

/* Removes the volumes that the entry has on this storage. One transaction moves them to a marked record. */
static enum atl_code give_way(struct bin_session *session, struct atl_bin_entry *entry, const char *reason,
                              struct atl_error *err)
{
    uint32_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    const char *id = atl_bin_make_id(entry->record->vmid, random, &session->arena);
    struct atl_bin_entry part = {0};
    if (atl_bin_state_of(entry->record) == ATL_BIN_KEPT)
        part.record = atl_bin_split(entry->record, session->place, id, &session->arena);
    if (part.record == NULL)
        return remove_early(session, entry, reason, err);

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_bin_put(&txn, entry);
    atl_bin_put(&txn, &part);
    ATL_TRY(atl_txn_send_wait(session->own.bus, &txn, 0, &part.revision, err));
    entry->revision = part.revision;
    atl_log(ATL_WARNING, "bin-removed-early", "entry %s loses its volumes on one storage: storage '%s' %s",
            entry->record->id, session->storage->id, reason);
    return remove_volumes(session, &part, err);
}

/* Counts the recorded sizes. */
static void free_bytes(struct bin_session *session, uint64_t bytes, const char *reason)
{
    for (struct atl_bin_entry *entry = NULL;
         session->freed_bytes < bytes && (entry = atl_bin_choose(&session->bin, session->place)) != NULL;) {
        struct atl_error error = {0};
        const enum atl_code code = give_way(session, entry, reason, &error);
        if (code != ATL_OK && code != ATL_E_CONFLICT)
            atl_log(ATL_WARNING, "bin-not-removed", "cannot remove entry %s of the bin: %s",
                    entry->record->id, error.text);
        if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE)
            break;
    }
    if (session->freed_bytes > 0)
        storage_health_forget(session->storage->id);
}

/* Returns the freed bytes. A request that can never fit must not empty the bin. */
static uint64_t free_for(const struct storage_definition *storage, uint64_t bytes, uint64_t avail_bytes)
{
    SESSION_AT_EXIT struct bin_session session = {0};
    const uint64_t missing = bytes > avail_bytes ? bytes - avail_bytes : 1;
    if (open_session(&session, storage, true, NULL) != ATL_OK ||
        atl_bin_bytes_at(&session.bin, session.place) < missing)
        return 0;
    free_bytes(&session, missing, "needs its space for new data");
    return session.freed_bytes;
}

bool storage_bin_frees_late(const struct storage_definition *storage)
{
    const struct atl_storage_type *type = atl_storage_type_of(storage->type_name);
    return (type->kind == ATL_STORAGE_DEVICES || type->kind == ATL_STORAGE_SUBVOLUMES) &&
           !type->shares_blocks;
}

/* The volumes of a volume group have all their space, so only an allocation needs more. */
uint64_t storage_bin_capacity(const struct storage_definition *storage, const struct storage_usage *usage)
{
    const struct atl_storage_type *type = atl_storage_type_of(storage->type_name);
    return type->kind == ATL_STORAGE_GROUP && !type->is_plugin ? 0 : storage_usage_capacity(usage);
}

/* Waits a little for the expected space, because a folder may lie on ZFS. Returns 0 if it cannot be read. */
static uint64_t read_avail_again(const struct storage_definition *storage, uint64_t expected_bytes)
{
    const struct storage_driver *driver = storage_driver_find(storage->type_name);
    struct atl_wait wait = atl_wait_begin(6 * ATL_SECOND, 500 * ATL_MS);
    struct storage_usage usage = {0};
    do {
        if (driver == NULL || driver->read_usage(storage, &usage, NULL) != ATL_OK)
            return 0;
    } while (usage.avail_bytes < expected_bytes && atl_wait_pause(&wait));
    return usage.avail_bytes;
}

/* An entry may share its blocks with other volumes, and then frees less than its recorded size. */
void storage_bin_make_room(const struct storage_definition *storage, uint64_t bytes,
                           struct storage_usage *usage)
{
    if (bytes > usage->avail_bytes)
        usage->avail_bytes += dir_drop_templates(storage);
    while (bytes > usage->avail_bytes) {
        const uint64_t expected = usage->avail_bytes + free_for(storage, bytes, usage->avail_bytes);
        if (expected == usage->avail_bytes)
            return;
        usage->avail_bytes = storage_bin_frees_late(storage)
                                 ? expected
                                 : read_avail_again(storage, expected < bytes ? expected : bytes);
        if (usage->avail_bytes == 0)
            return;
    }
}

enum atl_code storage_bin_call(const struct storage_definition *storage, struct storage_worker_call *call,
                               uint64_t bytes, struct atl_error *err)
{
    enum atl_code code = storage_worker_call(storage, call, err);
    while (code == ATL_E_LIMIT) {
        struct storage_usage usage = {0};
        struct atl_wait wait = atl_wait_tries(3, ATL_SECOND);
        storage_health_forget(storage->id);
        if (storage_health_read(storage, STORAGE_FRESH, &usage, NULL) != ATL_OK ||
            free_for(storage, bytes, usage.avail_bytes) == 0)
            break;
        do
            code = storage_worker_call(storage, call, err);
        while (code == ATL_E_LIMIT && atl_wait_pause(&wait));
    }
    return code;
}

uint64_t storage_bin_bytes(const struct storage_definition *storage)
{
    SESSION_AT_EXIT struct bin_session session = {0};
    return open_session(&session, storage, false, NULL) == ATL_OK
               ? atl_bin_bytes_at(&session.bin, session.place)
               : 0;
}

void storage_bin_relieve(const struct storage_definition *storage, uint64_t bytes)
{
    SESSION_AT_EXIT struct bin_session session = {0};
    if (bytes > 0 && open_session(&session, storage, true, NULL) == ATL_OK)
        free_bytes(&session, bytes, "is almost full");
}

enum atl_code storage_bin_remove(const struct storage_definition *storage, const struct atl_list *ids,
                                 struct atl_error *err)
{
    SESSION_AT_EXIT struct bin_session session = {0};
    enum atl_code code = ATL_OK;
    ATL_TRY(open_session(&session, storage, true, err));
    for (size_t i = 0; i < ids->count; i++) {
        struct atl_bin_entry *entry = atl_bin_find(&session.bin, ids->items[i]);
        if (entry != NULL && atl_bin_state_of(entry->record) == ATL_BIN_REMOVING)
            code = remove_volumes(&session, entry, code == ATL_OK ? err : NULL) ?: code;
    }
    storage_health_forget(storage->id);
    return code;
}

static bool has_clone_of(const struct bin_session *session, const Atoll__Bin__V1__Record *record,
                         const char *base)
{
    for (size_t i = 0; i < record->n_volume; i++)
        if (atl_bin_volume_is_at(record, record->volume[i], session->place) &&
            atl_bin_depends_on(&session->bin, record->volume[i], base))
            return true;
    return false;
}

enum atl_code storage_bin_remove_clones(const struct storage_definition *storage,
                                        const struct storage_volume *volume, struct atl_error *err)
{
    SESSION_AT_EXIT struct bin_session session = {0};
    if (!volume->base)
        return ATL_OK;
    ATL_TRY(open_session(&session, storage, true, err));
    for (size_t i = 0; i < session.bin.count; i++) {
        struct atl_bin_entry *entry = &session.bin.items[i];
        const enum atl_bin_state state = atl_bin_state_of(entry->record);
        if (!has_clone_of(&session, entry->record, volume->name))
            continue;
        if (state != ATL_BIN_KEPT && state != ATL_BIN_REMOVING)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "a linked clone of '%s' is entering or leaving the bin; try again", volume->name);
        ATL_TRY(remove_early(&session, entry, "loses the base of its linked clone", err));
    }
    return ATL_OK;
}
