/* Volume copies as background jobs that callers poll. */
#include "transfer/copy_job.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/mounted.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/base/fnv.h"

constexpr int RUNNING_MAX = 128;
constexpr int ENDED_MAX = 128;
constexpr atl_ns POLL_TIMEOUT = 2 * ATL_MINUTE;     /* cancel a job that is not polled for this long */
constexpr atl_ns RESULT_LIFETIME = 10 * ATL_MINUTE; /* at most ENDED_MAX results are kept */
constexpr atl_ns EXPIRY_PERIOD = 5 * ATL_SECOND;

struct storage_waiter {
    struct storage_waiter *next;
    struct storage_copy *copy;
    struct atl_request *request;
};

struct storage_copies {
    struct storage_agent *agent;
    struct storage_copy *first;
    struct atl_timer *timer;
};

static void release_copy(struct storage_copy *copy)
{
    storage_close_fd(&copy->source);
    storage_close_fd(&copy->stop);
    atl_stream_server_close(&copy->server);
    explicit_bzero(&copy->offer, sizeof copy->offer);
    atl_arena_done(&copy->arena);
    free(copy);
}

/* Removes the job from the list, if it is listed, and frees it. */
static void copy_free(struct storage_copy *copy)
{
    struct storage_copy **link = &copy->copies->first;
    while (*link != NULL && *link != copy)
        link = &(*link)->next;
    if (*link == copy)
        *link = copy->next;
    release_copy(copy);
}

void storage_copy_abandon(struct storage_copy *copy)
{
    copy->driver->discard(copy->storage, &copy->slot);
    copy_free(copy);
}

static void cancel_copy(struct storage_copy *copy)
{
    uint64_t one = 1;
    atomic_store(&copy->cancel, true);
    if (copy->stop >= 0) {
        ssize_t written = write(copy->stop, &one, sizeof one);
        atl_assert(written == (ssize_t)sizeof one || errno == EAGAIN); /* EAGAIN: already signalled */
    }
}

static struct storage_copy *find_copy(const struct storage_copies *copies, const char *id)
{
    for (struct storage_copy *copy = copies->first; copy != NULL; copy = copy->next) {
        if (strcmp(copy->id, id) == 0)
            return copy;
    }
    return NULL;
}

void storage_copies_stop_streams(struct storage_copies *copies, const struct storage_volume *volume,
                                 const char *snapshot)
{
    const uint64_t hash = snapshot != NULL ? atl_fnv64_text(ATL_FNV64_INIT, snapshot) : 0;
    for (struct storage_copy *copy = copies->first; copy != NULL; copy = copy->next) {
        const uint64_t sent = atomic_load(&copy->sent_snapshots[0]);
        if (sent != 0 && strcmp(copy->slot.volume.storage, volume->storage) == 0 &&
            strcmp(copy->slot.volume.file, volume->file) == 0 &&
            (snapshot == NULL || hash == sent || hash == atomic_load(&copy->sent_snapshots[1])))
            cancel_copy(copy);
    }
}

size_t storage_copies_moving(const struct storage_copies *copies)
{
    size_t count = 0;
    for (const struct storage_copy *copy = copies->first; copy != NULL; copy = copy->next)
        count += copy->is_moving && copy->state == STORAGE_COPY_RUNNING;
    return count;
}

bool storage_copies_are_busy(const struct storage_copies *copies)
{
    size_t count = 0;
    for (const struct storage_copy *copy = copies->first; copy != NULL; copy = copy->next)
        count += copy->state == STORAGE_COPY_RUNNING;
    return count >= RUNNING_MAX / 4;
}

/* --- polling --- */

static void answer_wait(struct storage_copy *copy, struct atl_request *request)
{
    static const char *const states[] = {"running", "done", "failed"};
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_storage_import_wait_reply();
    reply.state = atl_arena_strdup(arena, states[copy->state]);
    pb_storage_import_wait_reply_set_done_percent(
        &reply, copy->state == STORAGE_COPY_DONE ? 100 : atomic_load(&copy->progress) / 100.0);
    if (copy->state == STORAGE_COPY_FAILED)
        reply.error = atl_arena_strdup(arena, copy->err.text);
    if (copy->state == STORAGE_COPY_FAILED && copy->err.code == ATL_E_ABSENT)
        pb_storage_import_wait_reply_set_absent(&reply, true);
    if (copy->state == STORAGE_COPY_FAILED && copy->err.code == ATL_E_LIMIT)
        pb_storage_import_wait_reply_set_lacks_space(&reply, true);
    reply.has_size_bytes = copy->state == STORAGE_COPY_DONE;
    reply.size_bytes = reply.has_size_bytes ? copy->size_bytes : 0;
    (void)atl_request_reply(request, &reply.base);
}

