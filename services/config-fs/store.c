/* The connection to config-store. */
#include "store.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/mount.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "core/repeats.h"
#include "io/log.h"
#include "pure/base/fnv.h"
#include "pure/codec/codec.h"
#include "session.h"
#include "tree/txn.h"

constexpr atl_ns READ_DEADLINE = ATL_SECOND;
constexpr atl_ns WRITE_DEADLINE = 10 * ATL_SECOND;
constexpr atl_ns START_DEADLINE = 5 * ATL_SECOND;
constexpr atl_ns OUTAGE_PAUSE = 3 * ATL_SECOND; /* readers do not ask a silent config-store for this long */
constexpr atl_ns TRUST_MAX = 10 * ATL_MS;
constexpr atl_ns STATUS_LAG = 1500 * ATL_MS; /* until config-store knows that a guest has stopped */
#define LOCK_OWNER "config-fs@"

constexpr int LOCK_TTL_MS = 120000;
constexpr int TRUST_FACTOR = 8;

struct fs_store {
    struct fs *fs;
    struct atl_bus *bus;
    struct atl_tree_cache *cache;
    struct atl_revision awaited;
    uint64_t nodes_hash;
    int write_error; /* result of the last CatchUp */
    pid_t asked_for;
    atl_ns trusted_until;
};

static const Atoll__Store__V1__LockState *read_lock(const struct atl_file *file, struct atl_arena *arena)
{
    if (file == NULL || atl_text_after(file->path, ATL_MOUNT_STORED_LOCKS) == NULL)
        return NULL;
    return (const void *)atl_unpack(&atl_msg_store_v1_LockState, (const void *)file->bytes, file->size,
                                    arena);
}

static void on_change(const char *path, const struct atl_file *file, void *user)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const Atoll__Store__V1__LockState *lock = read_lock(file, &arena);
    struct fs_entry entry = {.stored = path, .changed_at = fs_wall_clock()};
    if (file != NULL) {
        entry.bytes = file->bytes;
        entry.size = file->size;
    }
    if (lock != NULL && lock->expires_ms > 0 && lock->expires_ms < INT64_MAX / ATL_MS)
        entry.expires_at = lock->expires_ms * ATL_MS;
    fs_follow_tree(user, entry);
}

struct fs_store *fs_store_new(struct fs *fs, struct atl_bus *bus)
{
    struct fs_store *store = atl_new0(struct fs_store);
    store->fs = fs;
    store->bus = bus;
    store->cache = atl_tree_cache_open(bus, (const char *const[]){NULL});
    atl_tree_cache_on_change(store->cache, "", on_change, fs);
    fs_set_nodes(fs, atl_bus_node(bus), NULL, 0);
    return store;
}

void fs_store_free(struct fs_store **store)
{
    if (*store == NULL)
        return;
    atl_tree_cache_close(&(*store)->cache);
    free(ATL_STEAL(*store));
}

/* Returns NULL after an error. */
static const void *call_store(struct fs_store *store, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, atl_ns deadline, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    const struct atl_call_options options = {.deadline = deadline};
    return atl_bus_call_wait(store->bus, rpc, input, &options, &store->fs->arena, &output, err) == ATL_OK
               ? output
               : NULL;
}

/* An errno says little, so the log gets the text. */
static int report_refusal(const char *path, const struct atl_error *error)
{
    static const int numbers[ATL_CODES] = {
        [ATL_E_INVALID] = EINVAL, [ATL_E_ABSENT] = ENOENT, [ATL_E_EXISTS] = EEXIST, [ATL_E_DENIED] = EPERM,
        [ATL_E_LIMIT] = ENOSPC,   [ATL_E_STATE] = EBUSY,   [ATL_E_CONFLICT] = EBUSY};
    atl_log(ATL_WARNING, "change-refused", "%s: %s", path, error->text);
    if (error->reason == ATL_REASON_NO_QUORUM)
        return EACCES;
    if (error->code == ATL_E_INVALID && strcmp(error->field, "encoding") == 0)
        return EILSEQ;
    return error->code < ATL_CODES && numbers[error->code] != 0 ? numbers[error->code] : EIO;
}

/* --- reading --- */

static bool has_caught_up(void *user)
{
    const struct fs_store *store = user;
    return atl_tree_cache_ready(store->cache) && atl_tree_cache_reach(store->cache, store->awaited);
}

static bool wait_for_revision(struct fs_store *store, struct atl_revision revision, atl_ns deadline)
{
    store->awaited = revision;
    return atl_loop_wait_for(atl_bus_loop(store->bus), has_caught_up, store, deadline);
}

