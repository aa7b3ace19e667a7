/* Locks in the tree. */
#include "tree/treelock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "io/loop.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "tree/cache.h"
#include "tree/txn.h"

constexpr atl_ns RETRY_AFTER = 50 * ATL_MS;
constexpr atl_ns WAIT_SLICE = 20 * ATL_SECOND; /* one call waits that long at most */

struct acquire_op {
    struct atl_bus *bus;
    struct atl_treelock *lock;
    atl_treelock_fn *fn;
    void *user;
    atl_ns deadline;
    atl_ns refused_at; /* since when the answer is "no quorum"; 0: it is not */
};

static void try_acquire(void *user);

static void init_lock(struct atl_treelock *lock, const char *name, const char *owner, uint32_t ttl_ms)
{
    *lock = (struct atl_treelock){.ttl_ms = ttl_ms};
    (void)atl_copy(lock->name, sizeof lock->name, name);
    (void)atl_copy(lock->owner, sizeof lock->owner, owner);
}

static char *new_unique_owner(const char *owner)
{
    uint64_t unique = 0;
    atl_random_bytes_or_abort(&unique, sizeof unique);
    return atl_format("%.80s/%016" PRIx64, owner, unique);
}

static void fail_timeout(const struct atl_treelock *lock, struct atl_error *err)
{
    if (atl_text_begins(lock->name, "guest-"))
        (void)atl_fail(
            err, ATL_E_CONFLICT, NULL,
            ATL_CODED("guest-busy", "can't lock file '/var/lock/qemu-server/lock-%s.conf' - got timeout"),
            lock->name + 6);
    else
        (void)atl_fail(err, ATL_E_CONFLICT, NULL, ATL_CODED("lock-timeout", "can't lock '%s' - got timeout"),
                       lock->name);
}

static void finish_acquire(struct acquire_op *acquire_op, const struct atl_error *err)
{
    acquire_op->fn(acquire_op->lock, err, acquire_op->user);
    free(acquire_op);
}

static bool quorum_is_lost(struct acquire_op *acquire_op, const struct atl_reply *reply)
{
    atl_ns now = atl_clock_monotonic();
    if (reply->error.reason != ATL_REASON_NO_QUORUM)
        acquire_op->refused_at = 0;
    else if (acquire_op->refused_at == 0)
        acquire_op->refused_at = now;
    return acquire_op->refused_at != 0 && now - acquire_op->refused_at >= ATL_QUORUM_GRACE;
}

static void on_lock(const struct atl_reply *reply, void *user)
{
    struct acquire_op *acquire_op = user;
    struct atl_treelock *lock = acquire_op->lock;
    if (reply->code == ATL_OK) {
        const Atoll__Store__V1__LockReply *got = (const void *)reply->output;
        lock->held = true;
        lock->revision = atl_revision_from_message(got->revision);
        (void)atl_copy(lock->path, sizeof lock->path, got->path);
        finish_acquire(acquire_op, NULL);
        return;
    }
    bool is_retryable =
        reply->code == ATL_E_CONFLICT || reply->code == ATL_E_UNAVAILABLE || reply->code == ATL_E_DEADLINE;
    if (is_retryable && !quorum_is_lost(acquire_op, reply) &&
        atl_clock_monotonic() + RETRY_AFTER < acquire_op->deadline) {
        (void)atl_loop_timer(atl_bus_loop(acquire_op->bus), RETRY_AFTER, 0, try_acquire, acquire_op);
        return;
    }
    struct atl_error error = reply->error;
    if (is_retryable && reply->code != ATL_E_UNAVAILABLE)
        fail_timeout(lock, &error);
    finish_acquire(acquire_op, &error);
}

static void try_acquire(void *user)
{
    struct acquire_op *acquire_op = user;
    atl_ns remaining = acquire_op->deadline - atl_clock_monotonic();
    if (remaining < 0)
        remaining = 0;
    if (remaining > WAIT_SLICE)
        remaining = WAIT_SLICE;
    auto request = pb_store_lock_request();
    request.name = acquire_op->lock->name;
    request.owner = acquire_op->lock->owner;
    request.ttl_ms = acquire_op->lock->ttl_ms;
    pb_store_lock_request_set_wait_ms(&request, (uint32_t)(remaining / ATL_MS));
    struct atl_call_options options = {.deadline = remaining + 5 * ATL_SECOND};
    (void)atl_bus_call(acquire_op->bus, &atl_rpc_store_v1_Store_Lock, &request.base, &options, on_lock,
                       acquire_op);
}

