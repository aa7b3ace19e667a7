/* Lets one node at a time change a shared volume group. */
#include "worker/lock.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/storage/v1/lock.msg.h"
#include "core/lock.h"
#include "ha/paths.h"
#include "io/lock.h"
#include "io/wait.h"
#include "pure/codec/pack.h"
#include "tree/txn.h"
#include "worker/worker.h"

constexpr atl_ns LOCK_TIMEOUT = 40 * ATL_SECOND;
constexpr atl_ns TXN_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns EXIT_TIMEOUT = ATL_SECOND; /* a driver exits just after its reply */
constexpr atl_ns POLL_PERIOD = 20 * ATL_MS;

/* --- on this node --- */

static struct storage_lock lock_of(const struct storage_definition *storage)
{
    return (struct storage_lock){.storage = storage, .turn = -1, .tool = -1};
}

static void close_lock(struct storage_lock *lock)
{
    storage_close_fd(&lock->tool);
    storage_close_fd(&lock->turn);
    if (lock->bus != NULL)
        atl_bus_close(&lock->bus);
    if (lock->loop != NULL)
        atl_loop_free(ATL_STEAL(lock->loop));
    atl_arena_done(&lock->arena);
}

/* Returns -1 if the file stays locked. */
static int lock_file(struct storage_lock *lock, const char *ending, struct atl_wait *wait)
{
    const char *folder = atl_arena_format(&lock->arena, "%s/storage-agent/locks", storage_process_run_dir());
    const char *path = atl_arena_format(&lock->arena, "%s/%s:%s", folder,
                                        storage_lock_name(lock->storage, &lock->arena), ending);
    (void)mkdir(folder, 0700); /* the lock reports a failure */
    int fd = atl_lock_removable(path, false);
    while (fd < 0 && errno == EWOULDBLOCK && atl_wait_pause(wait))
        fd = atl_lock_removable(path, false);
    return fd;
}

static bool lock_files(struct storage_lock *lock, struct atl_wait *wait)
{
    lock->turn = lock_file(lock, "turn", wait);
    lock->tool = lock->turn >= 0 ? lock_file(lock, "tool", wait) : -1;
    return lock->tool >= 0;
}

/* --- in the tree --- */

/* The caller is a thread or a task, so it cannot use the agent's bus. */
static enum atl_code open_bus(struct storage_lock *lock, struct atl_error *err)
{
    lock->loop = atl_loop_new();
    const struct atl_bus_options options = {.loop = lock->loop,
                                            .service = "storage-agent",
                                            .node = storage_process_node(),
                                            .run_dir = storage_process_run_dir(),
                                            .client_only = true};
    return atl_bus_open(&options, &lock->bus, err);
}

/* A transaction that succeeds only if the files that were read are unchanged. */
struct attempt {
    struct atl_bus *bus;
    struct atl_txn txn;
    struct atl_error error; /* of the first read that has failed */
};

static void attempt_done(struct attempt *attempt)
{
    atl_txn_done(&attempt->txn);
}

static void attempt_init(struct attempt *attempt, const struct storage_lock *lock)
{
    *attempt = (struct attempt){.bus = lock->bus};
    atl_txn_init(&attempt->txn);
}

/* Returns NULL for a file that is missing or cannot be read. */
static const void *read_message(struct attempt *attempt, const char *path,
                                const ProtobufCMessageDescriptor *type, bool compares)
{
    struct atl_file file;
    struct atl_error error = {0};
    ProtobufCAllocator allocator = atl_arena_allocator(&attempt->txn.arena);
    if (attempt->error.code != ATL_OK)
        return NULL;
    const enum atl_code code = atl_store_get_wait(attempt->bus, path, &attempt->txn.arena, &file, &error);
    if (code == ATL_E_ABSENT && compares)
        atl_txn_absent(&attempt->txn, path);
    if (code != ATL_OK) {
        attempt->error = code == ATL_E_ABSENT ? attempt->error : error;
        return NULL;
    }
    if (compares)
        atl_txn_compare(&attempt->txn, path, file.revision);
    const void *message = protobuf_c_message_unpack(type, &allocator, file.size, (const uint8_t *)file.bytes);
    if (message == NULL)
        (void)atl_fail(&attempt->error, ATL_E_IO, NULL, "the file '%s' of the tree is damaged", path);
    return message;
}

static const Atoll__Storage__V1__StorageLock *read_lock(struct attempt *attempt, const char *path)
{
    return read_message(attempt, path, &atoll__storage__v1__storage_lock__descriptor, true);
}

static const Atoll__Ha__V1__NodeRecord *read_record(struct attempt *attempt, const char *node)
{
    return read_message(attempt, atl_arena_format(&attempt->txn.arena, ATL_HA_NODE "%s", node),
                        &atoll__ha__v1__node_record__descriptor, true);
}

static bool is_watched(struct attempt *attempt)
{
    struct atl_arena *arena = &attempt->txn.arena;
    const char *node = storage_process_node();
    ATL_BUF_AT_EXIT struct atl_buf boot = {0};
    if (atl_fs_read(atl_arena_format(arena, "%s/ha-lrm/boot", storage_process_run_dir()), 64, NULL, &boot,
                    NULL) != ATL_OK ||
        boot.length == 0)
        return false;
    struct storage_fencing fencing = {.record = read_record(attempt, node)};
    fencing.lock = read_message(attempt, atl_arena_format(arena, ATL_HA_LOCK "%s", node),
                                &atoll__ha__v1__node_lock__descriptor, true);
    fencing.heartbeat = read_message(attempt, atl_arena_format(arena, ATL_HA_HEARTBEAT "%s", node),
                                     &atoll__ha__v1__heartbeat__descriptor, false);
    return storage_node_is_watched(&fencing, boot.data);
}