static void follow_nodes(struct fs_store *store, const Atoll__Store__V1__CatchUpReply *reply)
{
    uint64_t hash = ATL_FNV64_INIT;
    for (size_t i = 0; i < reply->n_node; i++)
        hash = atl_fnv64(hash, reply->node[i], strlen(reply->node[i]) + 1);
    if (hash != store->nodes_hash)
        fs_set_nodes(store->fs, atl_bus_node(store->bus), reply->node, reply->n_node);
    store->nodes_hash = hash;
}

static void catch_up(struct fs_store *store, atl_ns deadline)
{
    atl_ns started_at = atl_clock_monotonic();
    auto request = pb_store_catch_up_request();
    request.from = atl_revision_new_message(&store->fs->arena, atl_tree_cache_revision(store->cache));
    const Atoll__Store__V1__CatchUpReply *reply =
        call_store(store, &atl_rpc_store_v1_Mount_CatchUp, &request.base, deadline, NULL);
    store->asked_for = store->fs->caller;
    if (reply == NULL || !wait_for_revision(store, atl_revision_from_message(reply->revision), deadline)) {
        store->write_error = EIO;
        store->trusted_until = atl_clock_monotonic() + OUTAGE_PAUSE;
        return;
    }
    follow_nodes(store, reply);
    atl_ns now = atl_clock_monotonic();
    atl_ns trust = TRUST_FACTOR * (now - started_at);
    store->write_error = reply->writable ? 0 : EACCES;
    store->trusted_until = now + (trust < TRUST_MAX ? trust : TRUST_MAX);
}

/* Each new process gets the latest tree. One that reads many files relies on the watch between two calls. */
int fs_store_refresh(struct fs_store *store)
{
    bool is_new_caller = store->asked_for != store->fs->caller && store->write_error != EIO;
    if (is_new_caller || atl_clock_monotonic() >= store->trusted_until)
        catch_up(store, atl_tree_cache_ready(store->cache) ? READ_DEADLINE : START_DEADLINE);
    else
        atl_loop_step(atl_bus_loop(store->bus), 0);
    return atl_tree_cache_ready(store->cache) ? 0 : EIO;
}

int fs_store_check_writable(struct fs_store *store)
{
    if (store->write_error != 0 || atl_clock_monotonic() >= store->trusted_until + TRUST_MAX)
        catch_up(store, WRITE_DEADLINE);
    return store->write_error;
}

int fs_store_read_status(struct fs_store *store, struct fs_entry *file)
{
    auto request = pb_store_status_file_request();
    pb_store_status_file_request_set_name(&request, file->path);
    const Atoll__Store__V1__StatusFileReply *reply =
        call_store(store, &atl_rpc_store_v1_Mount_GetStatusFile, &request.base, 2 * READ_DEADLINE, NULL);
    if (reply == NULL)
        return EIO;
    file->bytes = (const char *)reply->content.data;
    file->size = reply->content.len;
    return 0;
}

/* --- writing --- */

/* Returns the file or NULL, and makes the transaction depend on that. */
static const struct atl_file *read_compared(struct fs_store *store, const char *path, struct atl_txn *txn)
{
    const struct fs_entry *entry = fs_index_get(&store->fs->stored, path);
    const struct atl_file *file = entry != NULL ? atl_tree_cache_get(store->cache, entry->stored) : NULL;
    if (file != NULL)
        atl_txn_compare(txn, file->path, file->revision);
    else if (atl_mount_path_guest_name(path) == NULL ||
             txn->request.n_operation == 0) /* a moved id is in use */
        atl_txn_absent(txn, atl_mount_path_to_stored(path, &txn->arena));
    return file;
}

static int add_change(struct fs_store *store, const struct fs_change *change, struct atl_txn *txn)
{
    const struct atl_file *old = read_compared(store, change->path, txn);
    if (old != NULL && change->expects == FS_NO_FILE)
        return EEXIST;
    if (old == NULL && (change->expects == FS_OLD_FILE || change->action == FS_DELETE))
        return ENOENT;
    if (change->action == FS_DELETE) {
        atl_txn_delete(txn, old->path);
        return 0;
    }
    const struct atl_file *start =
        change->action == FS_COPY ? read_compared(store, change->source, txn) : old;
    if (start == NULL && change->action == FS_COPY)
        return ENOENT;
    struct atl_buf content ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&content, "");
    if (start != NULL && change->action != FS_PUT)
        atl_buf_add(&content, start->bytes, start->size);
    const bool is_guest = atl_mount_path_guest_name(change->path) != NULL;
    if (change->size > 0 && is_guest)
        fs_append_settings(&content, change->bytes, change->size);
    else if (change->size > 0)
        atl_buf_add(&content, change->bytes, change->size);
    if (change->action != FS_COPY && is_guest)
        fs_drop_repeated_keys(&content);
    if (content.length > fs_path_bytes_max(change->path))
        return EFBIG;
    atl_txn_put(txn, old != NULL ? old->path : atl_mount_path_to_stored(change->path, &txn->arena),
                content.data, content.length);
    return 0;
}

