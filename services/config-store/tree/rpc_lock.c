/* Lock, RenewLock and Unlock, and the queue of requests that wait for a lock. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "atoll/store/v1/store.msg.h"
#include "config.h"
#include "core/tree/lock.h"
#include "pure/base/text.h"
#include "tree/file_edit.h"
#include "tree/retry.h"

constexpr int WAITERS_MAX = 1024;

/* A request for a lock, until it is answered. */
struct waiter {
    struct waiter *next; /* in order of arrival */
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__LockRequest *input; /* lives as long as the request */
    const char *path;                           /* the lock file; set while is_writing */
    struct atl_timer *retry;                    /* fires when the holder's lock expires */
    atl_ns deadline;
    unsigned int tries;
    bool is_writing; /* its transaction is pending */
};

struct config_locks {
    struct config_service *config;
    struct waiter *first;
    size_t count;
    bool has_released;      /* the current commit released a lock */
    struct atl_timer *soon; /* retries the waiters */
};

static int64_t wall_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void answer_lock(struct config_service *config, struct atl_request *request, const char *path,
                        uint64_t number)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_store_lock_reply();
    reply.revision = config_new_revision(arena, config_store_revision(config->store).epoch, number);
    reply.path = atl_arena_strdup(arena, path);
    (void)atl_request_reply(request, &reply.base);
}

/* --- acquiring ---------------------------------------------------------------------------------------- */

static void free_waiter(struct config_locks *locks, struct waiter *waiter)
{
    struct waiter **link = &locks->first;
    while (*link != waiter) {
        atl_assert(*link != NULL);
        link = &(*link)->next;
    }
    *link = waiter->next;
    locks->count--;
    atl_timer_free(waiter->retry);
    free(waiter);
}

/* Frees the waiter. The caller answers the returned request. */
static struct atl_request *detach_waiter(struct config_locks *locks, struct waiter *waiter)
{
    struct atl_request *request = waiter->request;
    atl_request_hold(request, 0, NULL, NULL);
    free_waiter(locks, waiter);
    return request;
}

static struct atl_request *finish_waiting(struct waiter *waiter)
{
    return detach_waiter(waiter->config->locks, waiter);
}

static void fail_with_timeout(struct waiter *waiter)
{
    const char *name = waiter->input->name; /* lives as long as the request */
    config_refuse(finish_waiting(waiter), ATL_E_CONFLICT, "name",
                  ATL_CODED("lock-timeout", "can't lock '%s' - got timeout"), name);
}

static void on_hold_end(struct atl_request *request, bool cancelled, void *user)
{
    struct waiter *waiter = user;
    if (!cancelled) {
        fail_with_timeout(waiter);
        return;
    }
    free_waiter(waiter->config->locks, waiter);
    config_refuse(request, ATL_E_CANCELLED, NULL, "the caller cancelled the request");
}

/* Only one local waiter at a time writes a lock, because only one could win. */
static bool is_tried(const struct config_locks *locks, const char *name)
{
    for (const struct waiter *at = locks->first; at != NULL; at = at->next)
        if (at->is_writing && strcmp(at->input->name, name) == 0)
            return true;
    return false;
}

static void on_retry(void *user);
static void on_soon(void *user);

static void on_lock_written(const struct config_store_result *result, void *user)
{
    struct waiter *waiter = user;
    struct config_service *config = waiter->config;
    struct config_locks *locks = config->locks;
    waiter->is_writing = false;
    if (locks->soon == NULL)
        locks->soon = atl_loop_timer(config->loop, 0, 0, on_soon, locks);
    if (result->code == ATL_E_CONFLICT) { /* another node changed the lock first */
        if (waiter->tries >= CONFIG_TRIES_MAX && atl_loop_now(config->loop) >= waiter->deadline)
            fail_with_timeout(waiter);
        return;
    }
    const char *path = waiter->path;
    struct atl_request *request = finish_waiting(waiter);
    if (result->code == ATL_OK)
        answer_lock(config, request, path, result->number);
    else
        atl_request_fail(request, &result->error, NULL);
}