static enum atl_code commit(struct attempt *attempt, struct atl_error *err)
{
    struct atl_revision revision;
    if (attempt->error.code != ATL_OK)
        return atl_fail_as(err, attempt->error.code, NULL, attempt->error.text, attempt->error.coding);
    return atl_txn_send_wait(attempt->bus, &attempt->txn, TXN_TIMEOUT, &revision, err);
}

/* It also rewrites the node's own file, so that a delayed release fails. Errors: ATL_E_CONFLICT try again. */
static enum atl_code try_acquire(struct storage_lock *lock, struct atl_error *err)
{
    ATL_CLEANUP(attempt_done) struct attempt attempt;
    attempt_init(&attempt, lock);
    const char *path = storage_lock_path(lock->storage, &attempt.txn.arena);
    const Atoll__Storage__V1__StorageLock *held = read_lock(&attempt, path);
    const Atoll__Ha__V1__NodeRecord *holder = held != NULL ? read_record(&attempt, held->node) : NULL;
    if (held != NULL && !storage_lock_is_available(held, storage_process_node(), holder))
        return atl_fail(err, ATL_E_CONFLICT, NULL,
                        "node '%s' is changing it; if that node is switched off, run "
                        "'atoll storage unlock %s --holder %s'",
                        held->node, lock->storage->id, held->node);
    auto own = pb_storage_storage_lock();
    pb_storage_storage_lock_set_node(&own, storage_process_node());
    pb_storage_storage_lock_set_is_watched(&own, is_watched(&attempt));
    const ProtobufCBinaryData bytes = atl_pack(&own.base, &attempt.txn.arena);
    atl_txn_put(&attempt.txn, path, bytes.data, bytes.len);
    return commit(&attempt, err);
}

static enum atl_code remove_if_held(struct storage_lock *lock, const char *node, struct atl_error *err)
{
    ATL_CLEANUP(attempt_done) struct attempt attempt;
    attempt_init(&attempt, lock);
    const char *path = storage_lock_path(lock->storage, &attempt.txn.arena);
    const Atoll__Storage__V1__StorageLock *held = read_lock(&attempt, path);
    if (attempt.error.code == ATL_OK && (held == NULL || strcmp(held->node, node) != 0))
        return atl_fail(err, ATL_E_STATE, NULL, "node '%s' does not hold the lock of storage '%s'", node,
                        lock->storage->id);
    atl_txn_delete(&attempt.txn, path);
    return commit(&attempt, err);
}

/* --- both --- */

enum atl_code storage_lock_acquire(const struct storage_definition *storage, struct storage_lock *lock,
                                   struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(LOCK_TIMEOUT, POLL_PERIOD);
    struct atl_error cause = {0};
    *lock = lock_of(storage);
    if (!lock_files(lock, &wait))
        return atl_fail(err, ATL_E_STATE, NULL, "cannot lock storage '%s': %s", storage->id,
                        errno == EWOULDBLOCK ? "an earlier change has not ended" : strerror(errno));
    enum atl_code code = open_bus(lock, &cause);
    if (code == ATL_OK)
        code = try_acquire(lock, &cause);
    while (code == ATL_E_CONFLICT && atl_wait_pause(&wait))
        code = try_acquire(lock, &cause);
    if (code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, code == ATL_E_UNAVAILABLE ? code : ATL_E_STATE, NULL, "cannot lock storage '%s': %s",
                    storage->id, cause.text);
}

void storage_lock_release(struct storage_lock *lock)
{
    struct atl_wait wait = atl_wait_begin(EXIT_TIMEOUT, ATL_MS);
    storage_close_fd(&lock->tool);
    if (lock->bus != NULL)
        lock->tool = lock_file(lock, "tool", &wait);
    if (lock->tool >= 0)
        (void)remove_if_held(lock, storage_process_node(), NULL); /* the next tidying tries again */
    close_lock(lock);
}

void storage_lock_tidy(const struct storage_definition *storage)
{
    struct atl_wait wait = atl_wait_tries(1, 0);
    struct storage_lock lock = lock_of(storage);
    if (lock_files(&lock, &wait) && open_bus(&lock, NULL) == ATL_OK)
        (void)remove_if_held(&lock, storage_process_node(), NULL); /* it is normally free */
    close_lock(&lock);
}

enum atl_code storage_lock_break(const struct storage_definition *storage, const char *holder,
                                 struct atl_error *err)
{
    struct storage_lock lock = lock_of(storage);
    enum atl_code code = open_bus(&lock, err);
    if (code == ATL_OK)
        code = remove_if_held(&lock, holder, err);
    close_lock(&lock);
    return code;
}

enum atl_code storage_read_fenced(const char *node, bool *ret_is_fenced, struct atl_error *err)
{
    ATL_CLEANUP(close_lock) struct storage_lock lock = lock_of(NULL);
    ATL_TRY(open_bus(&lock, err));
    ATL_CLEANUP(attempt_done) struct attempt attempt;
    attempt_init(&attempt, &lock);
    const Atoll__Ha__V1__NodeRecord *record = read_record(&attempt, node);
    if (attempt.error.code != ATL_OK)
        return atl_fail(err, attempt.error.code, NULL, "cannot tell whether node '%s' is fenced: %s", node,
                        attempt.error.text);
    *ret_is_fenced = record != NULL && record->fenced;
    return ATL_OK;
}
