/* The last status of each storage that storage-worker serves; see worker.h. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "io/loop.h"
#include "io/thread.h"
#include "pure/base/fnv.h"
#include "worker/worker.h"

constexpr atl_ns FRESH_AGE = ATL_SECOND;
constexpr atl_ns REFRESH_AGE = 3 * ATL_SECOND; /* a read of an older answer starts a probe */
constexpr atl_ns STALE_AGE = 60 * ATL_SECOND;  /* nobody uses an older answer */
constexpr atl_ns QUICK_PROBE = 500 * ATL_MS;   /* a failure that came this fast is worth another try */
constexpr atl_ns WAIT_MAX = 45 * ATL_SECOND;
constexpr atl_ns REPORT_WAIT =
    15 * ATL_SECOND; /* from the start of a probe; less than the deadline of a request */

/* An entry is never freed, because a probe may outlive its storage. */
struct health {
    struct health *next;
    char id[STORAGE_ID_MAX];
    uint64_t settings; /* a hash; the answer is about these */
    uint64_t probe;    /* counts the probes; an earlier one that answers late is ignored */
    bool is_probing;
    atl_ns answered_at; /* 0: never */
    atl_ns probed_at;
    atl_ns duration;
    struct atl_error error;
    struct storage_usage usage;
};

struct probe {
    struct health *health;
    uint64_t number;
    char *line;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t answered = PTHREAD_COND_INITIALIZER;
static struct health *first;

static struct health *find_health(const char *id)
{
    for (struct health *health = first; health != NULL; health = health->next)
        if (strcmp(health->id, id) == 0)
            return health;
    struct health *health = atl_new0(struct health);
    (void)atl_copy(health->id, sizeof health->id, id); /* a longer id never gets this far */
    health->next = first;
    first = health;
    return health;
}

static void drop_answer(struct health *health)
{
    health->answered_at = 0;
    health->is_probing = false;
    health->probe++;
}

static struct storage_usage usage_of(const Atoll__Storage__V1__WorkerStatus *status)
{
    struct storage_usage usage = {.total_bytes = status->total_bytes,
                                  .used_bytes = status->used_bytes,
                                  .avail_bytes = status->avail_bytes,
                                  .is_zeroed = status->zeroed,
                                  .has_snapshots = status->rollback != NULL,
                                  .rolls_back_any =
                                      status->rollback != NULL && strcmp(status->rollback, "any") == 0,
                                  .freezes = status->freezes,
                                  .has_quotas = status->quotas,
                                  .is_encrypted = status->encrypted,
                                  .needs_lock = status->needs_lock,
                                  .wipes = status->wipes,
                                  .has_clones = status->clones};
    for (size_t i = 0; i < status->n_warnings && i < ATL_COUNT(usage.warnings); i++)
        (void)atl_copy(usage.warnings[i], sizeof usage.warnings[i], status->warnings[i]); /* may be cut */
    return usage;
}

static void *run_probe(void *user)
{
    ATL_FREE_AT_EXIT struct probe *probe = user;
    ATL_FREE_AT_EXIT char *line = probe->line;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    struct atl_error error = {0};
    struct health *health = probe->health;
    const atl_ns began = atl_clock_monotonic();
    enum atl_code code = storage_worker_send(line, NULL, &arena, &reply, &error);
    if (code == ATL_OK && reply->status == NULL)
        code = atl_fail(&error, ATL_E_IO, NULL, "its driver gave no status");
    (void)pthread_mutex_lock(&lock);
    if (health->probe == probe->number) {
        health->is_probing = false;
        health->answered_at = atl_clock_monotonic();
        health->duration = health->answered_at - began;
        health->error = error;
        if (code == ATL_OK)
            health->usage = usage_of(reply->status);
        health->usage.answered_at = health->answered_at;
    }
    (void)pthread_cond_broadcast(&answered);
    (void)pthread_mutex_unlock(&lock);
    return NULL;
}

static void start_probe(struct health *health, const char *line)
{
    pthread_t thread;
    struct probe *probe = atl_new0(struct probe);
    *probe = (struct probe){.health = health, .number = ++health->probe, .line = atl_format("%s", line)};
    health->probed_at = atl_clock_monotonic();
    health->is_probing = atl_thread_start(&thread, run_probe, probe) == 0;
    if (health->is_probing) {
        (void)pthread_detach(thread);
        return;
    }
    free(probe->line);
    free(probe);
}

/* The caller has the lock. Starts a probe if one is due, and returns true if the caller must wait for it. */
static bool refresh(struct health *health, const char *line, enum storage_freshness freshness)
{
    const uint64_t settings = atl_fnv64_text(ATL_FNV64_INIT, line);
    if (health->settings != settings)
        drop_answer(health);
    health->settings = settings;
    const atl_ns age = atl_clock_monotonic() - health->answered_at;
    const bool has_failed = health->error.code != ATL_OK;
    const bool wants_fresh = has_failed ? health->duration < QUICK_PROBE : freshness == STORAGE_FRESH;
    const bool waits = health->answered_at == 0 || age > STALE_AGE || (wants_fresh && age > FRESH_AGE);
    if (!health->is_probing && (waits || age > REFRESH_AGE))
        start_probe(health, line);
    return waits;
}

static bool wait_for_probe(const struct health *health, atl_ns end)
{
    const struct timespec until = {.tv_sec = end / ATL_SECOND, .tv_nsec = end % ATL_SECOND};
    while (health->is_probing)
        if (pthread_cond_clockwait(&answered, &lock, CLOCK_MONOTONIC, &until) != 0)
            return false;
    return health->answered_at != 0;
}

/* The status of the storage below connects its disks. That storage has no base, so the recursion ends. */
static enum atl_code activate_base(const struct storage_definition *storage, struct atl_error *err)
{
    const struct storage_definition *below = storage->below;
    const char *base = storage_settings(storage)->base_;
    struct atl_error cause = {0};
    if (base == NULL)
        return ATL_OK;
    if (below == NULL || storage_access_of(below) != STORAGE_DEVICES ||
        storage_settings(below)->base_ != NULL)
        (void)atl_fail(&cause, ATL_E_STATE, NULL, "its base '%s' is not on a storage with LUNs", base);
    else if (storage_check_usable(below, storage_process_node(), STORAGE_CONTENTS, NULL, &cause) == ATL_OK &&
             storage_health_read(below, STORAGE_LAST, NULL, &cause) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: %s", storage->id, cause.text);
}

enum atl_code storage_health_read(const struct storage_definition *storage, enum storage_freshness freshness,
                                  struct storage_usage *ret_usage, struct atl_error *err)
{
    if (activate_base(storage, err) != ATL_OK)
        return ATL_E_STATE;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *line = atl_worker_encode(storage_worker_request(storage, ATL_VERB_STATUS, &arena), &arena);
    (void)pthread_mutex_lock(&lock);
    struct health *health = find_health(storage->id);
    const bool has_answer =
        !refresh(health, line, freshness) || wait_for_probe(health, atl_clock_monotonic() + WAIT_MAX);
    const struct atl_error error = health->error;
    if (ret_usage != NULL && has_answer && error.code == ATL_OK)
        *ret_usage = health->usage;
    (void)pthread_mutex_unlock(&lock);
    if (has_answer && error.code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: %s", storage->id,
                    has_answer ? error.text : "it does not answer");
}

static bool answers_soon(const struct storage_definition *storage)
{
    if (storage_access_of(storage) != STORAGE_DEVICES ||
        storage_check_usable(storage, storage_process_node(), STORAGE_CONTENTS, NULL, NULL) != ATL_OK)
        return true;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *line = atl_worker_encode(storage_worker_request(storage, ATL_VERB_STATUS, &arena), &arena);
    (void)pthread_mutex_lock(&lock);
    struct health *health = find_health(storage->id);
    const bool has_answer =
        !refresh(health, line, STORAGE_LAST) || wait_for_probe(health, health->probed_at + REPORT_WAIT);
    (void)pthread_mutex_unlock(&lock);
    return has_answer;
}

/* A storage with a base must not be probed before that base is active, so only the base counts then. */
enum atl_code storage_health_require_answer(const struct storage_definition *storage, struct atl_error *err)
{
    if (answers_soon(storage->below ?: storage))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: it does not answer", storage->id);
}

bool storage_health_peek(const struct storage_definition *storage, struct storage_usage *ret_usage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *line = atl_worker_encode(storage_worker_request(storage, ATL_VERB_STATUS, &arena), &arena);
    (void)pthread_mutex_lock(&lock);
    struct health *health = find_health(storage->id);
    (void)refresh(health, line, STORAGE_LAST);
    const bool is_good = health->answered_at != 0 && health->error.code == ATL_OK;
    if (is_good)
        *ret_usage = health->usage;
    (void)pthread_mutex_unlock(&lock);
    return is_good;
}

void storage_health_assume(const struct storage_definition *storage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *line = atl_worker_encode(storage_worker_request(storage, ATL_VERB_STATUS, &arena), &arena);
    (void)pthread_mutex_lock(&lock);
    struct health *health = find_health(storage->id);
    health->settings = atl_fnv64_text(ATL_FNV64_INIT, line);
    health->answered_at = atl_clock_monotonic();
    (void)pthread_mutex_unlock(&lock);
}

void storage_health_forget(const char *id)
{
    (void)pthread_mutex_lock(&lock);
    drop_answer(find_health(id));
    (void)pthread_mutex_unlock(&lock);
}