/* Writes the lock if it is free. Otherwise waits for it, or fails after the deadline. May free the waiter. */
static void try_lock(struct waiter *waiter)
{
    struct config_service *config = waiter->config;
    int64_t now = wall_ms();
    if (waiter->is_writing || is_tried(config->locks, waiter->input->name))
        return; /* retried when that transaction ends */
    struct config_lock_plan plan =
        config_lock_acquire(config_store_ahead(config->store), waiter->input->name, waiter->input->owner,
                            waiter->input->ttl_ms, now, atl_request_arena(waiter->request));
    atl_timer_free(waiter->retry);
    waiter->retry = NULL;
    if (plan.verdict == CONFIG_LOCK_ACQUIRE) {
        const struct config_txn txn = {.ops = &plan.op, .op_count = 1};
        atl_request_hold(waiter->request, 0, NULL, NULL);
        waiter->path = plan.op.path;
        waiter->is_writing = true;
        waiter->tries++;
        /* No request id: acquiring a lock is idempotent for its owner. */
        config_store_txn(config->store, &txn, NULL, on_lock_written, waiter);
        return;
    }
    atl_ns remaining = waiter->deadline - atl_loop_now(config->loop);
    if (remaining <= 0) {
        fail_with_timeout(waiter);
        return;
    }
    waiter->retry = atl_loop_timer(config->loop, (plan.expires_ms - now + 1) * ATL_MS, 0, on_retry, waiter);
    atl_request_hold(waiter->request, remaining, on_hold_end, waiter);
}

static bool still_waits(const struct config_locks *locks, const struct waiter *waiter)
{
    const struct waiter *at = locks->first;
    while (at != NULL && at != waiter)
        at = at->next;
    return at != NULL;
}

static void on_retry(void *user)
{
    struct waiter *waiter = user;
    struct config_locks *locks = waiter->config->locks;
    waiter->retry = NULL;
    /* Commit the queued transactions first. That may release the lock and answer this waiter. */
    (void)config_store_tree(locks->config->store);
    if (still_waits(locks, waiter))
        try_lock(waiter);
}

/*
 * Retries the waiters in order of arrival. An immediate answer may change the list, so each waiter is looked
 * up again.
 */
static void retry_waiters(struct config_locks *locks)
{
    struct waiter *waiting[WAITERS_MAX];
    size_t count = 0;
    for (struct waiter *waiter = locks->first; waiter != NULL; waiter = waiter->next)
        waiting[count++] = waiter;
    for (size_t i = 0; i < count; i++)
        if (still_waits(locks, waiting[i]))
            try_lock(waiting[i]);
}

static void on_soon(void *user)
{
    struct config_locks *locks = user;
    locks->soon = NULL;
    retry_waiters(locks);
}

/* Detects the release of a lock. */
static void on_change(const char *path, const struct config_file *file, void *user)
{
    struct config_locks *locks = user;
    if (file == NULL && atl_text_begins(path, CONFIG_LOCK_FOLDER))
        locks->has_released = true;
}

static void on_commit(void *user)
{
    struct config_locks *locks = user;
    if (!locks->has_released)
        return;
    locks->has_released = false;
    retry_waiters(locks);
}