static void on_wait_end(struct atl_request *request, bool, void *user)
{
    struct storage_waiter *waiter = user;
    struct storage_waiter **link = &waiter->copy->waiters;
    while (*link != waiter)
        link = &(*link)->next;
    *link = waiter->next;
    answer_wait(waiter->copy, request);
    free(waiter);
}

enum atl_code storage_rpc_import_wait(struct storage_agent *agent, struct atl_request *request,
                                      const Atoll__Storage__V1__ImportWaitRequest *wait,
                                      struct atl_error *err)
{
    struct storage_copy *copy = find_copy(agent->copies, wait->job);
    if (copy == NULL)
        return atl_fail(err, ATL_E_ABSENT, "job",
                        "unknown copy job; an interrupted job leaves no volume behind");
    copy->polled_at = atl_loop_now(agent->loop);
    if (copy->state != STORAGE_COPY_RUNNING || !wait->has_wait_ms || wait->wait_ms == 0) {
        answer_wait(copy, request);
        return ATL_OK;
    }
    struct storage_waiter *waiter = atl_new0(struct storage_waiter);
    waiter->copy = copy;
    waiter->request = request;
    waiter->next = copy->waiters;
    copy->waiters = waiter;
    atl_request_hold(request, wait->wait_ms * ATL_MS, on_wait_end, waiter);
    return ATL_OK;
}

void storage_rpc_import_cancel(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__ImportCancelRequest *cancel)
{
    struct storage_copy *copy = find_copy(agent->copies, cancel->job);
    if (copy != NULL)
        cancel_copy(copy);
    auto reply = pb_storage_import_cancel_reply();
    (void)atl_request_reply(request, &reply.base);
}

/* Also cancels jobs that are still being prepared. They end as soon as they start. */
void storage_rpc_stop_imports(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Storage__V1__StopImportsRequest *stop)
{
    auto reply = pb_storage_stop_imports_reply();
    for (struct storage_copy *copy = agent->copies->first; copy != NULL; copy = copy->next) {
        if (copy->import_vmid != stop->vmid || copy->state != STORAGE_COPY_RUNNING)
            continue;
        cancel_copy(copy);
        reply.running++;
    }
    (void)atl_request_reply(request, &reply.base);
}

/* --- start and completion --- */

static void run_copy(struct atl_pool_job *pool_job)
{
    struct storage_copy *copy = (struct storage_copy *)pool_job;
    copy->act(copy);
    storage_mounted_leave();
}

static void on_copy_done(struct atl_pool_job *pool_job)
{
    struct storage_copy *copy = (struct storage_copy *)pool_job;
    struct storage_agent *agent = copy->copies->agent;
    if (pool_job->dropped)
        (void)atl_fail(&copy->err, ATL_E_CANCELLED, NULL, "the storage-agent was stopped");
    bool good = copy->err.code == ATL_OK;
    copy->state = good ? STORAGE_COPY_DONE : STORAGE_COPY_FAILED;
    copy->ended_at = atl_loop_now(agent->loop);
    storage_close_fd(&copy->source);
    atl_stream_server_close(&copy->server);
    if (!good)
        atl_log(ATL_WARNING, "copy-failed", "%s of '%s:%s' failed: %s", copy->title ?: "copy",
                copy->slot.volume.storage, copy->slot.volume.name, copy->err.text);
    struct storage_waiter *waiter = copy->waiters;
    copy->waiters = NULL;
    while (waiter != NULL) {
        struct storage_waiter *next = waiter->next;
        answer_wait(copy, waiter->request);
        free(waiter);
        waiter = next;
    }
}

/* Evicts the oldest result if necessary. Returns false if too many jobs are running. */
static bool admit_copy(struct storage_copies *copies)
{
    size_t running = 0;
    size_t ended = 0;
    struct storage_copy *oldest = NULL;
    for (struct storage_copy *copy = copies->first; copy != NULL; copy = copy->next) {
        if (copy->state == STORAGE_COPY_RUNNING) {
            running++;
            continue;
        }
        ended++;
        if (oldest == NULL || copy->ended_at < oldest->ended_at)
            oldest = copy;
    }
    if (ended >= ENDED_MAX)
        copy_free(oldest);
    return running < RUNNING_MAX;
}