/* Returns EAGAIN and the error if config-store has refused the transaction. */
static int try_commit(struct fs_store *store, const struct fs_change *changes, size_t count,
                      struct atl_error *err)
{
    struct atl_txn txn ATL_TXN_AT_EXIT;
    struct atl_revision revision;
    atl_txn_init(&txn);
    for (size_t i = 0; i < count; i++) {
        int number = add_change(store, &changes[i], &txn);
        if (number != 0)
            return number;
    }
    if (atl_txn_send_wait(store->bus, &txn, WRITE_DEADLINE, &revision, err) != ATL_OK)
        return EAGAIN;
    if (!wait_for_revision(store, revision, READ_DEADLINE))
        store->trusted_until = 0;
    for (size_t i = 0; i < count && store->fs->debug; i++)
        atl_log(ATL_INFO, "file-changed", "process %d has changed %s", store->fs->caller, changes[i].path);
    return 0;
}

int fs_store_commit(struct fs_store *store, const struct fs_change *changes, size_t count)
{
    atl_ns started_at = atl_clock_monotonic();
    for (bool is_first = true;; is_first = false) {
        struct atl_error error = {0};
        int number = try_commit(store, changes, count, &error);
        if (number != EAGAIN)
            return number;
        atl_ns spent = atl_clock_monotonic() - started_at;
        /* Another node may have created the same guest's file, which is reported as an id in use. */
        bool is_race = error.code == ATL_E_CONFLICT || (error.code == ATL_E_EXISTS && is_first);
        if (error.code == ATL_E_STATE && spent < STATUS_LAG)
            (void)atl_loop_wait(atl_bus_loop(store->bus), NULL, 50 * ATL_MS);
        else if (!is_race || spent >= WRITE_DEADLINE)
            return report_refusal(changes[0].path, &error);
        else if (!is_first)
            catch_up(store, READ_DEADLINE);
    }
}

/* --- locks --- */

static int call_lock(struct fs_store *store, const struct atl_rpc *rpc, const char *name, const char *owner)
{
    struct atl_error error = {0};
    auto request = pb_store_lock_request();
    pb_store_lock_request_set_name(&request, name);
    pb_store_lock_request_set_owner(&request, owner);
    request.ttl_ms = LOCK_TTL_MS;
    const Atoll__Store__V1__LockReply *reply = call_store(store, rpc, &request.base, WRITE_DEADLINE, &error);
    if (reply == NULL)
        return error.code == ATL_E_CONFLICT ? EEXIST : report_refusal(name, &error);
    (void)wait_for_revision(store, atl_revision_from_message(reply->revision), READ_DEADLINE);
    return 0;
}

int fs_store_lock(struct fs_store *store, const char *name)
{
    struct fs *fs = store->fs;
    return call_lock(
        store, &atl_rpc_store_v1_Store_Lock, name,
        atl_arena_format(&fs->arena, LOCK_OWNER "%s/%" PRId64, atl_bus_node(store->bus), fs->now));
}

static int find_owner(struct fs_store *store, const char *name, char **ret_owner)
{
    struct atl_arena *arena = &store->fs->arena;
    const Atoll__Store__V1__LockState *lock = read_lock(
        atl_tree_cache_get(store->cache, atl_arena_format(arena, ATL_MOUNT_STORED_LOCKS "%s", name)), arena);
    if (lock == NULL)
        return ENOENT;
    *ret_owner = lock->owner;
    return atl_text_after(lock->owner, LOCK_OWNER) != NULL ? 0 : EBUSY;
}

int fs_store_renew_lock(struct fs_store *store, const char *name)
{
    char *owner = NULL;
    int number = find_owner(store, name, &owner);
    return number != 0 ? number : call_lock(store, &atl_rpc_store_v1_Store_RenewLock, name, owner);
}

int fs_store_unlock(struct fs_store *store, const char *name)
{
    struct atl_error error = {0};
    auto request = pb_store_unlock_request();
    pb_store_unlock_request_set_name(&request, name);
    int number = find_owner(store, name, &request.owner);
    if (number != 0)
        return number;
    if (call_store(store, &atl_rpc_store_v1_Store_Unlock, &request.base, WRITE_DEADLINE, &error) == NULL)
        return report_refusal(name, &error);
    store->trusted_until = 0;
    return 0;
}