/* Returns false if it has refused the request. */
static bool check_names(struct atl_request *request, const char *name, const char *owner)
{
    struct atl_error error;
    if (config_lock_check(name, owner, &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

enum atl_code config_handle_lock(struct config_service *config, struct atl_request *request,
                                 const Atoll__Store__V1__LockRequest *lock, struct atl_error *err)
{
    if (!check_names(request, lock->name, lock->owner))
        return ATL_OK;
    if (config->locks->count == WAITERS_MAX)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "too many requests are waiting for locks");
    struct waiter *waiter = atl_new0(struct waiter);
    *waiter = (struct waiter){.config = config, .request = request, .input = lock};
    waiter->deadline = atl_loop_now(config->loop) + (lock->has_wait_ms ? lock->wait_ms : 0) * ATL_MS;
    struct waiter **last = &config->locks->first;
    while (*last != NULL)
        last = &(*last)->next;
    *last = waiter;
    config->locks->count++;
    try_lock(waiter);
    return ATL_OK;
}

/* --- renewing and releasing --------------------------------------------------------------------------- */

struct change { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    const Atoll__Store__V1__LockRequest *renew; /* exactly one of renew and unlock is set */
    const Atoll__Store__V1__UnlockRequest *unlock;
    const char *path;
    struct config_retry retry;
};

/* The lock has a new owner, or was renewed or released at the same time. */
static bool is_lock_changed(const struct config_store_result *result, void *user)
{
    const struct change *change = user;
    return result->code == ATL_E_CONFLICT || (result->code == ATL_E_ABSENT && change->unlock != NULL);
}

static void answer_unlock(struct atl_request *request)
{
    auto unlocked = pb_store_unlock_reply();
    (void)atl_request_reply(request, &unlocked.base);
}

static void on_changed(const struct config_store_result *result, void *user)
{
    struct change *change = user;
    if (result->code != ATL_OK)
        atl_request_fail(change->request, &result->error, NULL);
    else if (change->unlock != NULL)
        answer_unlock(change->request);
    else
        answer_lock(change->config, change->request, change->path, result->number);
}

static bool attempt_change(void *user)
{
    struct change *change = user;
    struct config_service *config = change->config;
    const struct config_tree *tree = config_store_ahead(config->store);
    struct atl_arena *arena = atl_request_arena(change->request);
    struct config_lock_plan plan;
    if (change->unlock != NULL)
        plan = config_lock_release(tree, change->unlock->name, change->unlock->owner, arena);
    else
        plan = config_lock_renew(tree, change->renew->name, change->renew->owner, change->renew->ttl_ms,
                                 wall_ms(), arena);
    if (plan.verdict == CONFIG_LOCK_ACQUIRE || plan.verdict == CONFIG_LOCK_RELEASE) {
        const struct config_txn txn = {.ops = &plan.op, .op_count = 1};
        change->path = plan.op.path;
        config_retry_submit(&change->retry, &txn);
        return true;
    }
    if (change->unlock != NULL)
        answer_unlock(change->request); /* the caller no longer holds the lock, as requested */
    else
        config_refuse(change->request, ATL_E_CONFLICT, "name", "the lock '%s' is lost", change->renew->name);
    return false;
}

static struct change *new_change(struct config_service *config, struct atl_request *request)
{
    struct change *change = atl_arena_new(atl_request_arena(request), struct change);
    *change = (struct change){.config = config, .request = request};
    change->retry = (struct config_retry){.store = config->store,
                                          .request = request,
                                          .attempt = attempt_change,
                                          .done = on_changed,
                                          .is_lost_race = is_lock_changed,
                                          .is_idempotent = true,
                                          .user = change};
    return change;
}

void config_handle_renew_lock(struct config_service *config, struct atl_request *request,
                              const Atoll__Store__V1__LockRequest *lock)
{
    if (!check_names(request, lock->name, lock->owner))
        return;
    struct change *change = new_change(config, request);
    change->renew = lock;
    config_retry_run(&change->retry);
}

void config_handle_unlock(struct config_service *config, struct atl_request *request,
                          const Atoll__Store__V1__UnlockRequest *lock)
{
    if (!check_names(request, lock->name, lock->owner))
        return;
    struct change *change = new_change(config, request);
    change->unlock = lock;
    config_retry_run(&change->retry);
}

struct config_locks *config_locks_new(struct config_service *config)
{
    struct config_locks *locks = atl_new0(struct config_locks);
    locks->config = config;
    config_store_on_commit(config->store, on_change, on_commit, locks);
    return locks;
}

void config_locks_free(struct config_locks **pointer)
{
    struct config_locks *locks = *pointer;
    *pointer = NULL;
    if (locks == NULL)
        return;
    while (locks->first != NULL) {
        bool is_writing = locks->first->is_writing; /* the outcome is unknown, so do not answer */
        struct atl_request *request = detach_waiter(locks, locks->first);
        if (!is_writing)
            config_refuse(request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    }
    atl_timer_free(locks->soon);
    free(locks);
}