struct storage_copy *storage_copy_new(struct storage_agent *agent, const char *storage, struct atl_error *err)
{
    struct storage_copies *copies = agent->copies;
    struct storage_copy *copy = atl_new0(struct storage_copy);
    uint8_t random[16];
    copy->copies = copies;
    copy->polled_at = atl_loop_now(agent->loop); /* or it expires while it is being prepared */
    copy->source = -1;
    copy->slot.fd = -1;
    copy->stop = -1;
    if (!admit_copy(copies)) {
        (void)atl_fail(err, ATL_E_LIMIT, NULL, "%d copy jobs are already running, try again later",
                       RUNNING_MAX);
        copy_free(copy);
        return NULL;
    }
    atl_random_bytes_or_abort(random, sizeof random);
    if (storage_read_config(agent, &copy->arena, &copy->config, err) != ATL_OK) {
        copy_free(copy);
        return NULL;
    }
    for (size_t i = 0; i < sizeof random; i++)
        (void)snprintf(copy->id + 2 * i, 3, "%02x", random[i]);
    copy->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    copy->storage = storage_config_find(&copy->config, storage);
    copy->driver = storage_driver_find(copy->storage->type_name);
    copy->next = copies->first;
    copies->first = copy;
    return copy;
}

enum atl_code storage_copy_start(struct storage_copy *copy, struct atl_pool *pool,
                                 void (*act)(struct storage_copy *copy), struct atl_error *err)
{
    copy->polled_at = atl_loop_now(copy->copies->agent->loop);
    copy->act = act;
    copy->pool_job.run = run_copy;
    copy->pool_job.done = on_copy_done;
    return atl_pool_add(pool, &copy->pool_job, err);
}

struct atl_qemu_img storage_copy_conversion(const struct storage_copy *copy)
{
    return (struct atl_qemu_img){.command = ATL_IMG_CONVERT,
                                 .target = "/proc/self/fd/4",
                                 .target_format = storage_format_to_text(copy->slot.volume.format),
                                 .limit_bytes_s = copy->limit_bytes_s,
                                 .target_exists = copy->slot.device_bytes != 0,
                                 .target_is_zero = copy->slot.is_zeroed,
                                 .reports_progress = true};
}

enum atl_code storage_copy_read_source(struct storage_copy *copy, const char *name, struct atl_error *err)
{
    struct storage_image image = {0};
    struct atl_error cause = {0};
    if (copy->source_format == STORAGE_ISO_IMAGE)
        copy->source_format = STORAGE_RAW;
    enum atl_code code = storage_read_image(copy->source, copy->source_format, &image, &cause);
    if (code != ATL_OK)
        return atl_fail(err, code, "source", "'%s': %s", name, cause.text);
    if (image.has_external_files)
        return atl_fail(err, ATL_E_INVALID, "source",
                        "'%s' depends on another file (backing, data or parent file); flatten it first",
                        name);
    if (image.size_bytes == 0) {
        off_t end = lseek(copy->source, 0, SEEK_END);
        image.size_bytes = end > 0 ? storage_size_round((uint64_t)end) : 0;
    }
    if (image.size_bytes == 0)
        return atl_fail(err, ATL_E_INVALID, "source", "'%s' is empty", name);
    copy->size_bytes = image.size_bytes;
    return ATL_OK;
}

/* --- module life cycle --- */

static void expire_copies(void *user)
{
    struct storage_copies *copies = user;
    atl_ns now = atl_loop_now(copies->agent->loop);
    for (struct storage_copy *copy = copies->first, *next = NULL; copy != NULL; copy = next) {
        next = copy->next;
        bool running = copy->state == STORAGE_COPY_RUNNING;
        if (running && !copy->runs_unpolled && copy->waiters == NULL && now - copy->polled_at > POLL_TIMEOUT)
            cancel_copy(copy);
        if (!running && now - copy->ended_at > RESULT_LIFETIME)
            copy_free(copy);
    }
}

struct storage_copies *storage_copies_new(struct storage_agent *agent)
{
    struct storage_copies *copies = atl_new0(struct storage_copies);
    copies->agent = agent;
    copies->timer = atl_loop_timer(agent->loop, EXPIRY_PERIOD, EXPIRY_PERIOD, expire_copies, copies);
    return copies;
}

void storage_copies_stop(struct storage_copies *copies)
{
    for (struct storage_copy *copy = copies != NULL ? copies->first : NULL; copy != NULL; copy = copy->next)
        cancel_copy(copy);
}

void storage_copies_free(struct storage_copies **copies)
{
    if (*copies == NULL)
        return;
    atl_timer_free((*copies)->timer);
    for (struct storage_copy *copy = (*copies)->first, *next = NULL; copy != NULL; copy = next) {
        next = copy->next;
        for (struct storage_waiter *waiter = copy->waiters, *after = NULL; waiter != NULL; waiter = after) {
            after = waiter->next;
            atl_request_hold(waiter->request, 0, NULL, NULL);
            free(waiter);
        }
        if (copy->driver != NULL)
            copy->driver->discard(copy->storage, &copy->slot); /* for jobs that never started */
        release_copy(copy);
    }
    free(*copies);
    *copies = NULL;
}