static void start_acquire(struct atl_bus *bus, atl_ns wait, struct atl_treelock *lock, atl_treelock_fn *fn,
                          void *user)
{
    struct acquire_op *acquire_op = atl_new0(struct acquire_op);
    *acquire_op = (struct acquire_op){
        .bus = bus, .lock = lock, .fn = fn, .user = user, .deadline = atl_clock_monotonic() + wait};
    try_acquire(acquire_op);
}

void atl_treelock_acquire(struct atl_bus *bus, const char *name, uint32_t ttl_ms, atl_ns wait,
                          struct atl_treelock *lock, atl_treelock_fn *fn, void *user)
{
    ATL_FREE_AT_EXIT char *owner = new_unique_owner("service");
    init_lock(lock, name, owner, ttl_ms);
    start_acquire(bus, wait, lock, fn, user);
}

struct wait_op {
    struct atl_error error;
    bool done;
};

static void on_acquired(struct atl_treelock *, const struct atl_error *err, void *user)
{
    struct wait_op *op = user;
    if (err != NULL)
        op->error = *err;
    op->done = true;
}

enum atl_code atl_treelock_wait(struct atl_bus *bus, const char *name, const char *owner, uint32_t ttl_ms,
                                atl_ns wait, struct atl_treelock *ret_lock, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *unique = new_unique_owner(owner);
    return atl_treelock_wait_as(bus, name, unique, ttl_ms, wait, ret_lock, err);
}

enum atl_code atl_treelock_wait_as(struct atl_bus *bus, const char *name, const char *owner, uint32_t ttl_ms,
                                   atl_ns wait, struct atl_treelock *ret_lock, struct atl_error *err)
{
    struct wait_op op = {.done = false};
    init_lock(ret_lock, name, owner, ttl_ms);
    start_acquire(bus, wait, ret_lock, on_acquired, &op);
    (void)atl_loop_wait(atl_bus_loop(bus), &op.done, ATL_NO_TIMEOUT);
    if (ret_lock->held)
        return ATL_OK;
    if (err != NULL)
        *err = op.error;
    return op.error.code;
}

enum atl_code atl_treelock_renew_wait(struct atl_bus *bus, struct atl_treelock *lock, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    auto request = pb_store_lock_request();
    request.name = lock->name;
    request.owner = lock->owner;
    request.ttl_ms = lock->ttl_ms;
    const ProtobufCMessage *output = NULL;
    enum atl_code code =
        atl_bus_call_wait(bus, &atl_rpc_store_v1_Store_RenewLock, &request.base, NULL, &arena, &output, err);
    if (code != ATL_OK) {
        lock->held = lock->held && code == ATL_E_UNAVAILABLE; /* unknown: the ttl decides */
        return code;
    }
    const Atoll__Store__V1__LockReply *got = (const void *)output;
    lock->revision = atl_revision_from_message(got->revision);
    return ATL_OK;
}

static void prepare_unlock(struct atl_treelock *lock, Atoll__Store__V1__UnlockRequest *request)
{
    *request = pb_store_unlock_request();
    request->name = lock->name;
    request->owner = lock->owner;
    lock->held = false;
}

void atl_treelock_release_wait(struct atl_bus *bus, struct atl_treelock *lock)
{
    if (!lock->held)
        return;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    Atoll__Store__V1__UnlockRequest request;
    prepare_unlock(lock, &request);
    const ProtobufCMessage *output = NULL;
    /* If the release fails, the lock expires. */
    enum atl_code ended =
        atl_bus_call_wait(bus, &atl_rpc_store_v1_Store_Unlock, &request.base, NULL, &arena, &output, NULL);
    (void)ended;
}

static void on_unlocked(const struct atl_reply *, void *)
{
}

void atl_treelock_release(struct atl_bus *bus, struct atl_treelock *lock)
{
    if (!lock->held)
        return;
    Atoll__Store__V1__UnlockRequest request;
    prepare_unlock(lock, &request);
    (void)atl_bus_call(bus, &atl_rpc_store_v1_Store_Unlock, &request.base, NULL, on_unlocked, NULL);
}

void atl_treelock_release_for(struct atl_bus *bus, const char *name, const char *owner)
{
    struct atl_treelock lock;
    init_lock(&lock, name, owner, 0);
    lock.held = true;
    atl_treelock_release(bus, &lock);
}
